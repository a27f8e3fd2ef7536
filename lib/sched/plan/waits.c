/* Why each job waits, and until when. */
#include "../private.h"

#define FORECAST_JOBS   1000u
#define FORECAST_STARTS 4096u /* each of some tasks on one node */

enum job_wait_cause job_gate(const struct sched *s, const struct sched_job *job)
{
    const bool continues = !job_begins_tasks(s, job) && !job->suspended && job_saved_count(job);
    if (job->spec.hold && !continues)
        return job->spec.hold == SCHED_HOLD_ADMIN ? JOB_WAIT_HELD_BY_ADMIN : JOB_WAIT_HELD;
    if (job->awaits)
        return JOB_WAIT_DEPENDENCY;
    if (job->periodic)
        return JOB_WAIT_SCHEDULE;
    if (job->spec.begin_s > s->now_s && !continues)
        return JOB_WAIT_BEGIN;
    if (job->ranks.gate)
        return job->ranks.gate;
    if (s->has_down_partition && job->partition && partitions_are_down(s, job->partition))
        return JOB_WAIT_PARTITION_DOWN;
    if (job->spec.max_running && job->allocated >= job->spec.max_running)
        return JOB_WAIT_TASK_LIMIT;
    if (job->is_behind_limit || owner_allows(s, job, &(enum job_limit){0}) < job_width(job))
        return JOB_WAIT_ACCOUNT_LIMIT;
    return JOB_WAIT_NONE;
}

uint32_t job_begin_s(const struct sched *s, const struct sched_job *job)
{
    const uint64_t whole_s = job->delayed_until_s > job->spec.begin_s ? job->delayed_until_s : job->spec.begin_s;
    return (uint32_t)(whole_s > s->now_s ? whole_s : rank_value(job->current, JOB_RANK_BEGIN, job->ranks.first_gated));
}

/* Starts a job's pending tasks in the timeline. False: the forecast can go no further. */
static bool forecast_job(struct sched *s, struct timeline *t, struct sched_job *job, uint32_t *starts)
{
    struct sched_demand demand;
    const uint32_t width = job_width(job), most = job->spec.max_running ? job->spec.max_running : UINT32_MAX;
    uint32_t left = job_pending(job) < most ? job_pending(job) : most;
    demand_of(s, job_next_spec(job), job, &demand);
    demand.held = demand.limited = demand.memory_in_use = demand.cpu_in_use = (struct node_set){0};
    while (left && fits_eventually(s, &demand, width)) {
        if (!windows_await(s, t, &demand, width))
            return false;
        if (!job->expected_ms)
            job->expected_ms = t->now_ms + 1;
        for (uint32_t n = 0; left;) {
            n = node_set_next(&s->known, n);
            if (!n)
                break;
            const uint32_t room = sched_room(&t->nodes[n - 1], &demand), count = room < left ? room : left;
            if (count && (++*starts > FORECAST_STARTS || !timeline_start(t, n, demand.spec, count)))
                return false;
            demand.own[n - 1] += count;
            left -= count;
        }
    }
    return true;
}

/* Forecasts a job, and those behind it that compete for its nodes. They start in the order of the last pass, and every
 * task runs up to its time limit. */
static void forecast_from(struct sched *s, struct sched_job *job, uint32_t depth)
{
    struct timeline t;
    uint32_t starts = 0;
    struct node_set nodes = {0};
    bool goes_on = timeline_begin(s, &t, s->scratch, FORECAST_STARTS);
    for (; job && depth; job = job->next_in_line, depth--) {
        struct sched_demand demand;
        if (job->is_forecast)
            continue;
        demand_init(s, job_next_spec(job), job, &demand);
        const struct node_set usable = eventual_nodes(s, &demand, 1);
        if (!node_set_is_empty(&nodes) && !node_set_is_empty(&usable) && !node_set_overlaps(&nodes, &usable))
            continue;
        node_set_unite(&nodes, &usable);
        job->is_forecast = true;
        goes_on = goes_on && forecast_job(s, &t, job, &starts);
    }
    timeline_end(s, &t);
}

static void forecast(struct sched *s)
{
    uint32_t depth = s->has_forecast ? 0 : FORECAST_JOBS;
    s->has_forecast = true;
    for (struct sched_job *job = s->line; job && depth; job = job->next_in_line, depth--)
        if (!job->is_forecast)
            forecast_from(s, job, depth);
}

static bool is_next(const struct sched *s, const struct sched_job *job)
{
    return !s->line || job == s->line || job->is_first || job->is_idle || job->allocated;
}

static struct job_wait_row wait_of(struct sched *s, const struct sched_job *job)
{
    struct job_wait_row row = {.job = job->id, .cause = job_gate(s, job)};
    if (row.cause == JOB_WAIT_SCHEDULE)
        row.start_s = periodic_due(job);
    else if (row.cause == JOB_WAIT_BEGIN || (row.cause == JOB_WAIT_DEPENDENCY && job->delayed_until_s))
        row.start_s = job_begin_s(s, job);
    else if (!row.cause && job_ranks_await(s, job))
        row.cause = JOB_WAIT_DEPENDENCY;
    else if (!row.cause && s->has_windows && windows_keep_out(s, job, &row.start_s))
        row.cause = JOB_WAIT_MAINTENANCE;
    else if (!row.cause && job->lacks_licenses)
        row.cause = JOB_WAIT_LICENSES;
    else if (!row.cause)
        row.cause = is_next(s, job) ? JOB_WAIT_RESOURCES : JOB_WAIT_PRIORITY;
    if (job->expected_ms >
        s->now_ms + 1) /* else it waits for something that has no time limit, such as measured memory */
        row.start_s = s->now_s + (job->expected_ms - s->now_ms + 998) / 1000;
    return row;
}

uint32_t sched_waits(struct sched *s, uint64_t after, struct job_wait_row *rows, uint32_t capacity)
{
    uint32_t count = 0;
    forecast(s);
    for (uint32_t i = sched_index(s, after); i < s->job_count && count < capacity; i++) {
        const struct sched_job *job = s->jobs[i];
        if (job->id > after && !job->finished && !job->stopped && (job->periodic || job_pending(job)))
            rows[count++] = wait_of(s, job);
    }
    return count;
}
