/* The life of a job: submission, dependencies, stopping, scaling, and collection. */
#include "private.h"

#define ENDED_ROWS_MAX 4096u /* finished jobs are collected early beyond this */

#define REFUSE(refusal, ...) base_format(refusal, JOB_TEXT_MAX + 1, __VA_ARGS__)

void job_finish_if_done(struct sched *s, struct sched_job *job)
{
    if (job->finished || job->allocated || job->waiting || job_pending(job) || (!job->count && !job->stopped))
        return;
    job->finished = true;
    job->finished_s = s->now_s;
    queue_remove(s, job);
    store_job(s, job);
    s->finishes++;
    s->garbage += sched_item_next(&job->spec, SCHED_FILE, NULL) || sched_item_next(&job->spec, SCHED_IMAGE, NULL);
    s->dependency_news = true;
}

/* Stops the tasks that the job no longer wants. This can span batches, so it is repeated after loading. */
static void trim(struct sched *s, struct sched_job *job)
{
    for (struct sched_task *task = job->tasks, *next; task; task = next) {
        next = task->next;
        if (!job->stopped && task->row.rank < job->next_rank)
            continue;
        if (task_is_allocated(task))
            task_request_stop(s, task, job->stopped ? TASK_STOP_JOB : TASK_STOP_SCALE);
        else if (task->row.state == TASK_WAITING)
            erase_task(s, task);
    }
    job_finish_if_done(s, job);
}

void sched_stop(struct sched *s, struct sched_job *job)
{
    if (job->finished || job->stopped)
        return;
    job->stopped = true;
    store_job(s, job);
    trim(s, job);
}

void sched_scale(struct sched *s, struct sched_job *job, uint32_t count, char refusal[JOB_TEXT_MAX + 1])
{
    refusal[0] = 0;
    if (job->finished || job->stopped)
        REFUSE(refusal, "the job %s", job->finished ? "has finished" : "is stopping");
    else if (count > JOB_TASKS_MAX)
        REFUSE(refusal, "a job has at most %u tasks", JOB_TASKS_MAX);
    else if (count < job->ended_below)
        REFUSE(refusal, "rank %u has ended, so the count must be at least %u", job->ended_below - 1, job->ended_below);
    if (refusal[0])
        return;
    job->count = count;
    job->next_rank = job->next_rank < count ? job->next_rank : count;
    job->progress_ms = s->now_ms;
    store_job(s, job);
    trim(s, job);
}

/* ---- dependencies ---- */

static bool finished_badly(const struct sched_job *job)
{
    return job->finished && (job->stopped || job->failed);
}

/* A dependency that no longer exists has succeeded: a failure is passed on before the job is collected. */
static void check_dependencies(struct sched *s, struct sched_job *job)
{
    job->awaits = 0;
    job->progress_ms = s->now_ms;
    SCHED_EACH_ITEM(item, &job->spec, SCHED_AFTER)
    {
        const struct sched_job *other = sched_find(s, sched_job_id(item));
        if (other && !other->finished)
            job->awaits = other->id;
        if (other && finished_badly(other)) {
            job->failed_dependency = other->id;
            sched_stop(s, job);
            return;
        }
    }
}

/* A job depends only on lower ids, so one pass reaches the end of every chain. */
void jobs_check_dependencies(struct sched *s)
{
    for (uint32_t i = 0; s->dependency_news && i < s->job_count; i++)
        if (s->jobs[i]->awaits && !s->jobs[i]->finished)
            check_dependencies(s, s->jobs[i]);
    s->dependency_news = false;
}

/* A rank that has started and has not ended needs a row. Without one, its outcome is unknown. */
static void fail_missing_tasks(struct sched_job *job)
{
    uint32_t known = job->succeeded + job->failed;
    for (const struct sched_task *task = job->tasks; task; task = task->next)
        known += task->row.state != TASK_ENDED && task->row.rank < job->next_rank;
    if (!job->finished && !job->stopped && known < job->next_rank) {
        job->failed += job->next_rank - known;
        job->ended_below = job->next_rank;
    }
}

void sched_loaded(struct sched *s)
{
    for (uint32_t i = 0; i < s->job_count; i++) {
        /* The previous scheduler may have ended before it removed the inputs. */
        s->garbage += s->jobs[i]->finished && sched_item_next(&s->jobs[i]->spec, SCHED_FILE, NULL);
        fail_missing_tasks(s->jobs[i]);
        trim(s, s->jobs[i]);
        if (!s->jobs[i]->finished)
            check_dependencies(s, s->jobs[i]);
    }
}

/* ---- collection and submission ---- */

static bool is_crowded(const struct sched *s)
{
    return s->ended_rows > ENDED_ROWS_MAX || s->spec_bytes + JOB_SPEC_MAX > SCHED_SPEC_BYTES_MAX;
}

static struct sched_job *first_finished(const struct sched *s)
{
    struct sched_job *first = NULL;
    for (uint32_t i = 0, left = s->job_count - s->queue_count; left; i++) {
        struct sched_job *job = s->jobs[i];
        left -= job->finished;
        if (job->finished && (!first || job->finished_s < first->finished_s))
            first = job;
    }
    ASSERT(first);
    return first;
}

void sched_collect(struct sched *s, uint32_t keep)
{
    jobs_check_dependencies(s);
    while (s->job_count - s->queue_count > (is_crowded(s) ? keep / 16 : keep)) {
        struct sched_job *job = first_finished(s);
        while (job->tasks)
            erase_task(s, job->tasks);
        erase_job(s, job);
        s->garbage++;
    }
}

bool sched_admits(const struct sched *s, const struct sched_spec *spec, char refusal[JOB_TEXT_MAX + 1])
{
    const struct sched_job *same = spec->named ? sched_find_name(s, sched_item_next(spec, SCHED_NAME, NULL)) : NULL;
    refusal[0] = 0;
    SCHED_EACH_ITEM(item, spec, SCHED_AFTER)
    {
        if (!sched_find(s, sched_job_id(item)))
            REFUSE(refusal, "after %s: no such job", item);
    }
    if (sched_spec_level(spec) > SCHED_LEVEL_FIRST && sched_spec_level(spec) > s->level)
        REFUSE(refusal, "an option of this job needs a newer format level; finish the upgrade with `upgrade finalize`");
    else if (!sched_spec_encode(spec, (uint8_t[JOB_SPEC_MAX]){0}))
        REFUSE(refusal, "the command and options are too long; put them in a script");
    else if (same && !same->finished)
        REFUSE(refusal, "job %llu is named %s and has not finished", (unsigned long long)same->id, same->name);
    else if (s->queue_count == SCHED_QUEUE_MAX || s->spec_bytes + JOB_SPEC_MAX > SCHED_SPEC_BYTES_MAX)
        REFUSE(refusal, "the queue is full with %u jobs; submit many tasks as one job with -n", s->queue_count);
    return !refusal[0] && !sched_never_fits(s->nodes, spec, refusal);
}

uint64_t sched_submit(struct sched *s, const struct sched_spec *spec, char refusal[JOB_TEXT_MAX + 1])
{
    uint8_t encoded[JOB_SPEC_MAX];
    refusal[0] = 0;
    for (uint32_t i = 0; spec->token && i < s->job_count; i++)
        if (s->jobs[i]->spec.token == spec->token)
            return s->jobs[i]->id;
    sched_collect(s, SCHED_HISTORY_MAX);
    if (!sched_admits(s, spec, refusal))
        return 0;
    struct sched_job *job = job_add(s, ++s->last_id, encoded, sched_spec_encode(spec, encoded));
    if (!job)
        return 0;
    job->count = spec->count;
    job->submitted_s = s->now_s;
    queue_add(s, job);
    store_submission(s, job);
    check_dependencies(s, job);
    return job->id;
}
