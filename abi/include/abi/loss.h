/* What decides whether a task can continue, or be repeated, after a loss. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* The code that goes with TASK_UNRESTORABLE. */
enum loss_cause {
    LOSS_DAMAGED,     /* no checkpoint can be read */
    LOSS_INEXACT,     /* its changes to /data cannot be taken back, or a file that it needs has changed */
    LOSS_UNJOURNALED, /* it ran without a journal, and has no checkpoint */
    LOSS_PREEMPTED    /* as LOSS_INEXACT, for a watched task that was preempted */
};

/* What a task with a journal has done that no undo takes back. Each is the number of a bit in a set of kinds. */
enum reach_kind {
    REACH_CLIENT,      /* it has served a client */
    REACH_STATE,       /* it has changed a key, or other state of the cluster */
    REACH_WORK,        /* it has started a process or a job outside itself */
    REACH_UNJOURNALED, /* it has run without a journal, or changed an NFS mount */
    REACH_DATA,        /* it is watched, and changes /data */
    REACH_KINDS
};

/* A task that cannot move is *watched* if it may be repeated although nobody has asked for that. Its *trace* says what
 * its attempt has done: a set of kinds, with these bits. It is stored. */
enum {
    TRACE_LATE = 32,      /* it has changed /data, and has run for too long to take that back */
    TRACE_OWES_UNDO = 64, /* it may not run until the changes of its earlier attempt are taken back */
    TRACE_WATCHED = 128
};

/* Whether no undo lets the attempt start afresh. A client may depend on its changes to /data. */
static inline bool trace_is_lasting(uint32_t trace)
{
    return trace & (1u << REACH_STATE | 1u << REACH_WORK | 1u << REACH_UNJOURNALED | TRACE_LATE) ||
           (trace & 1u << REACH_CLIENT && trace & 1u << REACH_DATA);
}

/* The low half of the number of a watched task's journal, which exists only once it has changed /data. */
#define JOURNAL_OF_WATCHED 0xffffffffu

static inline bool journal_is_of_watched(uint64_t number)
{
    return (uint32_t)number == JOURNAL_OF_WATCHED;
}

/* Of the newest journal in which a task has reached outside. */
struct task_reach {
    uint64_t journal;
    uint64_t kinds;
};
