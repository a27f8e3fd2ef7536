/* The events of a job that cause mail, by Slurm's rules.
 *
 *   - A notice is stored before the change that it reports. If the scheduler is lost between the two, its successor
 *     makes the change again, and with it a second notice.
 *   - Without MAIL_ARRAY_TASKS, an array causes each type once, and its end is that of its last element.
 *   - Ranks that run together cause each type once in an attempt.
 *   - A task that moves, or continues from a checkpoint, neither is requeued nor begins. Nor does one that its node
 * could not start, since that can happen any number of times. */
#include "../private.h"

#include <base/compare.h>
#include <sched/indices.h>

static bool is_array(const struct sched_job *job)
{
    return sched_item_next(&job->spec, SCHED_INDICES, NULL) || (job->count > 1 && !job->spec.mpi);
}

static bool tells_of_elements(const struct sched_job *job)
{
    return job->spec.mail_types & MAIL_ARRAY_TASKS && is_array(job);
}

static uint32_t seconds_between(uint64_t start_s, uint64_t end_s)
{
    return start_s && end_s > start_s ? (uint32_t)(end_s - start_s) : 0;
}

/* A move starts the task's own clock again. */
static uint32_t seconds_run(const struct sched *s, const struct sched_task *task)
{
    if (task->move && !is_array(task->job))
        return seconds_between(task->job->started_s, s->now_s);
    const uint64_t end_s = task->usage.ended_ms ? task->usage.ended_ms / 1000 : s->now_s;
    return seconds_between(task->usage.started_ms / 1000, end_s);
}

static struct mail_notice notice_of_job(const struct sched *s, const struct sched_job *job)
{
    const char *title = sched_item_next(&job->spec, SCHED_TITLE, NULL);
    return (struct mail_notice){.scope = is_array(job) ? MAIL_OF_ARRAY : MAIL_OF_JOB,
                                .job = job->id,
                                .time_s = s->now_s,
                                .count = job->count,
                                .succeeded = job->succeeded,
                                .failed = job->failed,
                                .name = title ? title : job->name};
}

static struct mail_notice notice_of_task(const struct sched *s, const struct sched_task *task)
{
    const struct sched_job *job = task->job;
    const char *indices = sched_item_next(&job->spec, SCHED_INDICES, NULL);
    struct mail_notice notice = notice_of_job(s, job);
    notice.seconds = seconds_run(s, task);
    if (tells_of_elements(job)) {
        notice.scope = MAIL_OF_ELEMENT;
        notice.element_id = indices ? sched_task_id(job->id, task->row.rank) : job->id;
        notice.index = sched_rank_index(indices, task->row.rank);
    }
    return notice;
}

/* Queues a notice for each recipient, if the job has asked for this type. */
static void tell(struct sched *s, const struct sched_job *job, enum mail_type type, struct mail_notice notice)
{
    const char *given = sched_item_next(&job->spec, SCHED_MAIL_USERS, NULL);
    char list[MAIL_USERS_BYTES + 1];
    if (!(job->spec.mail_types & type) || !s->host.has_mail_relay())
        return;
    base_format(list, sizeof list, "%s", given ? given : "");
    notice.type = (uint16_t)type;
    for (char *recipient = list, *comma; recipient; recipient = comma ? comma + 1 : NULL) {
        comma = strchr(recipient, ',');
        if (comma)
            *comma = 0;
        notice.recipient = recipient;
        notice_queue(s, job->owner, notice);
    }
}

static uint16_t *told_of(struct sched_task *task)
{
    return tells_of_elements(task->job) ? &task->told : &task->job->tally.told;
}

static void tell_once(struct sched *s, struct sched_task *task, enum mail_type type)
{
    if (*told_of(task) & type)
        return;
    tell(s, task->job, type, notice_of_task(s, task));
    *told_of(task) |= type;
}

static void tell_end(struct sched *s, const struct sched_job *job, struct mail_notice notice)
{
    const bool is_failure = notice.outcome.state >= OUTCOME_FAILED && job->spec.mail_types & MAIL_FAIL;
    tell(s, job, is_failure ? MAIL_FAIL : MAIL_END, notice);
}

static bool asks_for_mail(const struct sched *s, const struct sched_job *job)
{
    return job->spec.mail_types && s->host.has_mail_relay;
}

static bool was_not_started(const struct sched_task *task)
{
    return task->row.node && (task->row.cause == TASK_NOT_STARTED || task->row.cause == TASK_NO_INPUT);
}

void mail_task_begins(struct sched *s, struct sched_task *task)
{
    struct sched_job *job = task->job;
    task->earlier_ms = 0;
    if (!asks_for_mail(s, job) || (job->spec.mpi && task->row.rank) || (was_not_started(task) && task->failures))
        return;
    if (is_array(job) && !tells_of_elements(job) && job->allocations)
        return;
    struct mail_notice notice = notice_of_task(s, task);
    notice.seconds = seconds_between(job->submitted_s, s->now_s);
    tell(s, job, MAIL_BEGIN, notice);
    *told_of(task) = 0;
}

static uint64_t ms_run(const struct sched *s, const struct sched_task *task)
{
    return task->earlier_ms + task->ran_ms + (task->row.flags & TASK_FROZEN ? 0 : s->now_ms - task->placed_ms);
}

/* Returns whether it has told of one. */
static bool tell_of_limits(struct sched *s, struct sched_task *task, uint64_t percent)
{
    static const struct {
        enum mail_type type;
        uint32_t percent;
    } marks[] = {{MAIL_TIME_LIMIT_50, 50}, {MAIL_TIME_LIMIT_80, 80}, {MAIL_TIME_LIMIT_90, 90}, {MAIL_TIME_LIMIT, 100}};
    const uint16_t before = *told_of(task);
    for (size_t i = 0; i < sizeof marks / sizeof marks[0] && marks[i].percent <= percent; i++)
        if (task->job->spec.mail_types & marks[i].type)
            tell_once(s, task, marks[i].type);
    return *told_of(task) != before;
}

void mail_review(struct sched *s, struct sched_job *job)
{
    if (!(job->spec.mail_types & (MAIL_TIME_LIMIT_50 | MAIL_TIME_LIMIT_80 | MAIL_TIME_LIMIT_90)) ||
        !asks_for_mail(s, job))
        return;
    for (struct sched_task *task = job->allocated ? job->tasks : NULL; task; task = task->next) {
        const uint64_t limit_ms = task->row.state == TASK_RUNNING && !task->row.stop ? task_spec(task)->timeout_ms : 0;
        /* Only its node knows when it has reached the limit itself. */
        if (limit_ms && tell_of_limits(s, task, smaller(ms_run(s, task) * 100 / limit_ms, 99)))
            store_job(s, job);
    }
}

void mail_allocation_ends(struct sched *s, struct sched_task *task)
{
    task->earlier_ms = ms_run(s, task);
    if (task->row.cause == TASK_TIMED_OUT && asks_for_mail(s, task->job))
        (void)tell_of_limits(s, task, 100);
}

void mail_task_requeued(struct sched *s, struct sched_task *task)
{
    const bool continues = task->move && (task->move->row.checkpoint || task->row.cause == TASK_MOVED ||
                                          task->row.cause == TASK_NOT_RESTORED);
    const bool follows_another = task->row.stop == TASK_STOP_GANG || task->row.stop == TASK_STOP_ROLLBACK;
    if (asks_for_mail(s, task->job) && !continues && !was_not_started(task) && !follows_another)
        tell_once(s, task, MAIL_REQUEUE);
}

static void tally_failure(struct sched_job *job, const struct sched_task *task, struct sched_outcome outcome)
{
    struct sched_tally *tally = &job->tally;
    if (job->failed == 1) /* `job retry` may have queued earlier ones again */
        *tally = (struct sched_tally){.told = tally->told};
    if (task->row.stop == TASK_STOP_GANG && task->row.cause != EXIT_NODE_LOST)
        return;
    const bool is_first = tally->highest.state == OUTCOME_COMPLETED;
    tally->lowest_status = is_first ? outcome.status : (uint8_t)smaller(tally->lowest_status, outcome.status);
    tally->highest.state = (uint8_t)larger(tally->highest.state, outcome.state);
    tally->highest.status = (uint8_t)larger(tally->highest.status, outcome.status);
    tally->highest.signal = (uint8_t)larger(tally->highest.signal, outcome.signal);
}

void mail_task_retires(struct sched *s, struct sched_task *task, bool has_failed)
{
    struct sched_job *job = task->job;
    struct task_row ended = task->row;
    if (!s->host.has_mail_relay || (!has_failed && !job->spec.mail_types))
        return;
    ended.state = TASK_ENDED;
    struct sched_outcome outcome = sched_outcome_of(&ended, s->host.task_status(&ended), job->stopped);
    if (outcome.state == OUTCOME_PREEMPTED && s->level < LEVEL_FRESH_STARTS)
        outcome.state = OUTCOME_NODE_FAIL;
    if (has_failed)
        tally_failure(job, task, outcome);
    if (tells_of_elements(job)) {
        struct mail_notice notice = notice_of_task(s, task);
        notice.outcome = outcome;
        tell_end(s, job, notice);
    }
}

static struct sched_outcome outcome_of_job(const struct sched_job *job)
{
    struct sched_outcome outcome = job->failed ? job->tally.highest : (struct sched_outcome){0};
    if (job->stopped)
        outcome.state = OUTCOME_CANCELLED;
    else if (job->spec.missed_deadline_s && outcome.state < OUTCOME_FAILED)
        outcome = (struct sched_outcome){.state = OUTCOME_DEADLINE, .status = 1};
    else if (job->failed && outcome.state == OUTCOME_COMPLETED) /* it had not asked for mail when it failed */
        outcome.state = OUTCOME_FAILED;
    return outcome;
}

void mail_job_finishes(struct sched *s, struct sched_job *job)
{
    if (!asks_for_mail(s, job))
        return;
    struct mail_notice notice = notice_of_job(s, job);
    if (job->failed_dependency)
        tell(s, job, MAIL_INVALID_DEPEND, notice);
    if (tells_of_elements(job) && job->succeeded + job->failed == job->count)
        return;
    notice.seconds = job->tasks ? seconds_run(s, job->tasks) : 0;
    notice.outcome = outcome_of_job(job);
    notice.lowest_status = job->succeeded || !job->failed ? 0 : job->tally.lowest_status;
    notice.has_requeued = job->tally.told & MAIL_REQUEUE;
    tell_end(s, job, notice);
}
