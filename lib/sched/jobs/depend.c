/* Dependencies between jobs.
 *
 * A job depends only on lower ids, so there are no cycles, and one pass reaches the end of every chain. A dependency
 * that no longer exists has been met: one that can never be met fails the dependent before the other job is collected.
 * The same holds for the rows of ranks, which stay until a later pass has seen them in the history. verdicts.c has the
 * dependencies for which that is not enough.
 *
 * With SCHED_AFTER_RANK, each rank waits for the success of its *partner* in the other job. That is the task with the
 * same index, or with the same rank unless both jobs have indices. A rank fails if its partner fails or never runs.
 */
#include "../private.h"

#include <sched/indices.h>

static bool rank_has_failed(const struct sched_task *task)
{
    return task->row.state == TASK_ENDED && task_outcome(task) != ATTEMPT_SUCCEEDED;
}

bool job_knows_failed_ranks(const struct sched_job *job)
{
    uint32_t rows = 0;
    for (const struct sched_task *task = job->tasks; task; task = task->next)
        if (rank_has_failed(task) && task->row.rank < job->next_rank)
            rows++;
    return rows >= job->failed;
}

static const char *indices_of(const struct sched_spec *spec)
{
    return sched_item_next(spec, SCHED_INDICES, NULL);
}

/* The rank of `to` that is paired with this rank of `from`, or NO_RANK. */
static uint32_t rank_in(const struct sched_spec *to, const struct sched_spec *from, uint32_t rank)
{
    if (!indices_of(from) || !indices_of(to))
        return rank;
    return sched_index_rank(indices_of(to), sched_rank_index(indices_of(from), rank), &rank) ? rank : NO_RANK;
}

/* It is `other->count` or more if there is none. */
static uint32_t partner_of(const struct sched_spec *spec, uint32_t rank, const struct sched_job *other)
{
    return rank_in(&other->spec, spec, rank);
}

struct cursor {
    const char *rest;
    struct sched_range range; /* `first` is the current index; UINT32_MAX after the last */
    uint32_t taken;
};

static void advance(struct cursor *c)
{
    c->taken++;
    if (c->range.first < c->range.last)
        c->range.first += c->range.step;
    else if (!sched_range_next(&c->rest, &c->range))
        c->range.first = UINT32_MAX;
}

/* The first rank from `first` on and below `count` that has no partner, or NO_RANK. It reads each list once. */
static uint32_t first_unpaired(const struct sched_spec *spec, uint32_t first, uint32_t count,
                               const struct sched_job *other)
{
    struct cursor own = {.rest = indices_of(spec)}, theirs = {.rest = indices_of(&other->spec)};
    if (!own.rest || !theirs.rest) {
        const uint32_t rank = first > other->count ? first : other->count;
        return rank < count ? rank : NO_RANK;
    }
    advance(&theirs);
    for (uint32_t rank = 0; rank < count; rank++) {
        advance(&own);
        while (theirs.range.first < own.range.first)
            advance(&theirs);
        if (rank >= first && (theirs.range.first != own.range.first || theirs.taken > other->count))
            return rank;
    }
    return NO_RANK;
}

bool partners_admit(const struct sched *s, const struct sched_spec *spec, uint32_t count,
                    char refusal[JOB_TEXT_MAX + 1])
{
    SCHED_EACH_ITEM(item, spec, SCHED_AFTER_RANK)
    {
        const struct sched_job *other = sched_find(s, sched_job_id(item));
        const uint32_t unpaired = other ? first_unpaired(spec, 0, count, other) : NO_RANK;
        if (!other)
            REFUSE(refusal, "after-rank %s: that job is only in the history, or was removed", item);
        else if (!job_has_independent_ranks(other))
            REFUSE(refusal, "after-rank %s: it is an MPI job, a periodic job or a service", item);
        else if (unpaired != NO_RANK && indices_of(spec) && indices_of(&other->spec))
            REFUSE(refusal, "after-rank %s: it has no task with the index %u", item,
                   sched_rank_index(indices_of(spec), unpaired));
        else if (unpaired != NO_RANK)
            REFUSE(refusal, "after-rank %s: it has only %u ranks", item, other->count);
        else if (!job_knows_failed_ranks(other))
            REFUSE(refusal, "after-rank %s: too many of its ranks have failed; use `job retry` first", item);
    }
    return !refusal[0];
}

bool partners_admit_retry(const struct sched *s, const struct sched_job *job, char refusal[JOB_TEXT_MAX + 1])
{
    SCHED_EACH_ITEM(item, &job->spec, SCHED_AFTER_RANK)
    {
        const struct sched_job *other = sched_find(s, sched_job_id(item));
        if (other && !job_knows_failed_ranks(other))
            REFUSE(refusal, "job %s, on which it depends, has many failed ranks; retry that first", item);
    }
    return !refusal[0];
}

bool dependencies_admit(const struct sched *s, const struct sched_spec *spec, char refusal[JOB_TEXT_MAX + 1])
{
    refusal[0] = 0;
    return verdicts_admit(s, spec, refusal) && partners_admit(s, spec, spec->count, refusal);
}

enum sched_dependency_verdict judge_job(char tag, const struct sched_job *other)
{
    const bool is_incomplete = other->stopped || other->succeeded + other->failed < other->count;
    if (tag == SCHED_AFTER_START && (other->allocations || other->last_run))
        return DEPENDENCY_MET;
    if (tag == SCHED_AFTER_RANK)
        return other->finished && is_incomplete ? DEPENDENCY_NEVER : DEPENDENCY_MET;
    if (!other->finished)
        return DEPENDENCY_OPEN;
    return sched_verdict_at_end(tag, other->stopped || other->failed || other->spec.missed_deadline_s);
}

/* A job that is stopped erases the rows of its waiting ranks too. */
static bool rank_has_succeeded(const struct sched_job *job, uint32_t rank)
{
    const struct sched_task *task = task_find(job, rank);
    if (task)
        return task->row.state == TASK_ENDED && !rank_has_failed(task);
    return rank < job->next_rank && !job->stopped && !retry_has(job, rank);
}

uint64_t rank_awaits(const struct sched *s, const struct sched_job *job, uint32_t rank)
{
    for (const char *item = NULL; job->follows_ranks;) {
        item = sched_item_next(&job->spec, SCHED_AFTER_RANK, item);
        if (!item)
            break;
        const struct sched_job *other = sched_find(s, sched_job_id(item));
        if (other && !rank_has_succeeded(other, partner_of(&job->spec, rank, other)))
            return other->id;
    }
    return 0;
}

uint64_t job_ranks_await(const struct sched *s, const struct sched_job *job)
{
    uint64_t other = 0;
    for (const struct sched_task *task = job->follows_ranks ? job->tasks : NULL; task; task = task->next)
        if (task->row.state == TASK_WAITING) {
            other = rank_awaits(s, job, task->row.rank);
            if (!other)
                break;
        }
    return other;
}

static void pass_on_failed_ranks(struct sched *s, struct sched_job *job, const struct sched_job *other)
{
    for (const struct sched_task *theirs = other->tasks; theirs && !job->stopped; theirs = theirs->next) {
        const uint32_t rank = rank_has_failed(theirs) ? rank_in(&job->spec, &other->spec, theirs->row.rank) : NO_RANK;
        if (rank >= job->count)
            continue;
        struct sched_task *own = task_find(job, rank);
        if (own && own->row.state == TASK_WAITING)
            task_give_up(s, own, TASK_STOP_RANK);
        else if (!own && rank >= job->next_rank)
            stop_unstarted_rank(s, job, rank);
    }
    for (struct sched_task *own = other->finished ? job->tasks : NULL; own; own = own->next)
        if (own->row.state == TASK_WAITING && !task_is_saved(own) &&
            partner_of(&job->spec, own->row.rank, other) >= other->count)
            task_give_up(s, own, TASK_STOP_RANK);
}

static void fail_by_dependency(struct sched *s, struct sched_job *job, uint64_t other)
{
    job->failed_dependency = other;
    sched_stop(s, job);
}

/* A rank without a partner fails when its turn comes, and that needs the other job. */
void dependents_lose(struct sched *s, const struct sched_job *other)
{
    for (uint32_t i = s->queue_count; i--;) {
        struct sched_job *job = s->queue[i];
        for (const char *item = NULL; job->follows_ranks;) {
            item = sched_item_next(&job->spec, SCHED_AFTER_RANK, item);
            if (!item)
                break;
            if (sched_job_id(item) == other->id && !job->stopped &&
                first_unpaired(&job->spec, job->next_rank, job->count, other) != NO_RANK)
                fail_by_dependency(s, job, other->id);
        }
    }
}

static const char *title_or_name(const struct sched_job *job)
{
    const char *title = sched_item_next(&job->spec, SCHED_TITLE, NULL);
    return title && !job->spec.named ? title : job->name;
}

/* The nearest one, which in turn waits for those before it if it is a singleton too. */
static uint64_t earlier_namesake(const struct sched *s, const struct sched_job *job)
{
    for (uint32_t i = sched_index(s, job->id); i--;) {
        const struct sched_job *other = s->jobs[i];
        if (!other->finished && cluster_user(other->spec.classes) == cluster_user(job->spec.classes) &&
            strcmp(title_or_name(other), title_or_name(job)) == 0)
            return other->id;
    }
    return 0;
}

void job_check_dependencies(struct sched *s, struct sched_job *job)
{
    const bool has_started = job_has_started(job), has_verdicts = sched_needs_verdicts(&job->spec);
    job->awaits = job->delayed_until_s = 0;
    if (!has_started)
        job->progress_ms = s->now_ms;
    const uint64_t cause = has_verdicts && !has_started && !job->stopped ? verdicts_check(s, job) : 0;
    if (cause) {
        fail_by_dependency(s, job, cause);
        return;
    }
    SCHED_EACH_ITEM(item, &job->spec, 0)
    {
        const char tag = sched_item_tag(item);
        const struct sched_job *other = sched_tag_is_dependency(tag) ? sched_find(s, sched_job_id(item)) : NULL;
        if (!other || ((has_started || has_verdicts) && tag != SCHED_AFTER_RANK))
            continue;
        const enum sched_dependency_verdict verdict = judge_job(tag, other);
        if (verdict == DEPENDENCY_NEVER && !job->stopped) {
            fail_by_dependency(s, job, other->id);
            return;
        }
        if (verdict == DEPENDENCY_OPEN)
            job->awaits = other->id;
        if (tag == SCHED_AFTER_RANK)
            pass_on_failed_ranks(s, job, other);
    }
    if (job->spec.singleton && !job->awaits && !has_started)
        job->awaits = earlier_namesake(s, job);
    if (job->follows_ranks)
        job_finish_if_done(s, job);
}

void job_await_dependencies_again(struct sched *s, struct sched_job *job)
{
    job->stopped = job->finished = job->archived = job->archiving = false;
    job->finished_s = job->failed_dependency = 0;
    queue_add(s, job);
    verdicts_reopen(s, job);
    store_job(s, job);
    job_check_dependencies(s, job);
}

void jobs_check_dependencies(struct sched *s)
{
    for (uint32_t i = 0; s->dependency_news && i < s->job_count; i++)
        if ((s->jobs[i]->awaits || s->jobs[i]->follows_ranks) && !s->jobs[i]->finished)
            job_check_dependencies(s, s->jobs[i]);
    s->dependency_news = false;
}
