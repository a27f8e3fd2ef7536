/* How recent the checkpoints of jobs are: the tasks whose periodic ones are overdue, and the events that say so.
 *
 * A checkpoint is overdue once the tries have failed for FAILING_MS, or if it has not come SLOW_MS after it was due.
 * None of this is stored. A node repeats a failed try within half a minute, so a new scheduler soon knows it again. */
#include "../private.h"

#include <base/compare.h>
#include <base/shares.h>

#define FAILING_MS 10000u
#define SLOW_MS    300000u
#define QUIET_MS   600000u /* between events for one job, lest they displace all others */
#define EVENTS_MAX 21u     /* jobs that are named within that time; one account's share is 16 */

void overdue_note(const struct sched *s, struct sched_task *task, enum move_event event)
{
    struct sched_protection *p = &task->move->protection;
    if (event == MOVE_SAVED || p->allocation != task->row.allocation)
        *p = (struct sched_protection){.allocation = task->row.allocation, .since_ms = s->now_ms};
    if (event == MOVE_SKIPPED && !p->overdue_ms)
        p->overdue_ms = s->now_ms + FAILING_MS;
}

static bool is_overdue(const struct sched *s, struct sched_task *task)
{
    const struct sched_protection *p = &task->move->protection;
    const uint32_t interval_ms = task_spec(task)->checkpoint_ms;
    if (!interval_ms || task->row.state != TASK_RUNNING || task->move->row.exact)
        return false;
    overdue_note(s, task, MOVE_QUERY);
    return (p->overdue_ms && s->now_ms >= p->overdue_ms) || s->now_ms >= p->since_ms + interval_ms + SLOW_MS;
}

static bool may_name_job(struct sched *s, struct sched_owner *owner)
{
    if (s->now_ms >= s->overdue_events_end_ms) {
        s->overdue_events_end_ms = s->now_ms + QUIET_MS;
        s->overdue_events = 0;
        s->has_unnamed_overdue = false;
        for (struct sched_owner *each = s->owners; each; each = each->next)
            each->overdue_events = 0;
    }
    if (!share_grants(owner->user, (struct share_use){EVENTS_MAX, s->overdue_events, owner->overdue_events}, 1)) {
        share_refused(s, owner->user, "events about overdue checkpoints");
        return false;
    }
    s->overdue_events++;
    owner->overdue_events++;
    return true;
}

static void tell_overdue(struct sched *s, struct sched_job *job, const struct sched_task *first)
{
    char text[JOB_TEXT_MAX + 1];
    const char *reason = first->move->row.reason;
    job->overdue.quiet_until_ms = s->now_ms + QUIET_MS;
    job->overdue.is_told = may_name_job(s, job->owner);
    if (job->overdue.is_told) {
        base_format(text, sizeof text, "job %llu (%s): the checkpoint of rank %u is overdue: %s",
                    (unsigned long long)job->id, job->name, first->row.rank,
                    reason[0] ? reason : "saving takes very long");
        s->host.checkpoint_event(first->row.node, text);
    } else if (!s->has_unnamed_overdue) {
        s->has_unnamed_overdue = true;
        s->host.checkpoint_event(0, "the checkpoints of more jobs are overdue; see `job list`");
    }
}

static void tell_end(const struct sched *s, struct sched_job *job)
{
    char text[JOB_TEXT_MAX + 1];
    base_format(text, sizeof text, "job %llu (%s): no checkpoint is overdue any more", (unsigned long long)job->id,
                job->name);
    s->host.checkpoint_event(0, text);
    job->overdue.is_told = false;
}

void overdue_review(struct sched *s, struct sched_job *job)
{
    const struct sched_task *first = NULL;
    job->overdue.tasks = 0;
    for (struct sched_task *task = job->allocated ? job->tasks : NULL; task; task = task->next)
        if (is_overdue(s, task) && !job->overdue.tasks++)
            first = task;
    if (!s->host.checkpoint_event)
        return;
    if (first && !job->overdue.is_told && s->now_ms >= job->overdue.quiet_until_ms)
        tell_overdue(s, job, first);
    else if (!first && job->overdue.is_told)
        tell_end(s, job);
}

uint32_t sched_overdue(const struct sched *s, uint64_t after, struct overdue_row *rows, uint32_t capacity)
{
    uint32_t count = 0;
    for (uint32_t i = sched_index(s, after); i < s->job_count && count < capacity; i++) {
        const struct sched_job *job = s->jobs[i];
        if (job->id == after || job->finished || !job->overdue.tasks)
            continue;
        rows[count] = (struct overdue_row){.job = job->id, .tasks = job->overdue.tasks};
        base_format(rows[count++].name, sizeof rows->name, "%s", job->name);
    }
    return count;
}

static struct saved_job_row saved_row_of(const struct sched_job *job)
{
    struct saved_job_row row = {.job = job->id, .saved_s = UINT64_MAX};
    base_format(row.name, sizeof row.name, "%s", job->name);
    if (job->members)
        base_format(row.obstacle, sizeof row.obstacle, "%s", job->members->move.row.reason);
    for (const struct sched_task *task = job->tasks; task; task = task->next) {
        const struct move_row *move = &task->move->row;
        if (task->row.state == TASK_ENDED)
            continue;
        row.saved_s = smaller(row.saved_s, move->exact || job->spec.checkpoint_ms ? move->saved_s : 0);
        if (!row.obstacle[0] && move->reason[0] && task_is_allocated(task) && !(task->row.flags & TASK_RESUMING))
            base_format(row.obstacle, sizeof row.obstacle, "rank %u: %s", task->row.rank, move->reason);
    }
    if (row.saved_s == UINT64_MAX)
        row.saved_s = 0;
    return row;
}

uint32_t sched_saved_jobs(const struct sched *s, uint64_t after, struct saved_job_row *rows, uint32_t capacity)
{
    uint32_t count = 0;
    for (uint32_t i = sched_index(s, after); i < s->job_count && count < capacity; i++) {
        const struct sched_job *job = s->jobs[i];
        if (job->id != after && job->spec.movable && (job->allocated || job->waiting))
            rows[count++] = saved_row_of(job);
    }
    return count;
}
