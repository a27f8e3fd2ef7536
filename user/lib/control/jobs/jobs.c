/* Queries and changes of jobs. */
#include "../private.h"

#include <abi/roles.h>
#include <base/try.h>
#include <base/vector.h>
#include <control/cluster.h>
#include <control/queue.h>
#include <errno.h>
#include <jobs/history.h>
#include <os/account.h>

#define RECHECK_MS 5000u /* notices a scheduler that was replaced without closing the connection */

err_t history_result(struct control *c, int error)
{
    const char *cause = error == EBADMSG ? "a part of it is damaged" : strerror(error);
    if (error)
        return control_fail(c, E_IO, "cannot read the history in " STORE_ROOT ": %s", cause);
    return E_OK;
}

struct name_search {
    struct history_query query;
    struct job_summary *job;
    uint32_t account; /* whose jobs are preferred */
    bool found;
};

/* After the newest job with the name, only one of the account's own is still of interest. */
static void keep_if_named(const struct job_summary *job, void *context)
{
    struct name_search *search = context;
    const bool is_own = cluster_account(job->classes) == search->account;
    if (strcmp(job->row.name, search->query.name) != 0 || (search->found && !is_own))
        return;
    *search->job = *job;
    search->found = true;
    search->query.is_done = is_own;
    history_owners_add(&search->query.owners, search->account ? search->account : OWNER_ADMIN);
    history_owners_add(&search->query.owners, search->account ? search->account : OWNER_USER_ROLE);
}

/* Of the handle: the HTTPS server acts for accounts in its own process. */
uint32_t callers_account(const struct control *c)
{
    char prefix[CLUSTER_PREFIX_MAX + 1];
    uint32_t classes;
    if (cluster_permissions(c->cluster, deadline_in(c, CALL_MS), &classes, prefix))
        return os_account();
    return cluster_account(classes);
}

static err_t find_in_history(struct control *c, uint64_t id, const char *name, struct job_summary *job)
{
    struct name_search search = {{.name = name, .newest_first = true}, job, id ? 0 : callers_account(c), false};
    int error;
    if (id)
        error = history_find(id, job);
    else
        error = history_search(&search.query, keep_if_named, &search);
    if (error == ENOENT || (!id && !error && !search.found))
        return control_fail(c, E_NOT_FOUND, "the job has been removed from the history");
    if (search.found && error == EBADMSG)
        return E_OK;
    return history_result(c, error);
}

static err_t find_summary(struct control *c, uint64_t id, const char *name, struct job_summary *job)
{
    uint32_t bytes;
    const err_t err = SCHEDULER_CALL(c, summary, id, name, job, sizeof *job, &bytes);
    if (err != E_NOT_FOUND || !c->scheduler)
        return err;
    return find_in_history(c, id, name, job);
}

err_t job_lookup(struct control *c, const char *word, struct job_summary *job, bool *is_anothers_out)
{
    struct job_summary old;
    const err_t err = find_summary(c, sched_job_id(word), word, job);
    *is_anothers_out = false;
    if (err == E_NOT_FOUND || err == E_TOO_LONG)
        return control_fail(c, E_NOT_FOUND, "%s: no such job; `job list` lists them", word);
    if (err || sched_job_id(word))
        return err;
    const uint32_t account = callers_account(c);
    if (cluster_account(job->classes) == account)
        return E_OK;
    *is_anothers_out = !job->in_tables || find_in_history(c, 0, word, &old) || cluster_account(old.classes) != account;
    if (!*is_anothers_out)
        *job = old;
    return E_OK;
}

struct rival_search {
    const struct job_summary *job;
    uint64_t rival; /* an unfinished job of the same name and another owner */
};

static void keep_if_rival(const struct job_summary *job, void *context)
{
    struct rival_search *search = context;
    if (!control_job_is_finished(&job->row) && strcmp(job->row.name, search->job->row.name) == 0 &&
        cluster_account(job->classes) != cluster_account(search->job->classes))
        search->rival = job->row.id;
}

err_t control_job_summary(struct control *c, const char *word, struct job_summary *job)
{
    char owner[CONTROL_TEXT_BYTES];
    struct rival_search search = {job, 0};
    bool is_anothers;
    err_t err = job_lookup(c, word, job, &is_anothers);
    if (err || !is_anothers)
        return err;
    TRY(table_summaries_each(c, keep_if_rival, &search));
    if (search.rival)
        return control_fail(c, E_INVALID, "jobs %llu and %llu of different owners are named %s; give an id",
                            (unsigned long long)search.rival, (unsigned long long)job->row.id, word);
    if (callers_account(c)) /* an admin's scripts name everybody's jobs, and the console has one stream */
        control_warn(c, "%s is job %llu of %s", word, (unsigned long long)job->row.id,
                     control_job_owner_text(job, owner));
    return E_OK;
}

err_t control_summary_refresh(struct control *c, struct job_summary *job)
{
    return find_summary(c, job->row.id, "", job);
}

err_t control_job_find(struct control *c, const char *word, struct job_row *job)
{
    struct job_summary summary;
    err_t err = control_job_summary(c, word, &summary);
    if (!err)
        *job = summary.row;
    return err;
}

err_t control_job_refresh(struct control *c, struct job_row *job, uint32_t wait_ms)
{
    struct job_summary summary;
    uint64_t deadline = deadline_in(c, wait_ms);
    uint32_t word = 0;
    if (wait_ms && c->scheduler && scheduler_wait(c->scheduler, deadline, job->id) == E_FULL)
        (void)os_futex_wait(&word, 0, deadline);
    err_t err = find_summary(c, job->id, "", &summary);
    if (!err)
        *job = summary.row;
    return err;
}

err_t control_job_is_hindered(struct control *c, const struct job_row *job, bool *is_hindered_out)
{
    return SCHEDULER_CALL(c, is_hindered, job->id, is_hindered_out);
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

static err_t spec_from_history(struct control *c, uint64_t id, uint8_t **encoded, uint32_t *bytes_out)
{
    struct job_summary job;
    err_t err = find_in_history(c, id, "", &job);
    int error = 0;
    if (!err)
        error = history_spec(&job, encoded, bytes_out);
    if (error == EACCES)
        return control_fail(c, E_NO_RIGHT, "permission denied: job %llu belongs to another owner",
                            (unsigned long long)id);
    if (err)
        return err;
    return history_result(c, error);
}

static err_t fetch_spec(handle_t scheduler, uint64_t deadline, const struct control *c, uint64_t job,
                        struct control_spec *out, uint32_t *bytes_out)
{
    const err_t err = scheduler_spec(scheduler, deadline, job, out->encoded, sizeof out->encoded, bytes_out);
    if (err != E_TOO_LONG)
        return err;
    return spec_fetch(link_of(c), job, SPEC_CURRENT, &out->allocated, bytes_out);
}

err_t control_job_spec(struct control *c, uint64_t job, struct control_spec *out)
{
    uint32_t bytes = 0;
    out->allocated = NULL;
    err_t err = CALL_ON_SCHEDULER(c, fetch_spec, c, job, out, &bytes);
    if (err == E_NOT_FOUND)
        err = spec_from_history(c, job, &out->allocated, &bytes);
    if (err || sched_spec_decode(out->allocated ? out->allocated : out->encoded, bytes, &out->spec))
        return err;
    control_spec_free(out);
    return control_fail(c, E_BAD_MESSAGE, "the job's specification has an unknown format");
}

void control_spec_free(struct control_spec *spec)
{
    free(spec->allocated);
    spec->allocated = NULL;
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

err_t table_summaries_each(struct control *c, control_summary_visit *visit, void *context)
{
    struct job_summary rows[SCHEDULER_SUMMARIES_ROWS_MAX / sizeof(struct job_summary)];
    uint32_t bytes = 0;
    for (uint64_t after = 0;;) {
        err_t err = SCHEDULER_CALL(c, summaries, after, rows, sizeof rows, &bytes);
        if (err || !bytes)
            return err == E_NOT_FOUND ? E_OK : err;
        for (uint32_t i = 0; i < bytes / sizeof rows[0]; after = rows[i++].row.id)
            visit(&rows[i], context);
    }
}

err_t control_tasks_from(struct control *c, uint64_t job, uint32_t first, control_task_visit *visit, void *context)
{
    struct task_row rows[SCHEDULER_TASKS_ROWS_MAX / sizeof(struct task_row)];
    for (uint32_t rank = first, bytes = sizeof rows; bytes == sizeof rows;) {
        TRY(SCHEDULER_CALL(c, task_versions, job, rank, rows, sizeof rows, &bytes));
        for (uint32_t i = 0; i < bytes / sizeof rows[0]; rank = rows[i++].rank + 1)
            visit(&rows[i], context);
    }
    return E_OK;
}

err_t table_tasks_each(struct control *c, uint64_t job, control_task_visit *visit, void *context)
{
    return control_tasks_from(c, job, 0, visit, context);
}

err_t control_tasks_each(struct control *c, uint64_t job, control_task_visit *visit, void *context)
{
    struct job_summary summary;
    struct control_ranks ranks = {0};
    err_t err = table_tasks_each(c, job, visit, context);
    if (err != E_NOT_FOUND)
        return err;
    err = find_in_history(c, job, "", &summary);
    if (!err)
        err = control_ranks_read(c, &summary, &ranks);
    for (uint32_t i = 0; i < ranks.count; i++)
        visit(&ranks.tasks[i], context);
    control_ranks_free(&ranks);
    return err;
}

/* A job that only the history has needs no stopping. */
err_t control_job_stop(struct control *c, struct job_row *job)
{
    err_t err = SCHEDULER_CALL(c, stop, job->id);
    if (err && err != E_NOT_FOUND)
        return err;
    return control_job_refresh(c, job, 0);
}

err_t control_job_stop_rank(struct control *c, struct job_row *job, uint32_t rank)
{
    char refusal[JOB_TEXT_MAX + 1] = "";
    if (rank >= job->count)
        return control_fail(c, E_INVALID, "%s has no rank %u: it has %u tasks", job->name, rank, job->count);
    err_t err = SCHEDULER_CALL(c, stop_rank, job->id, rank, refusal);
    if (!err || err == E_NOT_FOUND)
        err = scheduler_refusal(c, job->name, refusal);
    if (err)
        return err;
    return control_job_refresh(c, job, 0);
}

err_t control_job_remove(struct control *c, const struct job_row *job)
{
    char refusal[JOB_TEXT_MAX + 1] = "";
    err_t err = SCHEDULER_CALL(c, remove, job->id, refusal);
    if (err && err != E_NOT_FOUND)
        return err;
    return scheduler_refusal(c, job->name, refusal); /* a repeated call finds nothing */
}

err_t control_node_evict(struct control *c, uint32_t node)
{
    return SCHEDULER_CALL(c, evict, node);
}

err_t control_job_scale(struct control *c, struct job_row *job, uint32_t count)
{
    char refusal[JOB_TEXT_MAX + 1] = "";
    if (count > JOB_TASKS_MAX)
        return control_fail(c, E_INVALID, "invalid count '%u': expected a number from 0 to %u", count, JOB_TASKS_MAX);
    err_t err = SCHEDULER_CALL(c, scale, job->id, count, refusal);
    if (err == E_NOT_FOUND)
        err = scheduler_refusal(c, job->name, "the job has finished");
    if (!err)
        err = scheduler_refusal(c, job->name, refusal);
    if (err)
        return err;
    return control_job_refresh(c, job, 0);
}

#define FITS_PER_PAGE  (SCHEDULER_FITS_ROWS_MAX / sizeof(struct job_fit_row))
#define NODES_PER_PAGE (SCHEDULER_ALL_NODES_ROWS_MAX / sizeof(struct job_node_row))

/* Reads the page that follows fit->rows, which has space for it. */
static err_t ask_fit(handle_t scheduler, uint64_t deadline, const struct control *c, uint64_t job,
                     const struct sched_spec *spec, struct control_fit *fit, uint32_t *bytes_out)
{
    uint8_t message[JOB_SPEC_MAX] = {0};
    struct job_fit_row *page = fit->rows + fit->count;
    const uint32_t after = fit->count ? page[-1].node : 0, page_bytes = FITS_PER_PAGE * sizeof *page;
    uint32_t bytes = 0;
    if (spec)
        TRY(spec_send(link_of(c), spec, message, &bytes));
    return scheduler_fits(scheduler, deadline, job, after, message, bytes, fit->refusal, page, page_bytes, bytes_out);
}

static err_t explain(struct control *c, uint64_t job, const struct sched_spec *spec, struct control_fit *fit)
{
    *fit = (struct control_fit){0};
    for (uint32_t bytes = 0; !fit->rows || bytes == FITS_PER_PAGE * sizeof *fit->rows;) {
        if (!GROW_ARRAY(&fit->rows, fit->count, FITS_PER_PAGE, realloc))
            return control_fail(c, E_NO_MEMORY, "out of memory");
        const err_t err = CALL_ON_SCHEDULER(c, ask_fit, c, job, spec, fit, &bytes);
        if (err)
            return err;
        for (uint32_t i = 0; i < bytes / sizeof *fit->rows; i++)
            fit->startable += fit->rows[fit->count++].tasks;
    }
    return E_OK;
}

err_t control_job_fit(struct control *c, uint64_t job, struct control_fit *out)
{
    struct control_waits waits = {0};
    err_t err = explain(c, job, NULL, out);
    if (!err)
        out->wait = *control_job_wait_row(c, &waits, &(struct job_row){.id = job, .count = 1});
    return err == E_NOT_FOUND ? E_OK : err; /* only the history has it, so no task is pending */
}

err_t control_spec_fit(struct control *c, const struct sched_spec *spec, struct control_fit *out)
{
    c->intent = JOB_INTENT_CHANGE;
    return explain(c, 0, spec, out);
}

err_t control_job_nodes(struct control *c, enum job_intent intent, struct control_job_nodes *nodes)
{
    c->intent = intent;
    nodes->count = 0;
    for (uint32_t bytes = 0, count = NODES_PER_PAGE; count == NODES_PER_PAGE; nodes->count += count) {
        if (!GROW_ARRAY(&nodes->rows, nodes->count, NODES_PER_PAGE, realloc))
            return control_fail(c, E_NO_MEMORY, "out of memory");
        const uint32_t after = nodes->count ? nodes->rows[nodes->count - 1].node : 0;
        TRY(SCHEDULER_CALL(c, all_nodes, after, nodes->rows + nodes->count, NODES_PER_PAGE * sizeof *nodes->rows,
                           &bytes));
        count = bytes / sizeof *nodes->rows;
    }
    return E_OK;
}

bool control_job_node_is_known(struct control *c, uint32_t node)
{
    struct job_node_row page[NODES_PER_PAGE];
    uint32_t bytes = 0;
    return SCHEDULER_CALL(c, all_nodes, node - 1, page, sizeof page, &bytes) == E_OK && bytes > 0 &&
           page[0].node == node;
}

static int compare_with_node(const void *number, const void *row)
{
    const uint32_t wanted = *(const uint32_t *)number, node = ((const struct job_node_row *)row)->node;
    return (wanted > node) - (wanted < node);
}

const struct job_node_row *control_job_node(const struct control_job_nodes *nodes, uint32_t node)
{
    static const struct job_node_row unknown;
    const struct job_node_row *row =
        nodes->count ? bsearch(&node, nodes->rows, nodes->count, sizeof *row, compare_with_node) : NULL;
    return row ? row : &unknown;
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
    if (err != E_NO_RIGHT)
        return err;
    return control_fail(c, err, "permission denied: only an admin can change labels");
}
