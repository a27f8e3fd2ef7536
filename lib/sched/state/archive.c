/* What goes into the history, and when a row may leave the tables.
 *
 * Every attempt is queued when it ends. That queue is lost with the scheduler, so whatever the history must have stays
 * in the tables until it is durable: each failed rank, each finished job, and the attempts of attempts.c. The next
 * scheduler queues these again. */
#include "../private.h"

enum attempt_outcome task_outcome(const struct sched_task *ended)
{
    const struct task_row *row = &ended->row;
    if (row->stop == TASK_STOP_RANK || row->stop == TASK_STOP_GANG || row->cause == EXIT_NODE_LOST)
        return ATTEMPT_FAILED;
    if (row->stop || row->cause == TASK_MOVED)
        return ATTEMPT_CANCELLED;
    return row->cause == EXIT_EXITED && row->code == 0 ? ATTEMPT_SUCCEEDED : ATTEMPT_FAILED;
}

struct task_attempt attempt_of(const struct sched_task *task, enum attempt_outcome outcome)
{
    const struct task_row *row = &task->row;
    return (struct task_attempt){.usage = task->usage,
                                 .rank = row->rank,
                                 .allocation = row->allocation,
                                 .attempt = row->attempt,
                                 .node = row->node,
                                 .code = row->code,
                                 .cause = row->cause,
                                 .stop = row->stop,
                                 .outcome = (uint8_t)outcome,
                                 .log_lost = task->log_lost};
}

bool archive_attempt(struct sched *s, const struct sched_task *task, enum attempt_outcome outcome)
{
    const struct task_attempt attempt = attempt_of(task, outcome);
    s->archive_news = true;
    if (outcome != ATTEMPT_FAILED && task->usage.ended_ms) /* failures expire only with their job */
        expiry_note_date(s, task->usage.ended_ms / 1000);
    return sched_keeps_history(s) && s->host.archive_attempt(task->job, &attempt);
}

void job_shed_rows(struct sched *s, struct sched_job *job)
{
    bool sheds_successes = job->retried && job->count > SCHED_SMALL_JOB;
    if (job->spec.mpi && !job->finished)
        return;
    for (struct sched_task *task = job->tasks, *next; task && (job->ended > SCHED_SMALL_JOB || sheds_successes);
         task = next) {
        next = task->next;
        if (task->row.state != TASK_ENDED || task->row.rank >= job->next_rank ||
            (task->archive != ARCHIVE_DONE && sched_keeps_history(s)))
            continue;
        if (job->ended > SCHED_SMALL_JOB || task_outcome(task) != ATTEMPT_FAILED)
            erase_task(s, task);
    }
}

/* False: the host's queue is full. */
static bool begin_job(struct sched *s, struct sched_job *job)
{
    bool complete = true;
    for (struct sched_task *task = job->ended ? job->tasks : NULL; task; task = task->next) {
        if (task->row.state != TASK_ENDED || task->archive == ARCHIVE_DONE)
            continue;
        if (task->archive != ARCHIVE_NONE || archive_attempt(s, task, task_outcome(task)))
            task_set_archive(s, task, ARCHIVE_WRITING);
        else
            complete = false;
    }
    job->archiving = complete && job->finished && s->host.archive_job(job);
    return complete && job->archiving == job->finished;
}

void sched_archive_begin(struct sched *s)
{
    bool complete = true;
    ASSERT(sched_keeps_history(s));
    attempts_begin_writing(s);
    for (uint32_t i = 0; i < s->job_count; i++)
        if (!s->jobs[i]->archived)
            complete &= begin_job(s, s->jobs[i]);
    s->archive_news = !complete;
}

void sched_archive_end(struct sched *s)
{
    attempts_erase(s, NULL);
    for (uint32_t i = 0; i < s->job_count; i++) {
        struct sched_job *job = s->jobs[i];
        if (job->archived)
            continue;
        for (struct sched_task *task = job->ended ? job->tasks : NULL; task; task = task->next)
            if (task->row.state == TASK_ENDED && task->archive == ARCHIVE_WRITING)
                task_set_archive(s, task, ARCHIVE_DONE);
        job_shed_rows(s, job);
        job->archived = job->archiving;
        job->archiving = false;
        if (job->archived)
            store_job(s, job);
    }
}
