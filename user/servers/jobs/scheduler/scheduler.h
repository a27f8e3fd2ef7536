/* The elected scheduler: one thread that drives lib/sched and commits each change before it answers.
 *
 * Only that thread uses `sched`, so it has no lock. The thread blocks on the cluster service, but never on /data: the
 * history's writer and the sweep do that, on copies. Every commit checks the election's fence, and a scheduler whose
 * successor has been elected exits at its next one. */
#pragma once

#include "../server.h"
#include <idl/moves.h>

/* A connection's badge is its client's classes, and these flags. */
#define BADGE_UPLOADS     (1ull << 32)
#define BADGE_MET_REMOVAL (1ull << 33) /* it was opened while an input was being removed */

#define ANSWER_ROWS(out, array, count) ((out)->rows = (array), (out)->rows_length = (count) * (uint32_t)sizeof *(array))
#define ANSWER_REFUSAL(out, text)      ((out)->refusal = (text), (out)->refusal_length = (uint32_t)strlen(text))

extern struct sched *sched;
extern const struct scheduler_server scheduler_handlers;
extern const struct moves_server moves_handlers;

/* loop.c: every change happens between these two, which block. If the commit fails, the state is loaded again, with
 * or without the change. Pointers to jobs and tasks are invalid after change_end(). */
void change_begin(void);
err_t change_end(void);
bool change_is_open(void);
/* After something has become due earlier. */
void timer_review(void);
err_t waiter_add(struct request *r, uint64_t job);

/* announce.c: a node's job server waits for changes of its allocations. */
err_t handle_announcement(struct request *r, const struct scheduler_announcement_in *in,
                          struct scheduler_announcement_out *out);
void listeners_tell(const struct node_set *nodes);

/* barriers.c */
err_t handle_barrier(struct request *r, const struct moves_barrier_in *in, struct moves_barrier_out *out);
/* Outside a change. After a reload, which forgets their reports, all members have to ask again. */
void barriers_answer(bool is_reloaded, bool some_cancelled);

/* tables.c: all block, for as long as there is no quorum. */
err_t tables_commit(void *fence, const struct sched_record *records, uint32_t count);
/* Visits the records with a prefix in key order. */
void tables_each_record(const char *prefix, void (*visit)(const char *key, const void *value, uint32_t bytes));
void tables_load(void);
void tables_read_members(void);
/* Those that have changed, and after tables_load() all. False: a node that is up has not registered. */
bool tables_read_registrations(void);

/* history.c */
void history_start(void);
/* Starts a write if one is due. Returns when to call it again, in milliseconds. */
uint64_t history_run(void);
/* After SCHEDULER_HISTORY, between change_begin() and change_end(). */
void history_written(void);
err_t history_flush(struct request *r);
/* Removes a job's files and then answers. With NULL it looks the job up, and checks the caller's rights. */
bool history_can_remove(void);
err_t history_remove_later(struct request *r, uint64_t id, const struct job_summary *job);
/* For a job that is not in the tables. history_answer_retry() follows SCHEDULER_HISTORY, outside a change. */
err_t history_retry_later(struct request *r, const struct scheduler_retry_in *in);
void history_answer_retry(void);
/* Held by the thread that changes the history's files. */
extern struct os_mutex history_files;

/* mail.c */
void mail_start(void);
/* Learns which notices the sender has deleted, if that is due. At the beginning of a change. */
void mail_recount(void);

/* news.c */
err_t handle_news(struct request *r, const struct scheduler_news_in *in, struct scheduler_news_out *out);
/* When the reports that wait are to get their pass. */
uint64_t news_due_ms(void);
/* As change_end(), together with those reports, which it answers. */
void news_end_change(void);

/* requests.c */
bool account_is_removed(uint32_t classes);
bool group_has_member(uint32_t group, uint32_t user);
/* Begins a change of a job, unless it returns an error. */
err_t job_to_change(const struct request *r, uint64_t id, struct sched_job **job_out);

/* Then it keeps its inputs. */
static inline bool may_be_retried(const struct sched_job *job)
{
    return job->failed && !job->stopped;
}

/* queue.c */
err_t handle_hold(struct request *r, const struct scheduler_hold_in *in, struct scheduler_hold_out *out);
err_t handle_stop_ranks(struct request *r, const struct scheduler_stop_ranks_in *in,
                        struct scheduler_stop_ranks_out *out);
err_t handle_set_ranks(struct request *r, const struct scheduler_set_ranks_in *in, struct scheduler_set_ranks_out *out);
err_t handle_requeue(struct request *r, const struct scheduler_requeue_in *in, struct scheduler_requeue_out *out);
err_t handle_waits(struct request *r, const struct scheduler_waits_in *in, struct scheduler_waits_out *out);
err_t handle_partition(struct request *r, const struct scheduler_partition_in *in, struct scheduler_partition_out *out);
err_t handle_partition_plan(struct request *r, const struct scheduler_partition_plan_in *in,
                            struct scheduler_partition_plan_out *out);
err_t handle_partition_members(struct request *r, const struct scheduler_partition_members_in *in,
                               struct scheduler_partition_members_out *out);
err_t handle_set_partition_plan(struct request *r, const struct scheduler_set_partition_plan_in *in,
                                struct scheduler_set_partition_plan_out *out);
err_t handle_set_partition_groups(struct request *r, const struct scheduler_set_partition_groups_in *in,
                                  struct scheduler_set_partition_groups_out *out);
err_t handle_licenses(struct request *r, const struct scheduler_licenses_in *in, struct scheduler_licenses_out *out);
err_t handle_set_license(struct request *r, const struct scheduler_set_license_in *in,
                         struct scheduler_set_license_out *out);
err_t handle_window(struct request *r, const struct scheduler_window_in *in, struct scheduler_window_out *out);
err_t handle_set_window(struct request *r, const struct scheduler_set_window_in *in,
                        struct scheduler_set_window_out *out);
err_t handle_owners(struct request *r, const struct scheduler_owners_in *in, struct scheduler_owners_out *out);
err_t handle_set_limits(struct request *r, const struct scheduler_set_limits_in *in,
                        struct scheduler_set_limits_out *out);

/* specs.c. Decodes the specification of a request, which may be staged. The result lasts until the next request.
 * The handler returns any error at once. */
err_t spec_receive(struct request *r, const void *encoded, uint32_t bytes, struct sched_spec *spec_out);
err_t handle_stage(struct request *r, const struct scheduler_stage_in *in, struct scheduler_stage_out *out);
err_t handle_spec(struct request *r, const struct scheduler_spec_in *in, struct scheduler_spec_out *out);
err_t handle_version(struct request *r, const struct scheduler_version_in *in, struct scheduler_version_out *out);
err_t handle_spec_part(struct request *r, const struct scheduler_spec_part_in *in, struct scheduler_spec_part_out *out);
err_t handle_time_limit(struct request *r, const struct scheduler_time_limit_in *in,
                        struct scheduler_time_limit_out *out);

/* sweep_inputs.c */
uint64_t hash_prefix(const char *hash);
/* These two are for any thread. The first returns the flags of the connection's badge. */
uint64_t upload_begin(void);
void upload_end(void);
/* Keeps the inputs of a specification from the present sweep. False: the client must upload them again. */
bool upload_claim(uint64_t badge, const struct sched_spec *spec);

/* sweep.c */
void sweep_request(void);
/* Removes expired jobs from the tables if that is due. Between change_begin() and change_end(). */
void sweep_expire(void);
/* Starts a sweep if one is due. Returns when to call it again, in milliseconds. */
uint64_t sweep_run(void);

/* listing.c */
err_t handle_running_nodes(struct request *r, const struct scheduler_running_nodes_in *in,
                           struct scheduler_running_nodes_out *out);
err_t handle_briefs(struct request *r, const struct scheduler_briefs_in *in, struct scheduler_briefs_out *out);
err_t handle_queue(struct request *r, const struct scheduler_queue_in *in, struct scheduler_queue_out *out);
err_t handle_task_usages(struct request *r, const struct scheduler_task_usages_in *in,
                         struct scheduler_task_usages_out *out);
