/* This file decides whether a job may start, if it depends on a single rank, has a dependency with a delay, or needs
 * only one of its dependencies (after-either). depend.c decides for other jobs.
 *
 * The *dependent* is the job that waits. The *verdict* on a dependency says that it is still open, is met, or can
 * never be met. The *tables* hold the jobs that the scheduler still knows, and a *row* there describes one rank. The
 * *history* keeps jobs and ranks after they have left the tables.
 *
 * 1. Each dependency has one verdict. The job or rank that decides it can leave the tables before the dependent
 *    starts, so the verdict is stored in the dependent's specification as soon as it is reached.
 * 2. The scheduler judges only open verdicts. `job retry` reopens those that are not met, if the tables can still
 *    decide them. A change of the job's dependencies is treated as a new submission of them.
 * 3. A submitter supplies the verdicts that only the history has. A supplied verdict is ignored if the tables can
 *    decide it, and the job is refused if neither source can.
 * 4. A failed rank keeps its row until a pass of the scheduler has seen it. A rank that loses its row while a
 *    verdict is open has therefore succeeded, unless its job was stopped. */
#include "../private.h"

static bool has_lost_row(const struct sched_job *job, uint32_t rank)
{
    return rank < job->next_rank && !task_find(job, rank) && !retry_has(job, rank);
}

static bool tables_decide(const struct sched *s, const char *item)
{
    const struct sched_dependency d = sched_dependency_of(item);
    const struct sched_job *other = sched_find(s, d.job);
    if (!other || d.rank == SCHED_WHOLE_JOB || !has_lost_row(other, d.rank))
        return other;
    const bool needs_outcome = sched_item_tag(item) == SCHED_AFTER || sched_item_tag(item) == SCHED_AFTER_FAILURE;
    return !needs_outcome || (!other->stopped && job_knows_failed_ranks(other));
}

static enum sched_dependency_verdict judge_rank(char tag, const struct sched_job *other, uint32_t rank)
{
    const struct sched_task *task = task_find(other, rank);
    if (task && task->row.state == TASK_ENDED)
        return sched_verdict_at_end(tag, task_outcome(task) != ATTEMPT_SUCCEEDED);
    if (task)
        return tag == SCHED_AFTER_START && task->row.node ? DEPENDENCY_MET : DEPENDENCY_OPEN;
    if (has_lost_row(other, rank))
        return sched_verdict_at_end(tag, other->stopped);
    return other->finished || other->stopped ? sched_verdict_at_end(tag, true) : DEPENDENCY_OPEN;
}

/* Returns when the job or rank started, or a later time if that is not known. */
static uint64_t start_of(const struct sched *s, const struct sched_job *other, uint32_t rank)
{
    const struct sched_task *task = rank == SCHED_WHOLE_JOB ? NULL : task_find(other, rank);
    if (task && task->usage.started_ms)
        return task->usage.started_ms / 1000;
    if (rank == SCHED_WHOLE_JOB && other->started_s)
        return other->started_s;
    return other->finished ? other->finished_s : s->now_s;
}

static char reach_verdict(struct sched *s, const struct sched_job *job, const char *item, struct sched_verdicts *v)
{
    const char tag = sched_item_tag(item);
    const struct sched_dependency d = sched_dependency_of(item);
    struct sched_job *other = sched_find(s, d.job);
    if (tag == SCHED_AFTER_RANK) /* depend.c has these */
        return DEPENDENCY_MET;
    if (!other) /* its record was damaged */
        return DEPENDENCY_NEVER;
    other->has_rank_dependents |= d.rank != SCHED_WHOLE_JOB;
    const enum sched_dependency_verdict verdict =
        d.rank == SCHED_WHOLE_JOB ? judge_job(tag, other) : judge_rank(tag, other, d.rank);
    if (verdict == DEPENDENCY_MET)
        sched_verdicts_note_time(v, &job->spec, d.delay_s ? start_of(s, other, d.rank) + d.delay_s : 0);
    return (char)verdict;
}

static void store_verdicts(struct sched *s, struct sched_job *job, const struct sched_verdicts *v)
{
    DRAFT(d, s);
    if (!sched_draft_copy(&d, &job->spec) || !sched_draft_set_verdicts(&d, v)) {
        s->error = E_NO_MEMORY;
        return;
    }
    const char *old = sched_item_next(&job->spec, SCHED_KNOWN, NULL),
               *known = sched_item_next(&d.spec, SCHED_KNOWN, NULL);
    if (job->current->large && old && known && strlen(old) == strlen(known))
        parts_overwrite(s, job, old, known); /* the time goes first, so no verdict is stored without its delay */
    else if (!sched_same_items(&d.spec, &job->spec, SCHED_KNOWN))
        job_replace_spec(s, job, &d.spec);
}

uint64_t verdicts_check(struct sched *s, struct sched_job *job)
{
    struct sched_verdicts v;
    uint64_t open = 0, met = 0, never = 0;
    bool has_news = false;
    char *verdict = v.each;
    sched_verdicts_read(&job->spec, &v);
    for (const char *item = sched_dependency_next(&job->spec, NULL); item;
         item = sched_dependency_next(&job->spec, item), verdict++) {
        const uint64_t id = sched_dependency_of(item).job;
        ASSERT(*verdict); /* rule 1 */
        if (*verdict == DEPENDENCY_OPEN) {
            *verdict = reach_verdict(s, job, item, &v);
            has_news |= *verdict != DEPENDENCY_OPEN;
        }
        if (*verdict == DEPENDENCY_OPEN)
            open = id;
        if (*verdict == DEPENDENCY_MET)
            met = id;
        if (*verdict == DEPENDENCY_NEVER)
            never = id;
    }
    ASSERT(!*verdict);
    if (has_news)
        store_verdicts(s, job, &v);
    const bool is_impossible = job->spec.after_either ? !met && !open : never != 0;
    const bool must_wait = job->spec.after_either ? !met : open != 0;
    if (is_impossible)
        return never;
    if (must_wait) {
        job->awaits = open;
    } else if (v.ready_s > 1 && v.ready_s > s->now_s) {
        job->awaits = met;
        job->delayed_until_s = v.ready_s;
    }
    return 0;
}

void verdicts_reopen(struct sched *s, struct sched_job *job)
{
    struct sched_verdicts v;
    char *verdict = v.each;
    sched_verdicts_read(&job->spec, &v);
    for (const char *item = sched_dependency_next(&job->spec, NULL); item;
         item = sched_dependency_next(&job->spec, item), verdict++) {
        if (*verdict != DEPENDENCY_MET)
            *verdict = tables_decide(s, item) ? DEPENDENCY_OPEN : DEPENDENCY_NEVER;
    }
    store_verdicts(s, job, &v);
}

bool verdicts_prepare(const struct sched *s, struct sched_draft *d, char refusal[JOB_TEXT_MAX + 1])
{
    struct sched_verdicts v;
    char *verdict = v.each;
    sched_verdicts_read(&d->spec, &v);
    for (const char *item = sched_dependency_next(&d->spec, NULL); item;
         item = sched_dependency_next(&d->spec, item), verdict++)
        if (tables_decide(s, item))
            *verdict = DEPENDENCY_OPEN;
    if (!strchr(v.each, DEPENDENCY_MET))
        v.ready_s = 0;
    if (!sched_draft_set_verdicts(d, &v))
        REFUSE(refusal, "%s", d->error);
    return !refusal[0];
}

bool verdicts_admit(const struct sched *s, const struct sched_spec *spec, char refusal[JOB_TEXT_MAX + 1])
{
    struct sched_verdicts v;
    const char *verdict = v.each;
    sched_verdicts_read(spec, &v);
    for (const char *item = sched_dependency_next(spec, NULL); item;
         item = sched_dependency_next(spec, item), verdict++) {
        const struct sched_dependency d = sched_dependency_of(item);
        const struct sched_job *other = sched_find(s, d.job);
        const bool has_rank = other && d.rank != SCHED_WHOLE_JOB;
        if (has_rank && !job_has_independent_ranks(other))
            REFUSE(refusal, "after %s: it is an MPI job, a periodic job or a service", item);
        else if (has_rank && d.rank >= other->count)
            REFUSE(refusal, "after %s: it has only %u ranks", item, other->count);
        else if (*verdict == DEPENDENCY_OPEN && !tables_decide(s, item))
            REFUSE(refusal, "after %s: %s", item, other ? "that rank has just ended; try again" : "no such job");
    }
    if (spec->restart == JOB_RESTART_ALWAYS && sched_needs_verdicts(spec))
        REFUSE(refusal, "a service cannot have after-either, or a dependency with a rank or a delay");
    return !refusal[0];
}
