/* The life of a job: submission, stopping, scaling, and collection. */
#include "../private.h"

#define ENDED_ROWS_MAX 4096u /* finished jobs are collected early beyond this */

void job_finish_if_done(struct sched *s, struct sched_job *job)
{
    if (job_has_placement(job) && !job->stopped)
        return;
    for (struct sched_task *task = job->tasks, *next; task && job_is_cut_short(job) && job->waiting; task = next) {
        next = task->next;
        if (task->row.state == TASK_WAITING && !task_is_saved(task))
            task_give_up(s, task, task->row.stop ? TASK_STOP_RANK : TASK_STOP_NONE);
    }
    bool endless = (!job->count || job->periodic) && !job->stopped;
    if (job->finished || job->allocated || job->waiting || job_pending(job) || endless)
        return;
    mail_job_finishes(s, job);
    job->finished = true;
    job->suspended = job->force = false;
    if (job->members)
        *job->members = (struct sched_members){0};
    job->finished_s = s->now_s;
    expiry_note_date(s, job->finished_s);
    queue_remove(s, job);
    store_job(s, job);
    kept_collect(s, job);
    s->finishes++;
    if (job->spec.movable || sched_item_next(&job->spec, SCHED_FILE, NULL) ||
        sched_item_next(&job->spec, SCHED_IMAGE, NULL))
        s->garbage++;
    s->dependency_news = s->archive_news = true;
}

/* Stops the tasks that the job no longer wants. This can span batches, so it is repeated after loading. */
static void trim(struct sched *s, struct sched_job *job)
{
    for (struct sched_task *task = job->tasks, *next; task; task = next) {
        next = task->next;
        if (!job->stopped && task->row.rank < job->next_rank)
            continue;
        if (member_awaits_fate(task))
            attempt_keep(s, task, ATTEMPT_CANCELLED);
        if (task_is_allocated(task))
            task_request_stop(s, task, job->stopped ? TASK_STOP_JOB : TASK_STOP_SCALE);
        else if (task->row.state == TASK_WAITING || task->row.rank >= job->count)
            erase_task(s, task);
    }
    job_finish_if_done(s, job);
}

void sched_stop(struct sched *s, struct sched_job *job)
{
    if (job->finished || job->stopped)
        return;
    job->stopped = true;
    s->dependency_news |= job->has_rank_dependents;
    store_job(s, job);
    trim(s, job);
}

void stop_unstarted_rank(struct sched *s, struct sched_job *job, uint32_t rank)
{
    struct sched_task *task = task_add(s, job, rank);
    if (!task)
        return;
    task->row.stop = TASK_STOP_RANK;
    task->row.cause = EXIT_KILLED;
    task->archive = ARCHIVE_DONE;
    s->dependency_news = true;
    task_set_state(s, task, TASK_ENDED);
    store_task(s, task);
}

void sched_stop_rank(struct sched *s, struct sched_job *job, uint32_t rank, char refusal[JOB_TEXT_MAX + 1])
{
    refusal[0] = 0;
    if (job->finished || job->stopped)
        return;
    struct sched_task *task = task_find(job, rank);
    if (rank >= job->count) {
        REFUSE(refusal, "it has no rank %u: it has %u tasks", rank, job->count);
    } else if (job->spec.mpi || job->periodic) {
        REFUSE(refusal, "%s job can only be stopped as a whole", job->periodic ? "a periodic" : "an MPI");
    } else if (!task && rank >= job->next_rank) {
        stop_unstarted_rank(s, job, rank);
    } else if (!task && retry_has(job, rank)) {
        REFUSE(refusal, "rank %u is queued by `job retry` and can be stopped once it has started", rank);
    } else if (task && rank >= job->next_rank && task_is_allocated(task)) {
        REFUSE(refusal, "an earlier task of rank %u is still stopping; try again", rank);
    } else if (task && task->row.state == TASK_WAITING) {
        task_give_up(s, task, TASK_STOP_RANK);
        job_finish_if_done(s, job);
    } else {
        for (; task && task->row.rank == rank && task_is_allocated(task); task = task->next) {
            task->row.stop = TASK_STOP_NONE; /* it must not be queued again for an earlier reason */
            task_request_stop(s, task, TASK_STOP_RANK);
        }
    }
}

void sched_stop_pending_rank(struct sched *s, struct sched_job *job, uint32_t rank, char refusal[JOB_TEXT_MAX + 1])
{
    const struct sched_task *task = task_find(job, rank);
    refusal[0] = 0;
    if (!task || (!task_is_allocated(task) && !task_is_saved(task)))
        sched_stop_rank(s, job, rank, refusal);
}

void sched_scale(struct sched *s, struct sched_job *job, uint32_t count, char refusal[JOB_TEXT_MAX + 1])
{
    refusal[0] = 0;
    if (job->finished || job->stopped)
        REFUSE(refusal, "the job %s", job->finished ? "has finished" : "is stopping");
    else if (job->spec.mpi || job->periodic)
        REFUSE(refusal, "%s job cannot be scaled", job->periodic ? "a periodic" : "an MPI");
    else if (count > job->spec.count && sched_item_next(&job->spec, SCHED_LIST, NULL))
        REFUSE(refusal, "its list has only %u lines", job->spec.count);
    else if (count > job->spec.count && sched_item_next(&job->spec, SCHED_INDICES, NULL))
        REFUSE(refusal, "it has only %u indices", job->spec.count);
    else if (count > JOB_TASKS_MAX)
        REFUSE(refusal, "a job has at most %u tasks", JOB_TASKS_MAX);
    else if (count < job->ended_below)
        REFUSE(refusal, "rank %u has ended, so the count must be at least %u", job->ended_below - 1, job->ended_below);
    if (refusal[0] || (count > job->count && !partners_admit(s, &job->spec, count, refusal)))
        return;
    s->dependency_news |= job->follows_ranks;
    job->count = count;
    if (job->next_rank >= count)
        job->next_rank = count;
    job->progress_ms = s->now_ms;
    store_job(s, job);
    trim(s, job);
}

/* A rank that has started and has not ended needs a row. Without one, its outcome is unknown. */
static void fail_missing_tasks(struct sched_job *job)
{
    uint32_t known = job->succeeded + job->failed + job->requeued;
    for (const struct sched_task *task = job->tasks; task; task = task->next)
        if (task->row.state != TASK_ENDED && task->row.rank < job->next_rank && task != job->successor)
            known++;
    if (!job->finished && !job->stopped && known < job->next_rank) {
        job->failed += job->next_rank - known;
        job->ended_below = job->next_rank;
    }
}

void sched_loaded(struct sched *s)
{
    parts_collect(s);
    for (uint32_t i = 0; i < s->job_count; i++) {
        /* The previous scheduler may have ended before it removed the inputs. */
        if (s->jobs[i]->finished && (s->jobs[i]->spec.movable || sched_item_next(&s->jobs[i]->spec, SCHED_FILE, NULL)))
            s->garbage++;
        fail_missing_tasks(s->jobs[i]);
        if (s->jobs[i]->members)
            members_loaded(s->jobs[i]);
        trim(s, s->jobs[i]);
        kept_collect(s, s->jobs[i]);
        service_loaded(s, s->jobs[i]);
        if (!s->jobs[i]->finished)
            job_check_dependencies(s, s->jobs[i]);
    }
    s->archive_news = true;
}

/* ---- collection and submission ---- */

static bool is_crowded(const struct sched *s)
{
    return s->ended_rows > ENDED_ROWS_MAX || queue_lacks_bytes(s);
}

static struct sched_job *first_finished(const struct sched *s, bool only_large)
{
    struct sched_job *first = NULL;
    for (uint32_t i = 0, left = s->job_count - s->queue_count; left; i++) {
        struct sched_job *job = s->jobs[i];
        left -= job->finished;
        if (job->finished && (job->archived || !sched_keeps_history(s)) && (job->current->large || !only_large) &&
            (!first || job->finished_s < first->finished_s))
            first = job;
    }
    return first;
}

void sched_remove(struct sched *s, struct sched_job *job)
{
    ASSERT(job->finished);
    jobs_check_dependencies(s);
    dependents_lose(s, job);
    attempts_erase(s, job);
    while (job->tasks)
        erase_task(s, job->tasks);
    erase_job(s, job);
    s->garbage++;
}

void sched_expire(struct sched *s, uint64_t before_s)
{
    for (uint32_t i = s->job_count; i--;)
        if (s->jobs[i]->archived &&
            (s->jobs[i]->finished_s < before_s || s->jobs[i]->finished_s > sched_expired_after(s)))
            sched_remove(s, s->jobs[i]);
}

void sched_collect(struct sched *s, uint32_t keep)
{
    jobs_check_dependencies(s);
    while (s->job_count - s->queue_count > (is_crowded(s) ? keep / 16 : keep)) {
        struct sched_job *job = first_finished(s, false);
        if (!job)
            break;
        sched_remove(s, job);
    }
    while (parts_are_crowded(s)) {
        struct sched_job *job = first_finished(s, true);
        if (!job)
            break;
        sched_remove(s, job);
    }
    parts_collect(s);
}

/* A service's name is a host name, so it is unique in the cluster. Other names are unique for each account. */
const struct sched_job *job_with_same_name(const struct sched *s, const struct sched_spec *spec)
{
    const char *name = sched_item_next(spec, SCHED_NAME, NULL);
    for (uint32_t i = 0; spec->named && i < s->queue_count; i++) {
        const struct sched_job *job = s->queue[i];
        const bool is_own = cluster_account(job->spec.classes) == cluster_account(spec->classes);
        if (strcmp(job->name, name) == 0 &&
            ((is_own && !spec->singleton) || job_is_service(job) || spec->restart == JOB_RESTART_ALWAYS))
            return job;
    }
    return NULL;
}

static bool admits(const struct sched *s, const struct sched_spec *spec, char refusal[JOB_TEXT_MAX + 1])
{
    const struct sched_job *same = job_with_same_name(s, spec);
    if (!dependencies_admit(s, spec, refusal) || !deadline_admits(s, spec, refusal) ||
        !owner_may_submit(s, cluster_user(spec->classes), refusal))
        return false;
    SCHED_EACH_ITEM(item, spec, 0)
    {
        if (sched_item_tag(item) == SCHED_CRON && !sched_cron_next(item, s->now_s))
            REFUSE(refusal, "invalid cron '%.70s'", item);
    }
    if (sched_spec_level(spec) > s->level)
        REFUSE(refusal, "an option of this job needs a newer format level; finish the upgrade with `upgrade finalize`");
    else if (same)
        REFUSE(refusal, "job %llu is named %s and has not finished", (unsigned long long)same->id, same->name);
    else if (s->queue_count < SCHED_QUEUE_MAX && jobs_are_full(s))
        REFUSE(refusal, "too many finished jobs wait to be stored in /data; free space there, or use `job remove`");
    else if (s->queue_count >= SCHED_QUEUE_MAX || queue_lacks_bytes(s))
        REFUSE(refusal, "the queue is full with %u jobs; submit many tasks as one job with -n", s->queue_count);
    return !refusal[0] && share_admits_job(s, spec, refusal) && spec_can_be_stored(s, spec, NULL, refusal) &&
           job_could_run(s, spec, refusal);
}

bool sched_admits(const struct sched *s, const struct sched_spec *spec, char refusal[JOB_TEXT_MAX + 1])
{
    DRAFT(full, s);
    return policy_apply(s, NULL, spec, &full, refusal) && verdicts_prepare(s, &full, refusal) &&
           admits(s, &full.spec, refusal);
}

uint64_t sched_submit(struct sched *s, const struct sched_spec *given, char refusal[JOB_TEXT_MAX + 1])
{
    struct sched_spec copy = *given, *spec = &copy;
    spec->version = 0;
    spec->agents_secret = gang_secret(s, spec);
    if (spec->restart == JOB_RESTART_ALWAYS && !spec->overlap)
        spec->overlap = spec->movable ? SCHED_OVERLAP_NO : SCHED_OVERLAP_YES;
    refusal[0] = 0;
    for (uint32_t i = 0; spec->token && i < s->job_count; i++)
        if (s->jobs[i]->spec.token == spec->token)
            return s->jobs[i]->id;
    sched_collect(s, SCHED_HISTORY_MAX);
    DRAFT(full, s);
    if (!policy_apply(s, NULL, spec, &full, refusal) || !verdicts_prepare(s, &full, refusal) ||
        !admits(s, &full.spec, refusal))
        return 0;
    spec = &full.spec;
    struct sched_job *job = job_add(s, ++s->last_id, version_of(s, spec));
    if (!job)
        return 0;
    if (sched_item_next(spec, SCHED_INDICES, NULL)) /* see <sched/indices.h> */
        s->last_id += spec->count;
    job->count = spec->count;
    job->submitted_s = job->cron_s = s->now_s;
    queue_add(s, job);
    store_submission(s, job);
    job_check_dependencies(s, job);
    return job->id;
}
