/* Holding, requeueing and signalling jobs, and why they wait. */
#include <control/queue.h>

#include "../private.h"

#include <abi/move.h>
#include <base/try.h>
#include <idl/jobs.h>
#include <os/log.h>
#include <sched/indices.h>

#define PAGE_ROWS (sizeof((struct control_waits){0}).rows / sizeof(struct job_wait_row))

static err_t conclude(struct control *c, struct job_summary *job, err_t err, const char *refusal)
{
    if (err == E_NOT_FOUND)
        return scheduler_refusal(c, job->row.name, "the job has finished");
    if (!err)
        err = scheduler_refusal(c, job->row.name, refusal);
    if (err)
        return err;
    return control_summary_refresh(c, job);
}

err_t control_job_hold(struct control *c, struct job_summary *job, bool held)
{
    char refusal[JOB_TEXT_MAX + 1] = "";
    return conclude(c, job, SCHEDULER_CALL(c, hold, job->row.id, held, refusal), refusal);
}

err_t control_ranks_stop(struct control *c, struct job_row *job, const uint32_t *ranks, uint32_t count,
                         bool only_pending)
{
    const uint32_t most = SCHEDULER_STOP_RANKS_RANKS_MAX / sizeof *ranks;
    char refusal[JOB_TEXT_MAX + 1] = "";
    err_t err = E_OK;
    while (count && !err && !refusal[0]) {
        const uint32_t part = count < most ? count : most;
        err = SCHEDULER_CALL(c, stop_ranks, job->id, only_pending, ranks + count - part, part * sizeof *ranks, refusal);
        count -= part;
    }
    if (err && err != E_NOT_FOUND)
        return err;
    return scheduler_refusal(c, job->name, refusal);
}

err_t ranks_set_several(struct control *c, struct job_summary *job, const char *ranks, uint32_t which,
                        const uint64_t values[JOB_RANK_SETTINGS])
{
    char refusal[JOB_TEXT_MAX + 1] = "";
    if (ranks && (strlen(ranks) > SCHEDULER_SET_RANKS_RANKS_MAX || !sched_indices_count(ranks)))
        return control_fail(c, E_INVALID,
                            "invalid ranks '%.40s': expected rising numbers such as 1-7:2,10, in up to %u bytes", ranks,
                            (unsigned)SCHEDULER_SET_RANKS_RANKS_MAX);
    const err_t err = SCHEDULER_CALL(c, set_ranks, job->row.id, which, values, JOB_RANK_SETTINGS * sizeof *values,
                                     ranks ? ranks : "", refusal);
    return conclude(c, job, err, refusal);
}

err_t control_ranks_set(struct control *c, struct job_summary *job, const char *ranks, enum job_rank_setting setting,
                        uint64_t value)
{
    uint64_t values[JOB_RANK_SETTINGS] = {0};
    values[setting] = value;
    return ranks_set_several(c, job, ranks, 1u << setting, values);
}

const char *control_rank_setting_text(enum job_rank_setting setting)
{
    static const char *const texts[JOB_RANK_SETTINGS] = {"hold", "begin", "timeout_ms", "memory_bytes", "suspended"};
    return texts[setting];
}

struct node_search {
    uint32_t rank;
    struct node_set nodes;
    uint32_t started, moving; /* tasks; the first count includes the second */
};

static void add_node(const struct task_row *task, void *context)
{
    struct node_search *search = context;
    if (task->state == TASK_ENDED || (search->rank != CONTROL_ALL_RANKS && task->rank != search->rank))
        return;
    const bool is_moving =
        task->state == TASK_WAITING ? task->cause == TASK_MOVED : task->flags & (TASK_LEAVING | TASK_RESUMING);
    if (is_moving)
        search->moving++;
    if (is_moving || task->state == TASK_RUNNING)
        search->started++;
    if (task->state != TASK_WAITING)
        node_set_add(&search->nodes, task->node);
}

err_t nothing_runs(struct control *c, const struct job_row *job, uint32_t rank)
{
    if (control_job_is_finished(job))
        return scheduler_refusal(c, job->name, "the job has finished");
    if (rank == CONTROL_ALL_RANKS)
        return scheduler_refusal(c, job->name, "no task is running");
    return control_fail(c, E_CONFLICT, "%s: rank %u is not running", job->name, rank);
}

static err_t find_nodes(struct control *c, const struct job_row *job, uint32_t rank, struct node_search *search_out)
{
    struct node_search search = {.rank = rank};
    const err_t err = table_tasks_each(c, job->id, add_node, &search);
    *search_out = search;
    if (err && err != E_NOT_FOUND)
        return err;
    if (node_set_is_empty(&search.nodes))
        return nothing_runs(c, job, rank);
    return E_OK;
}

err_t control_job_requeue(struct control *c, struct job_summary *job, uint32_t rank)
{
    char refusal[JOB_TEXT_MAX + 1] = "";
    struct node_search search;
    TRY(find_nodes(c, &job->row, rank, &search));
    TRY(control_summary_refresh(c, job));
    return conclude(c, job, SCHEDULER_CALL(c, requeue, job->row.id, rank, job->allocations, refusal), refusal);
}

/* A signal is not safe to repeat, so it goes straight to each node, once. */
err_t control_job_signal(struct control *c, struct job_summary *job, uint32_t rank, uint32_t signal,
                         enum job_signal_target target)
{
    struct node_search search;
    bool has_missed = false;
    uint32_t reached = 0;
    err_t result = find_nodes(c, &job->row, rank, &search);
    EACH_NODE_OF (node, &search.nodes) {
        uint32_t tasks = 0;
        handle_t server;
        err_t err = cluster_jobs_server(c->cluster, deadline_in(c, CALL_MS), node, &server);
        if (!err) {
            err = jobs_signal(server, deadline_in(c, CALL_MS), job->row.id, rank, signal, target, c->cluster, &tasks);
            os_handle_close(server);
        }
        reached += tasks;
        if (err == E_NO_RIGHT)
            return scheduler_result(c, err);
        if (err == E_INVALID)
            return control_fail(c, err, "a job takes the signals 1 to 31");
        has_missed |= err == E_AGAIN;
        if (err && err != E_AGAIN)
            result = control_fail(c, E_CONFLICT, "%s: cannot signal its tasks on node %u: %s", job->row.name, node,
                                  os_error_text(err));
    }
    if (result)
        return result;
    if (has_missed || (search.moving && reached < search.started))
        return control_fail(c, E_CONFLICT,
                            "%s: a task is moving and did not get the signal; any other running tasks got it",
                            job->row.name);
    if (reached)
        return control_summary_refresh(c, job);
    return nothing_runs(c, &job->row, rank);
}

static void read_page(struct control *c, struct control_waits *w, uint64_t after)
{
    uint32_t bytes = 0;
    const err_t err = SCHEDULER_CALL(c, waits, after, w->rows, sizeof w->rows, &bytes);
    w->after = after;
    w->count = err ? 0 : bytes / (uint32_t)sizeof w->rows[0];
    w->last = w->count == PAGE_ROWS ? w->rows[w->count - 1].job : UINT64_MAX;
    w->err = err == E_NOT_FOUND ? E_OK : err;
}

const struct job_wait_row *control_job_wait_row(struct control *c, struct control_waits *w, const struct job_row *job)
{
    static const struct job_wait_row none;
    if (job->state > JOB_RUNNING || !control_job_pending(job) || w->err)
        return &none;
    if (job->id <= w->after || job->id > w->last)
        read_page(c, w, job->id - 1);
    for (const struct job_wait_row *row = w->rows; row < w->rows + w->count; row++)
        if (row->job == job->id)
            return row;
    return &none;
}

const char *control_wait_cause_text(uint32_t cause)
{
    static const char *const texts[] = {NULL,        "held",     "held_by_admin", "begin",         "dependency",
                                        "resources", "priority", "max_running",   "account_limit", "schedule",
                                        "suspended", "licenses", "maintenance",   "partition_down"};
    return cause < sizeof texts / sizeof texts[0] ? texts[cause] : "unknown";
}
