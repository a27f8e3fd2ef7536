/* What a list of many jobs needs beyond their summaries. */
#pragma once

#include <abi/job_listing.h>
#include <control/jobs.h>
#include <idl/scheduler.h>

/* One answer of scheduler.briefs. Start with a zeroed one. */
struct control_briefs {
    uint32_t bytes;
    uint8_t rows[SCHEDULER_BRIEFS_ROWS_MAX];
};

/* A job's specification with at least its numbers, name, title, notes, indices, cron and partition. It is cheap for
 * jobs in the tables that are asked for in order of id. Otherwise it is control_job_spec(). */
err_t control_job_brief(struct control *c, struct control_briefs *cache, const struct job_summary *job,
                        struct control_spec *out);

/* `brief` is NULL if it has to come from control_job_brief(). */
typedef void control_queue_visit(const struct job_summary *job, const struct sched_spec *brief, void *context);
/* The unfinished jobs in order of id, possibly without their reasons. */
err_t control_queue_each(struct control *c, control_queue_visit *visit, void *context);

typedef void control_usage_visit(const struct task_usage_row *task, void *context);
/* The tasks that have rows in the tables. E_NOT_FOUND: only the history has the job. */
err_t control_task_usages_each(struct control *c, uint64_t job, control_usage_visit *visit, void *context);
