/* The queue: holding, requeueing and signalling jobs, and why they wait. */
#pragma once

#include <control/jobs.h>
#include <idl/scheduler.h>

/* These update `job`, and do not wait for its tasks. A rank may be CONTROL_ALL_RANKS. */
err_t control_job_hold(struct control *c, struct job_summary *job, bool held);
/* E_CONFLICT from these two: no such task runs. */
err_t control_job_requeue(struct control *c, struct job_summary *job, uint32_t rank);
err_t control_job_signal(struct control *c, struct job_summary *job, uint32_t rank, uint32_t signal,
                         enum job_signal_target target);

/* What one list of jobs has read so far. Start with a zeroed one. */
struct control_waits {
    err_t err;            /* not E_OK: rows may have been empty for that reason */
    uint64_t after, last; /* the ids that `rows` cover */
    uint32_t count;
    struct job_wait_row rows[SCHEDULER_WAITS_ROWS_MAX / sizeof(struct job_wait_row)];
};

/* Zeroed for a job that does not wait. It is cheapest for rising ids, and valid until the next call. */
const struct job_wait_row *control_job_wait_row(struct control *c, struct control_waits *waits,
                                                const struct job_row *job);
/* NULL for JOB_WAIT_NONE. */
const char *control_wait_cause_text(uint32_t cause);
