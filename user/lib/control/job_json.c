/* Jobs as JSON, for `--json` and for the API. user/servers/access/web/openapi.yaml describes every field. */
#include "private.h"

#include <images/start.h>

struct writer {
    struct control *control;
    struct json *json;
};

static void job_members(struct json *j, const struct job_row *job)
{
    json_uint(j, "id", job->id);
    json_string(j, "name", job->name);
    json_string(j, "state", control_job_state_text(job));
    json_uint(j, "count", job->count);
    json_uint(j, "pending", control_job_pending(job));
    json_uint(j, "running", job->running);
    json_uint(j, "succeeded", job->succeeded);
    json_uint(j, "failed", job->failed);
    json_uint(j, "cancelled", job->cancelled);
    json_uint(j, "logs_lost", job->logs_lost);
    json_int(j, "priority", job->priority);
    json_string(j, "restart", sched_restart_text(job->restart));
    json_string(j, "reason", job->reason);
    json_uint(j, "submitted", job->submitted_s);
    json_uint(j, "finished", job->finished_s);
}

static void running_nodes(struct json *j, const struct job_row *job)
{
    json_array(j, "nodes");
    for (uint64_t nodes = job->nodes; nodes; nodes &= nodes - 1)
        json_uint(j, NULL, (uint64_t)__builtin_ctzll(nodes) + 1);
    json_end(j);
}

void control_job_json(struct json *j, const struct job_row *job)
{
    json_object(j, NULL);
    job_members(j, job);
    json_string(j, "command", job->command);
    running_nodes(j, job);
    json_end(j);
}

/* The array opens with its first element, so nothing is written if the scheduler cannot be reached. */
static void list_element(const struct job_row *job, void *context)
{
    struct json *j = context;
    if (!j->depth)
        json_array(j, NULL);
    control_job_json(j, job);
}

err_t control_jobs_write(struct control *c, struct json *j)
{
    err_t err = control_jobs_each(c, list_element, j);
    if (!err && !j->depth)
        json_array(j, NULL);
    if (j->depth)
        json_end(j);
    return err;
}

static void task_json(const struct task_row *task, void *context)
{
    const struct writer *w = context;
    struct json *j = w->json;
    char text[CONTROL_TEXT_BYTES];
    json_object(j, NULL);
    json_uint(j, "rank", task->rank);
    json_uint(j, "attempt", task->attempt);
    json_uint(j, "node", task->node);
    json_string(j, "node_name", control_node_name_text(w->control, task->node));
    json_string(j, "state", control_task_state_text(w->control, task));
    if (control_task_status(task) < 0)
        json_null(j, "status");
    else
        json_int(j, "status", control_task_status(task));
    json_string(j, "process", control_task_process_text(task, text));
    json_string(j, "why", control_task_why_text(task, text));
    json_end(j);
}

static void spec_members(struct json *j, const struct sched_spec *spec)
{
    char command[CONTROL_COMMAND_BYTES];
    sched_spec_command(spec, command, sizeof command);
    json_string(j, "command", command);
    json_uint(j, "memory_bytes", spec->memory_bytes);
    json_uint(j, "millicores", spec->millicores);
    json_uint(j, "timeout_ms", spec->timeout_ms);
    json_uint(j, "per_node", spec->per_node);
    json_string(j, "placement", spec->pack ? "pack" : "spread");
    image_hash hash;
    const char *image = sched_item_next(spec, SCHED_IMAGE, NULL);
    json_string(j, "image", image ? image + SCHED_HASH_CHARS : NULL);
    json_string(j, "image_hash", image_spec_hash(spec, hash) ? hash : NULL);
    for (const struct control_spec_list *list = control_spec_lists; list->key; list++) {
        json_array(j, list->key);
        SCHED_EACH_ITEM(item, spec, list->tag)
        {
            json_string(j, NULL, item + list->skip);
        }
        json_end(j);
    }
}

err_t control_job_write(struct control *c, struct json *j, const struct job_row *job)
{
    struct control_spec stored;
    err_t err = control_job_spec(c, job->id, &stored);
    if (err)
        return err;
    json_object(j, NULL);
    job_members(j, job);
    spec_members(j, &stored.spec);
    running_nodes(j, job);
    json_array(j, "tasks");
    err = control_tasks_each(c, job->id, task_json, &(struct writer){c, j});
    json_end(j);
    json_end(j);
    return err;
}

static void fits_json(struct json *j, const struct control_fit *fit)
{
    json_array(j, "nodes");
    for (const struct job_fit_row *row = fit->rows; row < fit->rows + fit->count; row++) {
        json_object(j, NULL);
        json_uint(j, "node", row->node);
        json_string(j, "name", row->name);
        json_uint(j, "tasks", row->tasks);
        json_string(j, "verdict", sched_verdict_text(row->verdict));
        json_end(j);
    }
    json_end(j);
}

void control_why_json(struct json *j, const struct job_row *job, const struct control_fit *fit)
{
    json_object(j, NULL);
    job_members(j, job);
    fits_json(j, fit);
    json_end(j);
}

void control_plan_json(struct json *j, const struct sched_spec *spec, const struct control_fit *fit)
{
    json_object(j, NULL);
    json_uint(j, "count", spec->count);
    json_uint(j, "pending", spec->count - fit->startable);
    json_string(j, "reason", fit->refusal);
    fits_json(j, fit);
    json_end(j);
}

void control_submitted_json(struct json *j, const struct control_submission *s, uint64_t job)
{
    json_uint(j, "id", job);
    json_string(j, "name", sched_item_next(&s->draft.spec, SCHED_NAME, NULL));
}

static void node_json(struct json *j, const struct job_node_row *node)
{
    char labels[sizeof node->labels], *rest;
    memcpy(labels, node->labels, sizeof labels);
    json_object(j, NULL);
    json_uint(j, "node", node->node);
    json_string(j, "name", node->name);
    json_string(j, "state", control_job_node_state_text(node));
    json_uint(j, "tasks", node->tasks);
    json_uint(j, "memory_bytes", node->memory_bytes);
    json_uint(j, "memory_reserved", node->memory_reserved);
    json_uint(j, "millicores", node->millicores);
    json_uint(j, "millicores_reserved", node->millicores_reserved);
    json_uint(j, "slots", node->slots);
    json_uint(j, "slots_used", node->slots_used);
    json_object(j, "labels");
    for (const char *key = strtok_r(labels, "=", &rest); key; key = strtok_r(NULL, "=", &rest))
        json_string(j, key, strtok_r(NULL, " ", &rest));
    json_end(j);
    json_end(j);
}

void control_job_nodes_json(struct json *j, const struct job_node_row nodes[NODES_MAX])
{
    json_array(j, NULL);
    for (const struct job_node_row *node = nodes; node < nodes + NODES_MAX; node++)
        if (node->node)
            node_json(j, node);
    json_end(j);
}
