/* What decides whether a movable task can continue after a loss. */
#pragma once

#include <stdint.h>

/* The code that goes with TASK_UNRESTORABLE. */
enum loss_cause {
    LOSS_DAMAGED,    /* no checkpoint can be read */
    LOSS_INEXACT,    /* its changes to /data cannot be taken back, or a file that it needs has changed */
    LOSS_UNJOURNALED /* it ran without a journal, and has no checkpoint */
};

/* What a task with a journal has done that no undo takes back. Each is the number of a bit in a set of kinds. */
enum reach_kind {
    REACH_CLIENT,      /* it has served a client */
    REACH_STATE,       /* it has changed a key, or other state of the cluster */
    REACH_WORK,        /* it has started a process or a job outside itself */
    REACH_UNJOURNALED, /* it has run without a journal, or changed an NFS mount */
    REACH_KINDS
};

/* Of the newest journal in which a task has reached outside. */
struct task_reach {
    uint64_t journal;
    uint64_t kinds;
};
