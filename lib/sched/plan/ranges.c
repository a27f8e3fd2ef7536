/* Jobs that accept a range of nodes or of time limits.
 *
 *   - An allocation with a range waits, reserves and preempts as one with its minimum. When that fits, it takes all
 *     nodes that fit. It returns to its minimum before it runs again.
 *   - A job with a minimum time limit waits with its full limit. If only a shorter one lets it start now, it gets the
 *     longest such limit, and keeps it. The tasks of an array share their limit, so it is never lowered.
 *   - Each choice is a new version of the specification, and is stored before any task that has it. */
#include "../private.h"

static void adopt(struct sched *s, struct sched_job *job, struct sched_spec spec)
{
    ASSERT(!job->allocated);
    spec.version = job_unused_version(job);
    job_adopt_version(s, job, &spec);
}

/* How many tasks with this specification could start now. */
static uint32_t capacity_for(struct sched *s, const struct sched_job *job, const struct sched_spec *spec)
{
    struct sched_demand demand;
    demand_of(s, spec, job, &demand);
    if (spec->mpi)
        return gang_capacity(s, job, &demand);
    return sched_total_room(s->nodes, &demand);
}

static bool starts_with_limit(struct sched *s, const struct sched_job *job, uint64_t timeout_ms)
{
    struct sched_spec spec = job->spec;
    spec.timeout_ms = timeout_ms;
    return capacity_for(s, job, &spec) >= job->count;
}

bool ranges_may_shorten(const struct sched_job *job)
{
    return job->spec.min_timeout_s && (job->count == 1 || job->spec.mpi) && !job->has_own_specs && !job->follows_ranks;
}

static uint64_t choose_limit_ms(struct sched *s, const struct sched_job *job)
{
    const uint64_t full_ms = job->spec.timeout_ms;
    uint64_t fits_s = job->spec.min_timeout_s, fails_s = full_ms ? full_ms / 1000 + 1 : UINT32_MAX;
    if (!ranges_may_shorten(job) || !starts_with_limit(s, job, fits_s * 1000) || starts_with_limit(s, job, full_ms))
        return full_ms;
    while (fits_s + 1 < fails_s) {
        const uint64_t middle_s = fits_s + (fails_s - fits_s) / 2;
        if (starts_with_limit(s, job, middle_s * 1000))
            fits_s = middle_s;
        else
            fails_s = middle_s;
    }
    return fits_s * 1000;
}

/* Whether all its tasks have yet to start from their beginning. */
static bool waits_as_a_whole(const struct sched_job *job)
{
    return !job->finished && !job_is_service(job) && job_pending(job) == job->count && !job_saved_count(job);
}

static bool is_due(const struct sched *s, const struct sched_job *job)
{
    for (const struct sched_task *task = job->tasks; task; task = task->next)
        if (task->due_ms > s->now_ms)
            return false;
    return job->spec.mpi || !job_awaits_history(s, job);
}

void ranges_choose(struct sched *s, struct sched_job *job, uint32_t allowed)
{
    if ((!job->spec.max_nodes && !ranges_may_shorten(job)) || job->allocated || !waits_as_a_whole(job) ||
        !is_due(s, job))
        return;
    struct sched_spec spec = job->spec;
    spec.timeout_ms = choose_limit_ms(s, job);
    const uint32_t capacity = spec.allocation && spec.mpi ? capacity_for(s, job, &spec) : 0;
    while (spec.count < spec.max_nodes && spec.count < capacity && spec.count < allowed)
        spec.count++;
    if (spec.count != job->spec.count || spec.timeout_ms != job->spec.timeout_ms)
        adopt(s, job, spec);
}

/* The first rank takes over the count of failures and the back-off, which hold for all. */
static void drop_last_rank(struct sched *s, struct sched_job *job)
{
    struct sched_task *first = job->tasks, *last = task_find(job, job->next_rank - 1);
    ASSERT(last && last != first && last->row.state == TASK_WAITING);
    if (last->failures > first->failures)
        first->failures = last->failures;
    if (last->due_ms > first->due_ms)
        first->due_ms = last->due_ms;
    store_task(s, first);
    job->next_rank--;
    erase_task(s, last);
}

void ranges_review(struct sched *s, struct sched_job *job)
{
    if (!job->spec.min_nodes || !job->spec.mpi || job->count <= job->spec.min_nodes || !waits_as_a_whole(job))
        return;
    struct sched_spec spec = job->spec;
    spec.count = spec.min_nodes;
    while (job->next_rank > spec.count)
        drop_last_rank(s, job);
    adopt(s, job, spec);
}
