/* The operations of abi/idl/scheduler.msg that act on the queue and its policy. */
#include "scheduler.h"

#include <base/try.h>

static char refusal[JOB_TEXT_MAX + 1];

static bool is_admin(const struct request *r)
{
    return cluster_user((uint32_t)r->badge) == OWNER_ADMIN;
}

err_t handle_hold(struct request *r, const struct scheduler_hold_in *in, struct scheduler_hold_out *out)
{
    struct sched_job *job;
    const err_t err = job_to_change(r, in->job, &job);
    if (err)
        return err;
    sched_hold(sched, job, in->held, is_admin(r), refusal);
    ANSWER_REFUSAL(out, refusal);
    return change_end();
}

err_t handle_set_ranks(struct request *r, const struct scheduler_set_ranks_in *in, struct scheduler_set_ranks_out *out)
{
    uint64_t values[JOB_RANK_SETTINGS];
    struct sched_job *job;
    if (in->values_length < sizeof values)
        return E_BAD_MESSAGE;
    TRY(job_to_change(r, in->job, &job));
    tables_read_members();
    sched_set_ranks(sched, job, in->ranks, in->which, memcpy(values, in->values, sizeof values), is_admin(r), refusal);
    ANSWER_REFUSAL(out, refusal);
    return change_end();
}

err_t handle_stop_ranks(struct request *r, const struct scheduler_stop_ranks_in *in,
                        struct scheduler_stop_ranks_out *out)
{
    struct sched_job *job;
    uint32_t rank;
    if (in->ranks_length % sizeof rank)
        return E_BAD_MESSAGE;
    TRY(job_to_change(r, in->job, &job));
    refusal[0] = 0;
    for (size_t at = 0; at < in->ranks_length && !refusal[0] && !sched->error; at += sizeof rank) {
        memcpy(&rank, (const uint8_t *)in->ranks + at, sizeof rank);
        (in->only_pending ? sched_stop_pending_rank : sched_stop_rank)(sched, job, rank, refusal);
    }
    ANSWER_REFUSAL(out, refusal);
    return change_end();
}

err_t handle_requeue(struct request *r, const struct scheduler_requeue_in *in, struct scheduler_requeue_out *out)
{
    struct sched_job *job;
    const err_t err = job_to_change(r, in->job, &job);
    if (err)
        return err;
    sched_requeue(sched, job, in->rank, in->allocations, refusal);
    ANSWER_REFUSAL(out, refusal);
    return change_end();
}

err_t handle_waits(struct request *r, const struct scheduler_waits_in *in, struct scheduler_waits_out *out)
{
    static struct job_wait_row rows[SCHEDULER_WAITS_ROWS_MAX / sizeof(struct job_wait_row)];
    ANSWER_ROWS(out, rows, sched_waits(sched, in->after, rows, sizeof rows / sizeof rows[0]));
    return E_OK;
}

static err_t begin_as_admin(const struct request *r)
{
    if (!is_admin(r))
        return E_NO_RIGHT;
    change_begin();
    tables_read_members();
    return E_OK;
}

err_t handle_partition(struct request *r, const struct scheduler_partition_in *in, struct scheduler_partition_out *out)
{
    static struct job_partition_row row;
    out->row = &row;
    out->row_length = sizeof row;
    tables_read_members();
    return sched_partition(sched, in->index, &row) ? E_OK : E_NOT_FOUND;
}

err_t handle_partition_plan(struct request *r, const struct scheduler_partition_plan_in *in,
                            struct scheduler_partition_plan_out *out)
{
    static struct job_partition_plan row;
    out->row = &row;
    out->row_length = sizeof row;
    tables_read_members();
    return sched_partition_plan(sched, in->index, &row) ? E_OK : E_NOT_FOUND;
}

err_t handle_partition_members(struct request *r, const struct scheduler_partition_members_in *in,
                               struct scheduler_partition_members_out *out)
{
    static struct node_set members;
    struct scheduler_partition_plan_out answer;
    const err_t err = handle_partition_plan(r, &(struct scheduler_partition_plan_in){in->index}, &answer);
    if (err)
        return err;
    const struct job_partition_plan *plan = answer.row;
    members = sched_partition_members(sched, plan->row.name);
    *out = (struct scheduler_partition_members_out){.row = plan,
                                                    .row_length = answer.row_length,
                                                    .members = &members,
                                                    .members_length = sizeof members,
                                                    .groups = sched_partition_groups(sched, plan->row.name),
                                                    .groups_length = sizeof(struct job_partition_groups)};
    return E_OK;
}

err_t handle_set_partition_plan(struct request *r, const struct scheduler_set_partition_plan_in *in,
                                struct scheduler_set_partition_plan_out *out)
{
    static struct job_partition_plan row;
    if (in->row_length != sizeof row)
        return E_BAD_MESSAGE;
    TRY(begin_as_admin(r));
    sched_set_partition_plan(sched, memcpy(&row, in->row, sizeof row), in->removes, refusal);
    ANSWER_REFUSAL(out, refusal);
    return change_end();
}

err_t handle_set_partition_groups(struct request *r, const struct scheduler_set_partition_groups_in *in,
                                  struct scheduler_set_partition_groups_out *out)
{
    static struct job_partition_plan row;
    struct job_partition_groups groups;
    const bool is_whole = in->row_length == sizeof row && in->groups_length == sizeof groups;
    if (!is_whole)
        return E_BAD_MESSAGE;
    TRY(begin_as_admin(r));
    sched_set_partition_groups(sched, memcpy(&row, in->row, sizeof row), memcpy(&groups, in->groups, sizeof groups),
                               refusal);
    ANSWER_REFUSAL(out, refusal);
    return change_end();
}

err_t handle_licenses(struct request *r, const struct scheduler_licenses_in *in, struct scheduler_licenses_out *out)
{
    static struct job_license_row rows[JOB_LICENSES_MAX];
    static_assert(sizeof rows <= SCHEDULER_LICENSES_ROWS_MAX, "one answer has all");
    ANSWER_ROWS(out, rows, sched_licenses(sched, rows));
    return E_OK;
}

err_t handle_set_license(struct request *r, const struct scheduler_set_license_in *in,
                         struct scheduler_set_license_out *out)
{
    const err_t err = begin_as_admin(r);
    if (err)
        return err;
    sched_set_license(sched, in->name, in->count, in->removes, refusal);
    ANSWER_REFUSAL(out, refusal);
    return change_end();
}

err_t handle_window(struct request *r, const struct scheduler_window_in *in, struct scheduler_window_out *out)
{
    static struct job_window_row row;
    out->row = &row;
    out->row_length = sizeof row;
    return sched_window(sched, in->index, &row) ? E_OK : E_NOT_FOUND;
}

err_t handle_set_window(struct request *r, const struct scheduler_set_window_in *in,
                        struct scheduler_set_window_out *out)
{
    static struct job_window_row row;
    if (in->row_length != sizeof row)
        return E_BAD_MESSAGE;
    TRY(begin_as_admin(r));
    sched_set_window(sched, memcpy(&row, in->row, sizeof row), in->removes, refusal);
    ANSWER_REFUSAL(out, refusal);
    return change_end();
}

err_t handle_owners(struct request *r, const struct scheduler_owners_in *in, struct scheduler_owners_out *out)
{
    static struct job_owner_row rows[SCHEDULER_OWNERS_ROWS_MAX / sizeof(struct job_owner_row)];
    change_begin(); /* an idle scheduler has yet to account for the time since its last pass */
    const err_t err = change_end();
    ANSWER_ROWS(out, rows, sched_owners(sched, in->first, rows, sizeof rows / sizeof rows[0]));
    return err;
}

err_t handle_set_limits(struct request *r, const struct scheduler_set_limits_in *in,
                        struct scheduler_set_limits_out *out)
{
    uint64_t limits[JOB_LIMITS];
    if (in->limits_length != sizeof limits)
        return E_BAD_MESSAGE;
    TRY(begin_as_admin(r));
    sched_set_limits(sched, in->owner, in->which, memcpy(limits, in->limits, sizeof limits), refusal);
    ANSWER_REFUSAL(out, refusal);
    return change_end();
}
