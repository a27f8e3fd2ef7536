/* Planning a job whose ranks have settings of their own.
 *
 *   - A rank is *gated* while it is held or frozen, or before its begin time. It then starts only from a checkpoint.
 *   - Ranks get their rows in order. A gated rank gets a waiting row only to let a later one pass.
 *   - A task has the memory of the specification that it started with, and the time limit of the current one.
 *   - One turn starts the ranks that have the demand of the first. */
#include "../private.h"

#define GATED_ROWS_MAX 4096u /* of one job */
#define ALIKE_MAX      1024u /* ranks for which one pass makes capacity */

static const struct sched_run *run_at(const struct sched_version *version, enum job_rank_setting setting, uint32_t rank)
{
    for (uint32_t low = version->first_run[setting], high = version->first_run[setting + 1]; low < high;) {
        const uint32_t middle = (low + high) / 2;
        const struct sched_run *run = &version->runs[middle];
        if (run->ranks.last < rank)
            low = middle + 1;
        else if (run->ranks.first > rank)
            high = middle;
        else
            return sched_range_has(run->ranks, rank) ? run : NULL;
    }
    return NULL;
}

uint64_t rank_value(const struct sched_version *version, enum job_rank_setting setting, uint32_t rank)
{
    const struct sched_run *run = run_at(version, setting, rank);
    return run ? run->value : 0;
}

bool version_index_runs(struct sched *s, struct sched_version *version)
{
    uint32_t count = 0, used = 0;
    SCHED_EACH_ITEM(item, &version->spec, SCHED_RANKS)
    {
        for (const char *at = item; at; at = strchr(at + 1, ','))
            count++;
    }
    if (!count)
        return true;
    version->runs = state_allocate(s, count * sizeof *version->runs);
    if (!version->runs)
        return false;
    for (enum job_rank_setting setting = 0; setting < JOB_RANK_SETTINGS; setting++) {
        const char *text = sched_runs_of(&version->spec, setting);
        for (struct sched_run run = {0}; sched_run_next(&text, &run);)
            version->runs[used++] = run;
        version->first_run[setting + 1] = used;
    }
    ASSERT(used <= count);
    return true;
}

void rank_adjust(const struct sched_job *job, const struct sched_version *started, uint32_t rank,
                 struct sched_spec *spec)
{
    const uint64_t memory_bytes = rank_value(started, JOB_RANK_MEMORY, rank);
    const uint64_t timeout_ms = rank_value(job->current, JOB_RANK_TIMEOUT, rank);
    if (memory_bytes)
        spec->memory_bytes = memory_bytes;
    if (timeout_ms)
        spec->timeout_ms = timeout_ms;
}

bool rank_has_demand(const struct sched_job *job, uint32_t rank, const struct sched_demand *demand)
{
    if (!job->current->runs)
        return true;
    struct sched_spec own = job->spec;
    rank_adjust(job, job->current, rank, &own);
    return same_demand(&own, demand->spec);
}

enum job_wait_cause rank_gate(const struct sched *s, const struct sched_job *job, uint32_t rank)
{
    if (!job->current->runs)
        return JOB_WAIT_NONE;
    const uint64_t hold = rank_value(job->current, JOB_RANK_HOLD, rank);
    if (hold)
        return hold == SCHED_HOLD_ADMIN ? JOB_WAIT_HELD_BY_ADMIN : JOB_WAIT_HELD;
    if (rank_value(job->current, JOB_RANK_FROZEN, rank))
        return JOB_WAIT_SUSPENDED;
    return rank_value(job->current, JOB_RANK_BEGIN, rank) > s->now_s ? JOB_WAIT_BEGIN : JOB_WAIT_NONE;
}

uint32_t ranks_next_open(const struct sched *s, const struct sched_job *job)
{
    const uint32_t spare = job->ranks.gated_rows < GATED_ROWS_MAX ? GATED_ROWS_MAX - job->ranks.gated_rows : 0;
    if (job->requeued)
        return spare || !rank_gate(s, job, retry_first(job)) ? retry_first(job) : NO_RANK;
    for (uint32_t rank = job->next_rank; rank < job->count && rank - job->next_rank <= spare; rank++)
        if (!rank_gate(s, job, rank))
            return rank;
    return NO_RANK;
}

bool ranks_stay_in_reach(const struct sched_job *job, const struct sched_spec *changed, char refusal[JOB_TEXT_MAX + 1])
{
    const char *text = sched_runs_of(changed, JOB_RANK_HOLD);
    uint32_t held = 0, passed = 0, next = job->next_rank;
    for (struct sched_run run = {0}; sched_run_next(&text, &run);) {
        for (uint32_t rank = run.ranks.first; rank <= run.ranks.last && rank < job->count; rank += run.ranks.step) {
            if (rank < next)
                continue;
            if (rank > next)
                passed = held;
            held++;
            next = rank + 1;
        }
    }
    if (next < job->count)
        passed = held;
    struct sched_rank_walk ranks = sched_rank_walk(changed);
    for (const struct sched_task *task = passed ? job->tasks : NULL; task; task = task->next)
        if (task->row.state == TASK_WAITING && sched_rank_walk_to(&ranks, task->row.rank).hold)
            passed++;
    if (passed > GATED_ROWS_MAX)
        REFUSE(refusal,
               "a rank would have to pass %u held ranks, and the limit is %u; release earlier ranks or hold the later "
               "ones too",
               passed, GATED_ROWS_MAX);
    return !refusal[0];
}

uint32_t ranks_alike(const struct sched *s, const struct sched_job *job, const struct sched_demand *demand)
{
    uint32_t count = 0;
    if (!job->current->runs)
        return job->requeued + job->count - job->next_rank;
    if (job->requeued)
        return 1;
    for (uint32_t rank = job->next_rank; rank < job->count && rank - job->next_rank < ALIKE_MAX; rank++) {
        if (rank_gate(s, job, rank))
            continue;
        if (!rank_has_demand(job, rank, demand))
            break;
        count++;
    }
    return count;
}

/* The first waiting row that could start now, or NO_RANK. *has_work_out: a turn may have something else to do. */
static uint32_t review_rows(const struct sched *s, struct sched_job *job, bool *has_work_out)
{
    uint32_t next = NO_RANK;
    for (const struct sched_task *task = job->tasks; task; task = task->next) {
        const uint32_t rank = task->row.rank;
        const bool waits = task->row.state == TASK_WAITING, begins = waits && !task_is_saved(task);
        if (begins && rank_gate(s, job, rank)) {
            if (!job->ranks.gated_rows++)
                job->ranks.first_gated = rank;
            continue;
        }
        *has_work_out |= waits || (task->row.state == TASK_ENDED && rank == job->next_rank);
        if (begins && next == NO_RANK && task->due_ms <= s->now_ms && !rank_awaits(s, job, rank))
            next = rank;
    }
    return next;
}

void ranks_review(const struct sched *s, struct sched_job *job)
{
    bool has_work = false;
    if (!job->current->runs)
        return;
    job->ranks = (struct sched_ranks){.next = job->spec, .first_gated = job->next_rank};
    uint32_t next = review_rows(s, job, &has_work);
    if (next == NO_RANK)
        next = ranks_next_open(s, job);
    if (next != NO_RANK)
        rank_adjust(job, job->current, next, &job->ranks.next);
    else if (!has_work)
        job->ranks.gate = rank_gate(s, job, job->ranks.first_gated);
}
