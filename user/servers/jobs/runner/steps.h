/* What the runner does for the jobs of Slurm's commands. */
#pragma once

#include "runner.h"

static inline bool task_is_slurms(const struct task *task)
{
    return sched_spec_note(&task->job->spec, SCHED_NOTE_SLURM);
}

/* steps.c. The first two block, in the task's worker. */
/* Stores the records of a running task's steps, until its first process has ended. */
void steps_watch(struct task *task);
/* Stores the rest, before the scratch directory is removed. */
void steps_finish(struct task *task);
/* For JOB_SIGNAL_FIRST and JOB_SIGNAL_CHILDREN. False: no step has taken the signal. */
bool steps_signal(const struct task *task, uint32_t number, enum job_signal_target target);

/* notice.c: blocks. Tells in the output file of an ended script why it was stopped. */
void notice_write(const struct task *task, const char *item);
/* launch.c. `cause` NULL: it was not cancelled. */
err_t notice_launch(const struct task *task, const char *item, const char *cause, struct spawned *process_out);
