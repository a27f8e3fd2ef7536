/* The readers of a job's stacks, one on each of its nodes. */
#pragma once

#include <control/jobs.h>

/* As the arguments of jobs.profile. With an `ms` of 0, each stack is read once. */
struct control_stack_query {
    bool shows_all, counts_idle;
    uint32_t ms, rate;
};

struct control_stack_reader {
    uint32_t node;
    handle_t control, report;       /* as of jobs.stacks; the caller closes them */
    char error[CONTROL_TEXT_BYTES]; /* empty if it has started */
};

/* Fails if no task runs, or the caller may not read the job. The caller frees *readers_out. */
err_t control_stack_readers_start(struct control *c, const struct job_row *job, const struct control_stack_query *query,
                                  struct control_stack_reader **readers_out, uint32_t *count_out);
