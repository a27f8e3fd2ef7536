/* Shared by the parts of the scheduler's state machine. */
#pragma once

#include <base/assert.h>
#include <base/format.h>
#include <sched/sched.h>
#include <string.h>

/* state.c: the containers. A NULL result sets s->error. */
struct sched_job *job_add(struct sched *s, uint64_t id, const void *encoded, uint32_t bytes);
void job_remove(struct sched *s, struct sched_job *job);
void queue_add(struct sched *s, struct sched_job *job);
void queue_remove(struct sched *s, struct sched_job *job);
struct sched_task *task_add(struct sched *s, struct sched_job *job, uint32_t rank); /* TASK_WAITING */
void task_remove(struct sched *s, struct sched_task *task);
/* Also updates the job's counters and the node's reservations. */
void task_set_state(struct sched *s, struct sched_task *task, enum task_state state);
/* Makes sched_changes() return an allocated task again. */
void task_announce(struct sched *s, struct sched_task *task);

static inline bool task_is_allocated(const struct sched_task *task)
{
    return task->row.state == TASK_PLACED || task->row.state == TASK_RUNNING;
}

/* records.c: each call is atomic. */
void store_submission(struct sched *s, const struct sched_job *job);
void store_job(struct sched *s, const struct sched_job *job);
void store_task(struct sched *s, const struct sched_task *task); /* with its job's counters */
void store_node(struct sched *s, uint32_t node);
void erase_task(struct sched *s, struct sched_task *task); /* with its job's counters; frees it */
void erase_job(struct sched *s, struct sched_job *job);    /* frees it */

/* tasks.c */
void task_allocate(struct sched *s, struct sched_task *task, uint32_t node);
void task_request_stop(struct sched *s, struct sched_task *task, enum task_stop reason);
void task_ended(struct sched *s, struct sched_task *task, uint32_t cause, uint32_t code);

/* jobs.c */
void job_finish_if_done(struct sched *s, struct sched_job *job);
void jobs_check_dependencies(struct sched *s);

static inline uint32_t job_pending(const struct sched_job *job)
{
    return job->stopped ? 0 : job->count - job->next_rank + job->waiting;
}

/* plan.c. `job` is NULL for a specification that has not been submitted. */
void demand_of(const struct sched *s, const struct sched_spec *spec, const struct sched_job *job,
               struct sched_demand *demand_out);

/* preempt.c. Both return the nodes to keep from the jobs that come later in the queue. */
uint64_t preempt_for(struct sched *s, struct sched_demand *demand, uint32_t count);
uint64_t hold_for(const struct sched *s, const struct sched_demand *demand);
