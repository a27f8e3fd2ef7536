/* The operations of abi/idl/moves.msg. */
#include "scheduler.h"

static char refusal[JOB_TEXT_MAX + 1];
static struct move_row rows[MOVES_ROWS_ROWS_MAX / sizeof(struct move_row)];

static err_t handle_step(struct request *r, const struct moves_step_in *in, struct moves_step_out *out)
{
    if (!(r->badge & CLUSTER_MAY_SERVE))
        return E_NO_RIGHT;
    if (!node_number_is_valid(in->node) || in->event > MOVE_SKIPPED)
        return E_INVALID;
    change_begin();
    const err_t result = sched_move_step(sched, in->node, in->fence, in->job, in->allocation, in->event, in->checkpoint,
                                         in->reason, rows);
    const err_t err = change_end();
    *out = (struct moves_step_out){(const void *)rows, sizeof rows[0]};
    return err ? E_AGAIN : result; /* no error of a commit may look like a refusal */
}

static err_t handle_direct(struct request *r, const struct moves_direct_in *in, struct moves_direct_out *out)
{
    static struct direct_answer answer;
    struct direct_report report;
    if (!(r->badge & CLUSTER_MAY_SERVE))
        return E_NO_RIGHT;
    if (in->report_length != sizeof report)
        return E_INVALID;
    memcpy(&report, in->report, sizeof report);
    if (!node_number_is_valid(report.node) || report.event > DIRECT_STAY)
        return E_INVALID;
    change_begin();
    const err_t result = sched_direct_step(sched, &report, &answer);
    *out = (struct moves_direct_out){(const void *)&answer, sizeof answer};
    return change_end() ? E_AGAIN : result;
}

static err_t handle_reach(struct request *r, const struct moves_reach_in *in, struct moves_reach_out *out)
{
    if (!(r->badge & CLUSTER_MAY_SERVE))
        return E_NO_RIGHT;
    if (!node_number_is_valid(in->node))
        return E_INVALID;
    change_begin();
    const err_t result =
        sched_reach(sched, in->node, in->fence, in->job, in->allocation, in->journal, in->kinds, &out->since);
    return change_end() ? E_AGAIN : result;
}

static err_t handle_request(struct request *r, const struct moves_request_in *in, struct moves_request_out *out)
{
    struct sched_job *job;
    const err_t err = job_to_change(r, in->job, &job);
    if (err)
        return err;
    tables_read_members();
    sched_move(sched, job, in->rank, in->node, in->force, refusal);
    *out = (struct moves_request_out){refusal, (uint32_t)strlen(refusal)};
    return change_end();
}

static err_t handle_suspend(struct request *r, const struct moves_suspend_in *in, struct moves_suspend_out *out)
{
    struct sched_job *job;
    const err_t err = job_to_change(r, in->job, &job);
    if (err)
        return err;
    const uint64_t values[JOB_RANK_SETTINGS] = {[JOB_RANK_FROZEN] = in->suspended};
    if (job->spec.movable)
        sched_suspend(sched, job, in->suspended, in->force, refusal);
    else
        sched_set_ranks(sched, job, "", 1u << JOB_RANK_FROZEN, values, cluster_user((uint32_t)r->badge) == OWNER_ADMIN,
                        refusal);
    *out = (struct moves_suspend_out){refusal, (uint32_t)strlen(refusal)};
    return change_end();
}

static err_t handle_rows(struct request *r, const struct moves_rows_in *in, struct moves_rows_out *out)
{
    const struct sched_job *job = sched_find(sched, in->job);
    uint32_t count = 0;
    if (!job)
        return E_NOT_FOUND;
    for (const struct sched_task *task = job->tasks; task && count < sizeof rows / sizeof rows[0]; task = task->next)
        if (task->move && task->row.rank >= in->rank && task != job->successor)
            rows[count++] = sched_move_row(task);
    const bool is_suspended = job->suspended || (!job->finished && *sched_runs_of(&job->spec, JOB_RANK_FROZEN));
    *out = (struct moves_rows_out){is_suspended, (const void *)rows, count * (uint32_t)sizeof rows[0]};
    return E_OK;
}

static err_t handle_overdue(struct request *r, const struct moves_overdue_in *in, struct moves_overdue_out *out)
{
    static struct overdue_row jobs[MOVES_OVERDUE_ROWS_MAX / sizeof(struct overdue_row)];
    const uint32_t count = sched_overdue(sched, in->after, jobs, sizeof jobs / sizeof jobs[0]);
    *out = (struct moves_overdue_out){(const void *)jobs, count * (uint32_t)sizeof jobs[0]};
    return E_OK;
}

static err_t handle_saved(struct request *r, const struct moves_saved_in *in, struct moves_saved_out *out)
{
    static struct saved_job_row jobs[MOVES_SAVED_ROWS_MAX / sizeof(struct saved_job_row)];
    const uint32_t count =
        sched_saved_jobs(sched, in->after, jobs, (uint32_t)smaller(in->most, sizeof jobs / sizeof jobs[0]));
    ANSWER_ROWS(out, jobs, count);
    return E_OK;
}

static err_t handle_member_nodes(struct request *r, const struct moves_member_nodes_in *in,
                                 struct moves_member_nodes_out *out)
{
    static struct node_set nodes;
    static_assert(sizeof nodes <= MOVES_MEMBER_NODES_NODES_MAX, "the answer has all nodes");
    nodes = sched_member_nodes(sched);
    *out = (struct moves_member_nodes_out){(const void *)&nodes, sizeof nodes};
    return E_OK;
}

const struct moves_server moves_handlers = {.step = handle_step,
                                            .direct = handle_direct,
                                            .request = handle_request,
                                            .suspend = handle_suspend,
                                            .rows = handle_rows,
                                            .reach = handle_reach,
                                            .barrier = handle_barrier,
                                            .saved = handle_saved,
                                            .member_nodes = handle_member_nodes,
                                            .overdue = handle_overdue};
