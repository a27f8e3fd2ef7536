/* Periodic jobs. Such a job runs no task itself: it submits a copy of itself whenever its cron expression matches.
 *
 * Times that pass without a scheduler give one late run. A time at which the previous run is unfinished, the job is
 * held, or the account is removed, gives none. */
#include "../private.h"
#include "../spec/calendar.h"

#define CLOCK_STEP_S 3600u /* if the clock goes back by more than this, the schedule starts again from there */

void periodic_time_text(uint64_t time_s, char text[PERIODIC_TIME_BYTES])
{
    uint32_t minute = time_s / 60 % DAY_MINUTES;
    struct date date = date_of(time_s / 60 / DAY_MINUTES);
    base_format(text, PERIODIC_TIME_BYTES, "%04u%02u%02u-%02u%02u", date.year, date.month, date.day, minute / 60,
                minute % 60);
}

uint64_t periodic_due(const struct sched_job *job)
{
    return sched_cron_next(sched_item_next(&job->spec, SCHED_CRON, NULL),
                           job->spec.begin_s > job->cron_s ? job->spec.begin_s - 1 : job->cron_s);
}

bool periodic_is_ownerless(const struct sched *s, const struct sched_job *job)
{
    return s->host.is_removed && s->host.is_removed(job->spec.classes);
}

/* The token depends only on the due time, so a run that the last scheduler has submitted is not submitted again. */
static uint64_t submit_run(struct sched *s, const struct sched_job *job, uint64_t due_s)
{
    char name[JOB_NAME_MAX + 1], time[PERIODIC_TIME_BYTES];
    DRAFT(run, s);
    run.spec = job->spec;
    run.spec.items = run.items;
    run.spec.items_bytes = 0;
    run.spec.token = job->spec.token ^ due_s << 16;
    run.spec.named = false;
    run.spec.begin_s = 0;
    periodic_time_text(s->now_s, time);
    base_format(name, sizeof name, "%.*s.%s", (int)(sizeof name - sizeof time - 1), job->name, time);
    bool complete = sched_draft_add(&run, SCHED_NAME, name);
    SCHED_EACH_ITEM(item, &job->spec, 0)
    {
        char tag = sched_item_tag(item);
        if (tag != SCHED_NAME && tag != SCHED_CRON && !sched_tag_is_dependency(tag))
            complete = complete && sched_draft_add(&run, tag, item);
    }
    return complete ? sched_submit(s, &run.spec, run.error) : 0;
}

static void run_if_due(struct sched *s, struct sched_job *job)
{
    if (job->cron_s > s->now_s + CLOCK_STEP_S)
        job->cron_s = s->now_s;
    uint64_t due_s = periodic_due(job);
    if (!due_s || due_s > s->now_s)
        return;
    const struct sched_job *last = sched_find(s, job->last_run);
    const bool skips = (last && !last->finished) || job->spec.hold || periodic_is_ownerless(s, job);
    const uint64_t id = skips ? job->last_run : submit_run(s, job, due_s);
    if (!skips && !id)
        return; /* it stays due, and `job why` says so */
    job->last_run = id;
    job->cron_s = s->now_s;
    store_job(s, job);
}

/* By id, because a submission changes the arrays. */
void periodic_run(struct sched *s)
{
    if (s->cron_s == s->now_s)
        return;
    s->cron_s = s->now_s;
    for (uint32_t i = 0; i < s->job_count; i++) {
        struct sched_job *job = s->jobs[i];
        if (job->periodic && !job->stopped && !job->finished && !job->awaits) {
            run_if_due(s, job);
            i = sched_index(s, job->id);
        }
    }
}
