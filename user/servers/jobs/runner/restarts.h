/* Restarts of the node's servers, which count as a loss for a task with --checkpoint. All three take runner.lock. */
#pragma once

#include "runner.h"

struct restart_watch {
    struct restart_watch *next;
    struct task *task;
    uint64_t restarts; /* before its start */
};

/* Blocks. Before the task starts. False: there is no memory for it. */
bool restarts_watch(struct restart_watch *watch, struct task *task);
/* The name of a server that has restarted since then, or NULL. */
const char *restarts_since_start(const struct task *task);
/* Blocks. Changes the task's end if it is lost, and tells the name space of that end. */
void restarts_unwatch(struct restart_watch *watch);
