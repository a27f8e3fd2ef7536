#include "../private.h"

#include <control/job_samples.h>
#include <errno.h>
#include <idl/jobs.h>
#include <os/log.h>

err_t control_samples_live(struct control *c, uint64_t job, uint32_t rank, uint32_t node, struct usage_series *out)
{
    handle_t server;
    uint32_t bytes = 0;
    err_t err = cluster_jobs_server(c->cluster, deadline_in(c, CALL_MS), node, &server);
    if (!err) {
        err = jobs_samples(server, deadline_in(c, CALL_MS), job, rank, c->cluster, out, sizeof *out, &bytes);
        os_handle_close(server);
    }
    if (!err && (bytes != sizeof *out || !series_is_valid(out)))
        err = E_BAD_MESSAGE;
    if (err)
        return control_fail(c, err, "cannot read the task's usage on node %u: %s", node, os_error_text(err));
    return E_OK;
}

static void keep_if_running(const struct task_row *task, void *context)
{
    struct task_row *wanted = context;
    if (task->rank == wanted->rank && task->state == TASK_RUNNING)
        *wanted = *task;
}

static void series_json(struct control *c, struct json *j, const struct usage_series *s)
{
    json_object(j, NULL);
    json_uint(j, "rank", s->rank);
    json_string(j, "node_name", control_node_name_text(c, s->node));
    json_uint(j, "millicores", s->limit_millicores);
    json_uint(j, "memory_bytes", s->limit_bytes);
    json_array(j, "samples");
    for (uint32_t i = 0, count = series_count(s); i < count; i++) {
        json_object(j, NULL);
        json_uint(j, "elapsed_ms", i + 1 < count ? (i + 1) * s->interval_ms : s->elapsed_ms);
        json_uint(j, "millicores", s->points[i].millicores);
        json_uint(j, "memory_bytes", (uint64_t)s->points[i].pages * SERIES_PAGE);
        json_end(j);
    }
    json_end(j);
    json_end(j);
}

err_t control_samples_write(struct control *c, struct json *j, const struct job_summary *job, uint32_t rank)
{
    struct task_row task = {.rank = rank};
    struct usage_series series = {0};
    if (rank >= job->row.count)
        return control_fail(c, E_INVALID, "%s has no rank %u: it has %u tasks", job->row.name, rank, job->row.count);
    err_t err = E_OK;
    if (job->row.running)
        err = table_tasks_each(c, job->row.id, keep_if_running, &task);
    if (err && err != E_NOT_FOUND)
        return err;
    const bool is_live = task.node && control_samples_live(c, job->row.id, rank, task.node, &series) == E_OK;
    int error = 0;
    if (!is_live)
        error = series_load(job->row.id, job->token, rank, &series);
    if (error == ENOENT)
        series = (struct usage_series){.rank = rank, .interval_ms = SERIES_FIRST_MS};
    else if (error)
        return history_result(c, error);
    series_json(c, j, &series);
    return E_OK;
}
