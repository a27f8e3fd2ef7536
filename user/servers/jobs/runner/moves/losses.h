/* What makes a task count as lost while its node stays up. All of these block, and take runner.lock. */
#pragma once

#include <jobs/task_loss.h>

#include "runner/runner.h"

struct loss_watch {
    struct loss_watch *next;
    struct task *task;
    enum task_loss loss;  /* the first */
    uint64_t disk_errors; /* the node's count when the task was last found to have met none */
};

/* If the names server has restarted, makes node_names() the new one. False: that is not ready yet. */
bool node_names_renew(void);
void node_names_await(void);

/* Before the task starts. False: there is no memory for it. */
bool losses_watch(struct loss_watch *watch, struct task *task);
/* For a loss that the caller has found. The task is then killed. */
void losses_declare(const struct task *task, enum task_loss loss);
/* The text of a loss since then, or NULL. */
const char *losses_since_start(const struct task *task);
/* Changes the task's end if it is lost, and tells the name space of that end. */
void losses_unwatch(struct loss_watch *watch);
