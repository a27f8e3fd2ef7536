/* The scheduler's state machine: jobs, their allocations, and the planner. It has no clock and does no I/O.
 *
 * Every change is also described as records of a key-value store, and handed to the host in atomic batches. The stored
 * state is consistent after each batch, so a successor can load it at any point. The host calls sched_plan() after its
 * changes and publishes nothing before that has succeeded. After an error it calls sched_clear() and loads again. */
#pragma once

#include <sched/place.h>

#define SCHED_QUEUE_MAX      10000u     /* unfinished jobs */
#define SCHED_HISTORY_MAX    1000u      /* finished jobs */
#define SCHED_SPEC_BYTES_MAX (4u << 20) /* of all jobs together */
#define SCHED_SMALL_JOB      64u        /* a job of at most this many tasks keeps a row for each */

/* A batch fits one transaction, together with the host's fence check. */
#define SCHED_KEY_PREFIX    ".shoal/jobs/"
#define SCHED_KEY_MAX       40u
#define SCHED_BATCH_RECORDS 31u
#define SCHED_BATCH_BYTES   3736u /* values, plus SCHED_RECORD_BYTES for each record */
#define SCHED_RECORD_BYTES  64u
/* Part of every batch. It names the nodes whose allocations changed, so nodes watch this key alone. */
#define SCHED_HEAD_KEY SCHED_KEY_PREFIX "head"
/* Requests to stop a job, which the kernel writes for cluster.job_kill. One watch covers them and the head. */
#define SCHED_HALT_PREFIX  SCHED_KEY_PREFIX "h/"
#define SCHED_WATCH_PREFIX SCHED_KEY_PREFIX "h"

struct sched_record {
    char key[SCHED_KEY_MAX];
    const uint8_t *value;
    uint32_t bytes; /* 0: delete the key */
};

struct sched_host {
    void *context;
    void *(*allocate)(size_t bytes); /* may return NULL */
    void (*release)(void *block);
    err_t (*commit)(void *context, const struct sched_record *records, uint32_t count);
};

struct sched_task {
    struct task_row row;
    struct sched_job *job;
    struct sched_task *next;         /* of the job, by rank */
    struct sched_task *next_on_node; /* while allocated, by position */
    uint32_t failures;               /* consecutive */
    /* Not stored: */
    uint64_t position; /* of its last change, for sched_changes() */
    uint64_t placed_ms, due_ms;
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
    /* Not stored: */
    uint32_t allocated, waiting, ended; /* its rows */
    uint64_t awaits;                    /* id of an unfinished dependency */
    uint64_t progress_ms;               /* when it last got capacity, or began to need it */
    uint64_t held;                      /* nodes that the last plan kept from it */
    bool constrained;                   /* by labels */
    enum sched_damage damage;
    struct sched_task *tasks;
    const char *name;
    struct sched_spec spec;
    uint32_t spec_bytes;
    uint8_t encoded[];
};

struct sched_batch {
    struct sched_record records[SCHED_BATCH_RECORDS];
    uint32_t count, used;
    uint64_t changed_nodes;
    uint8_t values[SCHED_BATCH_BYTES];
};

struct sched {
    struct sched_host host;
    uint64_t now_ms, now_s; /* monotonic and Unix time; set by the host */
    uint64_t syncing;       /* bit of the node whose request the host is answering; the head need not name it */
    uint32_t level;         /* the cluster's format level; set by the host */
    uint64_t position;
    /* sched_clear() resets everything from here on. */
    err_t error;
    uint64_t last_id;
    uint64_t due_ms; /* when a back-off ends; UINT64_MAX: none */
    uint32_t job_count, queue_count, spec_bytes, ended_rows;
    uint32_t avoiding;    /* unfinished jobs with an anti-affinity rule */
    uint32_t finishes;    /* counts jobs that finish */
    uint32_t garbage;     /* counts events after which stored inputs or logs may be unused */
    bool dependency_news; /* a job has finished since dependencies were checked */
    struct job_node_row nodes[NODES_MAX];
    struct job_node_row scratch[NODES_MAX];
    uint64_t fences[NODES_MAX]; /* of each node's registration; 0: none */
    struct sched_task *on_node[NODES_MAX];
    struct sched_job *jobs[SCHED_QUEUE_MAX + SCHED_HISTORY_MAX]; /* by id */
    struct sched_job *queue[SCHED_QUEUE_MAX];                    /* unfinished, by priority and then id */
    struct sched_batch batch;
};

/* ---- loading: a zeroed or cleared state, each record in key order, then sched_loaded() ---- */

void sched_clear(struct sched *s);
/* E_CORRUPT: the record is malformed or of a newer format. It is skipped, and loading continues. */
err_t sched_load(struct sched *s, const char *key, const void *value, uint32_t bytes);
void sched_loaded(struct sched *s);
/* The nodes that a value of SCHED_HEAD_KEY names. */
uint64_t sched_head_nodes(const void *value, uint32_t bytes);

/* ---- changes; a non-empty refusal says why nothing was changed ---- */

/* The host sets `node`, `name`, `up` and `drained` of s->nodes itself. Fence 0: the registration has ended. */
void sched_register(struct sched *s, uint32_t node, uint64_t fence, uint64_t memory_bytes, uint32_t cpus);
const char *sched_label(struct sched *s, uint32_t node, const char *change);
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
void sched_report(struct sched *s, uint32_t node, uint64_t fence, const struct task_report *report);
/* Removes the jobs that finished first until at most `keep` finished ones remain. */
void sched_collect(struct sched *s, uint32_t keep);

/* Replaces lost tasks, places pending ones, preempts, collects old jobs, and commits. Invalidates pointers to jobs. */
err_t sched_plan(struct sched *s);
/* Commits without planning. */
err_t sched_commit(struct sched *s);

/* ---- queries ---- */

/* Index in s->jobs of the first job with at least this id. */
uint32_t sched_index(const struct sched *s, uint64_t id);
struct sched_job *sched_find(const struct sched *s, uint64_t id);
/* The newest unfinished job with this name, else the newest finished one. */
struct sched_job *sched_find_name(const struct sched *s, const char *name);
void sched_describe(const struct sched *s, const struct sched_job *job, struct job_row *row_out);
/* Where the pending tasks of `job`, or with NULL those of a new job, could start now. Returns the number of rows. */
uint32_t sched_explain(struct sched *s, const struct sched_spec *spec, const struct sched_job *job,
                       struct job_fit_row rows_out[NODES_MAX]);
/* The allocations of a registration that changed after *position, which is advanced. */
uint32_t sched_changes(const struct sched *s, uint32_t node, uint64_t fence, uint64_t *position,
                       struct task_row *rows_out, uint32_t capacity);
