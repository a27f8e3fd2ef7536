/* Rows of scheduler.briefs and scheduler.task_usages. */
#pragma once

#include <abi/job.h>

/* The specification follows it. */
struct __attribute__((packed)) job_brief_head {
    uint64_t id;
    uint16_t bytes;
};

/* The usage is 0 for a task that ended under an earlier scheduler. */
struct task_usage_row {
    struct task_row row;
    struct task_usage usage;
};
