/* Rows and constants for tasks that move; see abi/idl/moves.msg. They extend those of abi/job.h. */
#pragma once

#include <abi/job.h>

#define MOVE_REASON_MAX 159u

/* With enum task_flags. */
enum {
    TASK_LEAVING = 8,  /* the scheduler wants it saved and ended */
    TASK_RESUMING = 16 /* it is to go back to a checkpoint or its start, and has not run in this allocation */
};

/* Only for its node, about a task that is not movable; see abi/loss.h. */
#define TASK_WATCHED   TASK_LEAVING
#define TASK_OWES_UNDO TASK_RESUMING

/* With enum task_cause. */
enum {
    TASK_MOVED = 68,        /* it ended here to continue from a checkpoint */
    TASK_NOT_RESTORED = 69, /* its node could not restore it; another may */
    TASK_UNRESTORABLE = 70, /* it cannot continue exactly, so the attempt is lost. code: enum loss_cause */
    TASK_NOT_SAVED = 71     /* it was preempted, and terminated because it could not be saved */
};

enum move_wish { WISH_NONE, WISH_MOVE, WISH_BALANCE, WISH_SUSPEND, WISH_DRAIN };

enum move_event {
    MOVE_QUERY,
    MOVE_SAVED,   /* the checkpoint is durable, and the task runs on */
    MOVE_LEFT,    /* the same, but it is frozen. Once this is committed, it never runs in this allocation again */
    MOVE_RESUMED, /* it is restored from the checkpoint, and runs once this is committed. 0: it starts again */
    MOVE_REFUSED, /* it cannot leave, or cannot be restored, for the reason given */
    MOVE_SKIPPED  /* a periodic checkpoint has failed, for the reason given */
};

/* Of a direct move; lib/sched/moves/direct.c has the protocol. */
enum direct_event { DIRECT_BEGIN, DIRECT_ARRIVE, DIRECT_STAY };

struct direct_report {
    uint64_t fence, job;
    uint32_t node, allocation; /* the reporting node's own */
    uint32_t event, reserved;
    struct task_usage usage; /* with DIRECT_ARRIVE: of the allocation that ends */
};

struct direct_answer {
    struct task_row arrival; /* to DIRECT_BEGIN. Node 0: the task cannot move directly */
    uint64_t checkpoint;     /* the task's newest; 0: none */
};

enum evacuation_step { EVACUATION_BEGIN, EVACUATION_CONTINUE, EVACUATION_CANCEL };

struct overdue_row {
    uint64_t job;
    uint32_t tasks, reserved;
    char name[JOB_NAME_MAX + 1];
};

/* Of an unfinished movable job. */
struct saved_job_row {
    uint64_t job;
    uint64_t saved_s; /* Unix time of the oldest checkpoint from which a task would continue; 0: one has none */
    char name[JOB_NAME_MAX + 1];
    char obstacle[MOVE_REASON_MAX + 1]; /* why a running task could not be saved, with its rank */
};

/* Of one rank of a movable job. */
struct move_row {
    uint64_t checkpoint, previous; /* their numbers; 0: none */
    uint64_t saved_s;              /* Unix time of `checkpoint` */
    uint32_t rank, node, state;    /* as in struct task_row */
    uint32_t moves;                /* how often it has continued from a checkpoint */
    uint32_t checkpoints;          /* how often it was saved */
    uint32_t cpu_features;         /* of the node that it started on */
    uint8_t exact;                 /* the task has not run since `checkpoint` */
    uint8_t wish;                  /* enum move_wish */
    uint8_t target;                /* the node that it is to go to, or 0 */
    uint8_t force;                 /* its TCP connections may be reset */
    uint8_t refused;               /* the last try to leave or to restore has failed */
    uint8_t reserved[3];
    char reason[MOVE_REASON_MAX + 1]; /* of the last failure, until a success. It is not stored */
};
