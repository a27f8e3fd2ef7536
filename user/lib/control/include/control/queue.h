/* The queue: holding, requeueing and signalling jobs, and why they wait. */
#pragma once

#include <abi/job_plans.h>
#include <control/jobs.h>
#include <idl/scheduler.h>

/* These update `job`, and do not wait for its tasks. A rank may be CONTROL_ALL_RANKS. */
err_t control_job_hold(struct control *c, struct job_summary *job, bool held);
/* E_CONFLICT from these two: no such task runs. */
err_t control_job_requeue(struct control *c, struct job_summary *job, uint32_t rank);
err_t control_job_signal(struct control *c, struct job_summary *job, uint32_t rank, uint32_t signal,
                         enum job_signal_target target);

/* It begins with the last of the rising `ranks`, which are least likely to start meanwhile. */
err_t control_ranks_stop(struct control *c, struct job_row *job, const uint32_t *ranks, uint32_t count,
                         bool only_pending);

/* `ranks` is a rising list such as 1-7:2,10; NULL means all. The second takes the options begin, timeout and mem. */
err_t control_ranks_set(struct control *c, struct job_summary *job, const char *ranks, enum job_rank_setting setting,
                        uint64_t value);
err_t control_ranks_update(struct control *c, struct job_summary *job, const char *ranks,
                           const struct sched_draft *changes);
/* Its key in JSON. */
const char *control_rank_setting_text(enum job_rank_setting setting);

/* It decides which options a job can have. 0: unknown. */
uint32_t control_format_level(const struct control *c);

/* What one list of jobs has read so far. Start with a zeroed one. */
struct control_waits {
    err_t err;            /* not E_OK: rows may have been empty for that reason */
    uint64_t after, last; /* the ids that `rows` cover */
    uint32_t count;
    struct job_wait_row rows[SCHEDULER_WAITS_ROWS_MAX / sizeof(struct job_wait_row)];
};

/* Zeroed for a job that does not wait. It is cheapest for rising ids, and valid until the next call. */
const struct job_wait_row *control_job_wait_row(struct control *c, struct control_waits *waits,
                                                const struct job_row *job);
/* NULL for JOB_WAIT_NONE. */
const char *control_wait_cause_text(uint32_t cause);

/* ---- policy.c: partitions, and the limits and use of owners. Only an admin changes them. ---- */

/* A setting as a user gives it. A list of them ends with a NULL key. */
struct control_setting {
    const char *key, *value;
};

struct control_partition {
    struct job_partition_plan plan;
    struct node_set members; /* in place of the mask in `plan.row` */
    struct job_partition_groups groups;
};

/* The caller frees *partitions_out. */
err_t control_partitions(struct control *c, struct control_partition **partitions_out, uint32_t *count_out);
const char *control_partition_state_text(uint32_t state);
/* The name, or the id of a group that has been deleted. */
const char *control_group_text(struct control *c, uint32_t group, char text[CONTROL_TEXT_BYTES]);
/* Adds or changes one. The keys are nodes, require, state, default, time, max-time, accounts and groups; `none` clears
 * one. */
err_t control_partition_set(struct control *c, const char *name, const struct control_setting *settings);
err_t control_partition_remove(struct control *c, const char *name);
err_t control_partitions_write(struct control *c, struct json *j);

/* `owner` is an account, admin, user or default. The keys are cpu, mem, running, jobs, time and shares, and a value may
 * also be `none` or `default`. */
err_t control_limits_set(struct control *c, const char *owner, const struct control_setting *settings);
const char *control_owner_text(uint32_t user, char text[CONTROL_TEXT_BYTES]);

struct control_owner {
    struct job_owner_row row;
    uint64_t finished, failed, used_cpu_ms; /* of its jobs that finished in the period */
};

/* The caller frees *owners_out. With `has_period`, it also reads the jobs that finished from `since_s` on. */
err_t control_owners(struct control *c, bool has_period, uint64_t since_s, struct control_owner **owners_out,
                     uint32_t *count_out);
err_t control_owners_write(struct control *c, struct json *j, bool has_period, uint64_t since_s);
