/* Rows and constants of the jobs and scheduler services; see abi/idl/jobs.msg and abi/idl/scheduler.msg. */
#pragma once

#include <abi/ids.h>

#define JOB_NAME_MAX   63u
#define JOB_SPEC_MAX   3400u /* bytes of an encoded specification */
#define JOB_TASKS_MAX  1000000u
#define JOB_LABELS_MAX 255u /* bytes of a node's labels */
#define JOB_TEXT_MAX   255u

/* Why a client connects to the scheduler. */
enum job_intent {
    JOB_INTENT_QUERY,  /* does not start the scheduler of a cluster that has never had one */
    JOB_INTENT_CHANGE, /* starts it */
    JOB_INTENT_UPLOAD  /* as CHANGE; no stored input is collected while the connection is open */
};

enum job_state { JOB_PENDING, JOB_RUNNING, JOB_STOPPING, JOB_SUCCEEDED, JOB_FAILED, JOB_STOPPED };

enum job_restart { JOB_RESTART_NEVER, JOB_RESTART_ON_FAILURE, JOB_RESTART_ALWAYS };

struct job_row {
    uint64_t id;
    uint64_t submitted_s, finished_s; /* Unix time; 0: not yet */
    uint64_t nodes;                   /* bit n-1: a task runs on node n */
    uint32_t state, restart;
    uint32_t count, running, succeeded, failed, cancelled;
    uint32_t logs_lost; /* attempts whose output could not be stored */
    int32_t priority;
    uint32_t lost; /* failed tasks whose node was lost */
    char name[JOB_NAME_MAX + 1];
    char command[96]; /* truncated */
    char reason[128]; /* why tasks are pending, or why the job failed */
};

/* Where a service's last update stands. */
enum job_update { JOB_UPDATE_NONE, JOB_UPDATE_ROLLING, JOB_UPDATE_REVERTING, JOB_UPDATE_DONE, JOB_UPDATE_REVERTED };

/* A job as scheduler.summaries and the history describe it. */
struct job_summary {
    struct job_row row;
    uint64_t token;              /* with the id, it names the job in /data, also after the tables were restored */
    uint64_t started_s;          /* of its first task; 0: not yet */
    uint64_t cpu_ms, peak_bytes; /* the sum and the largest of its ended attempts */
    uint32_t classes;            /* of its submitter; cluster_user() gives the owner */
    uint32_t update;             /* enum job_update */
    uint32_t version;            /* of the specification that new tasks get */
    uint32_t in_tables;          /* 0: only the history has it */
    uint32_t ranks_begun;        /* the others have never started */
    uint32_t allocations;        /* the highest so far */
};

enum task_state { TASK_WAITING, TASK_PLACED, TASK_RUNNING, TASK_ENDED };

/* Why the scheduler asked a task to stop. */
enum task_stop {
    TASK_STOP_NONE,
    TASK_STOP_JOB,
    TASK_STOP_SCALE,
    TASK_STOP_PREEMPT,
    TASK_STOP_DRAIN,
    TASK_STOP_RANK,
    TASK_STOP_UPDATE,
    TASK_STOP_GANG, /* another rank of an MPI job has failed */
    TASK_STOP_REQUEUE,
    TASK_STOP_ROLLBACK /* it is a member, and what the members have done since their checkpoint is discarded */
};

/* Causes in addition to enum exit_cause. */
enum task_cause {
    TASK_TIMED_OUT = 64,
    TASK_NOT_STARTED = 65 /* code: err_t */,
    TASK_NO_INPUT = 66 /* code: errno */,
    TASK_UNHEALTHY = 67
};

enum task_flags {
    TASK_HEALTHY = 1,      /* its last health check passed */
    TASK_SUCCESSOR = 2,    /* it runs beside the task of the same rank that it will replace */
    TASK_OUTPUT_WAITS = 4, /* /data has not taken its output for a while */
    TASK_AMENDED = 32 /* only for its node: it keeps an earlier specification, with the time limit of the current one */
};

/* One rank of a job, with its current or last allocation. */
struct task_row {
    uint64_t job;
    uint64_t fence;      /* of the node's registration that the allocation is bound to */
    uint64_t process_id; /* 0: not started */
    uint32_t allocation; /* unique and increasing within the job */
    uint32_t rank, count, attempt;
    uint32_t node; /* 0: the rank was stopped before it started */
    union {
        uint32_t neighbours; /* from scheduler.tasks and scheduler.sync: `beside`, with no version */
        struct {
            uint16_t beside;  /* tasks on the node when this one was placed */
            uint16_t version; /* of its job's specification */
        };
    };
    uint32_t code; /* with `cause`: how the last attempt ended */
    uint8_t cause, state, stop, flags;
};

/* From a node to the scheduler: an allocation has started (cause 0) or ended. */
struct task_report {
    uint64_t job, process_id;
    uint32_t allocation, code;
    uint32_t cause, log_lost;
};

struct task_usage {
    uint64_t started_ms, ended_ms; /* Unix time; 0: unknown */
    uint64_t cpu_ms, peak_bytes;
};

/* A report with measurements. */
struct task_news {
    struct task_report report;
    struct task_usage usage;
    uint64_t memory_bytes; /* in use now */
    uint32_t healthy, output_waits;
};

enum attempt_outcome {
    ATTEMPT_SUCCEEDED,
    ATTEMPT_FAILED, /* and with it the rank */
    ATTEMPT_REPEATED,
    ATTEMPT_CANCELLED
};

/* An ended attempt, as the history keeps it. The fields are those of struct task_row. */
struct task_attempt {
    struct task_usage usage;
    uint32_t rank, allocation, attempt, node, code;
    uint8_t cause, stop, outcome, log_lost;
};

#define JOB_RETRY_RANKS 4096u /* in one call of scheduler.retry */

struct job_node_row {
    uint64_t memory_bytes, memory_reserved;
    uint32_t node, up, drained, tasks;
    uint32_t millicores, millicores_reserved, slots, slots_used;
    char name[32];
    char labels[JOB_LABELS_MAX + 1];
};

/* What one node can do for a job's pending tasks. */
struct job_fit_row {
    uint32_t node;
    uint32_t tasks;   /* that it could start now */
    uint32_t verdict; /* enum sched_verdict, after those */
    char name[32];
};
