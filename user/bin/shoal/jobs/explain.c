/* job why, job plan, job nodes and job label: what the nodes can take. */
#include "jobs.h"

struct explanation {
    struct job_fit_row rows[NODES_MAX];
    uint32_t count, startable;
    char refusal[JOB_TEXT_MAX + 1];
};

static err_t explain(uint64_t job, const void *spec, uint32_t spec_bytes, struct explanation *e)
{
    uint32_t bytes = 0;
    *e = (struct explanation){0};
    err_t err = SCHEDULER_CALL(explain, job, spec, spec_bytes, e->refusal, e->rows, sizeof e->rows, &bytes);
    for (; !err && e->count < bytes / sizeof e->rows[0]; e->count++)
        e->startable += e->rows[e->count].tasks;
    return err;
}

static void fits_json(struct json *j, const struct explanation *e)
{
    json_array(j, "nodes");
    for (const struct job_fit_row *row = e->rows; row < e->rows + e->count; row++) {
        json_object(j, NULL);
        json_uint(j, "node", row->node);
        json_string(j, "name", row->name);
        json_uint(j, "tasks", row->tasks);
        json_string(j, "verdict", sched_verdict_text(row->verdict));
        json_end(j);
    }
    json_end(j);
}

static void fits_text(const struct explanation *e)
{
    puts("NODE         CAN START  THEN");
    for (const struct job_fit_row *row = e->rows; row < e->rows + e->count; row++)
        printf("%-12s %9u  %s\n", row->name, row->tasks, sched_verdict_text(row->verdict));
}

static void print_task(const struct task_row *task, void *context)
{
    if (task_status(task) != 0)
        printf("rank %u, node %u: %s\n", task->rank, task->node, task_why(task));
}

int job_why(const struct job_flags *flags, char **words)
{
    struct json j = {.out = stdout};
    struct explanation e;
    struct job_row job;
    int status = job_lookup(words[0], &job);
    if (status)
        return status;
    err_t err = explain(job.id, "", 0, &e);
    if (!err && flags->json) {
        json_object(&j, NULL);
        job_json_members(&j, &job);
        fits_json(&j, &e);
        json_end(&j);
    } else if (!err) {
        job_print_summary(&job, false);
        if (job.reason[0])
            puts(job.reason);
        if (job_pending_tasks(&job))
            fits_text(&e);
        if (!job_pending_tasks(&job) || !job.running)
            err = each_task(job.id, print_task, NULL);
    }
    return err ? client_fail(err) : 0;
}

int explain_spec(const struct sched_spec *spec, bool json)
{
    uint8_t encoded[JOB_SPEC_MAX];
    struct json j = {.out = stdout};
    struct explanation e;
    err_t err = explain(0, encoded, sched_spec_encode(spec, encoded), &e);
    if (err)
        return client_fail(err);
    if (json) {
        json_object(&j, NULL);
        json_uint(&j, "count", spec->count);
        json_uint(&j, "pending", spec->count - e.startable);
        json_string(&j, "reason", e.refusal);
        fits_json(&j, &e);
        json_end(&j);
    } else {
        printf("%u of %u tasks fit now; nothing was submitted\n", e.startable, spec->count);
        fits_text(&e);
    }
    return e.refusal[0] ? fail("it would be rejected: %s", e.refusal) : 0;
}

static const char *node_state(const struct job_node_row *node)
{
    return !node->up ? "down" : !node->drained ? "ready" : node->tasks ? "draining" : "drained";
}

static void node_json(struct json *j, struct job_node_row *node)
{
    json_object(j, NULL);
    json_uint(j, "node", node->node);
    json_string(j, "name", node->name);
    json_string(j, "state", node_state(node));
    json_uint(j, "tasks", node->tasks);
    json_uint(j, "memory_bytes", node->memory_bytes);
    json_uint(j, "memory_reserved", node->memory_reserved);
    json_uint(j, "millicores", node->millicores);
    json_uint(j, "millicores_reserved", node->millicores_reserved);
    json_uint(j, "slots", node->slots);
    json_uint(j, "slots_used", node->slots_used);
    json_object(j, "labels");
    for (const char *key = strtok(node->labels, "="); key; key = strtok(NULL, "="))
        json_string(j, key, strtok(NULL, " "));
    json_end(j);
    json_end(j);
}

static void node_line(const struct job_node_row *n)
{
    printf("%-12s %-8s %5u %4u/%-4u %3u.%02u/%-3u %7u/%-7u %s\n", n->name, node_state(n), n->tasks, n->slots_used,
           n->slots, n->millicores_reserved / 1000, n->millicores_reserved % 1000 / 10, n->millicores / 1000,
           (unsigned)(n->memory_reserved >> 20), (unsigned)(n->memory_bytes >> 20), n->labels);
}

int job_nodes(const struct job_flags *flags, char **words)
{
    struct job_node_row nodes[NODES_MAX];
    struct json j = {.out = stdout};
    client.intent = JOB_INTENT_CHANGE;
    err_t err = scheduler_nodes_read(nodes);
    if (err)
        return client_fail(err);
    if (flags->json)
        json_array(&j, NULL);
    else
        puts("NODE         STATE    TASKS   SLOTS       CPUS     MEMORY (MiB)  LABELS");
    for (struct job_node_row *node = nodes; node < nodes + NODES_MAX; node++) {
        if (node->node && flags->json)
            node_json(&j, node);
        else if (node->node)
            node_line(node);
    }
    if (flags->json)
        json_end(&j);
    return 0;
}

int job_label(const struct job_flags *flags, char **words)
{
    char refusal[JOB_TEXT_MAX + 1] = "", trial[JOB_LABELS_MAX + 1] = "";
    uint32_t node = cluster_node_number(words[0]);
    client.intent = JOB_INTENT_CHANGE;
    for (char **change = words + 1; *change; change++) {
        const char *invalid = sched_labels_change(trial, *change);
        if (invalid)
            return fail("%s: %s", *change, invalid), STATUS_USAGE;
    }
    for (char **change = words + 1; *change; change++) {
        err_t err = SCHEDULER_CALL(label, node, *change, refusal);
        if (err || refusal[0])
            return err ? client_fail(err) : fail("%s: %s", words[0], refusal);
    }
    return flags->json ? job_nodes(flags, words) : 0;
}
