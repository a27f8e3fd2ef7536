/* What the files of the control library share. */
#pragma once

#include <control/submit.h>
#include <idl/cluster.h>
#include <idl/scheduler.h>
#include <jobs/store.h>
#include <jobs/transfer.h>
#include <os/service.h>
#include <os/syscall.h>
#include <stdlib.h>
#include <string.h>

/* ---- connection.c ---- */

#define CALL_MS     10000u
#define PATIENCE_MS 60000u /* for a failover */

/* In `ms`, or at the caller's deadline if that is earlier. */
uint64_t deadline_in(const struct control *c, uint64_t ms);
err_t scheduler_open(struct control *c, uint64_t deadline);
void scheduler_close(struct control *c);
/* True if the call should be made again. It closes a connection that has failed. */
bool scheduler_retries(struct control *c, err_t err, uint64_t deadline);
/* Sets c->error unless `err` is E_OK, and returns `err`. */
err_t scheduler_result(struct control *c, err_t err);
/* A scheduler's refusal as E_CONFLICT. */
err_t scheduler_refusal(struct control *c, const char *subject, const char *refusal);

static inline struct spec_link link_of(const struct control *c)
{
    return (struct spec_link){c->scheduler, CALL_MS, c->deadline};
}

/* Calls an operation of abi/idl/scheduler.msg, across failovers. It must be safe to repeat. */
#define SCHEDULER_CALL(c, op, ...) CALL_ON_SCHEDULER(c, scheduler_##op, ##__VA_ARGS__)
#define CALL_ON_SCHEDULER(c, stub, ...)                                                                                \
    ({                                                                                                                 \
        uint64_t deadline_ = deadline_in(c, PATIENCE_MS);                                                              \
        err_t err_;                                                                                                    \
        do {                                                                                                           \
            err_ = scheduler_open(c, deadline_);                                                                       \
            if (!err_)                                                                                                 \
                err_ = stub((c)->scheduler, deadline_in(c, CALL_MS), ##__VA_ARGS__);                                   \
        } while (scheduler_retries(c, err_, deadline_));                                                               \
        scheduler_result(c, err_);                                                                                     \
    })

/* queue.c: as scheduler.set_ranks. */
err_t ranks_set_several(struct control *c, struct job_summary *job, const char *ranks, uint32_t which,
                        const uint64_t values[JOB_RANK_SETTINGS]);

/* ---- policy.c ---- */

struct job_node_list;
err_t policy_change_result(struct control *c, err_t err, const char *subject, const char *refusal);
/* A list is empty if no scheduler runs. */
err_t policy_list_result(err_t err);
/* `all`, or names and numbers with commas. */
err_t policy_read_nodes(struct control *c, const char *text, struct job_node_list *list_out);

/* ---- jobs.c ---- */

/* As control_job_summary(), without its warning. *is_anothers_out: a name has found the job of another account. */
err_t job_lookup(struct control *c, const char *word, struct job_summary *job_out, bool *is_anothers_out);
/* Only the rows in the tables. */
err_t table_tasks_each(struct control *c, uint64_t job, control_task_visit *visit, void *context);
err_t table_summaries_each(struct control *c, control_summary_visit *visit, void *context);
/* An errno value of <jobs/history.h> as E_IO. */
err_t history_result(struct control *c, int error);

/* ---- evacuation.c. Node 0 is this one. ---- */

/* Waits until the nodes have no movable tasks. They take no new tasks for 20 s more. An error cancels it on all. */
err_t evacuation_run(struct control *c, const uint32_t *nodes, uint32_t count);
void evacuation_cancel(struct control *c, const uint32_t *nodes, uint32_t count);

/* jobs.c. 0: the caller is no account. */
uint32_t callers_account(const struct control *c);

/* ---- submit.c ---- */

/* Of an option such as `begin`. */
err_t time_resolve(struct control *c, const char *key, const char *text, uint32_t *unix_s_out);
/* Names the first line that is not UTF-8. With `has_comments`, lines that start with '#' do not count. */
void warn_unless_utf8(struct control *c, const char *name, const char *text, size_t bytes, bool has_comments);

/* ---- inputs.c ---- */

#define INPUT_BUCKETS 1024u

struct control_submission {
    struct control *control;
    struct sched_draft draft; /* with inputs and dependencies resolved */
    char *base;               /* the directory of relative paths */
    const char *directory;    /* where the tasks start, or SCHED_SCRATCH; NULL: the runner decides */
    uint32_t level;           /* the cluster's format level; 0: unknown */
    uint64_t updated_job;     /* 0: it is a new job */
    uint32_t updated_version;
    const struct sched_spec *with_volumes[2]; /* while it is made: the given options, and those that stay; or NULL */
    handle_t image_hold;                      /* keeps the image until the job does */
    char list_path[48];                       /* a temporary file with the lines of --each */
    uint32_t input_count;
    uint32_t buckets[INPUT_BUCKETS]; /* by the hash of a name: an index in `inputs`, plus 1 */
    struct input {
        char *path, *name;
        uint32_t next;                   /* in its bucket */
        char hash[SCHED_HASH_CHARS + 1]; /* empty: it is read in place */
        bool is_temporary;               /* the submission has written the file, and removes it */
        bool keeps_path;                 /* the command names it by its own path, which then must show the copy */
    } *inputs;
};

/* Adds the command and the inputs of `source` to s->draft, which gets the text of any error. */
err_t inputs_resolve(struct control_submission *s, const struct sched_spec *source);
/* Adds an input with this content. Errors go to s->draft. */
bool inputs_add_text(struct control_submission *s, const char *name, const char *text, size_t bytes);
/* The same for the program of a draft with a script, and its arguments as they are. */
bool inputs_add_script(struct control_submission *s, const struct sched_draft *source);
/* Makes the copies appear under their own paths. Call it last. */
bool inputs_add_paths(struct control_submission *s);
/* The input with this name that travels with the job, or NULL. */
const struct input *inputs_find_copy(const struct control_submission *s, const char *name);
err_t inputs_upload(struct control_submission *s);
bool path_is_shared(const char *path);
/* A task then has another file at this path than the submitter has. */
bool path_is_in_volume(const struct control_submission *s, const char *word);
/* Makes a path absolute by its text. False: it does not fit. */
bool path_join(const char *base, const char *path, char *to, size_t capacity);

/* directory.c: sets s->directory, before inputs_resolve(). `kept`: what an update keeps, or NULL. */
bool directory_resolve(struct control_submission *s, const struct sched_spec *source, const struct sched_spec *kept);

/* nfs_risks.c: for a complete draft. */
void warn_of_changes_on_nfs(struct control_submission *s);

/* dependencies.c: adds those of `source` to s->draft. */
err_t dependencies_resolve(struct control_submission *s, const struct sched_spec *source);

/* each.c: writes the lines of the file to s->list_path, and sets the count. Errors go to s->draft. */
bool each_prepare(struct control_submission *s, const char *path);

/* environment.c: stores the variables of inherit-env and env-file as an input. Errors go to s->draft. */
bool environment_resolve(struct control_submission *s, const struct sched_draft *source);

/* streams.c: adds an item that names a standard stream. Errors go to s->draft. */
bool stream_resolve(struct control_submission *s, char tag, const char *pattern);

/* update.c: adds what `changes` leaves out from `old` to s->draft, which holds the resolved changes. */
bool update_merge(struct control_submission *s, const struct sched_draft *changes, const struct sched_spec *old);

/* shell_words.c: advances to the next word without quotes or expansions. Start with a zeroed one. */
struct shell_word {
    const char *at;
    size_t bytes;
    enum word_role { WORD_CODE, WORD_ARGUMENT, WORD_OUTPUT, WORD_DESCRIPTOR } role; /* CODE: a program or its script */
};
bool shell_word_next(const char *line, struct shell_word *word);

/* locality.c: makes the job prefer the nodes that store most of its inputs. */
void locality_prefer(struct control_submission *s);

/* ---- images.c ---- */

/* Adds the image that `source` names, or else the submitter's own or default one, by its hash. */
err_t image_add_to_job(struct control_submission *s, const struct sched_spec *source);
/* Blocks. For a draft that has all its options. `kept`: the specification that an update has merged, or NULL. */
err_t image_settings_apply(struct control_submission *s, const struct sched_spec *kept);

/* jobs/queue.c: the error for a rank, or with CONTROL_ALL_RANKS a job, that has no running task. */
err_t nothing_runs(struct control *c, const struct job_row *job, uint32_t rank);
