/* Direct moves: a task goes straight from one node to another. */
#pragma once

#include "runner/runner.h"

/* ---- on the old node, for the keeper ---- */

enum direct_outcome {
    DIRECT_LEFT,    /* it is frozen, and must never run here again */
    DIRECT_REFUSED, /* it runs on, and could not be saved in /data either */
    DIRECT_FAILED   /* it runs on */
};

/* `options` are the mover's. */
enum direct_outcome direct_send(struct task *task, const char *options, char reason_out[MOVE_REASON_MAX + 1]);

/* ---- on the new node ---- */

struct arrival {
    struct arrival *next;
    struct task_row row;
    handle_t stream, done; /* this node's ends of the pipes */
    bool is_reported;      /* or is about to be, so the task may be this node's; runner.lock guards it */
};

/* For the runner's thread, which adds a task for each. NULL: there are no more. */
struct arrival *arrival_take(void);
void arrival_free(struct arrival *arrival); /* may be NULL */

/* For the worker. False: nothing is left of the task here. */
bool direct_receive(struct task *task, const char *item);
/* Blocks until no earlier copy of a movable task is on this node. */
void direct_await_copies(const struct task *task);
