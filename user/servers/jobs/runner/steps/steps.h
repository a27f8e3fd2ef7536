/* What the runner does for the jobs of Slurm's commands. */
#pragma once

#include "runner/runner.h"

#define STEPS_STORE_MS 2000u /* the least time between two attempts to store the records of a task */

static inline bool task_is_slurms(const struct task *task)
{
    return sched_spec_note(&task->job->spec, SCHED_NOTE_SLURM);
}

/* step_events.c: for the task's worker. Between these calls, a change of its steps leads to steps_review(). */
enum step_file { STEP_FILE_DIRECTORY, STEP_FILE_LOG, STEP_FILE_TABLE, STEP_FILES };

struct steps_watch {
    struct steps_watch *next;
    struct task *task;            /* NULL: it can have no steps */
    uint32_t numbers[STEP_FILES]; /* of its inotify watches; 0: none */
    uint64_t not_before;
    bool has_changed;
    enum { REVIEW_NONE, REVIEW_WANTED, REVIEW_RUNS } review;
};

void steps_watch(struct steps_watch *watch, struct task *task);
void steps_unwatch(struct steps_watch *watch); /* blocks */

/* steps.c. All but the first block. */
bool task_may_have_steps(const struct task *task);
/* Stores the new records of a running task, and reaps its killed steps. False: call it again. */
bool steps_review(struct task *task);
/* Stores the rest, before the scratch directory is removed. */
void steps_finish(struct task *task);
/* For JOB_SIGNAL_FIRST and JOB_SIGNAL_CHILDREN. False: no step has taken the signal. */
bool steps_signal(const struct task *task, uint32_t number, enum job_signal_target target);

/* notice.c: blocks. Tells in the output file of an ended script why it was stopped. */
void notice_write(const struct task *task, const char *item);
/* launch.c. `cause` NULL: it was not cancelled. */
err_t notice_launch(const struct task *task, const char *item, const char *cause, struct spawned *process_out);
