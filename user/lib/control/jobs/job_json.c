/* Jobs as JSON, for `--json` and for the API. user/servers/access/web/openapi.yaml describes every field. */
#include "../private.h"

#include <base/try.h>
#include <control/ends.h>
#include <control/moves.h>
#include <control/overdue.h>
#include <control/queue.h>
#include <control/running_nodes.h>
#include <images/start.h>
#include <sched/container.h>
#include <sched/mail.h>
#include <sched/ranks.h>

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

static void nodes_member(struct json *j, const struct node_set *nodes)
{
    json_array(j, "nodes");
    EACH_NODE_OF (node, nodes)
        json_uint(j, NULL, node);
    json_end(j);
}

static err_t read_nodes(struct control *c, const struct job_row *job, struct node_set *nodes_out)
{
    struct control_running_nodes known = {0};
    *nodes_out = control_running_nodes(c, &known, job);
    return known.err;
}

void control_job_json(struct json *j, const struct job_row *job)
{
    json_object(j, NULL);
    job_members(j, job);
    json_end(j);
}

err_t control_row_write(struct control *c, struct json *j, const struct job_row *job)
{
    struct node_set nodes;
    const err_t err = read_nodes(c, job, &nodes);
    if (err)
        return err;
    json_object(j, NULL);
    job_members(j, job);
    json_string(j, "command", job->command);
    nodes_member(j, &nodes);
    json_end(j);
    return E_OK;
}

static void summary_members(struct json *j, const struct job_summary *job, const struct node_set *nodes)
{
    char owner[CONTROL_TEXT_BYTES];
    job_members(j, &job->row);
    json_string(j, "owner", control_job_owner_text(job, owner));
    json_uint(j, "started", job->started_s);
    json_uint(j, "cpu_ms", job->cpu_ms);
    json_uint(j, "peak_bytes", job->peak_bytes);
    json_uint(j, "version", job->version);
    json_string(j, "update", control_job_update_text(job));
    nodes_member(j, nodes);
}

err_t control_summary_write(struct control *c, struct json *j, const struct job_summary *job)
{
    struct node_set nodes;
    const err_t err = read_nodes(c, &job->row, &nodes);
    if (err)
        return err;
    json_object(j, NULL);
    summary_members(j, job, &nodes);
    json_string(j, "command", job->row.command);
    json_end(j);
    return E_OK;
}

/* An array opens with its first element, so nothing is written if the scheduler cannot be reached. */
static struct json *in_array(struct json *j)
{
    if (!j->depth)
        json_array(j, NULL);
    return j;
}

static err_t end_array(struct json *j, err_t err)
{
    if (j->depth || !err || err == E_IO)
        json_end(in_array(j));
    return err;
}

static void wait_members(struct json *j, const struct job_wait_row *wait)
{
    json_string(j, "waits_for", control_wait_cause_text(wait->cause));
    json_uint(j, "expected_start", wait->start_s);
}

struct list {
    struct writer writer;
    struct control_overdue overdue;
    struct control_waits waits;
    struct control_running_nodes nodes;
};

static void list_element(const struct job_summary *job, void *context)
{
    struct list *list = context;
    struct json *j = in_array(list->writer.json);
    const struct node_set nodes = control_running_nodes(list->writer.control, &list->nodes, &job->row);
    json_object(j, NULL);
    summary_members(j, job, &nodes);
    json_string(j, "command", job->row.command);
    json_uint(j, "checkpoints_overdue", control_overdue_tasks(list->writer.control, &list->overdue, &job->row));
    wait_members(j, control_job_wait_row(list->writer.control, &list->waits, &job->row));
    json_end(j);
}

err_t control_jobs_write(struct control *c, struct json *j, const struct control_job_filter *filter)
{
    struct list list = {.writer = {c, j}};
    err_t err = control_jobs_query(c, filter, list_element, &list);
    if (!err)
        err = list.nodes.err;
    const err_t other = list.overdue.err ? list.overdue.err : list.waits.err;
    if (!err)
        err = other;
    return end_array(j, err);
}

static void task_members(struct control *c, struct json *j, const struct task_row *task)
{
    char text[CONTROL_TEXT_BYTES];
    json_uint(j, "rank", task->rank);
    json_uint(j, "attempt", task->attempt);
    json_uint(j, "node", task->node);
    json_string(j, "node_name", control_node_name_text(c, task->node));
    json_string(j, "state", control_task_state_text(c, task));
    if (control_task_status(task) < 0)
        json_null(j, "status");
    else
        json_int(j, "status", control_task_status(task));
    json_string(j, "why", control_task_why_text(task, text));
}

static void task_json(struct control *c, struct json *j, const struct task_row *task)
{
    char text[CONTROL_TEXT_BYTES];
    json_object(j, NULL);
    task_members(c, j, task);
    json_string(j, "process", control_task_process_text(task, text));
    json_uint(j, "version", task->version);
    json_bool(j, "healthy", task->state == TASK_RUNNING && task->flags & TASK_HEALTHY);
    json_end(j);
}

static void attempt_json(const struct task_attempt *attempt, void *context)
{
    const struct writer *w = context;
    const struct task_row task = control_attempt_row(attempt);
    struct json *j = in_array(w->json);
    json_object(j, NULL);
    task_members(w->control, j, &task);
    json_string(j, "outcome", control_attempt_outcome_text(attempt));
    json_uint(j, "started_ms", attempt->usage.started_ms);
    json_uint(j, "ended_ms", attempt->usage.ended_ms);
    json_uint(j, "cpu_ms", attempt->usage.cpu_ms);
    json_uint(j, "peak_bytes", attempt->usage.peak_bytes);
    json_bool(j, "log_lost", attempt->log_lost);
    json_end(j);
}

err_t control_attempts_write(struct control *c, struct json *j, const struct job_summary *job, uint32_t rank)
{
    return end_array(j, control_attempts_each(c, job, rank, attempt_json, &(struct writer){c, j}));
}

static void rank_settings_json(struct json *j, const struct sched_spec *spec)
{
    json_array(j, "rank_settings");
    for (enum job_rank_setting setting = 0; setting < JOB_RANK_SETTINGS; setting++) {
        const char *text = sched_runs_of(spec, setting);
        for (struct sched_run run = {0}; sched_run_next(&text, &run);) {
            json_object(j, NULL);
            json_uint(j, "first", run.ranks.first);
            json_uint(j, "last", run.ranks.last);
            json_uint(j, "step", run.ranks.step);
            json_uint(j, control_rank_setting_text(setting), run.value);
            json_end(j);
        }
    }
    json_end(j);
}

static void spec_members(struct json *j, const struct sched_spec *spec)
{
    char *command = control_command_text(spec);
    json_string(j, "command", command);
    free(command);
    json_uint(j, "memory_bytes", spec->memory_bytes);
    json_uint(j, "millicores", spec->millicores);
    json_uint(j, "timeout_ms", spec->timeout_ms);
    json_uint(j, "min_timeout_ms", spec->min_timeout_s * 1000ull);
    json_uint(j, "min_nodes", spec->min_nodes);
    json_uint(j, "max_nodes", spec->max_nodes);
    json_uint(j, "per_node", spec->per_node);
    json_uint(j, "grace_ms", spec->grace_ms ? spec->grace_ms : SCHED_GRACE_MS);
    json_uint(j, "max_running", spec->max_running);
    json_uint(j, "max_fails", spec->max_fails);
    json_bool(j, "hold", spec->hold);
    json_uint(j, "begin", spec->begin_s);
    json_uint(j, "deadline", sched_deadline_s(spec));
    json_int(j, "nice", (int32_t)spec->nice);
    json_bool(j, "after_either", spec->after_either);
    rank_settings_json(j, spec);
    json_bool(j, "singleton", spec->singleton);
    json_string(j, "warn_signal", spec->warn_signal ? sched_signal_name(spec->warn_signal) : NULL);
    json_uint(j, "warn_ms", spec->warn_ms);
    json_string(j, "licenses", sched_item_next(spec, SCHED_LICENSES, NULL));
    json_string(j, "partition", sched_item_next(spec, SCHED_PARTITION, NULL));
    json_string(j, "directory", sched_spec_directory(spec));
    json_string(j, "each", sched_item_next(spec, SCHED_LIST, NULL));
    json_string(j, "cron", sched_item_next(spec, SCHED_CRON, NULL));
    json_string(j, "health", sched_spec_health(spec));
    json_uint(j, "health_interval_ms", sched_health_of(spec).interval_ms);
    json_uint(j, "health_timeout_ms", sched_health_of(spec).timeout_ms);
    json_uint(j, "health_retries", sched_health_of(spec).retries);
    json_uint(j, "health_wait_ms", sched_health_of(spec).wait_ms);
    json_uint(j, "scratch_bytes", (uint64_t)spec->scratch_mib << 20);
    json_string(j, "stop_signal", spec->stop_signal ? sched_signal_name(spec->stop_signal) : "TERM");
    json_bool(j, "movable", spec->movable);
    json_uint(j, "checkpoint_ms", spec->checkpoint_ms);
    json_string(j, "undo", sched_undo_text(spec->undo));
    json_bool(j, "overlap", spec->overlap == SCHED_OVERLAP_YES);
    json_string(j, "title", sched_item_next(spec, SCHED_TITLE, NULL));
    json_string(j, "indices", sched_item_next(spec, SCHED_INDICES, NULL));
    json_string(j, "input", sched_item_next(spec, SCHED_STDIN, NULL));
    json_string(j, "output", sched_item_next(spec, SCHED_STDOUT, NULL));
    json_string(j, "error", sched_item_next(spec, SCHED_STDERR, NULL));
    json_bool(j, "append", spec->append);
    json_bool(j, "allocation", spec->allocation);
    json_bool(j, "exclusive", spec->exclusive);
    json_bool(j, "rerun_lost", spec->rerun_lost);
    json_string(j, "mail_type", sched_mail_types_text(spec->mail_types, (char[MAIL_TYPES_BYTES]){0}));
    json_string(j, "mail_user", sched_item_next(spec, SCHED_MAIL_USERS, NULL));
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

static void ranks_members(struct control *c, struct json *j, const struct control_ranks *ranks)
{
    json_array(j, "failed_ranks");
    for (uint32_t first = 0, last; control_ranks_next_failed(ranks, &first, &last); first = last + 1) {
        json_array(j, NULL);
        json_uint(j, NULL, first);
        json_uint(j, NULL, last);
        json_end(j);
    }
    json_end(j);
    json_array(j, "tasks");
    for (uint32_t i = 0; i < ranks->count; i++)
        task_json(c, j, &ranks->tasks[i]);
    json_end(j);
}

err_t control_job_write(struct control *c, struct json *j, const struct job_summary *job)
{
    CONTROL_SPEC(stored);
    struct control_ranks ranks;
    struct control_overdue overdue = {0};
    struct node_set nodes;
    const uint32_t overdue_tasks = control_overdue_tasks(c, &overdue, &job->row);
    TRY(overdue.err);
    TRY(control_job_spec(c, job->row.id, &stored));
    TRY(read_nodes(c, &job->row, &nodes));
    TRY(control_ranks_read(c, job, &ranks));
    json_object(j, NULL);
    summary_members(j, job, &nodes);
    spec_members(j, &stored.spec);
    ranks_members(c, j, &ranks);
    const bool may_be_suspended = stored.spec.movable || *sched_runs_of(&stored.spec, JOB_RANK_FROZEN);
    control_moves_members(c, j, may_be_suspended ? job->row.id : 0);
    json_uint(j, "checkpoints_overdue", overdue_tasks);
    wait_members(j, control_job_wait_row(c, &(struct control_waits){0}, &job->row));
    json_end(j);
    control_ranks_free(&ranks);
    return E_OK;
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

static void failure_json(const struct task_row *task, const char *why, void *context)
{
    const struct writer *w = context;
    if (task->state != TASK_ENDED)
        return;
    json_object(w->json, NULL);
    json_uint(w->json, "rank", task->rank);
    json_string(w->json, "node_name", control_node_name_text(w->control, task->node));
    json_string(w->json, "why", why);
    json_end(w->json);
}

err_t control_why_write(struct control *c, struct json *j, const struct job_row *job, const struct control_fit *fit)
{
    struct saved_job_row saved;
    TRY(control_job_saved(c, job->id, &saved));
    json_object(j, NULL);
    job_members(j, job);
    json_uint(j, "saved", saved.saved_s);
    json_string(j, "obstacle", saved.obstacle[0] ? saved.obstacle : NULL);
    fits_json(j, fit);
    wait_members(j, &fit->wait);
    json_array(j, "failures");
    err_t err = E_OK;
    if (job->failed)
        err = control_causes_each(c, job, failure_json, &(struct writer){c, j});
    json_end(j);
    json_end(j);
    return err;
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

void control_job_nodes_json(struct json *j, const struct control_job_nodes *nodes)
{
    json_array(j, NULL);
    for (uint32_t i = 0; i < nodes->count; i++)
        node_json(j, &nodes->rows[i]);
    json_end(j);
}
