/* Why each job waits, and until when. */
#include "private.h"

enum job_wait_cause job_gate(const struct sched *s, const struct sched_job *job)
{
    if (job->spec.hold)
        return job->spec.hold == SCHED_HOLD_ADMIN ? JOB_WAIT_HELD_BY_ADMIN : JOB_WAIT_HELD;
    if (job->awaits)
        return JOB_WAIT_DEPENDENCY;
    if (job->periodic)
        return JOB_WAIT_SCHEDULE;
    if (job->spec.begin_s > s->now_s)
        return JOB_WAIT_BEGIN;
    if (job->spec.max_running && job->allocated >= job->spec.max_running)
        return JOB_WAIT_TASK_LIMIT;
    return JOB_WAIT_NONE;
}

static struct job_wait_row wait_of(const struct sched *s, const struct sched_job *job)
{
    struct job_wait_row row = {.job = job->id, .cause = job_gate(s, job)};
    if (row.cause == JOB_WAIT_SCHEDULE)
        row.start_s = periodic_due(job);
    else if (row.cause == JOB_WAIT_BEGIN)
        row.start_s = job->spec.begin_s;
    else if (!row.cause && job_ranks_await(s, job))
        row.cause = JOB_WAIT_DEPENDENCY;
    else if (!row.cause)
        row.cause = JOB_WAIT_RESOURCES;
    return row;
}

uint32_t sched_waits(struct sched *s, uint64_t after, struct job_wait_row *rows, uint32_t capacity)
{
    uint32_t count = 0;
    for (uint32_t i = sched_index(s, after); i < s->job_count && count < capacity; i++) {
        const struct sched_job *job = s->jobs[i];
        if (job->id > after && !job->finished && !job->stopped && (job->periodic || job_pending(job)))
            rows[count++] = wait_of(s, job);
    }
    return count;
}
