/* What must hold for the options that decide when and where a task runs:
 *
 *   1. A rank has the settings that commands have given it, under every scheduler.
 *   2. It does not begin while it is held or suspended, before its begin time, or too late for its job's deadline.
 *   3. It begins with its own memory, in one of its job's partitions. An MPI job uses only one of them.
 *   4. It is frozen while it is suspended. nodes.c checks that the others fit their node's CPUs.
 *   5. No start exceeds --max-running, and the queue is in the order of priority and nice value. */
#include "job_model.h"

#define RANK_VIOLATES(task, what) violated("job %" PRIu64 " rank %u " what, (task)->row.job, (task)->row.rank)

void note_settings(const struct sched_job *job, struct sched_range ranks, enum job_rank_setting setting, uint64_t value)
{
    struct model_job *model = model_of(job->id);
    for (uint32_t rank = ranks.first; rank <= ranks.last; rank += ranks.step)
        model->settings[rank][setting] = value;
}

void compare_settings(bool is_committed)
{
    for (uint32_t i = 0; i < s->job_count; i++) {
        const struct sched_job *job = s->jobs[i];
        uint64_t stored[RANKS_MAX][JOB_RANK_SETTINGS] = {0};
        for (enum job_rank_setting setting = 0; setting < JOB_RANK_SETTINGS; setting++) {
            const char *text = sched_runs_of(&job->spec, setting);
            for (struct sched_run run = {0}; sched_run_next(&text, &run);)
                for (uint32_t rank = run.ranks.first; rank <= run.ranks.last; rank += run.ranks.step)
                    stored[rank][setting] = setting == JOB_RANK_HOLD ? 1 : run.value;
        }
        if (!is_committed)
            memcpy(model_of(job->id)->settings, stored, sizeof stored);
        else if (memcmp(model_of(job->id)->settings, stored, sizeof stored) != 0)
            violated("the ranks of job %" PRIu64 " have other settings than they were given", job->id);
    }
}

uint64_t time_limit_of(const struct task_row *row)
{
    const uint64_t own_ms = model_of(row->job)->settings[row->rank][JOB_RANK_TIMEOUT];
    return own_ms ? own_ms : sched_find(s, row->job)->spec.timeout_ms;
}

static bool has_partition_with(const struct sched_job *job, const struct node_set *nodes)
{
    struct job_partition_plan partition;
    for (uint32_t i = 0; job->partition && sched_partition_plan(s, i, &partition); i++) {
        const struct node_set members = sched_partition_members(s, partition.row.name);
        if (strstr(job->partition, partition.row.name) && node_set_includes(&members, nodes) &&
            !(partition.state & JOB_PARTITION_DOWN))
            return true;
    }
    return !job->partition;
}

static struct sched_spec started_spec(const struct sched_task *task)
{
    return sched_rank_spec(&sched_version(task->job, task->row.version)->spec, task->row.rank);
}

static void check_start(const struct sched_task *task, const uint64_t own[JOB_RANK_SETTINGS])
{
    const struct sched_spec *spec = &task->job->spec;
    const uint64_t full_s = spec->timeout_ms / 1000, least_s = spec->min_timeout_s;
    const uint64_t needed_s = least_s && (!full_s || least_s < full_s) ? least_s : full_s;
    if (own[JOB_RANK_HOLD] || own[JOB_RANK_FROZEN] || own[JOB_RANK_BEGIN] > s->now_s)
        RANK_VIOLATES(task, "starts although it has to wait");
    if (sched_deadline_s(spec) && s->now_s + needed_s > sched_deadline_s(spec) && !spec->mpi)
        RANK_VIOLATES(task, "starts too late for its deadline");
    if (started_spec(task).memory_bytes != (own[JOB_RANK_MEMORY] ? own[JOB_RANK_MEMORY] : spec->memory_bytes))
        RANK_VIOLATES(task, "starts with other memory than it was given");
    if (spec->max_running && task->job->allocated > spec->max_running)
        RANK_VIOLATES(task, "exceeds --max-running");
}

void check_queueing(const struct sched_job *job, const struct model_job *model)
{
    struct node_set nodes = {0};
    for (const struct sched_task *task = job->tasks; task && job->spec.restart != JOB_RESTART_ALWAYS;
         task = task->next) {
        const struct task_row *row = &task->row;
        if (row->state != TASK_PLACED && row->state != TASK_RUNNING)
            continue;
        if (model->settings[row->rank][JOB_RANK_FROZEN] && !row->stop && !(row->flags & TASK_FROZEN))
            RANK_VIOLATES(task, "runs although it is suspended");
        if (row->allocation <= model->seen_allocations ||
            (task->move && (task->move->row.checkpoint || row->cause == TASK_MOVED)))
            continue;
        check_start(task, model->settings[row->rank]);
        if (!job->spec.mpi)
            nodes = (struct node_set){0};
        node_set_add(&nodes, row->node);
        if (!has_partition_with(job, &nodes))
            RANK_VIOLATES(task, "starts outside its partition");
    }
}

void check_order(void)
{
    for (uint32_t i = 1; i < s->queue_count; i++) {
        const struct sched_spec *a = &s->queue[i - 1]->spec, *b = &s->queue[i]->spec;
        if (a->priority < b->priority || (a->priority == b->priority && (int32_t)a->nice > (int32_t)b->nice))
            violated("job %" PRIu64 " is too far back in the queue", s->queue[i]->id);
    }
}
