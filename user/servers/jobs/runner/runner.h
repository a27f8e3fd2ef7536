/* The runner: one thread reconciles this node's tasks with the scheduler, a worker thread takes each task from its
 * inputs to its end, and one thread stores the logs. A task stays in the list until the scheduler has committed its
 * end.
 *
 *     PHASE_QUEUED     the runner's thread has added it
 *     PHASE_STARTING   a worker fetches its inputs, and starts or restores its process
 *     PHASE_RUNNING    the runner's thread may signal and measure the process; a keeper may save it
 *     PHASE_STORING    the process and the keeper have ended; the worker waits until the log is stored
 *     PHASE_DONE       only the runner's thread uses it, and frees it once the scheduler has acknowledged the end
 *
 * runner.lock guards the list, and the fields that two threads use. The runner's thread reads the list without it, and
 * `row.stop` is accessed atomically. No thread holds the lock while it waits for /data, the scheduler or a process's
 * end, because every write of a task needs it. No other lock of the runner is taken under it. */
#pragma once

#include <abi/barriers.h>
#include <abi/capture.h>
#include <base/assert.h>
#include <jobs/checkpoint.h>
#include <jobs/ending.h>
#include <jobs/log.h>
#include <jobs/store.h>
#include <jobs/usage_series.h>
#include <os/spawn.h>

#include "../server.h"

#ifndef TMP_MOUNT /* host tests have their own */
#define TMP_MOUNT "/tmp"
#endif
#define STAGING_ROOT TMP_MOUNT "/.jobs"

static inline handle_t node_names(void)
{
    return os_startup_handle(STARTUP_NAMES);
}

/* A stream's badge is its task's, plus an enum log_stream. */
#define BADGE_STEP     2u
#define BADGE_DISCARDS 1u /* of a stream that belongs to no task */

/* The process server, the name space and /dev/null, with the rights of a job. */
struct role {
    handle_t service, names, null;
};

/* What the tasks of one version of a job on this node share. */
struct local_job {
    struct local_job *next;
    uint64_t id;
    uint32_t users;
    uint64_t rank_memory_bytes; /* not 0: it is for the ranks that have this limit of their own, and `spec` has it */
    uint64_t expires;           /* without users */
    handle_t cluster;           /* with the submitter's permissions */
    struct os_mutex staging;
    handle_t staged_in;     /* the name space that has its inputs, or HANDLE_NONE */
    char directory[64];     /* of the inputs that its tasks get copies of; empty if it has none */
    FILE *list;             /* of --each; `staging` guards it */
    uint32_t *list_offsets; /* of its every LIST_STEP-th line */
    struct role role;       /* of its tasks; `staging` guards it */
    uint64_t last_run_ms;   /* of the task that has ended last, plus 1; 0: none has. runner.lock guards it */
    struct os_mutex emptying;
    bool has_emptied; /* the output files that its tasks share; `emptying` guards it */
    struct sched_spec spec;
    uint8_t *large;                 /* not NULL: in place of `encoded` */
    struct sched_item_index *index; /* with `large` */
    uint8_t encoded[JOB_SPEC_MAX];
};

/* The specification that came with an answer to scheduler.news. */
struct offered_spec {
    uint64_t job;
    uint32_t version;
    uint32_t bytes; /* 0: none */
    uint8_t encoded[SCHEDULER_NEWS_SPEC_MAX];
};

/* The output of a task that is not stored yet. */
struct output {
    char *runs;
    uint32_t used, capacity;
    uint32_t open_run;   /* where the last run starts, plus 1, if more text may join it; else 0 */
    uint64_t start, end; /* offsets in the attempt's output */
    uint64_t sent;       /* `end` when the archive last took a copy */
    uint64_t due_at;     /* when to store it; 0: there is nothing to store */
    bool closed, sent_last, settled, lost;
    bool waits;                       /* /data has failed for a while, and none of it may be dropped */
    int error;                        /* of the last try to store it, so `due_at` ends a pause; or 0 */
    uint64_t refused_at;              /* since when its account has had no space for it, or 0 */
    struct log_resumption resumption; /* allocation 0: there is none to store */
    bool sent_resumption;
    bool is_held; /* its task has not arrived yet, so none of it may be stored */
};

enum phase { PHASE_QUEUED, PHASE_STARTING, PHASE_RUNNING, PHASE_STORING, PHASE_DONE };

/* Of a member: where it is in its placement or in a cut; see moves/barriers.c. */
struct passage {
    struct barrier_answer answer; /* the latest */
    uint64_t cut;                 /* 0: it is being placed */
    enum barrier passed;
    uint32_t saved_allocation; /* of the image that it is restored from */
    uint64_t key_id;           /* of the cluster key from which it has derived the job's secret */
    bool is_abandoned;
    bool stays_frozen; /* whatever becomes of its mover */
};

/* Of a movable task. */
struct keeping {
    enum { KEEPER_NONE, KEEPER_WANTED, KEEPER_RUNS } keeper;
    struct os_cond changed;
    uint32_t requests;           /* counts the scheduler's announcements */
    uint32_t saves;              /* in this allocation */
    uint64_t base;               /* its newest checkpoint */
    uint64_t ran_ms, started_at; /* in earlier allocations, and when it began to run in this one */
    uint32_t reached;            /* what it has done since the checkpoint that it goes back to; see reach.c */
    handle_t budget;             /* while the witness looks after it */
    bool is_witnessed;           /* the witness uses the task without the lock */
    bool lacks_recorder;         /* the witness has started a thread for it, which has yet to find it */
    _Atomic bool is_saving;      /* or waits for its turn */
    handle_t stream;             /* for the mover, during a direct move */
    struct passage passage;
    bool has_ended, has_left;
    bool is_restored; /* it continues from a checkpoint */
    bool gave_up;     /* it could not be saved, so a preemption or a shutdown terminates it */
};

/* Of a watched task. While it runs, only the witness uses this. */
struct watching {
    uint32_t trace; /* as the scheduler has it */
    bool has_journal;
    bool is_disowned; /* the scheduler has ended its allocation */
    uint64_t late_at;
};

struct task {
    struct task *next, *next_in_batch;
    struct local_job *job;
    struct task_row row;
    uint64_t badge;
    enum phase phase, sent, acknowledged;
    struct spawned process;
    uint64_t changed_at;
    uint64_t start_news_at;             /* until then, its start alone causes no exchange with the scheduler */
    uint64_t running_at, ran_before_ms; /* when PHASE_RUNNING began, and how long it had run elsewhere */
    uint64_t limit_ms, warned_limit_ms; /* its time limit, and the one that --warn has announced */
    uint32_t cutoff_s;                  /* see sched_cutoff_s() */
    uint32_t limit_version;             /* of the specification that `limit_ms` is from */
    uint64_t frozen_at;                 /* 0: it is not suspended. The time until it thaws is added to `running_at` */
    bool is_to_freeze;
    bool owes_stop_signal; /* it was refused in the pause of a move, which may yet fail */
    uint64_t kill_at;      /* 0: it has not been told to terminate */
    uint64_t terminate_at; /* 0: it has not been asked to stop */
    uint32_t stop_cause;   /* TASK_TIMED_OUT, TASK_UNHEALTHY or EXIT_MEMORY, if the runner itself stops it */
    bool healthy, busy;
    bool exceeds_memory; /* it was killed for that as a whole, so its files are not kept */
    bool works_on_nfs;   /* so `task-start` checks its directory */
    bool lacks_output;   /* a file that it shares could not be emptied, so `task-start` fails */
    bool lacks_tmp;      /* it has not started for that reason */
    bool interrupted;    /* by a shutdown. Its end is not reported, so it counts as lost with the node */
    uint32_t changes, changes_sent, changes_acknowledged; /* of its health, its memory or output.waits */
    uint64_t memory_bytes, cpu_ns;                        /* as last measured */
    uint64_t scratch_bytes;                               /* part of memory_bytes */
    struct task_usage usage;
    struct usage_series series; /* see samples.c */
    uint64_t sampled_from, series_due_ms;
    char scratch[48];
    char view[64];         /* see directory.c; empty: it has none */
    uint64_t stored_steps; /* records of its step log */
    handle_t layer;        /* see layer.c */
    char layer_image[SCHED_HASH_CHARS + 1];
    handle_t results_root;      /* see results.c */
    handle_t membership;        /* see addresses.h */
    const char *item;           /* its line of --each, in PHASE_RUNNING */
    struct running_exec *execs; /* see exec.c */
    struct os_mutex checking;   /* held by a health check, which shares its layer, and while it is saved */
    struct spawn_end end;
    struct {
        bool is_known; /* the process server has told these with the end */
        uint32_t memory_kills;
        uint64_t share;
    } conclusion; /* runner.lock guards it against other threads than the worker */
    struct output output;
    struct keeping keeping;
    struct watching watching;
    struct arrival *arrival; /* NULL: it does not come straight from another node */
};

struct runner {
    struct os_mutex lock; /* the list of tasks, and their fields */
    struct task *tasks;
    handle_t registration;
    uint64_t fence;
    uint64_t node_bytes; /* for reservations and files in memory together */
    struct offered_spec offered;
    _Atomic bool leaving; /* the node shuts down */
    enum { STORE_WORKS, STORE_FAILING /* for a while */, STORE_ABSENT } store;
};
extern struct runner runner;

/* A mutex does not record its holder, so this only shows that some thread has it. */
#define ASSERT_LOCKED() ASSERT(__atomic_load_n(&runner.lock.state, __ATOMIC_RELAXED))

/* jobs.c: for the runner's thread, except job_stage(), which returns an errno value. job_acquire() blocks on the
 * scheduler, and job_stage() on /data. */
err_t job_acquire(handle_t scheduler, uint64_t deadline, const struct task_row *row, struct local_job **job_out);
void job_release(struct local_job *job);
uint64_t jobs_expire(void); /* returns when to call it again */
int job_stage(struct local_job *job);

/* role.c: the first two block. The caller closes their result. */
err_t role_open(const struct local_job *job, uint64_t deadline, bool with_null, struct role *role_out);
err_t role_share(struct local_job *job, uint64_t deadline, struct role *role_out);
void role_close(struct role *role);

/* files.c: these block, and return errno values. */
#define LIST_STEP 256u
int list_index(struct local_job *job);
/* The task's line of --each. The caller frees it. */
int list_item(const struct task *task, char **item_out);
int scratch_make(struct task *task);
uint64_t scratch_bytes(const struct task *task);
void scratch_remove(struct task *task); /* with results_keep() and directory_keep_files() */

/* results.c: both block. The first is for a restored task, before it runs. The second releases the task's layer. */
err_t results_follow_restored(struct task *task);
void results_keep(struct task *task, bool has_scratch_files);

/* directory.c: the last two block. */
void task_fail_to_keep(struct task *task, const char *what, const char *why); /* it then has not succeeded */
bool task_has_no_other_directory(const struct task *task); /* than its scratch directory, or its image's */
bool task_needs_view(const struct task *task);
const char *task_directory(const struct task *task); /* where it starts */
err_t directory_check(struct task *task);            /* a failure is noted in its log */
void directory_keep_files(struct task *task);        /* fails the task if a file that it leaves cannot be kept */

/* worker.c: finds a thread for a queued task. The caller holds the lock. */
void worker_assign(struct task *task);
/* Blocks. A lost attempt may still run, on a node that was paused or cut off. After this it cannot write to /data. */
err_t fence_lost_attempt(void);
int fence_for_undo(char reason_out[MOVE_REASON_MAX + 1]); /* the same; returns 0 or MOVER_FAILED */

/* Its first process runs no command, and holds an allocation's node for steps. */
static inline bool task_only_holds(const struct task *task)
{
    return task->job->spec.allocation && (task->row.rank || sched_item_next(&task->job->spec, SCHED_CALLER, NULL));
}

/* An order for `task-start` to empty an output file, instead of running the task's command. */
struct emptying {
    const char *pattern; /* NULL: there is no such order */
    bool is_only_local;  /* not if all nodes have the file */
};

/* command.c. The caller frees the vector, which points into `words` and the specification. NULL: out of memory. */
char **task_command(const struct task *task, bool is_check, struct emptying emptying, const char *directory,
                    char *const *words);
char **exec_command_of(const struct task *task, const char *directory, char *const *words);

/* launch.c: all block. A movable task is only prepared, and so is one that owes an undo. */
err_t task_launch(struct task *task, const char *item);
/* `logged`: its output goes to the task's standard error. */
err_t health_check_launch(const struct task *task, const char *item, bool logged, struct spawned *check_out);
err_t emptying_launch(const struct task *task, const char *item, struct emptying emptying, struct spawned *process_out);
/* A program of Shoal's with the task's role, which writes to the task's log. `root`, if any, is its IMAGE_JOINED_FD. */
err_t helper_launch(const struct task *task, char *const *words, handle_t root, struct spawned *process_out);

/* shared_output.c: blocks. Before the task's launch. A failure is noted in its log. */
err_t shared_output_empty(struct task *task, const char *item);

static inline uint64_t task_id(const struct task *task)
{
    return checkpoint_task(task->row.job, task->row.rank);
}

static inline bool task_is_member(const struct task *task)
{
    return sched_has_members(&task->job->spec);
}

static inline bool task_is_watched(const struct task *task)
{
    return !task->job->spec.movable && task->row.flags & TASK_WATCHED;
}

static inline bool task_owes_undo(const struct task *task)
{
    return !task->job->spec.movable && task->row.flags & TASK_OWES_UNDO;
}

/* Whether the output file of a job of sbatch gets a line that explains the task's end. */
static inline bool end_needs_notice(const struct task *task)
{
    return ending_needs_words(task->end.cause, task->end.code) ||
           (task_owes_undo(task) && task->end.cause == TASK_UNRESTORABLE);
}

static inline uint64_t task_ran_ms(const struct task *task)
{
    return task->keeping.ran_ms + (now_ns() - task->keeping.started_at) / 1000000;
}

/* resume.c: all block. */
/* Starts a movable task, or continues it from its checkpoint. False: it has ended instead, as *end_out says. */
bool movable_start(struct task *task, const char *item, struct spawn_end *end_out);
/* Removes its files from /tmp and /dev/shm, since it continues elsewhere. */
void movable_remove_files(const struct task *task);
/* Leaves the task frozen. Returns 0 or an enum mover_status. */
int movable_restore(struct task *task, const char *item, uint64_t number, bool is_exact,
                    char reason_out[MOVE_REASON_MAX + 1]);
void movable_abandon(struct task *task); /* leaves nothing of a restore */
/* After a member's end, and before that is reported. Nothing that the member has begun can then change /data. */
void member_settle(const struct task *task);
handle_t scheduler_connection(void); /* the caller closes it */
/* Repeats the call until the scheduler has answered it. False: E_CONFLICT. */
bool move_step(const struct task *task, enum move_event event, uint64_t checkpoint, const char *reason,
               struct move_row *row_out);

/* mover.c: blocks. Returns 0 or an enum mover_status. `options` and the numbers are those of user/bin/mover/main.c. */
int mover_run(struct task *task, const char *action, uint64_t number, uint64_t base, const char *options,
              char reason_out[MOVE_REASON_MAX + 1]);

/* reach.c: all block. A set of kinds has bits by enum reach_kind. */
/* False: the allocation has ended. */
bool reach_record(const struct task *task, uint64_t journal, uint32_t kinds);
/* What the task has done since this checkpoint, or with 0 since its start. */
uint32_t reach_since(const struct task *task, uint64_t checkpoint);
/* Whether others may depend on the changes to /data of a task that has done this. */
void reach_note(const struct task *task, uint32_t kinds, bool repeats);

/* witness.c: both block. The first is for a prepared process. If the mark has a journal, it adds the task. */
err_t task_set_mark(struct task *task, handle_t control, struct task_mark mark);
void witness_remove(struct task *task);

/* watched.c */
err_t watched_begin(struct task *task, handle_t control); /* before its process starts */
/* Takes back its earlier attempt, and starts its process. False: it has ended instead, as *end_out says. */
bool watched_start_afresh(struct task *task, struct spawn_end *end_out);
/* Adds to its trace. False: the allocation has ended. */
bool watched_record(struct task *task, uint32_t deeds);
uint64_t watched_expires_at(const struct task *task); /* when to record TRACE_LATE. It does not block */
void watched_note_end(struct task *task);             /* while it still has its process */
void watched_finish(const struct task *task);         /* before its end is reported */

/* keeper.c: a thread saves a running movable task when that is due. keeper_stop() blocks. */
void keeper_start(struct task *task);
void keeper_stop(struct task *task);
/* Starts the keeper that a running task lacks. False: there is no memory for it. The caller holds the lock. */
bool keeper_ensure(struct task *task);
/* Blocks until the output before a written checkpoint is durable. False: the checkpoint must not be used. */
bool keeper_may_announce(struct task *task, uint64_t number, char reason_out[MOVE_REASON_MAX + 1]);

/* shutdown.c. The first takes the lock. */
bool node_takes_tasks(void);
/* Wakes the keepers, and marks the tasks to interrupt. The caller holds the lock. Returns when to call it again. */
uint64_t shutdown_review(uint64_t now);
/* For a keeper, under the lock. True: it is to save its task now, and then to call the next one without the lock. */
bool evacuation_begin_save(const struct task *task);
void evacuation_end_save(const struct task *task, const char *obstacle); /* NULL: there was none */
/* The same for a member, whose turn the scheduler grants. The caller holds the lock. */
bool evacuation_wants(const struct task *task);
void evacuation_refuse(const struct task *task, const char *obstacle);

static inline uint32_t task_grace_ms(const struct task *task)
{
    return task->job->spec.grace_ms ? task->job->spec.grace_ms : SCHED_GRACE_MS;
}

/* signals.c: for the runner's thread, which holds the lock. */
uint64_t task_timeout_at(const struct task *task);
uint64_t effective_limit_ms(const struct task *task); /* also for the worker, once the task has ended */
/* Sends the signal of --warn if that is due. Returns when to call it again. */
uint64_t task_warn(struct task *task, uint64_t now);

/* freeze.c: likewise. Freezes or thaws a running task if that is due. False: try again. */
bool task_follow_freeze(struct task *task, uint64_t now);

/* health.c: blocks, and checks a running task until it has ended or is to be stopped. */
void health_watch(struct task *task, const char *item);

/* causes.c: blocks. The end to report, once `end` is that of the first process, whose handle is still open. */
struct spawn_end cause_find(const struct task *task);

/* samples.c. The worker calls the first before PHASE_RUNNING, and the last after it. */
void samples_begin(struct task *task);
void samples_add(struct task *task, uint64_t memory_bytes); /* the caller holds the lock */
void samples_finish(struct task *task);

/* measure.c */
struct node_load {
    uint64_t memory_bytes; /* that the tasks use or could use; 0: there are none */
    bool saturated;
};
/* Measures the running tasks if that is due, and returns when it is next. True in *changed_out: so has `load`. */
uint64_t measure_tasks(struct node_load *load, bool *changed_out);
/* Blocks until the task's first process ends, and notes what the task has used. */
err_t measure_until_end(struct task *task, struct spawn_end *end_out);
/* Updates the offer if it is far from the truth. Returns when to call it again. */
uint64_t measure_scratch(struct sched_scratch *offer);
void measure_again(struct task *task); /* after other processes have outlived that one */

/* obstacle.c */
void obstacle_note_end(const struct task *task);
void obstacle_note_start(void); /* the caller holds the lock */
/* Blocks. Updates the text of the registration if that is due. Returns when to call it again. */
uint64_t obstacle_review(char text[OBSTACLE_BYTES]);

/* output.c: the caller holds the lock. */
void output_release(struct output *output, uint64_t offset); /* the runs that end at or before it */
void output_schedule(struct output *output);                 /* tells the archive when to store what there is */

/* Adds a line of the runner's own to a task's standard error. It takes the lock. */
void output_note(const struct task *task, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* archive.c */
void archive_thread(void);
/* For these three, the caller holds the lock. */
void archive_by(struct output *output, uint64_t deadline);
bool archive_may_drop(const struct task *task);
void archive_drop(struct task *task, uint64_t offset); /* the output up to there, which is not stored */
/* Blocks until the ended task's log is durable, or cannot be stored. */
void archive_log(struct task *task);

/* Blocks until the output up to `offset`, and a resumption, are durable. False, with a reason: not within the time. */
bool archive_flush(struct task *task, uint64_t offset, uint32_t ms, char reason[MOVE_REASON_MAX + 1]);

/* reserve.c: blocks. Right after the task's start. */
void task_reserve(const struct task *task);
