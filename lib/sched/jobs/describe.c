/* The state of a job, and the reasons for it, as clients see them. */
#include "../private.h"
#include "../spec/calendar.h"

static enum job_state state_of(const struct sched_job *job)
{
    if (!job->finished && job->stopped)
        return JOB_STOPPING;
    if (!job->finished)
        return job->allocated ? JOB_RUNNING : JOB_PENDING;
    if (job->stopped && !job->failed_dependency)
        return JOB_STOPPED;
    return job->failed || job->failed_dependency || job->spec.missed_deadline_s ? JOB_FAILED : JOB_SUCCEEDED;
}

static void gate_reason(const struct sched *s, const struct sched_job *job, char *to, uint32_t capacity)
{
    const enum job_wait_cause gate = job_gate(s, job);
    enum job_limit limit = JOB_LIMIT_RUNNING;
    const uint32_t begin_s = job_begin_s(s, job), second = begin_s % (DAY_MINUTES * 60);
    const struct date date = date_of(begin_s / (DAY_MINUTES * 60));
    const bool is_held = gate == JOB_WAIT_HELD || gate == JOB_WAIT_HELD_BY_ADMIN;
    if (gate == JOB_WAIT_SUSPENDED)
        base_format(to, capacity, "suspended; `job resume` continues it");
    else if (is_held && !job->spec.hold)
        base_format(to, capacity, "rank %u is held%s until `job release`", job->ranks.first_gated,
                    gate == JOB_WAIT_HELD ? "" : " by an admin");
    else if (is_held)
        base_format(to, capacity, "held%s until `job release`", gate == JOB_WAIT_HELD ? "" : " by an admin");
    else if (gate == JOB_WAIT_DEPENDENCY && !job->delayed_until_s)
        base_format(to, capacity, "waiting for job %llu", (unsigned long long)job->awaits);
    else if (gate == JOB_WAIT_BEGIN || gate == JOB_WAIT_DEPENDENCY)
        base_format(to, capacity, "begins at %04u-%02u-%02u %02u:%02u:%02u UTC", date.year, date.month, date.day,
                    second / 3600, second / 60 % 60, second % 60);
    else if (gate == JOB_WAIT_PARTITION_DOWN)
        base_format(to, capacity, "its partition is down; see `job partitions`");
    else if (gate == JOB_WAIT_TASK_LIMIT)
        base_format(to, capacity, "at its limit of %u running tasks", job->spec.max_running);
    else if (owner_allows(s, job, &limit) < job_width(job))
        base_format(to, capacity, "at its owner's limit of %s; see `job limits`", limit_name(limit));
    else
        base_format(to, capacity, "behind a job that waits for its owner's limits; see `job limits`");
}

static void obstacles_reason(const struct sched *s, const struct sched_demand *demand, char *to, uint32_t capacity)
{
    sched_obstacles(s->nodes, demand, to, capacity);
    ports_add_reason(s, demand, to, capacity);
}

static void pending_reason(const struct sched *s, const struct sched_job *job, char *to, uint32_t capacity)
{
    struct sched_demand demand;
    if (job_gate(s, job)) {
        gate_reason(s, job, to, capacity);
        return;
    }
    const uint64_t followed = job_ranks_await(s, job);
    demand_of(s, job_next_spec(job), job, &demand);
    demand.other_cpu = moves_other_cpu(s, job, NULL);
    const uint32_t fit = job->spec.mpi ? sched_total_room(s->nodes, &demand) : 0;
    if (!followed && job->is_idle && windows_reason(s, &demand, job_width(job), to, capacity))
        return;
    if (followed)
        base_format(to, capacity, "waiting for the same ranks of job %llu", (unsigned long long)followed);
    else if (job_awaits_history(s, job))
        base_format(to, capacity, "waiting for the history to be stored in /data; see `fs status`");
    else if (job->lacks_licenses)
        licenses_reason(s, job, to, capacity);
    else if (fit && fit < job_pending(job) && !job->allocated)
        base_format(to, capacity, "waiting until all %u ranks fit at once; there is capacity for %u", job->count, fit);
    else if (job->spec.mpi && !job->waiting && sched_fits_somewhere(s->nodes, &demand))
        base_format(to, capacity, "waiting until all %u ranks fit at once", job->count);
    else if (job->waiting > job->ranks.gated_rows && sched_fits_somewhere(s->nodes, &demand))
        base_format(to, capacity, "%u in restart back-off", job->waiting - job->ranks.gated_rows);
    else
        obstacles_reason(s, &demand, to, capacity);
}

static void periodic_reason(const struct sched *s, const struct sched_job *job, char *to, uint32_t capacity)
{
    char time[PERIODIC_TIME_BYTES];
    const struct sched_job *last = sched_find(s, job->last_run);
    uint64_t due_s = periodic_due(job);
    periodic_time_text(due_s, time);
    if (periodic_is_ownerless(s, job))
        base_format(to, capacity, "starts no runs, since its account was removed");
    else if (due_s + 60 < s->now_s)
        base_format(to, capacity, "the run of %s UTC is overdue: the queue is full, or no node can run it", time);
    else if (last && !last->finished)
        base_format(to, capacity, "next run at %s UTC, if job %llu has finished by then", time,
                    (unsigned long long)last->id);
    else
        base_format(to, capacity, "next run at %s UTC", time);
}

static bool output_waits(const struct sched_task *task)
{
    return task_is_allocated(task) && task->row.flags & TASK_OUTPUT_WAITS;
}

static uint32_t tasks_with_waiting_output(const struct sched_job *job)
{
    uint32_t count = 0;
    for (const struct sched_task *task = job->allocated ? job->tasks : NULL; task; task = task->next)
        count += output_waits(task);
    return count;
}

static const char *output_obstacle(const struct sched_job *job)
{
    for (const struct sched_task *task = job->tasks; task; task = task->next)
        if (output_waits(task) && task->lacks_quota)
            return "where its owner's quota is full";
    return "which is full or unavailable";
}

static void waiting_output_reason(const struct sched_job *job, uint32_t waiting, char *to, uint32_t capacity)
{
    const struct sched_task *failed = job->tasks;
    while (failed && !(output_waits(failed) && failed->failure_status))
        failed = failed->next;
    if (failed)
        base_format(to, capacity,
                    "rank %u has failed with status %u; its output waits for /data, %s; `job logs` prints it",
                    failed->row.rank, failed->failure_status, output_obstacle(job));
    else
        base_format(to, capacity,
                    "the output of %u task%s waits for /data, %s; see `fs status`, or `fs usage` for quotas", waiting,
                    waiting == 1 ? "" : "s", output_obstacle(job));
}

bool sched_is_hindered(const struct sched *s, const struct sched_job *job)
{
    if (job->spec.movable && moves_have_trouble(job))
        return true;
    return tasks_with_waiting_output(job) > 0 || (job_pending(job) && !job_gate(s, job) && job_awaits_history(s, job));
}

static uint32_t unhealthy_tasks(const struct sched_job *job)
{
    uint32_t count = 0;
    for (const struct sched_task *task = job_is_service(job) ? job->tasks : NULL; task; task = task->next)
        if (task->row.state == TASK_RUNNING && !task->row.stop && !task_is_ready(task))
            count++;
    return count;
}

static bool needs_failure_of(const struct sched_job *job, uint64_t other)
{
    SCHED_EACH_ITEM(item, &job->spec, SCHED_AFTER_FAILURE)
    {
        if (sched_dependency_of(item).job == other)
            return true;
    }
    return false;
}

static void reason_of(const struct sched *s, const struct sched_job *job, char *to, uint32_t capacity)
{
    const struct sched_job *dependency = sched_find(s, job->failed_dependency);
    uint32_t waiting = tasks_with_waiting_output(job), unhealthy = unhealthy_tasks(job);
    if (job->spec.movable && !job->damage && !waiting && moves_reason(job, to, capacity))
        return;
    if (freeze_reason(job, to, capacity))
        return;
    if (job->damage)
        base_format(to, capacity, "its record under " SCHED_KEY_PREFIX " is damaged");
    else if (waiting)
        waiting_output_reason(job, waiting, to, capacity);
    else if (job->overdue.tasks && !job->finished)
        base_format(to, capacity, "a checkpoint is overdue: saving takes very long");
    else if (job->failed_dependency)
        base_format(to, capacity, "job %llu (%s), on which it depends, did not %s",
                    (unsigned long long)job->failed_dependency, dependency ? dependency->name : "removed",
                    needs_failure_of(job, job->failed_dependency) ? "fail" : "succeed");
    else if (job->spec.missed_deadline_s && !job_pending(job))
        base_format(to, capacity, "it could not end by its deadline, so no more tasks are started");
    else if (job_gate(s, job) == JOB_WAIT_SCHEDULE && !job->stopped)
        periodic_reason(s, job, to, capacity);
    else if (job_pending(job) || ((job->awaits || job->periodic) && !job->stopped))
        pending_reason(s, job, to, capacity);
    else if (job->previous && !job->stopped)
        base_format(to, capacity, job->update == JOB_UPDATE_ROLLING ? "updating" : "the update has failed; going back");
    else if (unhealthy)
        base_format(to, capacity, "%u of %u tasks do not pass the health check; see `job logs --stderr`", unhealthy,
                    job->count);
    else if (job_has_too_many_failures(job))
        base_format(to, capacity, "%u of %u tasks failed, so no more are started", job->failed, job->count);
    else if (!job->count && !job->stopped && !job->failed)
        base_format(to, capacity, "scaled to 0 tasks");
    else if (job->failed && !repeat_reason(job, to, capacity))
        base_format(to, capacity, "%u of %u tasks failed", job->failed, job->count);
}

static bool shows_node(const struct sched *s, const struct sched_task *task)
{
    return task_is_ready(task) && s->nodes[task->row.node - 1].up;
}

struct node_set sched_running_nodes(const struct sched *s, const struct sched_job *job)
{
    struct node_set nodes = {0};
    for (const struct sched_task *task = job->tasks; task; task = task->next)
        if (shows_node(s, task))
            node_set_add(&nodes, task->row.node);
    return nodes;
}

static void describe_without_reason(const struct sched *s, const struct sched_job *job, struct job_row *row)
{
    *row = (struct job_row){.id = job->id,
                            .submitted_s = job->submitted_s,
                            .finished_s = job->finished_s,
                            .state = state_of(job),
                            .restart = job->spec.restart,
                            .count = job->count,
                            .succeeded = job->succeeded,
                            .failed = job->failed,
                            .logs_lost = job->logs_lost,
                            .priority = job->spec.priority,
                            .lost = job->lost};
    for (const struct sched_task *task = job->tasks; task; task = task->next) {
        if (task_is_allocated(task) && task->row.rank < job->next_rank && task != job->successor)
            row->running++;
        if (shows_node(s, task))
            row->nodes |= sched_node_bit(task->row.node);
    }
    if (job->stopped || job_is_cut_short(job))
        row->cancelled = job->count - job->succeeded - job->failed - row->running - job_pending(job);
    base_format(row->name, sizeof row->name, "%s", job->name);
    sched_spec_command(&job->spec, row->command, sizeof row->command);
}

void sched_describe(const struct sched *s, const struct sched_job *job, struct job_row *row)
{
    describe_without_reason(s, job, row);
    reason_of(s, job, row->reason, sizeof row->reason);
}

void job_summarize_without_reason(const struct sched *s, const struct sched_job *job, struct job_summary *summary)
{
    *summary = (struct job_summary){.token = job->spec.token,
                                    .started_s = job->started_s,
                                    .cpu_ms = job->cpu_ms,
                                    .peak_bytes = job->peak_bytes,
                                    .classes = job->spec.classes,
                                    .update = job->update,
                                    .version = job->version,
                                    .in_tables = true,
                                    .ranks_begun = job->next_rank,
                                    .allocations = job->allocations};
    describe_without_reason(s, job, &summary->row);
}

void sched_summarize(const struct sched *s, const struct sched_job *job, struct job_summary *summary)
{
    job_summarize_without_reason(s, job, summary);
    reason_of(s, job, summary->row.reason, sizeof summary->row.reason);
}

uint32_t sched_explain(struct sched *s, const struct sched_spec *spec, const struct sched_job *job, uint32_t after,
                       struct job_fit_row *rows, uint32_t capacity)
{
    struct sched_node *future = nodes_copy(s, s->scratch);
    struct sched_demand demand;
    uint32_t count = 0;
    DRAFT(full, s);
    if (!job && policy_apply(s, NULL, spec, &full, full.error))
        spec = &full.spec;
    demand_of(s, job ? job_next_spec(job) : spec, job, &demand);
    if (job)
        demand.other_cpu = moves_other_cpu(s, job, NULL);
    fill_nodes(s, future, &demand, job ? job_pending(job) : spec->count);
    EACH_INDEX_OF (i, &s->known) {
        if (!future[i].node || i < after || count == capacity)
            continue;
        rows[count] = (struct job_fit_row){
            .node = i + 1, .tasks = future[i].tasks - s->nodes[i].tasks, .verdict = sched_fit(&future[i], &demand)};
        memcpy(rows[count++].name, future[i].name, sizeof future[i].name);
    }
    return count;
}
