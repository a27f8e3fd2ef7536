/* The operations of abi/idl/scheduler.msg that act on the queue and its policy. */
#include "scheduler.h"

static char refusal[JOB_TEXT_MAX + 1];

static bool is_admin(const struct request *r)
{
    return cluster_user((uint32_t)r->badge) == OWNER_ADMIN;
}

err_t handle_hold(struct request *r, const struct scheduler_hold_in *in, struct scheduler_hold_out *out)
{
    struct sched_job *job;
    const err_t err = job_to_change(r, in->job, &job);
    if (err)
        return err;
    sched_hold(sched, job, in->held, is_admin(r), refusal);
    ANSWER_REFUSAL(out, refusal);
    return change_end();
}

err_t handle_requeue(struct request *r, const struct scheduler_requeue_in *in, struct scheduler_requeue_out *out)
{
    struct sched_job *job;
    const err_t err = job_to_change(r, in->job, &job);
    if (err)
        return err;
    sched_requeue(sched, job, in->rank, in->allocations, refusal);
    ANSWER_REFUSAL(out, refusal);
    return change_end();
}

err_t handle_waits(struct request *r, const struct scheduler_waits_in *in, struct scheduler_waits_out *out)
{
    static struct job_wait_row rows[SCHEDULER_WAITS_ROWS_MAX / sizeof(struct job_wait_row)];
    ANSWER_ROWS(out, rows, sched_waits(sched, in->after, rows, sizeof rows / sizeof rows[0]));
    return E_OK;
}
