/* The scheduler's state machine: jobs, their allocations, and the planner. It has no clock and does no I/O.
 *
 * Every change is also described as records of a key-value store, and handed to the host in atomic batches. The stored
 * state is consistent after each batch, so a successor can load it at any point. The host calls sched_plan() after its
 * changes and publishes nothing before that has succeeded. After an error it calls sched_clear() and loads again. */
#pragma once

#include <abi/barriers.h>
#include <abi/job_plans.h>
#include <abi/loss.h>
#include <abi/move.h>
#include <sched/large.h>
#include <sched/mail.h>
#include <sched/place.h>
#include <sched/ranks.h>

#define SCHED_QUEUE_MAX      12200u     /* unfinished jobs; an account that is alone gets 10,000 of them */
#define SCHED_HISTORY_MAX    1000u      /* finished jobs */
#define SCHED_SPEC_BYTES_MAX (5u << 20) /* of all small specifications together; such an account gets 4 MiB */
#define SCHED_SMALL_JOB      64u        /* a job of at most this many tasks keeps a row for each */

/* A batch fits one transaction, together with the host's fence check. */
#define SCHED_KEY_PREFIX    ".shoal/jobs/"
#define SCHED_KEY_MAX       40u
#define SCHED_BATCH_RECORDS 31u
#define SCHED_BATCH_BYTES   3736u /* values, plus SCHED_RECORD_BYTES for each record */
#define SCHED_RECORD_BYTES  64u
/* Part of every batch. It has the mask of the nodes whose allocations changed, so nodes watch this key alone. */
#define SCHED_HEAD_KEY SCHED_KEY_PREFIX "head"
/* Requests to stop a job, which the kernel of release 0.2 wrote. A scheduler carries them out when it loads. */
#define SCHED_HALT_PREFIX SCHED_KEY_PREFIX "h/"

struct sched_record {
    char key[SCHED_KEY_MAX];
    const uint8_t *value;
    uint32_t bytes; /* 0: delete the key */
};

struct sched_job;

struct sched_host {
    void *context;
    void *(*allocate)(size_t bytes); /* may return NULL */
    void (*release)(void *block);
    err_t (*commit)(void *context, const struct sched_record *records, uint32_t count);
    /* Both queue a record for the history. False: the queue is full. NULL: there is no history. */
    bool (*archive_attempt)(const struct sched_job *job, const struct task_attempt *attempt);
    bool (*archive_job)(const struct sched_job *job);
    /* Checkpoints have become overdue, or are no longer. Node 0: it concerns none. NULL: there are no events. */
    void (*checkpoint_event)(uint32_t node, const char *text);
    bool (*is_removed)(uint32_t classes);                       /* the account of a job's submitter. NULL: none is */
    bool (*has_member)(uint32_t group, uint32_t user);          /* NULL: no group has any */
    void (*share_refused)(uint32_t user, const char *resource); /* NULL: there are no events */
    bool (*has_mail_relay)(void);                               /* NULL: there is no mail */
    int (*task_status)(const struct task_row *task);            /* for mail; see sched_outcome_of() */
};

/* How far an ended task or a finished job has come on its way into the history. */
enum sched_archive { ARCHIVE_NONE, ARCHIVE_QUEUED, ARCHIVE_WRITING, ARCHIVE_DONE };

/* How a task's periodic checkpoints fare in one allocation. */
struct sched_protection {
    uint32_t allocation;
    uint64_t since_ms;   /* its last checkpoint, or when it was first seen running */
    uint64_t overdue_ms; /* not 0: a try has failed since, and it is overdue from this time on */
};

struct sched_overdue {
    uint32_t tasks;
    bool is_told; /* by an event, and none has told of its end */
    uint64_t quiet_until_ms;
};

/* Where a task is being sent; see direct.c. Node 0: nowhere. */
struct sched_arrival {
    uint64_t fence;
    uint32_t node, allocation;
};

struct sched_move {
    struct move_row row;                /* without `target` and the fields of struct task_row */
    uint32_t target;                    /* the node that it is to go to, or 0 */
    uint64_t reached[REACH_KINDS];      /* the newest journal under which it has done each; 0: none */
    uint64_t balance_ms;                /* not stored: it is not moved for balance before then */
    uint32_t tries;                     /* not stored: restores that have failed in a row */
    struct sched_protection protection; /* not stored */
    struct sched_arrival arrival;       /* not stored */
    /* Of a member, and not stored: */
    uint32_t next_node; /* during a placement */
    uint8_t barrier;    /* the last at which it has arrived */
    bool has_to_leave;  /* its node is about to shut down */
};

enum members_phase { MEMBERS_WAITING, MEMBERS_STARTING, MEMBERS_RUNNING };

/* How a placement of members ends. Stored, and in rising gravity. */
enum members_fate {
    FATE_OPEN,
    FATE_WITHDRAWN, /* they have left, or have not run */
    FATE_NOT_RESTORED,
    FATE_SUCCEEDED,
    FATE_FAILED,
    FATE_LOST,
    FATE_UNRESTORABLE,
    FATE_REQUEUED
};

/* See cuts.c. */
struct sched_cut {
    uint64_t number; /* 0: none is open */
    bool leaves, force;
};

struct sched_cut_timing {
    uint64_t due_ms, leave_ms; /* of the next periodic cut, and of the next try to leave */
    uint64_t wanted_ms;        /* during a pass */
    uint32_t repeats, skips, refusals;
    bool is_refused;
};

/* What the members of a job have together; see members.c. */
struct sched_members {
    struct sched_move move;   /* only the checkpoints, `reached` and `tries` */
    uint64_t journal;         /* under which they run */
    uint32_t placement, cuts; /* member 0's allocation, and the cuts that it has had */
    uint32_t culprit, code;   /* with `cause`: the rank and the end that have decided the fate */
    uint8_t phase, fate, cause;
    bool keeps_attempt; /* the next placement begins no new one */
    bool goes_back;     /* the journal has changes that they would make again */
    /* Not stored: */
    struct sched_cut cut;
    struct sched_cut_timing timing;
    uint32_t arrived[BARRIERS];
    uint64_t checksum;
    uint8_t trouble; /* which the rank `troubled` has reported, until the next pass */
    uint32_t troubled;
    char trouble_reason[MOVE_REASON_MAX + 1];
};

/* task_news.output_waits has this bit. If the task has ended in a failure, its status as a shell gives it follows. */
#define SCHED_OUTPUT_WAITS        1u
#define SCHED_OUTPUT_QUOTA        2u /* is why it waits */
#define SCHED_OUTPUT_STATUS_SHIFT 8

struct sched_task {
    struct task_row row;
    struct sched_job *job;
    struct sched_task *next, *before; /* of the job, by rank */
    struct sched_task *next_on_node;  /* while allocated, by position */
    uint32_t failures;                /* consecutive */
    uint8_t evictions;                /* ends because its node ran out of memory */
    uint8_t trace;                    /* see jobs/repeats.c; 0: its attempt is not watched */
    bool stores_start;                /* its record has usage.started_ms */
    struct sched_move *move;          /* NULL unless its job is movable */
    /* Not stored: */
    struct sched_spec *own; /* space for task_spec(), if its job has_own_specs */
    bool has_new_limit;     /* during an update */
    bool log_lost;
    bool lacks_quota;       /* with TASK_OUTPUT_WAITS */
    uint8_t failure_status; /* with TASK_OUTPUT_WAITS; 0: it runs, or has succeeded */
    bool keeps_place;       /* during a pass, its last node has a reservation for it */
    enum sched_archive archive;
    uint64_t position; /* of its last change, for sched_changes() */
    uint64_t placed_ms, due_ms;
    uint64_t ran_ms;       /* before `placed_ms`: under an earlier scheduler, or until it was frozen */
    bool is_inherited;     /* its node has yet to say how long that was */
    uint64_t ready_ms;     /* when it last started or became healthy */
    uint64_t memory_bytes; /* as last measured */
    struct task_usage usage;
    uint64_t earlier_ms; /* for mail: how long this attempt has run in earlier allocations */
    uint16_t told;       /* with MAIL_ARRAY_TASKS: as in struct sched_tally */
};

/* What only a large specification has; see parts.c. */
struct sched_large {
    uint64_t serial; /* no other version has had it under this scheduler */
    struct sched_item_index index;
    uint32_t count;
    uint16_t parts[]; /* their numbers; 0: not stored yet */
};

/* One specification of a job. */
struct sched_version {
    struct sched_spec spec;
    struct sched_run *runs;    /* its SCHED_RANKS, by setting and rank; NULL: none */
    struct sched_large *large; /* NULL: it is small */
    uint32_t first_run[JOB_RANK_SETTINGS + 1];
    uint32_t bytes;
    uint8_t encoded[];
};

/* An earlier specification that started tasks still have; see kept.c. */
struct sched_kept {
    struct sched_kept *next;
    struct sched_version *version;
    struct sched_spec planned; /* the job's current one, with the reservation of `version` */
};

/* Failed ranks that `job retry` has queued and that have no row yet. */
struct sched_retry {
    struct sched_retry *next; /* by rank */
    uint32_t first;           /* a multiple of JOB_RETRY_RANKS */
    uint8_t bits[JOB_RETRY_RANKS / 8];
};

/* What a job's attempts say about the nodes. */
struct sched_experience {
    uint64_t until_ms; /* when the failures stop counting */
    uint32_t highest;  /* no attempt has ended on a higher node */
    struct sched_node_experience {
        uint8_t failures; /* since the last success */
        bool has_succeeded;
    } *nodes;
};

/* See owners.c. */
struct sched_owner {
    struct sched_owner *next; /* by user id */
    uint32_t user;
    uint64_t limits[JOB_LIMITS]; /* its own; 0: the default applies */
    uint64_t cpu_ms;
    uint64_t recent; /* in millionths of `used` */
    /* Not stored: */
    uint64_t used;     /* millionths of the cluster */
    uint64_t used_ms;  /* the same times milliseconds, since `recent` last changed */
    uint64_t cpu_rest; /* thousandths of `cpu_ms` */
    uint64_t millicores, memory_bytes;
    uint32_t running, running_batch, jobs;
    uint32_t overdue_events; /* its part of the scheduler's */
    uint32_t notices;        /* likewise */
    bool has_overflow_notice;
    uint64_t stored_ms;
    bool has_changed;
};

/* A set of nodes that grows during a pass. A job keeps a count, which stands for the set as it was at its turn. */
struct sched_growing_set {
    struct node_set all;
    uint32_t count;
    uint16_t *order; /* their numbers, as they were added */
};

/* What is kept for the first jobs that wait; see backfill.c. */
struct sched_reservations {
    struct node_set claimed;        /* nodes on which one of these jobs could run */
    struct sched_growing_set nodes; /* on which they will start */
    struct node_set whole;          /* those of them on which they wait for tasks without a time limit */
    uint64_t *until_ms;             /* by node: a task that ends by then delays no job there */
    uint64_t last_ms;               /* the highest of those */
    struct sched_node *later;       /* each node at its time, with the job's tasks */
};

/* See node_lists.c. Zeroed, it has all nodes. */
struct sched_node_list {
    struct node_set listed;
    bool is_listed;
};

/* What a partition has besides its row. */
struct sched_partition_plan {
    struct sched_node_list nodes;
    uint32_t state; /* enum job_partition_state */
    struct job_partition_groups groups;
};

/* See windows.c, and struct job_window_row. */
struct sched_window {
    uint64_t start_s, end_s;
    uint32_t lead_s;
    struct sched_node_list nodes;
    char name[JOB_WINDOW_NAME_MAX + 1]; /* empty: the slot is unused */
};

/* See licenses.c. */
struct sched_license {
    char name[JOB_LICENSE_NAME_MAX + 1]; /* empty: the slot is unused */
    uint32_t count;
    /* Not stored: */
    uint64_t used;
    struct sched_license_pass {
        uint64_t kept;
        uint64_t lasting;  /* kept, or held by services */
        uint64_t claimant; /* a job's id; 0: none */
        uint64_t until_ms; /* a task that ends by then does not delay that job */
        uint64_t spare;    /* for the tasks that end later */
    } pass;
};

/* An owner's part of a planning pass. */
struct sched_share {
    struct sched_share *next;
    uint32_t blocked;
    uint32_t closed_out; /* jobs that wait for a maintenance window to end, and do not count as blocked */
    uint64_t weight;
    int64_t standing; /* the lowest is served first */
    bool has_aging;   /* one of its jobs so far is aging */
    struct sched_owner *owner;
    const struct sched_job *leading;  /* its next job that wants capacity */
    bool is_at_limit;                 /* a job waits for the owner's own tasks to end */
    struct sched_job *job, *last_job; /* its part of the queue that is still to be planned */
    const struct sched_job *last_blocked;
};

/* What a node has measured. */
struct sched_load {
    uint64_t memory_bytes; /* that its tasks use or could use; 0: unknown */
    bool saturated;        /* its tasks keep its CPUs busy */
    uint64_t crowded_ms;   /* since when; 0: they do not */
    /* Derived in each pass: */
    uint64_t expected_bytes;
    uint64_t busy_until_ms; /* by the time limits of its tasks */
    uint32_t unreserved;    /* batch tasks without a memory limit */
};

/* What a pass has found out about a job whose ranks have settings; see plan/ranks.c. */
struct sched_ranks {
    struct sched_spec next; /* of the next rank that begins */
    uint32_t gated_rows, first_gated;
    enum job_wait_cause gate; /* that of `first_gated`, if no rank can start */
};

/* What a job's mail needs to know of its past; see jobs/mail.c. It is stored only while the job asks for mail. */
struct sched_tally {
    struct sched_outcome highest; /* each field by itself, of the ranks that have failed */
    uint8_t lowest_status;
    uint16_t told; /* the mail types that must not be sent again */
};

/* The record of a job that could not be loaded. */
enum sched_damage { DAMAGE_NONE, DAMAGE_SPEC, DAMAGE_COUNTERS };

/* An array is counters. Ranks from `next_rank` on have not started; a lower rank without a row has ended. */
struct sched_job {
    uint64_t id, submitted_s, finished_s;
    uint64_t failed_dependency;
    uint32_t count, next_rank, allocations;
    uint32_t succeeded, failed, lost, logs_lost;
    uint32_t ended_below; /* no rank from this one on has ended */
    bool stopped, finished;
    uint64_t started_s, cpu_ms, peak_bytes;
    uint64_t cron_s, last_run;  /* of a periodic job: the time up to which it has run, and the id of that run */
    uint16_t version, versions; /* the number of `current`, and the highest so far */
    uint8_t update;             /* enum job_update */
    bool archived, retried;
    bool suspended, force; /* of a movable job; `force` as in struct move_row */
    struct sched_tally tally;
    struct sched_members *members; /* NULL unless sched_has_members() */
    /* Not stored: */
    uint32_t allocated, waiting, ended; /* its rows */
    uint64_t awaits;                    /* id of an unfinished dependency */
    uint64_t delayed_until_s;           /* with `awaits`: only a delay is left, which ends then */
    bool has_rank_dependents;
    bool has_own_specs; /* a task may be planned unlike the others of its version */
    struct sched_ranks ranks;
    uint64_t progress_ms;      /* when it last got capacity, or began to need it */
    uint32_t held;             /* how many of the held nodes the last plan kept from it */
    bool constrained;          /* by labels */
    bool has_ports;            /* in `current` */
    bool follows_ranks;        /* it has SCHED_AFTER_RANK */
    uint32_t behind;           /* how many nodes had a reservation when the last plan reached it */
    bool is_first;             /* the last plan has let it claim nodes */
    bool is_behind_limit;      /* of a job of its owner that waits for the owner's limits */
    bool is_idle;              /* in the last plan, free capacity was of no use to it */
    bool is_aging, keeps_turn; /* see shares.c */
    bool is_forecast;
    uint64_t aged_from;   /* the scheduler's `started` when it began to age */
    uint64_t expected_ms; /* its next start, by the last forecast; 0: unknown */
    struct sched_job *next_in_line;
    struct sched_owner *owner;
    const char *partition;
    const char *licenses; /* NULL: it needs none */
    bool lacks_licenses;  /* in the last plan */
    bool periodic, archiving;
    enum sched_damage damage;
    uint64_t estimate_bytes; /* what a task is expected to use; 0: unknown */
    uint64_t step_ms;        /* when the current step of an update began */
    uint64_t move_due_ms;    /* after a successor has failed */
    uint32_t serving;        /* ready tasks that an update must keep */
    uint32_t turn;           /* of name lookups */
    uint32_t requeued;       /* ranks in `retries` */
    struct sched_retry *retries;
    struct sched_task *successor;
    struct sched_experience experience;
    struct sched_overdue overdue;
    struct sched_share share; /* in the first job of each owner */
    struct sched_job *next_of_owner;
    struct sched_task *tasks, *last_task;
    const char *name;
    struct sched_spec spec;                   /* that of `current` */
    struct sched_version *current, *previous; /* what new tasks run; during an update, what it replaces */
    struct sched_kept *kept;
};

#define SCHED_MARKS_MAX 64u

/* See expiry.c. */
struct sched_ages {
    uint64_t measured_ms, kept_s; /* not stored: as of the last sched_age() */
    uint32_t count;
    struct sched_mark {
        uint64_t age_s, earliest_s, latest_s;
    } marks[SCHED_MARKS_MAX]; /* the oldest first */
};

#define SCHED_ATTEMPTS_MAX 1024u

/* See attempts.c. */
struct sched_attempt {
    uint64_t job;
    uint32_t number;
    bool is_writing;
};

struct sched_batch {
    struct sched_record records[SCHED_BATCH_RECORDS];
    uint32_t count, used;
    struct node_set changed_nodes; /* whose allocations it changes */
    uint8_t values[SCHED_BATCH_BYTES];
};

struct sched {
    struct sched_host host;
    uint64_t now_ms, now_s;  /* monotonic and Unix time; set by the host */
    struct node_set syncing; /* the nodes whose requests the host is answering; they need no announcement */
    uint32_t level;          /* the cluster's format level; set by the host */
    uint64_t position;
    uint64_t full_until_ms; /* a commit has found the tables full */
    uint64_t last_serial;
    uint64_t last_notice; /* its serial number */
    /* sched_clear() resets everything from here on. */
    err_t error;
    uint64_t last_id;
    uint64_t due_ms; /* when a back-off ends; UINT64_MAX: none */
    uint32_t job_count, queue_count, spec_bytes, ended_rows;
    uint32_t avoiding;       /* unfinished jobs with an anti-affinity rule */
    uint32_t finishes;       /* counts jobs that finish */
    uint32_t garbage;        /* counts events after which stored inputs or logs may be unused */
    uint32_t unarchived;     /* ended tasks whose rows the history still needs */
    uint32_t notices;        /* at most this many are in the mail queue */
    uint64_t cron_s;         /* when periodic jobs were last checked */
    bool archive_news;       /* sched_archive_begin() has work */
    bool dependency_news;    /* a job has started or finished, or a rank has failed, since the last check */
    uint32_t overdue_events; /* in the period that ends at the next field */
    uint64_t overdue_events_end_ms;
    bool has_unnamed_overdue; /* in that period, a job got no event of its own */
    uint64_t started;         /* millionths of the cluster that passes have given out */
    struct sched_job *line;   /* the jobs for which the last plan had no capacity, in its order */
    bool has_backlog;         /* a job of the last complete plan has claimed nodes */
    bool has_forecast, has_lasting;
    struct sched_owner *owners;
    uint64_t charged_ms, decayed_ms;                         /* up to when their use is accounted for; 0: never */
    struct job_partition_row partitions[JOB_PARTITIONS_MAX]; /* one without a name is unused */
    struct sched_partition_plan partition_plans[JOB_PARTITIONS_MAX];
    struct sched_license licenses[JOB_LICENSES_MAX + 1]; /* the last stands for those that are not defined */
    struct sched_window windows[JOB_WINDOWS_MAX];
    uint32_t window_slots; /* those from here on are unused */
    bool has_down_partition, has_licenses, has_windows;
    struct sched_reservations reservations;
    struct sched_growing_set held; /* for jobs that preempt */
    struct sched_part *parts;      /* by number; NULL until there is a large specification */
    uint32_t large_bytes;          /* of those specifications, in whole parts */
    bool has_unused_parts;
    struct sched_ages ages;
    uint32_t attempt_count;
    struct sched_attempt attempts[SCHED_ATTEMPTS_MAX];
    struct node_set known;  /* see sched_add_node() */
    uint32_t node_capacity; /* of the arrays by node, which are on the heap; a power of two */
    struct sched_node *nodes, *scratch;
    struct sched_node *lasting; /* the nodes with only their services */
    struct sched_load *loads;
    uint64_t *fences;       /* of each node's registration; 0: none */
    uint64_t *cpu_features; /* each node's two digests (checkpoint_cpu_features); set by the host */
    struct sched_task **on_node;
    struct ranking_match *matches;                               /* see ranking.c */
    struct sched_job *jobs[SCHED_QUEUE_MAX + SCHED_HISTORY_MAX]; /* by id */
    struct sched_job *queue[SCHED_QUEUE_MAX];                    /* unfinished, by priority, nice value and id */
    struct sched_batch batch;
};

/* ---- loading: a zeroed or cleared state, each record in key order, then sched_loaded() ---- */

void sched_clear(struct sched *s);
/* E_CORRUPT: the record is malformed or of a newer format. It is skipped, and loading continues. */
err_t sched_load(struct sched *s, const char *key, const void *value, uint32_t bytes);
void sched_loaded(struct sched *s);
/* Whether a value of SCHED_HEAD_KEY may concern a node. It says nothing about those above NODES_MAX. */
bool sched_head_may_concern(const void *value, uint32_t bytes, uint32_t node);

/* ---- changes; a non-empty refusal says why nothing was changed ---- */

/* Makes a number *known*: it has entries in the arrays by node, which may move. It stays known until sched_clear(). The
 * host sets `node`, `name`, `up` and `drained` of the result itself. NULL sets s->error. */
struct sched_node *sched_add_node(struct sched *s, uint32_t node);
/* Of a known node. Fence 0: the registration has ended. */
void sched_register(struct sched *s, uint32_t node, uint64_t fence, uint64_t memory_bytes, uint32_t cpus);
const char *sched_label(struct sched *s, uint32_t node, const char *change);
/* Drops nodes that are no members from partitions and windows, and their labels, since their numbers can be given anew.
 */
void sched_forget_removed(struct sched *s);
/* False: sched_submit() would refuse it. */
bool sched_admits(const struct sched *s, const struct sched_spec *spec, char refusal_out[JOB_TEXT_MAX + 1]);
uint64_t sched_submit(struct sched *s, const struct sched_spec *spec, char refusal_out[JOB_TEXT_MAX + 1]);
void sched_stop(struct sched *s, struct sched_job *job);
/* Carries out and removes a request under SCHED_HALT_PREFIX. */
void sched_halt(struct sched *s, const char *key);
/* Makes all nodes with allocations synchronize after the next commit. */
void sched_wake_nodes(struct sched *s);
void sched_scale(struct sched *s, struct sched_job *job, uint32_t count, char refusal_out[JOB_TEXT_MAX + 1]);
/* A report about an allocation that no longer exists is ignored. */
void sched_news(struct sched *s, uint32_t node, uint64_t fence, const struct task_news *news);
void sched_stop_rank(struct sched *s, struct sched_job *job, uint32_t rank, char refusal_out[JOB_TEXT_MAX + 1]);
/* The same, unless the rank runs or is saved. */
void sched_stop_pending_rank(struct sched *s, struct sched_job *job, uint32_t rank, char refusal_out[JOB_TEXT_MAX + 1]);
/* Returns a failed job from the history to the tables, for sched_retry(). No job there may have its id. */
struct sched_job *sched_restore(struct sched *s, const struct job_summary *past, const void *spec, uint32_t spec_bytes,
                                char refusal_out[JOB_TEXT_MAX + 1]);
/* Queues the failed ranks `first` + n again for which bit n is set. Returns how many. */
uint32_t sched_retry(struct sched *s, struct sched_job *job, uint32_t first, const uint8_t bits[JOB_RETRY_RANKS / 8],
                     char refusal_out[JOB_TEXT_MAX + 1]);
/* Begins to replace a service's tasks. The job keeps its name, token, permissions and count. */
void sched_update(struct sched *s, struct sched_job *job, const struct sched_spec *spec,
                  char refusal_out[JOB_TEXT_MAX + 1]);
/* Changes the options of a job that is no service. Started tasks keep their specification (kept.c). While tasks run,
 * only an admin may raise the time limit. */
void sched_amend(struct sched *s, struct sched_job *job, const struct sched_spec *spec, bool by_admin,
                 char refusal_out[JOB_TEXT_MAX + 1]);
/* Only an admin releases what an admin has held for another owner. */
void sched_hold(struct sched *s, struct sched_job *job, bool held, bool by_admin, char refusal_out[JOB_TEXT_MAX + 1]);
/* As scheduler.set_ranks. */
void sched_set_ranks(struct sched *s, struct sched_job *job, const char *ranks, uint32_t which,
                     const uint64_t values[JOB_RANK_SETTINGS], bool by_admin, char refusal_out[JOB_TEXT_MAX + 1]);
/* As scheduler.requeue. */
void sched_requeue(struct sched *s, struct sched_job *job, uint32_t rank, uint32_t allocations,
                   char refusal_out[JOB_TEXT_MAX + 1]);
/* Stops the service tasks on a drained node that no other node may take. They start again once it is undrained. */
void sched_evict(struct sched *s, uint32_t node);
/* E_CONFLICT: the allocation has ended, or the event does not apply to it any more. */
err_t sched_move_step(struct sched *s, uint32_t node, uint64_t fence, uint64_t job, uint32_t allocation,
                      enum move_event event, uint64_t checkpoint, const char *reason, struct move_row *row_out);
/* As moves.reach. */
err_t sched_reach(struct sched *s, uint32_t node, uint64_t fence, uint64_t job, uint32_t allocation, uint64_t journal,
                  uint32_t kinds, uint32_t *since_out);
/* E_CONFLICT: the task is not, or no longer, the reporting node's. */
err_t sched_direct_step(struct sched *s, const struct direct_report *report, struct direct_answer *answer_out);
/* True: the host has to plan before it answers any member. */
bool sched_barrier_report(struct sched *s, const struct barrier_report *report);
/* E_CONFLICT: the allocation has ended. With VERDICT_WAITING, the host asks again after each pass. */
err_t sched_barrier_answer(const struct sched *s, const struct barrier_report *report,
                           struct barrier_answer *answer_out);

void sched_move(struct sched *s, struct sched_job *job, uint32_t rank, uint32_t node, bool force,
                char refusal_out[JOB_TEXT_MAX + 1]);
void sched_suspend(struct sched *s, struct sched_job *job, bool suspended, bool force,
                   char refusal_out[JOB_TEXT_MAX + 1]);
/* As scheduler.set_limits. */
void sched_set_limits(struct sched *s, uint32_t user, uint32_t which, const uint64_t limits[JOB_LIMITS],
                      char refusal_out[JOB_TEXT_MAX + 1]);
/* As the operations of abi/idl/scheduler.msg with these names. */
void sched_set_partition_plan(struct sched *s, const struct job_partition_plan *plan, bool removes,
                              char refusal_out[JOB_TEXT_MAX + 1]);
void sched_set_partition_groups(struct sched *s, const struct job_partition_plan *plan,
                                const struct job_partition_groups *groups, char refusal_out[JOB_TEXT_MAX + 1]);
void sched_set_license(struct sched *s, const char *name, uint32_t count, bool removes,
                       char refusal_out[JOB_TEXT_MAX + 1]);
void sched_set_window(struct sched *s, const struct job_window_row *row, bool removes,
                      char refusal_out[JOB_TEXT_MAX + 1]);
/* Removes a finished job from the tables. */
void sched_remove(struct sched *s, struct sched_job *job);
/* Lets the history age by the monotonic time since the last call. It is to be kept for `kept_s` of that. */
void sched_age(struct sched *s, uint64_t kept_s);
/* Records with an earlier date are older than that, whatever the clock has shown. Any change can lower it. */
uint64_t sched_expired_before(const struct sched *s);
/* So are records with a later date. Any change can raise it. */
uint64_t sched_expired_after(const struct sched *s);
/* Removes the archived jobs that finished before this time, or after sched_expired_after(). */
void sched_expire(struct sched *s, uint64_t before_s);
/* Removes the jobs that finished first until at most `keep` finished ones remain. It spares those that the history
 * still needs. */
void sched_collect(struct sched *s, uint32_t keep);

/* Replaces lost tasks, places pending ones, preempts, collects old jobs, and commits. Invalidates pointers to jobs. */
err_t sched_plan(struct sched *s);
/* Commits without planning. */
err_t sched_commit(struct sched *s);

/* ---- the history: between these two calls, the host makes all records durable that it has queued ---- */

void sched_archive_begin(struct sched *s);
void sched_archive_end(struct sched *s);

static inline bool sched_keeps_history(const struct sched *s)
{
    return s->host.archive_job;
}

/* ---- the mail queue: to recount it, the host calls the first after a commit, and the second for each key ---- */

void sched_forget_notices(struct sched *s);
/* False: it is no key of a notice, or s->error is set. */
bool sched_count_notice(struct sched *s, const char *key);

/* ---- queries ---- */

static inline bool sched_is_member(const struct sched *s, uint32_t node)
{
    return node_set_has(&s->known, node) && s->nodes[node - 1].node;
}

/* Index in s->jobs of the first job with at least this id. */
uint32_t sched_index(const struct sched *s, uint64_t id);
struct sched_job *sched_find(const struct sched *s, uint64_t id);
/* The job that a caller means by a name. It prefers those of the caller's account, then unfinished ones, then those
 * whose name was chosen, and then the newest. */
struct sched_job *sched_find_name(const struct sched *s, const char *name, uint32_t classes);
/* The job that a host name stands for, which is the same for all callers. */
struct sched_job *sched_find_host(const struct sched *s, const char *name, uint32_t classes);
void sched_describe(const struct sched *s, const struct sched_job *job, struct job_row *row_out);
/* Whether its output or its history waits for /data, or one of its tasks cannot be saved or restored. */
bool sched_is_hindered(const struct sched *s, const struct sched_job *job);
void sched_summarize(const struct sched *s, const struct sched_job *job, struct job_summary *summary_out);
/* The waiting jobs with an id above `after`. Returns the number of rows. */
uint32_t sched_waits(struct sched *s, uint64_t after, struct job_wait_row *rows_out, uint32_t capacity);
/* False: there are not so many. */
bool sched_partition(const struct sched *s, uint32_t index, struct job_partition_row *row_out);
bool sched_partition_plan(const struct sched *s, uint32_t index, struct job_partition_plan *plan_out);
/* Both are for a partition that exists. */
const struct job_partition_groups *sched_partition_groups(const struct sched *s, const char *name);
struct node_set sched_partition_members(const struct sched *s, const char *name);
bool sched_window(const struct sched *s, uint32_t index, struct job_window_row *row_out);
/* Returns the number of rows. */
uint32_t sched_licenses(const struct sched *s, struct job_license_row rows_out[JOB_LICENSES_MAX]);
/* The nodes that partitions list by their numbers. */
struct node_set sched_listed_nodes(const struct sched *s);
/* The owners from this user id on. Returns the number of rows. */
uint32_t sched_owners(const struct sched *s, uint32_t first, struct job_owner_row *rows_out, uint32_t capacity);
/* Of a task that has `move`. */
struct move_row sched_move_row(const struct sched_task *task);
/* The jobs with an id above `after` that had overdue checkpoints in the last plan. Returns the number of rows. */
uint32_t sched_overdue(const struct sched *s, uint64_t after, struct overdue_row *rows_out, uint32_t capacity);
/* As moves.saved. Returns the number of rows. */
uint32_t sched_saved_jobs(const struct sched *s, uint64_t after, struct saved_job_row *rows_out, uint32_t capacity);
/* As moves.member_nodes. */
struct node_set sched_member_nodes(const struct sched *s);
/* The nodes that are up and have a ready task of the job. */
struct node_set sched_running_nodes(const struct sched *s, const struct sched_job *job);
/* The nodes that a job's name stands for. */
struct node_set sched_serving(const struct sched *s, const struct sched_job *job);
/* The specification with this number, else the current one. */
const struct sched_version *sched_version(const struct sched_job *job, uint32_t number);
/* Where the pending tasks of `job`, or with NULL those of a new job, could start now. Returns the number of rows, which
 * are those of the nodes with a number above `after`. */
uint32_t sched_explain(struct sched *s, const struct sched_spec *spec, const struct sched_job *job, uint32_t after,
                       struct job_fit_row *rows_out, uint32_t capacity);
/* The allocations of a registration that changed after *position, which is advanced. */
uint32_t sched_changes(const struct sched *s, uint32_t node, uint64_t fence, uint64_t *position,
                       struct task_row *rows_out, uint32_t capacity);
