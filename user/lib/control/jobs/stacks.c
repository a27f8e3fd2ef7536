#include <control/stacks.h>

#include "../private.h"

#include <control/nodes.h>
#include <control/processes.h>
#include <idl/jobs.h>

static void add_node(const struct task_row *task, void *nodes)
{
    if (task->state != TASK_WAITING && task->state != TASK_ENDED)
        node_set_add(nodes, task->node);
}

static err_t start(struct control *c, uint64_t job, const struct control_stack_query *q, struct control_stack_reader *r)
{
    handle_t server;
    err_t err = cluster_jobs_server(c->cluster, deadline_in(c, CALL_MS), r->node, &server);
    if (err)
        return err;
    const uint64_t deadline = deadline_in(c, PATIENCE_MS);
    if (q->ms)
        err = jobs_profile(server, deadline, job, q->shows_all, q->counts_idle, q->ms, q->rate, c->cluster, &r->control,
                           &r->report);
    else
        err = jobs_stacks(server, deadline, job, q->shows_all, c->cluster, &r->control, &r->report);
    os_handle_close(server);
    return err;
}

static const char *refusal_text(struct control *c, uint32_t node, err_t err, char text[CONTROL_TEXT_BYTES])
{
    if (err == E_NOT_FOUND)
        return "its tasks are starting, moving or ending";
    if (err == E_UNKNOWN || err == E_TIMED_OUT)
        return "the node does not answer";
    return control_node_error_text(c, node, err, text);
}

struct starting {
    uint64_t job;
    const struct control_stack_query *query;
    struct control_stack_reader *readers;
    _Atomic bool has_started, was_denied;
};

static err_t ask_for_reader(struct control *c, uint32_t index, void *context)
{
    char text[CONTROL_TEXT_BYTES];
    struct starting *s = context;
    struct control_stack_reader *r = &s->readers[index];
    const err_t err = start(c, s->job, s->query, r);
    if (err)
        strlcpy(r->error, refusal_text(c, r->node, err, text), sizeof r->error);
    else
        s->has_started = true;
    if (err == E_NO_RIGHT)
        s->was_denied = true;
    return E_OK;
}

err_t control_stack_readers_start(struct control *c, const struct job_row *job, const struct control_stack_query *query,
                                  struct control_stack_reader **readers_out, uint32_t *count_out)
{
    struct node_set nodes = {0};
    const err_t err = table_tasks_each(c, job->id, add_node, &nodes);
    if (err && err != E_NOT_FOUND)
        return err;
    if (node_set_is_empty(&nodes))
        return nothing_runs(c, job, CONTROL_ALL_RANKS);
    *readers_out = malloc(node_set_count(&nodes) * sizeof **readers_out);
    if (!*readers_out)
        return control_fail(c, E_NO_MEMORY, "out of memory");
    *count_out = 0;
    EACH_NODE_OF (node, &nodes) {
        (*readers_out)[(*count_out)++] = (struct control_stack_reader){.node = node};
    }
    struct starting s = {.job = job->id, .query = query, .readers = *readers_out};
    (void)control_ask_each(c, *count_out, ask_for_reader, &s);
    if (s.was_denied && !s.has_started)
        return control_fail(c, E_NO_RIGHT,
                            "%s: only its owner or an admin, with all of the job's permissions, may read its stacks",
                            job->name);
    return E_OK;
}
