/* The operations of abi/idl/scheduler.msg. */
#include "scheduler.h"

#include <base/try.h>
#include <os/account.h>
#include <os/account_groups.h>
#include <os/capture.h>

#define ROWS_OF(type) (SCHEDULER_LIST_ROWS_MAX / sizeof(type))

static char refusal[JOB_TEXT_MAX + 1];
static union {
    struct job_row jobs[ROWS_OF(struct job_row)];
    struct task_row tasks[ROWS_OF(struct task_row)];
    struct job_node_row nodes[ROWS_OF(struct job_node_row)];
    struct job_fit_row fits[SCHEDULER_FITS_ROWS_MAX / sizeof(struct job_fit_row)];
    struct job_summary summaries[ROWS_OF(struct job_summary)];
    uint32_t numbers[SCHEDULER_RESOLVE_NODES_MAX / sizeof(uint32_t)];
} rows;

/* Its last programs may still run, in their grace period or on a node that was cut off. */
bool account_is_removed(uint32_t classes)
{
    return os_account_is_removed(job_server.cluster, cluster_account(classes));
}

bool group_has_member(uint32_t group, uint32_t user)
{
    return os_group_has_member(job_server.cluster, group, user);
}

static err_t handle_submit(struct request *r, const struct scheduler_submit_in *in, struct scheduler_submit_out *out)
{
    char prefix[CLUSTER_PREFIX_MAX + 1];
    struct sched_spec spec;
    TRY(spec_receive(r, in->spec, in->spec_length, &spec));
    spec.prefix = prefix;
    TRY(cluster_permissions_of(job_server.cluster, DEADLINE_NEVER, in->authority, &spec.classes, prefix));
    if (!(spec.classes & CLUSTER_MAY_JOBS))
        return E_NO_RIGHT;
    if (account_is_removed(spec.classes)) {
        ANSWER_REFUSAL(out, "your account has been removed");
        return E_OK;
    }
    if (!reply_may_reach(r->reply, REACH_WORK, 0))
        return E_INTERRUPTED;
    change_begin();
    tables_read_members();
    out->job = sched_submit(sched, &spec, refusal);
    ANSWER_REFUSAL(out, refusal);
    err_t err = change_end();
    return sched_find(sched, out->job) ? E_OK : err;
}

/* Index in sched->jobs of the first job with a higher id. */
static uint32_t index_after(uint64_t id)
{
    return id == UINT64_MAX ? sched->job_count : sched_index(sched, id + 1);
}

static err_t handle_list(struct request *r, const struct scheduler_list_in *in, struct scheduler_list_out *out)
{
    uint32_t count = 0;
    for (uint32_t i = index_after(in->after); i < sched->job_count && count < ROWS_OF(struct job_row); i++)
        sched_describe(sched, sched->jobs[i], &rows.jobs[count++]);
    ANSWER_ROWS(out, rows.jobs, count);
    return E_OK;
}

static uint32_t collect_tasks(const struct sched_job *job, uint32_t rank)
{
    uint32_t count = 0;
    for (const struct sched_task *task = job ? job->tasks : NULL; task && count < ROWS_OF(struct task_row);
         task = task->next)
        if (task->row.rank >= rank)
            rows.tasks[count++] = task->row;
    return count;
}

static err_t handle_tasks(struct request *r, const struct scheduler_tasks_in *in, struct scheduler_tasks_out *out)
{
    const struct sched_job *job = sched_find(sched, in->job);
    uint32_t count = collect_tasks(job, in->rank);
    for (uint32_t i = 0; i < count; i++)
        rows.tasks[i].version = 0;
    ANSWER_ROWS(out, rows.tasks, count);
    return job ? E_OK : E_NOT_FOUND;
}

static err_t handle_task_versions(struct request *r, const struct scheduler_task_versions_in *in,
                                  struct scheduler_task_versions_out *out)
{
    const struct sched_job *job = sched_find(sched, in->job);
    ANSWER_ROWS(out, rows.tasks, collect_tasks(job, in->rank));
    return job ? E_OK : E_NOT_FOUND;
}

static err_t handle_summary(struct request *r, const struct scheduler_summary_in *in, struct scheduler_summary_out *out)
{
    const struct sched_job *job =
        in->job ? sched_find(sched, in->job) : sched_find_name(sched, in->name, (uint32_t)r->badge);
    if (!job)
        return E_NOT_FOUND;
    sched_summarize(sched, job, rows.summaries);
    out->row = rows.summaries;
    out->row_length = sizeof rows.summaries[0];
    return E_OK;
}

static err_t handle_summaries(struct request *r, const struct scheduler_summaries_in *in,
                              struct scheduler_summaries_out *out)
{
    uint32_t count = 0;
    for (uint32_t i = index_after(in->after); i < sched->job_count && count < ROWS_OF(struct job_summary); i++)
        sched_summarize(sched, sched->jobs[i], &rows.summaries[count++]);
    ANSWER_ROWS(out, rows.summaries, count);
    return E_OK;
}

/* Fills rows.numbers with serving nodes, and returns how many. */
static uint32_t collect_serving(const struct request *r, const char *name, bool has_only_mask)
{
    struct sched_job *job = sched_find_host(sched, name, (uint32_t)r->badge);
    struct node_set nodes = job ? sched_serving(sched, job) : (struct node_set){0};
    if (has_only_mask)
        nodes = (struct node_set){{nodes.words[0]}};
    const uint32_t count = node_set_count(&nodes), capacity = sizeof rows.numbers / sizeof rows.numbers[0];
    uint32_t at = count ? count - job->turn++ % count : 0;
    EACH_NODE_OF (node, &nodes) {
        const uint32_t place = at++ % count;
        if (place < capacity)
            rows.numbers[place] = node;
    }
    return count < capacity ? count : capacity;
}

static err_t handle_resolve(struct request *r, const struct scheduler_resolve_in *in, struct scheduler_resolve_out *out)
{
    out->nodes = rows.numbers;
    out->nodes_length = collect_serving(r, in->name, true) * (uint32_t)sizeof rows.numbers[0];
    return out->nodes_length ? E_OK : E_NOT_FOUND;
}

static err_t handle_resolve_any(struct request *r, const struct scheduler_resolve_any_in *in,
                                struct scheduler_resolve_any_out *out)
{
    out->nodes = rows.numbers;
    out->nodes_length = collect_serving(r, in->name, false) * (uint32_t)sizeof rows.numbers[0];
    return out->nodes_length ? E_OK : E_NOT_FOUND;
}

static err_t handle_flush(struct request *r, const struct scheduler_flush_in *in, struct scheduler_flush_out *out)
{
    return history_flush(r);
}

static err_t handle_wait(struct request *r, const struct scheduler_wait_in *in, struct scheduler_wait_out *out)
{
    const struct sched_job *job = sched_find(sched, in->job);
    if (!job)
        return E_NOT_FOUND;
    if (job->finished)
        return E_OK;
    return waiter_add(r, job->id);
}

err_t job_to_change(const struct request *r, uint64_t id, struct sched_job **job_out)
{
    *job_out = sched_find(sched, id);
    if (!*job_out)
        return E_NOT_FOUND;
    if (!may_change((uint32_t)r->badge, (*job_out)->spec.classes))
        return E_NO_RIGHT;
    if (!reply_may_reach(r->reply, REACH_STATE, 0))
        return E_INTERRUPTED;
    change_begin();
    refusal[0] = 0;
    return E_OK;
}

static err_t handle_stop(struct request *r, const struct scheduler_stop_in *in, struct scheduler_stop_out *out)
{
    struct sched_job *job;
    err_t err = job_to_change(r, in->job, &job);
    if (err)
        return err;
    sched_stop(sched, job);
    (void)sched_commit(sched); /* on its own, so that it succeeds when the tables have no space for new tasks */
    return change_end();
}

static err_t handle_stop_rank(struct request *r, const struct scheduler_stop_rank_in *in,
                              struct scheduler_stop_rank_out *out)
{
    struct sched_job *job;
    err_t err = job_to_change(r, in->job, &job);
    if (err)
        return err;
    sched_stop_rank(sched, job, in->rank, refusal);
    ANSWER_REFUSAL(out, refusal);
    return change_end();
}

static err_t handle_scale(struct request *r, const struct scheduler_scale_in *in, struct scheduler_scale_out *out)
{
    struct sched_job *job;
    err_t err = job_to_change(r, in->job, &job);
    if (err)
        return err;
    sched_scale(sched, job, in->count, refusal);
    ANSWER_REFUSAL(out, refusal);
    return change_end();
}

static err_t handle_retry(struct request *r, const struct scheduler_retry_in *in, struct scheduler_retry_out *out)
{
    struct sched_job *job;
    if (account_is_removed((uint32_t)r->badge))
        return E_NO_RIGHT;
    err_t err = E_BAD_MESSAGE;
    if (in->ranks_length == JOB_RETRY_RANKS / 8)
        err = job_to_change(r, in->job, &job);
    if (err) {
        if (err != E_NOT_FOUND)
            return err;
        return history_retry_later(r, in);
    }
    out->queued = sched_retry(sched, job, in->first, in->ranks, refusal);
    ANSWER_REFUSAL(out, refusal);
    return change_end();
}

/* The new code runs with the job's permissions, so the caller must have them all. */
bool has_permissions_of(handle_t authority, const struct sched_spec *spec)
{
    char prefix[CLUSTER_PREFIX_MAX + 1];
    uint32_t classes, needed = spec->classes & CLUSTER_MAY_ALL & ~(uint32_t)CLUSTER_MAY_SERVE;
    return !cluster_permissions_of(job_server.cluster, DEADLINE_NEVER, authority, &classes, prefix) &&
           (classes & needed) == needed && strncmp(spec->prefix, prefix, strlen(prefix)) == 0;
}

static err_t handle_update(struct request *r, const struct scheduler_update_in *in, struct scheduler_update_out *out)
{
    struct sched_job *job = sched_find(sched, in->job);
    struct sched_spec spec;
    TRY(spec_receive(r, in->spec, in->spec_length, &spec));
    if (job && !has_permissions_of(in->authority, &job->spec))
        return E_NO_RIGHT;
    TRY(job_to_change(r, in->job, &job));
    tables_read_members();
    if (job->version == in->version && job->spec.restart != JOB_RESTART_ALWAYS)
        sched_amend(sched, job, &spec, cluster_user((uint32_t)r->badge) == OWNER_ADMIN, refusal);
    else if (job->version == in->version)
        sched_update(sched, job, &spec, refusal);
    else
        snprintf(refusal, sizeof refusal, "an update has begun meanwhile; `job show` says where it stands");
    ANSWER_REFUSAL(out, refusal);
    return change_end();
}

static err_t handle_remove(struct request *r, const struct scheduler_remove_in *in, struct scheduler_remove_out *out)
{
    struct sched_job *job;
    struct job_summary summary;
    err_t err = E_AGAIN;
    if (history_can_remove())
        err = job_to_change(r, in->job, &job);
    if (err == E_NOT_FOUND) {
        change_begin();
        sweep_request(); /* of its inputs */
        (void)change_end();
        return history_remove_later(r, in->job, NULL);
    }
    if (err)
        return err;
    if (!job->finished) {
        ANSWER_REFUSAL(out, "it has not finished; stop it first");
        return change_end();
    }
    sched_summarize(sched, job, &summary);
    sched_remove(sched, job);
    TRY(change_end());
    return history_remove_later(r, in->job, &summary);
}

static err_t handle_evict(struct request *r, const struct scheduler_evict_in *in, struct scheduler_evict_out *out)
{
    if (!(r->badge & CLUSTER_MAY_ADMIN))
        return E_NO_RIGHT;
    if (!node_number_is_valid(in->node))
        return E_INVALID;
    change_begin();
    sched_evict(sched, in->node);
    return change_end();
}

static err_t handle_fits(struct request *r, const struct scheduler_fits_in *in, struct scheduler_fits_out *out)
{
    const struct sched_job *job = sched_find(sched, in->job);
    struct sched_spec spec;
    if (!in->job)
        TRY(spec_receive(r, in->spec, in->spec_length, &spec));
    if (in->job && !job)
        return E_NOT_FOUND;
    tables_read_members();
    refusal[0] = 0;
    spec.classes = (uint32_t)r->badge;
    if (!job)
        (void)sched_admits(sched, &spec, refusal);
    uint32_t count = sched_explain(sched, job ? &job->spec : &spec, job, in->after, rows.fits,
                                   sizeof rows.fits / sizeof rows.fits[0]);
    ANSWER_ROWS(out, rows.fits, count);
    ANSWER_REFUSAL(out, refusal);
    return E_OK;
}

static uint32_t collect_nodes(uint32_t after, uint32_t highest)
{
    uint32_t count = 0, node = after;
    while (count < ROWS_OF(struct job_node_row)) {
        node = node_set_next(&sched->known, node);
        if (!node || node > highest)
            break;
        if (sched_is_member(sched, node))
            rows.nodes[count++] = sched->nodes[node - 1].row;
    }
    return count;
}

static err_t handle_nodes(struct request *r, const struct scheduler_nodes_in *in, struct scheduler_nodes_out *out)
{
    tables_read_members();
    ANSWER_ROWS(out, rows.nodes, collect_nodes(in->after, NODES_MAX));
    return E_OK;
}

static err_t handle_all_nodes(struct request *r, const struct scheduler_all_nodes_in *in,
                              struct scheduler_all_nodes_out *out)
{
    if (!in->after) /* once for a whole list, which can have 90 pages */
        tables_read_members();
    ANSWER_ROWS(out, rows.nodes, collect_nodes(in->after, CLUSTER_NODES_MAX));
    return E_OK;
}

static err_t handle_label(struct request *r, const struct scheduler_label_in *in, struct scheduler_label_out *out)
{
    if (!(r->badge & CLUSTER_MAY_ADMIN))
        return E_NO_RIGHT;
    change_begin();
    const char *why = sched_label(sched, in->node, in->change);
    ANSWER_REFUSAL(out, why);
    return change_end();
}

static err_t handle_is_hindered(struct request *r, const struct scheduler_is_hindered_in *in,
                                struct scheduler_is_hindered_out *out)
{
    const struct sched_job *job = sched_find(sched, in->job);
    if (!job)
        return E_NOT_FOUND;
    out->is_hindered = sched_is_hindered(sched, job);
    return E_OK;
}

const struct scheduler_server scheduler_handlers = {
    .is_hindered = handle_is_hindered,
    .submit = handle_submit,
    .list = handle_list,
    .tasks = handle_tasks,
    .task_versions = handle_task_versions,
    .spec = handle_spec,
    .spec_part = handle_spec_part,
    .stage = handle_stage,
    .time_limit = handle_time_limit,
    .wait = handle_wait,
    .stop = handle_stop,
    .scale = handle_scale,
    .fits = handle_fits,
    .nodes = handle_nodes,
    .all_nodes = handle_all_nodes,
    .label = handle_label,
    .news = handle_news,
    .briefs = handle_briefs,
    .queue = handle_queue,
    .task_usages = handle_task_usages,
    .summaries = handle_summaries,
    .summary = handle_summary,
    .version = handle_version,
    .flush = handle_flush,
    .stop_rank = handle_stop_rank,
    .retry = handle_retry,
    .update = handle_update,
    .remove = handle_remove,
    .evict = handle_evict,
    .hold = handle_hold,
    .stop_ranks = handle_stop_ranks,
    .set_ranks = handle_set_ranks,
    .requeue = handle_requeue,
    .waits = handle_waits,
    .set_limits = handle_set_limits,
    .owners = handle_owners,
    .partition = handle_partition,
    .partition_plan = handle_partition_plan,
    .partition_members = handle_partition_members,
    .set_partition_plan = handle_set_partition_plan,
    .set_partition_groups = handle_set_partition_groups,
    .licenses = handle_licenses,
    .set_license = handle_set_license,
    .window = handle_window,
    .set_window = handle_set_window,
    .resolve = handle_resolve,
    .resolve_any = handle_resolve_any,
    .running_nodes = handle_running_nodes,
    .announcement = handle_announcement,
};
