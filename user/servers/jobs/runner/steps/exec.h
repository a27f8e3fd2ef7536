/* `job exec`: commands that run in a task beside its own processes. */
#pragma once

#include "runner/runner.h"

struct exec {
    char *const *words;
    const char *terminal; /* the value of TERM; NULL: it has none */
    handle_t streams[3];
};

/* launch.c. E_AGAIN: the task has not entered its image yet. */
err_t exec_launch(const struct task *task, const struct exec *exec, struct spawned *process_out);

/* exec.c: for the commands in a movable task. All take the lock. */
bool execs_exist(struct task *task);
bool execs_freeze(struct task *task, bool frozen); /* false: there are none, or it failed for one */
void execs_end(struct task *task);
