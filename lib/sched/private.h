/* Shared by the parts of the scheduler's state machine. */
#pragma once

#include <abi/info.h>
#include <abi/roles.h>
#include <abi/share.h>
#include <base/assert.h>
#include <base/format.h>
#include <sched/dependency.h>
#include <sched/sched.h>
#include <string.h>

#define REFUSE(refusal, ...) base_format(refusal, JOB_TEXT_MAX + 1, __VA_ARGS__)

#define NO_RANK        UINT32_MAX
#define UNARCHIVED_MAX 2048u /* no new rank of a batch job starts while the history needs this many rows */

/* Declares a draft that can become large, and that is freed at the end of its scope. */
#define DRAFT(name, s)                                                                                                 \
    struct sched_draft name                                                                                            \
        __attribute__((cleanup(sched_draft_free))) = {.heap = {(s)->host.allocate, (s)->host.release}}

static inline bool draft_copy(struct sched_draft *d, const struct sched_spec *spec, char refusal[JOB_TEXT_MAX + 1])
{
    if (sched_draft_copy(d, spec))
        return true;
    REFUSE(refusal, "the scheduler is out of memory");
    return false;
}

/* nodes.c */
void nodes_free(struct sched *s);
/* Copies the known nodes, and returns `to`. */
struct sched_node *nodes_copy(const struct sched *s, struct sched_node *to);
struct node_set nodes_except(const struct sched *s, const struct node_set *nodes);
void growing_set_add(struct sched_growing_set *set, const struct node_set *nodes);
struct node_set growing_set_at(const struct sched_growing_set *set, uint32_t count);

static inline void growing_set_clear(struct sched_growing_set *set)
{
    *set = (struct sched_growing_set){.order = set->order};
}

/* For any number. */
static inline struct sched_task *first_task_on(const struct sched *s, uint32_t node)
{
    return node_set_has(&s->known, node) ? s->on_node[node - 1] : NULL;
}

/* state.c: the containers. A NULL result sets s->error. */
void *state_allocate(struct sched *s, size_t bytes); /* zeroed */
struct sched_version *version_of(struct sched *s, const struct sched_spec *spec);
void version_free(struct sched *s, struct sched_version *version);
/* Takes `version`, which is NULL after an error. */
struct sched_job *job_add(struct sched *s, uint64_t id, struct sched_version *version);
/* Exchanges `current` and `previous`. The job must not be in the queue. */
void job_swap_versions(struct sched_job *job);
/* Gives an unfinished job without `previous` another specification, which may point into its old one, and stores it. */
void job_replace_spec(struct sched *s, struct sched_job *job, const struct sched_spec *spec);
bool job_give_own_specs(struct sched *s, struct sched_job *job);
void job_remove(struct sched *s, struct sched_job *job);
void queue_add(struct sched *s, struct sched_job *job);
void queue_remove(struct sched *s, struct sched_job *job);
/* TASK_WAITING. If the rank has a task, the new one is its successor. */
struct sched_task *task_add(struct sched *s, struct sched_job *job, uint32_t rank);
struct sched_task *task_find(const struct sched_job *job, uint32_t rank); /* never a successor */
void task_remove(struct sched *s, struct sched_task *task);
/* Also updates the job's counters and the node's reservations. */
void task_set_state(struct sched *s, struct sched_task *task, enum task_state state);
void task_set_archive(struct sched *s, struct sched_task *task, enum sched_archive archive);
/* Makes sched_changes() return an allocated task again. */
void task_announce(struct sched *s, struct sched_task *task);

static inline bool task_is_allocated(const struct sched_task *task)
{
    return task->row.state == TASK_PLACED || task->row.state == TASK_RUNNING;
}

static inline bool job_is_service(const struct sched_job *job)
{
    return job->spec.restart == JOB_RESTART_ALWAYS;
}

static inline bool job_has_independent_ranks(const struct sched_job *job)
{
    return !job->spec.mpi && !job->periodic && !job_is_service(job);
}

/* From the first allocation of a placement until its fate is applied. Its members are not pending meanwhile. */
static inline bool job_has_placement(const struct sched_job *job)
{
    return job->members && job->members->phase != MEMBERS_WAITING;
}

/* Only a service's update replaces tasks. */
static inline bool task_is_superseded(const struct sched_task *task)
{
    return job_is_service(task->job) && task->row.version != task->job->version;
}

/* It waits to continue from a checkpoint. */
static inline bool task_is_saved(const struct sched_task *task)
{
    return task->row.state == TASK_WAITING && task->move && task->move->row.checkpoint && !task_is_superseded(task);
}

uint32_t job_saved_count(const struct sched_job *job);
/* By which a task that runs or is saved is planned. */
const struct sched_spec *task_spec(const struct sched_task *task);
/* By which the job's next task is planned. Saved tasks go first. */
const struct sched_spec *job_next_spec(const struct sched_job *job);

/* By which the next task that starts from its beginning is planned. */
static inline const struct sched_spec *job_fresh_spec(const struct sched_job *job)
{
    return job->current->runs ? &job->ranks.next : &job->spec;
}

/* plan/ranks.c */
bool version_index_runs(struct sched *s, struct sched_version *version);
uint64_t rank_value(const struct sched_version *version, enum job_rank_setting setting, uint32_t rank);
/* Gives `spec` the rank's own memory and time limit. */
void rank_adjust(const struct sched_job *job, const struct sched_version *started, uint32_t rank,
                 struct sched_spec *spec);
bool rank_has_demand(const struct sched_job *job, uint32_t rank, const struct sched_demand *demand);
enum job_wait_cause rank_gate(const struct sched *s, const struct sched_job *job, uint32_t rank);
/* The rank up to which the job may give out rows in order to start one, or NO_RANK. */
uint32_t ranks_next_open(const struct sched *s, const struct sched_job *job);
/* False: with these holds, a rank that has none could never start. */
bool ranks_stay_in_reach(const struct sched_job *job, const struct sched_spec *changed, char refusal[JOB_TEXT_MAX + 1]);
/* How many ranks without a row could start next with this demand. */
uint32_t ranks_alike(const struct sched *s, const struct sched_job *job, const struct sched_demand *demand);
void ranks_review(const struct sched *s, struct sched_job *job); /* sets job->ranks */

/* change_ranks.c. An empty list means all ranks. */
bool ranks_have_admin_hold(const struct sched_job *job, const char *ranks);
/* Gives an update of the whole job the settings of single ranks, except those that `given` changes or leaves out. */
bool ranks_carry_over(const struct sched *s, const struct sched_job *job, const struct sched_spec *given,
                      struct sched_draft *d, char refusal[JOB_TEXT_MAX + 1]);

/* freeze.c */
void freeze_review(struct sched *s, struct sched_job *job);
bool freeze_reason(const struct sched_job *job, char *to, uint32_t capacity); /* false: no task is frozen */

/* mail.c. Call each before the change is stored. */
void mail_task_begins(struct sched *s, struct sched_task *task); /* before it is placed */
void mail_allocation_ends(struct sched *s, struct sched_task *task);
void mail_task_requeued(struct sched *s, struct sched_task *task);
void mail_task_retires(struct sched *s, struct sched_task *task, bool has_failed);
void mail_job_finishes(struct sched *s, struct sched_job *job);
void mail_review(struct sched *s, struct sched_job *job);

/* mail_queue.c */
void notice_queue(struct sched *s, struct sched_owner *owner, struct mail_notice notice);

/* deadline.c */
bool deadline_admits(const struct sched *s, const struct sched_spec *spec, char refusal[JOB_TEXT_MAX + 1]);
void deadline_review(struct sched *s, struct sched_job *job);

/* kept.c */
struct sched_kept *kept_find(const struct sched_job *job, uint32_t number); /* NULL: the current one stands for it */
bool kept_add(struct sched *s, struct sched_job *job, struct sched_version *version); /* as job_add() */
void kept_free(struct sched *s, struct sched_kept **link);
/* Before and after the job's specification changes. */
void kept_keep_current(struct sched *s, struct sched_job *job);
void kept_derive(struct sched_job *job);
/* Both erase those that no task needs. The second prepares the others for a pass. */
void kept_collect(struct sched *s, struct sched_job *job);
void kept_review(struct sched *s, struct sched_job *job);
/* False, with a refusal, if a started task could not continue after this update. */
bool kept_admits(const struct sched_job *job, const struct sched_spec *spec, char refusal[JOB_TEXT_MAX + 1]);

static inline uint8_t task_amended_flag(const struct sched_task *task)
{
    return kept_find(task->job, task->row.version) ? TASK_AMENDED : 0;
}

/* parts.c. False, with a refusal, unless the tables may hold it. `replaced`: what goes in exchange, or NULL. */
bool spec_can_be_stored(const struct sched *s, const struct sched_spec *spec, const struct sched_version *replaced,
                        char refusal[JOB_TEXT_MAX + 1]);
/* False, with a refusal, if queueing the job again would exceed its owner's share. */
bool parts_allow_retry(const struct sched *s, const struct sched_job *job, char refusal[JOB_TEXT_MAX + 1]);
bool parts_are_crowded(const struct sched *s);
/* Lets a new version use the stored parts of another of its job where they are equal. */
void parts_share(struct sched *s, struct sched_version *version, const struct sched_version *other);
/* Changes the text of an item of a large current version in place, in rising order. The length stays. */
void parts_overwrite(struct sched *s, struct sched_job *job, const char *item, const char *text);
/* Erases those that no version uses. The records of the versions that were freed must have been replaced or erased. */
void parts_collect(struct sched *s);

/* records.c: each call is atomic. */
void store_submission(struct sched *s, const struct sched_job *job);
void store_job(struct sched *s, const struct sched_job *job);
void store_task(struct sched *s, const struct sched_task *task); /* with its job's counters */
void store_node(struct sched *s, uint32_t node);
void store_ages(struct sched *s, const void *value, uint32_t bytes);
/* Of an owner, a partition, a license, a window or a part. 0 bytes delete it. */
void store_policy(struct sched *s, char kind, uint64_t id, const void *value, uint32_t bytes);
void store_staged_version(struct sched *s, const struct sched_job *job); /* `current`, with the counters */
void store_only_version(struct sched *s, const struct sched_job *job);   /* likewise; then deletes the staged one */
/* With the job's counters and, unless it is NULL, a task. Deletes an empty record. */
void store_retry(struct sched *s, const struct sched_job *job, const struct sched_retry *retry,
                 const struct sched_task *task);
void store_kept(struct sched *s, const struct sched_job *job, const struct sched_version *version);
/* In one batch with the next change of a task. 0 bytes delete it. */
void store_attempt(struct sched *s, const struct sched_attempt *kept, const void *value, uint32_t bytes);
void store_notice(struct sched *s, uint64_t serial, uint32_t user, const void *value, uint32_t bytes);
void erase_kept(struct sched *s, const struct sched_job *job, uint32_t number);
void promote_successor(struct sched *s, struct sched_task *replaced); /* frees `replaced` */
void erase_task(struct sched *s, struct sched_task *task);            /* with its job's counters; frees it */
void erase_job(struct sched *s, struct sched_job *job);               /* frees it; not atomic if it has retries */

/* tasks.c */
void task_allocate(struct sched *s, struct sched_task *task, uint32_t node);
void task_allocate_unstored(struct sched *s, struct sched_task *task, uint32_t node);
/* What every allocation sets in a waiting task. It stores nothing. */
void task_place(struct sched *s, struct sched_task *task, uint32_t node, uint32_t allocation);
/* What every end of an allocation records. */
void task_note_end(struct sched *s, struct sched_task *task, uint32_t cause, uint32_t code);
void task_request_stop(struct sched *s, struct sched_task *task, enum task_stop reason);
void task_ended(struct sched *s, struct sched_task *task, uint32_t cause, uint32_t code);
/* What may follow that: the task is queued again, or its restart policy decides. */
void task_requeue(struct sched *s, struct sched_task *task, uint64_t delay_ms);
void task_conclude(struct sched *s, struct sched_task *task);
/* Its node has run out of memory, and it may try again. The second counts that try, and returns its delay. */
bool task_was_crowded_out(const struct sched *s, const struct sched_task *task);
uint64_t task_note_eviction(struct sched_task *task);
/* Counts a task that is not allocated as failed. */
void task_give_up(struct sched *s, struct sched_task *task, enum task_stop reason);
/* Queues an ended task again. */
void task_reopen(struct sched *s, struct sched_task *task);

/* repeats.c */
void repeat_place(const struct sched *s, struct sched_task *task);
uint8_t repeat_flags(const struct sched_task *task); /* for the row that its node gets */
/* Adds to a watched task's trace. No deeds: the undo that it owed is done. */
void repeat_note(struct sched *s, struct sched_task *task, uint32_t deeds);
void repeat_settle_preemption(struct sched_task *task); /* a task that has ended by itself keeps its result */
/* Whether an attempt that has ended without a fault of its own may be followed by another. */
bool repeat_is_safe(const struct sched_task *task);
/* Before such a task is queued again, and before any task fails. */
void repeat_owe_undo(struct sched_task *task);
void repeat_forgo(struct sched *s, struct sched_task *task);
/* False: no task of the job has failed because a repetition was not safe. */
bool repeat_reason(const struct sched_job *job, char *to, uint32_t capacity);

/* change.c. False, with a refusal, unless the job may have the dependencies of `spec`. */
bool job_may_depend(const struct sched *s, const struct sched_job *job, const struct sched_spec *spec,
                    char refusal[JOB_TEXT_MAX + 1]);
bool job_may_change(const struct sched_job *job, char refusal[JOB_TEXT_MAX + 1]);
enum sched_hold hold_by(const struct sched_job *job, bool by_admin);
/* The steps by which a job that is no service gets a new specification, while its started tasks keep theirs. */
uint16_t job_unused_version(const struct sched_job *job);
bool job_may_adopt(const struct sched *s, const struct sched_job *job, const struct sched_spec *spec, bool by_admin,
                   char refusal[JOB_TEXT_MAX + 1]);
void job_adopt_version(struct sched *s, struct sched_job *job, const struct sched_spec *spec);

/* queue_shares.c */
bool queue_lacks_bytes(const struct sched *s); /* for another small specification */

/* No other job fits, not even a finished one. */
static inline bool jobs_are_full(const struct sched *s)
{
    return s->job_count >= SCHED_QUEUE_MAX + SCHED_HISTORY_MAX;
}

/* False, with a refusal, if one more unfinished job would exceed its owner's share of the queue. */
bool share_admits_job(const struct sched *s, const struct sched_spec *spec, char refusal[JOB_TEXT_MAX + 1]);
/* The same for another version of an unfinished job. `replaced`: what goes in exchange, or NULL. */
bool share_admits_version(const struct sched *s, const struct sched_spec *spec, const struct sched_version *replaced,
                          char refusal[JOB_TEXT_MAX + 1]);

static inline void share_refused(const struct sched *s, uint32_t user, const char *resource)
{
    if (s->host.share_refused)
        s->host.share_refused(user, resource);
}

/* jobs.c */
void job_finish_if_done(struct sched *s, struct sched_job *job);
/* The unfinished job that keeps a job with this specification from having its name; NULL: none. */
const struct sched_job *job_with_same_name(const struct sched *s, const struct sched_spec *spec);
/* A rank that has not started gets an ended row. It counts as failed when its turn comes. */
void stop_unstarted_rank(struct sched *s, struct sched_job *job, uint32_t rank);

/* From then on it waits for other jobs only by rank. */
static inline bool job_has_started(const struct sched_job *job)
{
    return job->next_rank || job->last_run || (job_is_service(job) && job->allocations);
}

static inline bool job_has_too_many_failures(const struct sched_job *job)
{
    return job->spec.max_fails && job->failed >= job->spec.max_fails;
}

/* Its tasks that have not begun are cancelled. */
static inline bool job_is_cut_short(const struct sched_job *job)
{
    return job_has_too_many_failures(job) || job->spec.missed_deadline_s;
}

static inline uint32_t job_pending(const struct sched_job *job)
{
    if (job->stopped || job->periodic || job_has_placement(job))
        return 0;
    if (job_is_cut_short(job))
        return job_saved_count(job);
    return job->count - job->next_rank + job->waiting + job->requeued;
}

/* Whether a task may start from its beginning. None of these keeps a saved task from continuing. */
static inline bool job_begins_tasks(const struct sched *s, const struct sched_job *job)
{
    return !job->spec.hold && job->spec.begin_s <= s->now_s && !job_is_cut_short(job);
}

static inline bool job_awaits_history(const struct sched *s, const struct sched_job *job)
{
    return sched_keeps_history(s) && s->unarchived >= UNARCHIVED_MAX && !job_is_service(job);
}

/* verdicts.c. The first adds them to new dependencies. */
bool verdicts_prepare(const struct sched *s, struct sched_draft *d, char refusal[JOB_TEXT_MAX + 1]);
bool verdicts_admit(const struct sched *s, const struct sched_spec *spec, char refusal[JOB_TEXT_MAX + 1]);
/* Sets job->awaits, or returns a job because of which it can never start. Both may replace its specification. */
uint64_t verdicts_check(struct sched *s, struct sched_job *job);
void verdicts_reopen(struct sched *s, struct sched_job *job);

/* depend.c */
enum sched_dependency_verdict judge_job(char tag, const struct sched_job *other);
bool job_knows_failed_ranks(const struct sched_job *job);
bool dependencies_admit(const struct sched *s, const struct sched_spec *spec, char refusal[JOB_TEXT_MAX + 1]);
/* The same for only SCHED_AFTER_RANK: for a job of `count` tasks, and for `job retry`. */
bool partners_admit(const struct sched *s, const struct sched_spec *spec, uint32_t count,
                    char refusal[JOB_TEXT_MAX + 1]);
bool partners_admit_retry(const struct sched *s, const struct sched_job *job, char refusal[JOB_TEXT_MAX + 1]);
/* Before a job leaves the tables. */
void dependents_lose(struct sched *s, const struct sched_job *other);
void job_check_dependencies(struct sched *s, struct sched_job *job);
void jobs_check_dependencies(struct sched *s);
/* Queues a job again that failed because of a dependency. */
void job_await_dependencies_again(struct sched *s, struct sched_job *job);
/* The job in which the rank's partner has yet to succeed; 0: none. */
uint64_t rank_awaits(const struct sched *s, const struct sched_job *job, uint32_t rank);
/* The same if all of its waiting rows wait for that; else 0. */
uint64_t job_ranks_await(const struct sched *s, const struct sched_job *job);

/* waits.c. What keeps a job from starting tasks, whatever the nodes have free. */
enum job_wait_cause job_gate(const struct sched *s, const struct sched_job *job);
/* When the gate opens, if a begin time or a delay closes it. */
uint32_t job_begin_s(const struct sched *s, const struct sched_job *job);

static inline bool job_is_ready(const struct sched *s, const struct sched_job *job)
{
    return !job->suspended && job_pending(job) && !job_gate(s, job);
}

static inline bool same_reservation(const struct sched_spec *a, const struct sched_spec *b)
{
    return a->memory_bytes == b->memory_bytes && a->millicores == b->millicores && a->exclusive == b->exclusive &&
           a->scratch_mib == b->scratch_mib;
}

/* For two specifications of one job: whether one demand serves both. */
static inline bool same_demand(const struct sched_spec *a, const struct sched_spec *b)
{
    return same_reservation(a, b) && a->items == b->items && a->timeout_ms == b->timeout_ms;
}

/* How many of its tasks must fit for any to start. */
static inline uint32_t job_width(const struct sched_job *job)
{
    return job->spec.mpi ? job_pending(job) : 1;
}

/* timeline.c: the nodes as they will be if every task runs up to its time limit. */
#define NEVER_MS UINT64_MAX
struct timeline {
    struct sched_node *nodes;
    uint64_t now_ms;
    uint64_t horizon_ms;    /* it advances only to ends before this time */
    struct ending *endings; /* a heap */
    uint32_t count, capacity;
};
/* When a task that starts at this time has ended at the latest. */
uint64_t latest_end(const struct sched_spec *spec, uint64_t start_ms);
uint64_t task_latest_end(const struct sched *s, const struct sched_task *task);
/* `nodes` gets a copy of the nodes. `spare`: the calls of timeline_start() to allow. False: out of memory. */
bool timeline_begin(struct sched *s, struct timeline *t, struct sched_node *nodes, uint32_t spare);
void timeline_end(struct sched *s, struct timeline *t);
/* Advances until `count` tasks fit. False: they do not after the last known end. */
bool timeline_await(struct timeline *t, const struct sched_demand *demand, uint32_t count);
/* False: there is no space for another ending. */
bool timeline_start(struct timeline *t, uint32_t node, const struct sched_spec *spec, uint32_t count);
/* Whether `count` tasks fit together once all batch tasks have ended. */
bool fits_eventually(struct sched *s, const struct sched_demand *demand, uint32_t count);
/* The nodes that then have capacity for a task. Empty: not for `count` tasks together. */
struct node_set eventual_nodes(struct sched *s, const struct sched_demand *demand, uint32_t count);

/* windows.c */
bool spec_can_leave(const struct sched_spec *spec);
/* The nodes on which a task may not start at this Unix time. */
struct node_set windows_closed(const struct sched *s, const struct sched_spec *spec, uint64_t at_s);
/* As timeline_await(), with the windows of each time. On success, demand->closed is that of the new time. */
bool windows_await(const struct sched *s, struct timeline *t, struct sched_demand *demand, uint32_t count);
/* Begins a pass. Returns the nodes that tasks have to leave. */
struct node_set windows_review(struct sched *s);
/* Of an allocated task: its node is drained, or it would run into a window whose lead time has begun. */
bool task_must_leave(const struct sched *s, const struct sched_task *task);
/* True if the job could not start even after all batch tasks. *until_s_out: when that changes; 0: unknown. */
bool windows_keep_out(struct sched *s, const struct sched_job *job, uint64_t *until_s_out);
/* False: `count` tasks fit, or no window is in their way. */
bool windows_reason(const struct sched *s, const struct sched_demand *demand, uint32_t count, char *to,
                    uint32_t capacity);
bool window_load(struct sched *s, uint64_t id, const void *value, uint32_t bytes);
void windows_forget_removed(struct sched *s);

/* licenses.c */
void licenses_note(struct sched *s, const struct sched_job *job, uint32_t allocated_before);
/* Whether one more task could hold the job's licenses. A service's task asks this ahead of the queue. */
bool licenses_are_unused(const struct sched *s, const struct sched_job *job);
void licenses_begin_pass(struct sched *s);
/* How many tasks the job may start in its turn. */
uint32_t licenses_allow(const struct sched *s, const struct sched_job *job);
void licenses_add_started(struct sched *s, const struct sched_job *job, const struct sched_spec *spec, uint32_t count);
/* For a job that lacks nodes. */
void licenses_claim(struct sched *s, struct sched_job *job);
/* For a job that lacks licenses. False: it claims none, since the end of batch tasks would not let it start. */
bool licenses_await(struct sched *s, struct sched_job *job);
void licenses_reason(const struct sched *s, const struct sched_job *job, char *to, uint32_t capacity);
bool licenses_admit(const struct sched *s, const struct sched_spec *spec, char refusal[JOB_TEXT_MAX + 1]);
bool license_load(struct sched *s, uint64_t id, const void *value, uint32_t bytes);

/* backfill.c */
/* Tries to give a blocked job a reservation. */
void backfill_reserve(struct sched *s, struct sched_job *job, const struct sched_demand *demand);
/* Keeps a job from delaying the reservations that it is behind. */
void backfill_limit(const struct sched *s, const struct sched_job *job, struct sched_demand *demand);
/* Accounts for a task that was just allocated. */
void backfill_note(struct sched *s, const struct sched_task *task);

/* shares.c: the order in which a pass takes the jobs. */
struct shares {
    struct sched_share *first;
    uint64_t memory_bytes, millicores, slots; /* of the nodes that are up */
    int32_t lowest_running;                   /* priority */
};
void shares_begin(struct sched *s, struct shares *shares);
/* NULL: the pass is over. *alone_out: no other owner has jobs left. */
struct sched_share *shares_next(const struct shares *shares, bool *alone_out);
void shares_add_started(struct sched *s, const struct shares *shares, const struct sched_job *job,
                        const struct sched_spec *spec, uint32_t count);
/* After share->job had its turn. */
void share_advance(const struct sched *s, struct sched_share *share, bool has_started, bool may_have_more);
/* share->job found no capacity, but will once batch tasks end. */
void share_age(const struct sched *s, struct sched_share *share);

/* owners.c */
struct sched_owner *owner_get(struct sched *s, uint32_t user); /* adds it; NULL sets s->error */
bool owner_load(struct sched *s, uint32_t user, const void *value, uint32_t bytes);
void owners_free(struct sched *s);
/* Accounts for the time since the last pass, and then sets each owner's present use to nothing. */
void owners_charge(struct sched *s);
void owner_add_tasks(const struct sched *s, const struct sched_job *job, const struct sched_spec *spec, uint32_t count);
/* 0: none. */
uint64_t owner_limit(const struct sched *s, uint32_t user, enum job_limit limit);
/* How many more tasks of the job its owner may run. *limit_out: the limit that decides. */
uint32_t owner_allows(const struct sched *s, const struct sched_job *job, enum job_limit *limit_out);
const char *limit_name(enum job_limit limit);
/* False if it could not start even without the owner's other tasks. */
bool owner_admits(const struct sched *s, const struct sched_spec *spec, char refusal[JOB_TEXT_MAX + 1]);
bool owner_may_submit(const struct sched *s, uint32_t user, char refusal[JOB_TEXT_MAX + 1]);

/* partitions.c */
/* The partition at *names, a list with commas, which it advances; to NULL after the last. NULL: there is no such one.
 */
const struct job_partition_row *partition_next(const struct sched *s, const char **names);
/* Those on which its tasks may start. */
struct node_set partition_nodes(const struct sched *s, const struct job_partition_row *partition);
bool partitions_are_down(const struct sched *s, const char *names);
void partitions_forget_removed(struct sched *s);
bool partitions_exist(const struct sched *s, const char *names);
/* Of a list of partitions that exist, the first to which the user may not submit. NULL: there is none. */
const struct job_partition_row *partition_closed_to(const struct sched *s, const char *names, uint32_t user);
/* False, with a refusal, unless its owner and all its partitions allow this time limit. */
bool time_limit_admits(const struct sched *s, const struct sched_spec *spec, uint64_t timeout_ms,
                       char refusal[JOB_TEXT_MAX + 1]);
bool partition_load(struct sched *s, uint64_t id, const void *value, uint32_t bytes);
/* False, with a refusal, if it could not run even on an empty cluster. */
bool job_could_run(const struct sched *s, const struct sched_spec *spec, char refusal[JOB_TEXT_MAX + 1]);
/* Copies a specification, with the partitions that admit it and their default time limit, and without SCHED_RANKS.
 * `job` is NULL for a new one. False: it is refused. */
bool policy_apply(const struct sched *s, const struct sched_job *job, const struct sched_spec *given,
                  struct sched_draft *out, char refusal[JOB_TEXT_MAX + 1]);

/* archive.c */
enum attempt_outcome task_outcome(const struct sched_task *ended);
struct task_attempt attempt_of(const struct sched_task *task, enum attempt_outcome outcome);
/* Queues the task's last attempt for the history. False: it was not queued. */
bool archive_attempt(struct sched *s, const struct sched_task *task, enum attempt_outcome outcome);
/* Erases the rows of ended tasks that neither `job show` nor the history needs. */
void job_shed_rows(struct sched *s, struct sched_job *job);

/* attempts.c. The first is archive_attempt() for a row that is about to be reused or erased. */
void attempt_keep(struct sched *s, const struct sched_task *task, enum attempt_outcome outcome);
bool attempt_load(struct sched *s, const struct sched_job *job, uint32_t number, const void *value, uint32_t bytes);
void attempts_begin_writing(struct sched *s);
/* Those of a job or, with NULL, those that have been written. */
void attempts_erase(struct sched *s, const struct sched_job *job);

/* demand.c. `job` is NULL for a specification that has not been submitted. */
void demand_of(const struct sched *s, const struct sched_spec *spec, const struct sched_job *job,
               struct sched_demand *demand_out);
/* Only its size and constraints. */
void demand_init(const struct sched *s, const struct sched_spec *spec, const struct sched_job *job,
                 struct sched_demand *demand_out);
/* Accounts for a task that was just allocated. */
void demand_add(struct sched *s, struct sched_demand *demand, const struct sched_task *task);
/* Whether a node outside the set could take a task once it has capacity. */
bool demand_has_other_node(const struct sched *s, const struct sched_demand *demand, const struct node_set *nodes);
void loads_derive(struct sched *s);
/* Updates the job's estimate and experience from an attempt that ended by itself. */
void learn_from(const struct sched *s, const struct sched_task *task);

/* ranking.c. Only one ranking can be in use at a time. It begins as {.nodes = ..., .demand = ...}. */
struct ranking {
    const struct sched_node *nodes;
    const struct sched_demand *demand;
    uint32_t leaves, chosen; /* positions in s->matches; 0: nothing has been chosen yet */
};
struct ranking_match {
    uint64_t score;
    uint32_t ties; /* how many nodes below it have that score */
    uint32_t node; /* only of a leaf */
};
/* The node for a job's next task; 0: none. Between calls, only the last chosen node and its part of the demand may
 * change. */
uint32_t ranking_choose(const struct sched *s, struct ranking *r, const struct sched_job *job);
/* The same for a single task. */
uint32_t choose_node(const struct sched *s, const struct sched_job *job, const struct sched_demand *demand);
/* Reserves capacity for up to `count` tasks and returns how many fit. */
uint32_t fill_nodes(const struct sched *s, struct sched_node *nodes, struct sched_demand *demand, uint32_t count);

/* start.c. Allocates up to *limit tasks and lowers *limit. Returns how many are ready and found no node. */
uint32_t start_tasks(struct sched *s, struct sched_job *job, struct sched_demand *demand, uint32_t *limit);
/* Around the placements of a pass, for services that restart. */
void places_keep(struct sched *s);
void places_release(struct sched *s);

/* gang.c: MPI jobs. gang_start() returns how many tasks found no node. */
/* The `agents_secret` of a job that has not started. */
uint32_t gang_secret(const struct sched *s, const struct sched_spec *spec);
bool gang_admits(const struct sched *s, const struct node_set *among, const struct sched_spec *spec,
                 char refusal[JOB_TEXT_MAX + 1]);
void gang_review(struct sched *s, struct sched_job *job);
uint32_t gang_start(struct sched *s, struct sched_job *job, struct sched_demand *demand);
/* How many ranks could start now. Narrows the demand to one partition. */
uint32_t gang_capacity(struct sched *s, const struct sched_job *job, struct sched_demand *demand);

/* ranges.c. The last two may replace the job's specification. `allowed`: the most tasks that it may start. */
bool ranges_may_shorten(const struct sched_job *job);
void ranges_choose(struct sched *s, struct sched_job *job, uint32_t allowed);
void ranges_review(struct sched *s, struct sched_job *job);

/* retry.c. Allocates the lowest rank in job->retries, unless `node` is 0 or it has to wait for the same rank of another
 * job. */
struct sched_task *retry_start(struct sched *s, struct sched_job *job, uint32_t node);
uint32_t retry_first(const struct sched_job *job);
bool retry_has(const struct sched_job *job, uint32_t rank);
bool retry_load(struct sched *s, struct sched_job *job, uint32_t first, const void *bits);

/* services.c */
bool task_is_ready(const struct sched_task *task);
void service_review(struct sched *s, struct sched_job *job);
void service_loaded(const struct sched *s, struct sched_job *job);
/* An attempt has ended by itself. */
void service_task_ended(struct sched *s, const struct sched_task *task);
void services_drain(struct sched *s, uint32_t node);

/* moves.c. Those that take a task need one with `move`. */
void moves_review(struct sched *s, struct sched_job *job);
void moves_balance(struct sched *s);
/* The nodes that cannot restore the task or, with NULL, the job's first waiting one. */
struct node_set moves_other_cpu(const struct sched *s, const struct sched_job *job, const struct sched_task *task);
/* For a waiting task that has a checkpoint. 0: none. */
uint32_t moves_choose_node(const struct sched *s, const struct sched_task *task, const struct sched_demand *demand);
/* Before its row changes. True: it continues its attempt. */
bool moves_allocate(const struct sched *s, struct sched_task *task, uint32_t node);
/* An allocation has ended. True: the task is to be queued again after the delay, whatever its restart policy. */
bool moves_continue(struct sched *s, struct sched_task *task, uint64_t *delay_ms_out);
/* The task has a new allocation, and nobody wants it to leave that yet. `has_moved`: it has run elsewhere. */
void moves_settle(const struct sched *s, struct sched_task *task, bool has_moved);
/* Whether the task would go on if its allocation ended now. */
bool moves_is_wanted(const struct sched_task *task);
/* Of a running task, for another node. */
void moves_demand(const struct sched *s, const struct sched_task *task, struct sched_demand *demand_out);
/* The movable task that a node reports on. NULL: that is not, or no longer, an allocation. */
struct sched_task *allocation_find(const struct sched *s, uint32_t node, uint64_t fence, uint64_t job,
                                   uint32_t allocation);
struct sched_task *moves_find(const struct sched *s, uint32_t node, uint64_t fence, uint64_t job, uint32_t allocation);
void moves_forget(struct move_row *move); /* its checkpoints */
/* `move` is the task's, or its job's. */
void moves_note_checkpoint(const struct sched *s, const struct sched_task *task, struct move_row *move,
                           uint64_t checkpoint);
void moves_note_refusal(const struct sched *s, struct sched_task *task, const char *reason);
void moves_note_failed_restore(struct sched_move *move);
uint64_t moves_restore_delay_ms(uint32_t tries);
/* False: it has nothing to say. */
bool moves_reason(const struct sched_job *job, char *to, uint32_t capacity);
bool moves_have_trouble(const struct sched_job *job); /* a task cannot be saved or restored */

/* members.c, cuts.c and barriers.c: all are for jobs with `members`. */
void members_review(struct sched *s, struct sched_job *job);
void members_loaded(struct sched_job *job);
/* The nodes that can restore no member of a saved job. */
struct node_set members_other_cpu(const struct sched *s, const struct sched_job *job);
/* Sets `next_node` of every member of a saved job. False: one finds none. */
bool members_choose_nodes(const struct sched *s, struct sched_job *job, const struct sched_demand *demand);
/* Before the first allocation of a placement. Returns the number of its attempt. */
uint32_t members_begin(struct sched_job *job, uint32_t last_attempt);
void members_note_end(struct sched *s, struct sched_task *task);
/* Ends the placement of a preempted member that cannot be saved. */
void members_give_way(struct sched *s, const struct sched_task *preempted);
/* Copies the job's checkpoints to a member's row. The second does that for all, and stores the job. */
void members_mirror(struct sched_task *task);
void members_store(struct sched *s, struct sched_job *job);
void members_clear_reasons(struct sched_job *job);
bool members_reason(const struct sched_job *job, char *to, uint32_t capacity); /* false: they run, or all wait */
void cuts_begin(const struct sched *s, struct sched_job *job);                 /* when the members begin to run */
void cuts_review(struct sched *s, struct sched_job *job);
void cuts_grant_turns(struct sched *s);
void barriers_reset(struct sched_job *job, enum barrier passed);
bool barrier_is_complete(const struct sched_job *job, enum barrier barrier);
void barriers_note_trouble(struct sched_members *m, uint32_t rank, enum member_trouble trouble, const char *reason);

/* As checkpoint_number() of <jobs/checkpoint.h>. */
static inline uint64_t members_number(const struct sched_members *m, uint32_t count)
{
    return (uint64_t)m->placement << 32 | count;
}

/* They go back to a checkpoint, or to their start. */
static inline bool members_resume(const struct sched_members *m)
{
    return m->move.row.checkpoint || m->goes_back;
}

/* All have the allocations of their placement, and are to keep them. */
static inline bool members_are_intact(const struct sched_job *job)
{
    return job->members->fate == FATE_OPEN && !job->stopped && job->allocated == job->count;
}

static inline bool member_awaits_fate(const struct sched_task *task)
{
    return task->job->members && task->row.state == TASK_WAITING && task->row.flags & TASK_LEAVING;
}

/* reach.c: the task has gone back to this checkpoint, or with 0 to its start. */
void reach_go_back(struct sched_move *move, uint64_t checkpoint);

/* A service's task that cannot move is replaced as any other is. */
static inline bool task_moves_itself(const struct sched_task *task)
{
    return task->move && !task->move->row.refused;
}

/* direct.c: for a task with `move`. Both void its arrival, the first only if that does not hold any more. */
void direct_review(struct sched *s, struct sched_task *task);
void direct_cancel(struct sched *s, struct sched_task *task);

/* overdue.c: for movable jobs. */
void overdue_note(const struct sched *s, struct sched_task *task, enum move_event event);
void overdue_review(struct sched *s, struct sched_job *job);

/* expiry.c. Note a date before the record that has it is stored or archived. */
void expiry_note_date(struct sched *s, uint64_t date_s);
bool expiry_load(struct sched *s, const void *value, uint32_t bytes);

/* periodic.c */
#define PERIODIC_TIME_BYTES sizeof "YYYYMMDD-HHMM"
void periodic_run(struct sched *s);
bool periodic_is_ownerless(const struct sched *s, const struct sched_job *job);
uint64_t periodic_due(const struct sched_job *job);
void periodic_time_text(uint64_t time_s, char text[PERIODIC_TIME_BYTES]);

/* ports.c */
uint32_t port_in_common(const struct sched_job *job, const struct sched_spec *spec); /* 0: none */
typedef bool task_filter(const struct sched_task *task, const struct sched_spec *spec);
/* The nodes on which a job other than `job` holds a port of `spec`. Tasks that `leaves` selects do not count. */
struct node_set ports_taken(const struct sched *s, const struct sched_spec *spec, const struct sched_job *job,
                            task_filter *leaves);
/* Appends a holder that is in the demand's way, if there is one. */
void ports_add_reason(const struct sched *s, const struct sched_demand *demand, char *to, uint32_t capacity);

/* preempt.c */
bool may_preempt(const struct sched_spec *spec, const struct sched_spec *other);
/* Both return the nodes to keep from the jobs that come later in the queue. */
struct node_set preempt_for(struct sched *s, const struct sched_job *job, const struct sched_demand *demand,
                            uint32_t count);
struct node_set hold_for(const struct sched *s, const struct sched_demand *demand);

/* The priority with which a job competes with those of other owners: only an admin's can exceed the default. */
static inline int32_t priority_among_owners(const struct sched_spec *spec)
{
    return cluster_user(spec->classes) && spec->priority > 0 ? 0 : spec->priority;
}

static inline bool ran_out_of_node_memory(const struct task_row *row)
{
    return row->cause == EXIT_MEMORY && row->code == EXIT_MEMORY_NODE;
}

/* The end says nothing about the program or its node. */
static inline bool is_loss(uint32_t cause)
{
    return cause == EXIT_NODE_LOST || cause == TASK_UNRESTORABLE || cause == TASK_NOT_SAVED;
}

/* describe.c. A pending job's reason costs a look at every node. */
void job_summarize_without_reason(const struct sched *s, const struct sched_job *job, struct job_summary *summary_out);
