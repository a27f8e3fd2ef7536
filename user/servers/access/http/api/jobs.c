/* /v1/jobs, /v1/images, /v1/capacity and the labels of nodes. */
#include "http/http.h"

#include <control/images.h>
#include <control/job_samples.h>
#include <control/jobs.h>
#include <control/moves.h>
#include <string.h>
#include <yyjson.h>

static bool find_job(struct exchange *x, struct job_row *job_out)
{
    return controlled(x, control_job_find(&x->control, x->name, job_out));
}

static void answer_job(struct exchange *x, err_t err, const struct job_row *job)
{
    if (controlled(x, err))
        controlled(x, control_row_write(&x->control, &x->json, job));
}

void api_images(struct exchange *x)
{
    controlled(x, control_images_write(&x->control, &x->json));
}

static bool find_summary(struct exchange *x, struct job_summary *job_out)
{
    return controlled(x, control_job_summary(&x->control, x->name, job_out));
}

/* E_IO means that what there is has been written. */
static void answer_partly(struct exchange *x, err_t err)
{
    if (err != E_IO)
        controlled(x, err);
    else if (!x->missing[0])
        strlcpy(x->missing, x->control.error, sizeof x->missing);
}

void api_jobs(struct exchange *x)
{
    char state[SHOAL_KEY_MAX + 1], name[SHOAL_KEY_MAX + 1], owner[SHOAL_KEY_MAX + 1], text[SHOAL_KEY_MAX + 1];
    uint64_t since_s = 0, last = 0;
    if (!query_text(x, "state", state) || !query_text(x, "name", name) || !query_text(x, "owner", owner) ||
        !query_text(x, "text", text) || !query_number(x, "since", 0, INT64_MAX, &since_s) ||
        !query_number(x, "last", 1, UINT32_MAX, &last))
        return;
    const struct control_job_filter filter = {.state = state[0] ? state : NULL,
                                              .name = name[0] ? name : NULL,
                                              .owner = owner[0] ? owner : NULL,
                                              .text = text[0] ? text : NULL,
                                              .since_s = since_s,
                                              .last = (uint32_t)last};
    answer_partly(x, control_jobs_write(&x->control, &x->json, &filter));
}

void api_job_show(struct exchange *x)
{
    struct job_summary job;
    if (!find_summary(x, &job))
        return;
    watch_for_gaps(x);
    controlled(x, control_job_write(&x->control, &x->json, &job));
}

void api_job_attempts(struct exchange *x)
{
    struct job_summary job;
    uint64_t rank = CONTROL_ALL_RANKS;
    if (!query_number(x, "rank", 0, JOB_TASKS_MAX, &rank) || !find_summary(x, &job))
        return;
    watch_for_gaps(x);
    answer_partly(x, control_attempts_write(&x->control, &x->json, &job, (uint32_t)rank));
}

void api_job_samples(struct exchange *x)
{
    struct job_summary job;
    uint64_t rank = 0;
    if (query_number(x, "rank", 0, JOB_TASKS_MAX, &rank) && find_summary(x, &job))
        controlled(x, control_samples_write(&x->control, &x->json, &job, (uint32_t)rank));
}

void api_job_retry(struct exchange *x)
{
    struct job_summary job;
    uint32_t queued;
    if (find_summary(x, &job) && controlled(x, control_job_retry(&x->control, &job, &queued)))
        controlled(x, control_summary_write(&x->control, &x->json, &job));
}

void api_job_remove(struct exchange *x)
{
    struct job_row job;
    if (find_job(x, &job))
        answer_job(x, control_job_remove(&x->control, &job), &job);
}

void api_job_why(struct exchange *x)
{
    struct job_row job;
    CONTROL_FIT(fit);
    if (find_job(x, &job) && controlled(x, control_job_fit(&x->control, job.id, &fit)))
        controlled(x, control_why_write(&x->control, &x->json, &job, &fit));
}

void api_job_wait(struct exchange *x)
{
    struct job_summary job;
    uint64_t wait_ms = WAIT_MS_MAX / 2;
    if (!query_number(x, "wait_ms", 0, WAIT_MS_MAX, &wait_ms) || !find_summary(x, &job))
        return;
    x->control.deadline += wait_ms * 1000000;
    err_t err = control_job_wait(&x->control, &job.row, shoal_in_ms(wait_ms));
    if (controlled(x, err && err != E_TIMED_OUT ? err : control_summary_refresh(&x->control, &job)))
        controlled(x, control_summary_write(&x->control, &x->json, &job));
}

void api_job_stop(struct exchange *x)
{
    struct job_row job;
    uint64_t rank = CONTROL_ALL_RANKS;
    if (!query_number(x, "rank", 0, JOB_TASKS_MAX, &rank) || !find_job(x, &job))
        return;
    answer_job(x,
               rank == CONTROL_ALL_RANKS ? control_job_stop(&x->control, &job)
                                         : control_job_stop_rank(&x->control, &job, (uint32_t)rank),
               &job);
}

void api_job_scale(struct exchange *x)
{
    struct job_row job;
    uint64_t count = UINT64_MAX;
    if (!query_number(x, "count", 0, JOB_TASKS_MAX, &count))
        return;
    if (count == UINT64_MAX)
        refuse(x, 400, "the parameter count is missing");
    else if (find_job(x, &job))
        answer_job(x, control_job_scale(&x->control, &job, (uint32_t)count), &job);
}

void api_job_move(struct exchange *x)
{
    char node[SHOAL_KEY_MAX + 1];
    struct job_row job;
    uint64_t rank = CONTROL_ALL_RANKS;
    bool force = false;
    if (!query_text(x, "node", node) || !query_number(x, "rank", 0, JOB_TASKS_MAX, &rank) ||
        !query_flag(x, "force", &force))
        return;
    if (!node[0])
        refuse(x, 400, "the parameter node is missing");
    else if (find_job(x, &job))
        answer_job(x, control_job_move(&x->control, &job, node, (struct control_move){(uint32_t)rank, force, false}),
                   &job);
}

void api_job_suspend(struct exchange *x)
{
    struct job_row job;
    struct control_move how = {0};
    if (query_flag(x, "force", &how.force) && find_job(x, &job))
        answer_job(x, control_job_suspend(&x->control, &job, how), &job);
}

void api_job_resume(struct exchange *x)
{
    struct job_row job;
    if (find_job(x, &job))
        answer_job(x, control_job_resume(&x->control, &job), &job);
}

void api_job_logs(struct exchange *x)
{
    struct job_row job;
    struct control_log_query query = {0};
    uint64_t rank = CONTROL_ALL_RANKS;
    if (!query_number(x, "rank", 0, JOB_TASKS_MAX, &rank) || !query_flag(x, "all", &query.all) ||
        !query_flag(x, "label", &query.label) || !query_flag(x, "json", &query.json) ||
        !query_flag(x, "follow", &query.follow) || !query_flag(x, "stdout", &query.only_stdout) ||
        !query_flag(x, "stderr", &query.only_stderr) ||
        !query_number(x, "tail_bytes", 1, INT64_MAX, &query.tail_bytes) || !find_job(x, &job))
        return;
    query.rank = (uint32_t)rank;
    x->type = query.json ? TYPE_JSON_LINES : TYPE_TEXT;
    x->control.deadline = DEADLINE_NEVER;
    watch_for_gaps(x);
    x->endless = query.follow;
    if (query.follow && (query.rank == CONTROL_ALL_RANKS || query.rank < job.count))
        response_stream(x);
    answer_partly(x, control_job_logs(&x->control, &job, &query, x->json.out));
}

void api_capacity(struct exchange *x)
{
    struct control_job_nodes nodes = {0};
    if (controlled(x, control_job_nodes(&x->control, JOB_INTENT_CHANGE, &nodes)))
        control_job_nodes_json(&x->json, &nodes);
    free(nodes.rows);
}

/* The body maps each label to its new value, or to null. */
void api_node_labels(struct exchange *x)
{
    enum { CHANGES_MAX = 32 };
    char texts[CHANGES_MAX][JOB_LABELS_MAX + 2], *changes[CHANGES_MAX + 1] = {0};
    yyjson_obj_iter labels = yyjson_obj_iter_with(body_json(x));
    size_t count = 0;
    for (; !x->error[0]; count++) {
        yyjson_val *label = yyjson_obj_iter_next(&labels);
        if (!label)
            break;
        yyjson_val *value = yyjson_obj_iter_get_val(label);
        const char *name = yyjson_get_str(label);
        if (count == CHANGES_MAX)
            refuse(x, 400, "change at most %d labels at once", CHANGES_MAX);
        else if ((!yyjson_is_str(value) && !yyjson_is_null(value)) || strchr(name, '='))
            refuse(x, 400, "%s: a label has a name without '=', and a string or null as its value", name);
        else if (yyjson_is_null(value))
            snprintf(changes[count] = texts[count], sizeof texts[0], "%s-", name);
        else
            snprintf(changes[count] = texts[count], sizeof texts[0], "%s=%s", name, yyjson_get_str(value));
    }
    if (!x->error[0] && controlled(x, control_node_label(&x->control, x->name, changes)))
        api_capacity(x);
}
