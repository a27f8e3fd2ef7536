/* The runner: one thread reconciles this node's tasks with the scheduler, and a worker thread takes each task from its
 * inputs to its stored log. A task stays in the list until the scheduler has committed its end. */
#pragma once

#include <jobs/store.h>
#include <os/spawn.h>

#include "../server.h"

#define STAGING_ROOT "/tmp/.jobs"

/* What the tasks of one job on this node share. */
struct local_job {
    struct local_job *next;
    uint64_t id;
    uint32_t users;
    uint64_t expires; /* without users */
    handle_t cluster; /* with the submitter's permissions */
    struct os_mutex staging;
    bool staged;
    char directory[40]; /* of its inputs; empty if it has none */
    struct sched_spec spec;
    uint8_t encoded[JOB_SPEC_MAX];
};

/* The specification that came with an answer to scheduler.sync. */
struct offered_spec {
    uint64_t job;
    uint32_t bytes; /* 0: none */
    uint8_t encoded[SCHEDULER_SYNC_SPEC_MAX];
};

/* The newest output of a task. */
struct output {
    char *bytes;
    uint32_t used, capacity;
    uint64_t dropped;
};

enum phase { PHASE_QUEUED, PHASE_STARTING, PHASE_RUNNING, PHASE_STORING, PHASE_DONE };

struct task {
    struct task *next, *next_in_batch;
    struct local_job *job;
    struct task_row row;
    uint64_t badge; /* of its output stream */
    enum phase phase, sent, acknowledged;
    struct spawned process;
    uint64_t changed_at, timeout_at;
    uint64_t kill_at; /* 0: it has not been told to terminate */
    bool timed_out, log_settled, log_lost;
    struct spawn_end end;
    struct output output;
};

struct runner {
    struct os_mutex lock; /* the list of tasks, and their fields */
    struct task *tasks;
    handle_t registration;
    uint64_t fence;
    struct offered_spec offered;
};
extern struct runner runner;

/* jobs.c: for the runner's thread, except job_stage(), which returns an errno value. */
err_t job_acquire(handle_t scheduler, uint64_t deadline, uint64_t id, struct local_job **job_out);
void job_release(struct local_job *job);
uint64_t jobs_expire(void); /* returns when to call it again */
int job_stage(struct local_job *job);

/* worker.c: finds a thread for a queued task. The caller holds the lock. */
void worker_assign(struct task *task);

/* launch.c */
err_t task_launch(struct task *task);

/* output.c: the caller holds the lock. */
void output_free(struct output *output);

/* archive.c: returns when the task's log is durable, or cannot be stored. */
void archive_log(struct task *task);

/* reserve.c: right after the task's start. */
void task_reserve(const struct task *task);
