/* How a task has ended, in the terms of Slurm. */
#pragma once

#include <abi/info.h>
#include <abi/loss.h>
#include <abi/move.h>

/* Stored, and in the order of Slurm's states. Those from OUTCOME_FAILED on are failures. */
enum sched_outcome_state {
    OUTCOME_COMPLETED,
    OUTCOME_CANCELLED,
    OUTCOME_FAILED,
    OUTCOME_TIMEOUT,
    OUTCOME_NODE_FAIL,
    OUTCOME_OUT_OF_MEMORY,
    OUTCOME_DEADLINE,
    OUTCOME_PREEMPTED, /* stored from LEVEL_FRESH_STARTS on */
    OUTCOME_STATES
};

struct sched_outcome {
    uint8_t state; /* enum sched_outcome_state */
    uint8_t status, signal;
};

/* `status` is that of a shell, or negative if the task was lost. */
static inline struct sched_outcome sched_outcome_of(const struct task_row *task, int status, bool is_job_stopped)
{
    if (task->cause == TASK_TIMED_OUT)
        return (struct sched_outcome){.state = OUTCOME_TIMEOUT};
    if (task->stop && task->stop != TASK_STOP_GANG && (task->cause != EXIT_NODE_LOST || is_job_stopped))
        return (struct sched_outcome){.state = OUTCOME_CANCELLED};
    if (task->cause == TASK_NOT_SAVED || (task->cause == TASK_UNRESTORABLE && task->code == LOSS_PREEMPTED))
        return (struct sched_outcome){.state = OUTCOME_PREEMPTED};
    if (status < 0)
        return (struct sched_outcome){.state = OUTCOME_NODE_FAIL};
    if (task->cause == EXIT_MEMORY)
        return (struct sched_outcome){.state = OUTCOME_OUT_OF_MEMORY};
    const uint8_t state = status || task->stop ? OUTCOME_FAILED : OUTCOME_COMPLETED;
    if (task->cause == EXIT_KILLED || task->cause == EXIT_FAULT || task->cause == EXIT_FENCED)
        return (struct sched_outcome){.state = state, .signal = (uint8_t)(status - 128)};
    return (struct sched_outcome){.state = state, .status = (uint8_t)status};
}
