/* Jobs, their tasks, and the nodes as the scheduler sees them. Calls are repeated across failovers. */
#pragma once

#include <control/control.h>
#include <sched/place.h>
#include <stdlib.h>

typedef void control_job_visit(const struct job_row *job, void *context);
typedef void control_task_visit(const struct task_row *task, void *context);

/* ---- jobs.c ---- */

/* `word` is an id or a name. A job that has left the tables is found in the history, by all functions.
 * A name means the caller's own job. Without one it means another owner's, with a warning; E_INVALID if several have
 * an unfinished one. */
err_t control_job_summary(struct control *c, const char *word, struct job_summary *job_out);
err_t control_summary_refresh(struct control *c, struct job_summary *job); /* by job->row.id */
err_t control_job_find(struct control *c, const char *word, struct job_row *job_out);
/* Reads the job with job->id again, after waiting up to `wait_ms` for it to finish. */
err_t control_job_refresh(struct control *c, struct job_row *job, uint32_t wait_ms);
/* Waits until the job has finished. E_TIMED_OUT: it has not by `deadline`; `job` is up to date. */
err_t control_job_wait(struct control *c, struct job_row *job, uint64_t deadline);
/* Only the jobs in the tables: all unfinished ones, and those that finished last. */
err_t control_jobs_each(struct control *c, control_job_visit *visit, void *context);
/* Only the tasks that the scheduler holds, from a rank on. */
err_t control_tasks_from(struct control *c, uint64_t job, uint32_t first, control_task_visit *visit, void *context);
err_t control_tasks_each(struct control *c, uint64_t job, control_task_visit *visit, void *context);

struct control_spec {
    struct sched_spec spec; /* points into `allocated`, or else `encoded` */
    uint8_t *allocated;
    uint8_t encoded[JOB_SPEC_MAX];
};
/* The result needs control_spec_free(), which is harmless after an error. */
err_t control_job_spec(struct control *c, uint64_t job, struct control_spec *out);
void control_spec_free(struct control_spec *spec);
/* Declares one that is freed at the end of its scope. */
#define CONTROL_SPEC(name) struct control_spec name __attribute__((cleanup(control_spec_free))) = {0}

/* These two do not wait for the tasks. They update `job`. */
err_t control_job_stop(struct control *c, struct job_row *job);
err_t control_job_scale(struct control *c, struct job_row *job, uint32_t count);
err_t control_job_stop_rank(struct control *c, struct job_row *job, uint32_t rank);
/* Removes a finished job with its history and logs. */
err_t control_job_remove(struct control *c, const struct job_row *job);
/* Stops the service tasks on a drained node that their constraints keep from every other node. */
err_t control_node_evict(struct control *c, uint32_t node);

/* What each node can do for the pending tasks of a job, or for a specification. */
struct control_fit {
    struct job_fit_row *rows;
    uint32_t count, startable;
    char refusal[JOB_TEXT_MAX + 1]; /* why the specification would be rejected */
    struct job_wait_row wait;       /* of a job */
};

static inline void control_fit_free(struct control_fit *fit)
{
    free(fit->rows);
}

/* Declares one that is freed at the end of its scope. */
#define CONTROL_FIT(name) struct control_fit name __attribute__((cleanup(control_fit_free))) = {0}
err_t control_job_fit(struct control *c, uint64_t job, struct control_fit *out);
err_t control_spec_fit(struct control *c, const struct sched_spec *spec, struct control_fit *out);

/* The members as the scheduler sees them, in the order of their numbers. */
struct control_job_nodes {
    struct job_node_row *rows; /* which the caller frees, also after an error */
    uint32_t count;
};
/* Replaces the rows of `nodes`, which begins zeroed. With JOB_INTENT_QUERY, E_NOT_FOUND means that the cluster has
 * never had a job. */
err_t control_job_nodes(struct control *c, enum job_intent intent, struct control_job_nodes *nodes);
/* For any number. The row is zero unless the node is a member. */
const struct job_node_row *control_job_node(const struct control_job_nodes *nodes, uint32_t node);
/* `changes` ends with NULL; each is KEY=VALUE or KEY-. */
err_t control_node_label(struct control *c, const char *node, char *const *changes);
/* The scheduler learns of a new node a moment after it has joined. */
bool control_job_node_is_known(struct control *c, uint32_t node);
/* As scheduler.is_hindered. */
err_t control_job_is_hindered(struct control *c, const struct job_row *job, bool *is_hindered_out);

/* ---- job_list.c ---- */

typedef void control_summary_visit(const struct job_summary *job, void *context);

/* Zeroed, it matches all jobs. */
struct control_job_filter {
    const char *state; /* a state, `active` or `finished` */
    const char *name;  /* a shell pattern */
    const char *owner;
    const char *text;      /* a part of the name or the command */
    uint64_t since_s;      /* it is unfinished, or finished at this time or later */
    uint32_t last;         /* only this many, with the highest ids */
    uint64_t until_s;      /* it was submitted at this time or earlier */
    uint64_t element;      /* this can be the id of one of its tasks */
    const uint32_t *users; /* it belongs to one of these, unless there are none */
    uint32_t user_count;
};

/* The jobs of the tables and of the history, by id. E_IO: the history could not be read; the others were visited. */
err_t control_jobs_query(struct control *c, const struct control_job_filter *filter, control_summary_visit *visit,
                         void *context);

/* ---- job_ranks.c ---- */

#define CONTROL_RANKS_MAX 10000u

/* A job's tasks in the tables, and what the history adds: its failed ranks or, for a small job, all. */
struct control_ranks {
    struct task_row *tasks; /* by rank; at most CONTROL_RANKS_MAX from the history */
    uint32_t count;
    uint8_t *failed; /* a bit for each rank */
    uint32_t rank_count, failed_count;
};

/* If the history is needed and cannot be read, this warns, and `failed_count` is below the job's. */
err_t control_ranks_read(struct control *c, const struct job_summary *job, struct control_ranks *out);
void control_ranks_free(struct control_ranks *ranks);
/* The next run of failed ranks from *first on. False: there is none. */
bool control_ranks_next_failed(const struct control_ranks *ranks, uint32_t *first, uint32_t *last_out);

typedef void control_attempt_visit(const struct task_attempt *attempt, void *context);
/* The attempts that have ended, of one rank or CONTROL_ALL_RANKS. E_IO: some are missing. */
err_t control_attempts_each(struct control *c, const struct job_summary *job, uint32_t rank,
                            control_attempt_visit *visit, void *context);
struct task_row control_attempt_row(const struct task_attempt *attempt);

/* Queues the failed ranks again, and updates `job`. */
err_t control_job_retry(struct control *c, struct job_summary *job, uint32_t *queued_out);

/* ---- job_text.c ---- */

/* The whole command as a shell would need it, which the caller frees. NULL: out of memory. */
char *control_command_text(const struct sched_spec *spec);

static inline bool control_job_is_finished(const struct job_row *job)
{
    return job->state >= JOB_SUCCEEDED;
}

static inline bool control_job_is_updating(const struct job_summary *job)
{
    return job->row.state < JOB_STOPPING && (job->update == JOB_UPDATE_ROLLING || job->update == JOB_UPDATE_REVERTING);
}

/* NULL: it has had none. */
const char *control_job_update_text(const struct job_summary *job);
const char *control_job_owner_text(const struct job_summary *job, char text[CONTROL_TEXT_BYTES]);
const char *control_attempt_outcome_text(const struct task_attempt *attempt);
uint32_t control_job_pending(const struct job_row *job);
const char *control_job_state_text(const struct job_row *job);
const char *control_job_node_state_text(const struct job_node_row *node);
const char *control_task_state_text(struct control *c, const struct task_row *task);
/* Empty if the node is not a member. */
const char *control_node_name_text(struct control *c, uint32_t node);
/* How its last attempt ended, or why it is where it is. */
const char *control_task_why_text(const struct task_row *task, char text[CONTROL_TEXT_BYTES]);
/* "2.17"; NULL if it has no process. */
const char *control_task_process_text(const struct task_row *task, char text[CONTROL_TEXT_BYTES]);
/* As a shell would report it; -1: unknown. */
int control_task_status(const struct task_row *task);

/* The options that can be repeated. An item's value starts `skip` bytes into it. The last entry has no key. */
struct control_spec_list {
    const char *key;
    char tag;
    uint32_t skip;
};
extern const struct control_spec_list control_spec_lists[];

/* ---- job_json.c. The functions that end in _write ask the scheduler. ---- */

/* Its name, state and counters. */
void control_job_json(struct json *j, const struct job_row *job);
/* These two add its command and nodes. After an error they have written nothing. */
err_t control_row_write(struct control *c, struct json *j, const struct job_row *job);
err_t control_summary_write(struct control *c, struct json *j, const struct job_summary *job);
err_t control_jobs_write(struct control *c, struct json *j, const struct control_job_filter *filter);
err_t control_attempts_write(struct control *c, struct json *j, const struct job_summary *job, uint32_t rank);
/* The job with its options and tasks. */
err_t control_job_write(struct control *c, struct json *j, const struct job_summary *job);
err_t control_why_write(struct control *c, struct json *j, const struct job_row *job, const struct control_fit *fit);
void control_plan_json(struct json *j, const struct sched_spec *spec, const struct control_fit *fit);
void control_job_nodes_json(struct json *j, const struct control_job_nodes *nodes);

/* ---- logs.c ---- */

#define CONTROL_ALL_RANKS UINT32_MAX

struct control_log_query {
    uint32_t rank;
    bool follow; /* until the job has finished */
    bool all;    /* earlier attempts too */
    bool label;  /* the rank before each line */
    bool json;   /* one object per line */
    bool only_stdout, only_stderr;
    uint64_t tail_bytes; /* not 0: of what each attempt has stored, only this much at the end */
};

/* E_IO: output is missing. What there is has been written, and warnings have said what is not. */
err_t control_job_logs(struct control *c, const struct job_row *job, const struct control_log_query *query, FILE *out);
