/* Queries and changes of jobs. */
#include "private.h"

#include <control/cluster.h>

#define RECHECK_MS 5000u /* notices a scheduler that was replaced without closing the connection */

err_t control_job_find(struct control *c, const char *word, struct job_row *job)
{
    uint32_t bytes;
    err_t err = SCHEDULER_CALL(c, find, sched_job_id(word), word, job, sizeof *job, &bytes);
    if (err == E_NOT_FOUND || err == E_TOO_LONG)
        return control_fail(c, E_NOT_FOUND, "%s: no such job; `job list` lists them", word);
    return err;
}

err_t control_job_refresh(struct control *c, struct job_row *job, uint32_t wait_ms)
{
    uint64_t deadline = deadline_in(c, wait_ms);
    uint32_t bytes, word = 0;
    if (wait_ms && c->scheduler && scheduler_wait(c->scheduler, deadline, job->id) == E_FULL)
        (void)os_futex_wait(&word, 0, deadline);
    return SCHEDULER_CALL(c, find, job->id, "", job, sizeof *job, &bytes);
}

err_t control_job_wait(struct control *c, struct job_row *job, uint64_t deadline)
{
    while (!control_job_is_finished(job)) {
        uint64_t now = os_deadline_ms(0), left_ms = (deadline - now) / 1000000 + 1;
        if (now >= deadline)
            return control_fail(c, E_TIMED_OUT, "job %llu has not finished", (unsigned long long)job->id);
        err_t err = control_job_refresh(c, job, left_ms < RECHECK_MS ? (uint32_t)left_ms : RECHECK_MS);
        if (err)
            return err;
    }
    return E_OK;
}

err_t control_job_spec(struct control *c, uint64_t job, struct control_spec *out)
{
    uint32_t bytes = 0;
    err_t err = SCHEDULER_CALL(c, spec, job, out->encoded, sizeof out->encoded, &bytes);
    if (!err && !sched_spec_decode(out->encoded, bytes, &out->spec))
        return control_fail(c, E_BAD_MESSAGE, "the job's specification has an unknown format");
    return err;
}

err_t control_jobs_each(struct control *c, control_job_visit *visit, void *context)
{
    struct job_row rows[SCHEDULER_LIST_ROWS_MAX / sizeof(struct job_row)];
    uint32_t bytes = 0;
    for (uint64_t after = 0;;) {
        err_t err = SCHEDULER_CALL(c, list, after, rows, sizeof rows, &bytes);
        if (err || !bytes)
            return err == E_NOT_FOUND ? E_OK : err;
        for (uint32_t i = 0; i < bytes / sizeof rows[0]; after = rows[i++].id)
            visit(&rows[i], context);
    }
}

err_t control_tasks_each(struct control *c, uint64_t job, control_task_visit *visit, void *context)
{
    struct task_row rows[SCHEDULER_TASKS_ROWS_MAX / sizeof(struct task_row)];
    for (uint32_t rank = 0, bytes = sizeof rows; bytes == sizeof rows;) {
        err_t err = SCHEDULER_CALL(c, tasks, job, rank, rows, sizeof rows, &bytes);
        if (err)
            return err;
        for (uint32_t i = 0; i < bytes / sizeof rows[0]; rank = rows[i++].rank + 1)
            visit(&rows[i], context);
    }
    return E_OK;
}

err_t control_job_stop(struct control *c, struct job_row *job)
{
    err_t err = SCHEDULER_CALL(c, stop, job->id);
    return err ? err : control_job_refresh(c, job, 0);
}

err_t control_job_scale(struct control *c, struct job_row *job, uint32_t count)
{
    char refusal[JOB_TEXT_MAX + 1] = "";
    if (count > JOB_TASKS_MAX)
        return control_fail(c, E_INVALID, "invalid count '%u': expected a number from 0 to %u", count, JOB_TASKS_MAX);
    err_t err = SCHEDULER_CALL(c, scale, job->id, count, refusal);
    if (!err)
        err = scheduler_refusal(c, job->name, refusal);
    return err ? err : control_job_refresh(c, job, 0);
}

static err_t explain(struct control *c, uint64_t job, const void *spec, uint32_t spec_bytes, struct control_fit *fit)
{
    uint32_t bytes = 0;
    *fit = (struct control_fit){0};
    err_t err = SCHEDULER_CALL(c, explain, job, spec, spec_bytes, fit->refusal, fit->rows, sizeof fit->rows, &bytes);
    for (; !err && fit->count < bytes / sizeof fit->rows[0]; fit->count++)
        fit->startable += fit->rows[fit->count].tasks;
    return err;
}

err_t control_job_fit(struct control *c, uint64_t job, struct control_fit *out)
{
    return explain(c, job, "", 0, out);
}

err_t control_spec_fit(struct control *c, const struct sched_spec *spec, struct control_fit *out)
{
    uint8_t encoded[JOB_SPEC_MAX];
    c->intent = JOB_INTENT_CHANGE;
    return explain(c, 0, encoded, sched_spec_encode(spec, encoded), out);
}

err_t control_job_nodes(struct control *c, enum job_intent intent, struct job_node_row nodes[NODES_MAX])
{
    struct job_node_row rows[SCHEDULER_NODES_ROWS_MAX / sizeof(struct job_node_row)];
    c->intent = intent;
    memset(nodes, 0, NODES_MAX * sizeof nodes[0]);
    for (uint32_t after = 0, bytes = sizeof rows; bytes == sizeof rows;) {
        err_t err = SCHEDULER_CALL(c, nodes, after, rows, sizeof rows, &bytes);
        if (err)
            return err;
        for (uint32_t i = 0; i < bytes / sizeof rows[0]; after = rows[i++].node)
            nodes[rows[i].node - 1] = rows[i];
    }
    return E_OK;
}

err_t control_node_label(struct control *c, const char *node, char *const *changes)
{
    char refusal[JOB_TEXT_MAX + 1] = "", trial[JOB_LABELS_MAX + 1] = "";
    uint32_t number;
    for (char *const *change = changes; *change; change++) {
        const char *invalid = sched_labels_change(trial, *change);
        if (invalid)
            return control_fail(c, E_INVALID, "%s: %s", *change, invalid);
    }
    err_t err = control_node_find(c, node, &number);
    c->intent = JOB_INTENT_CHANGE;
    for (char *const *change = changes; !err && *change; change++) {
        err = SCHEDULER_CALL(c, label, number, *change, refusal);
        if (!err)
            err = scheduler_refusal(c, node, refusal);
    }
    return err;
}
