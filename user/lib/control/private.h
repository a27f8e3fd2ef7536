/* What the files of the control library share. */
#pragma once

#include <control/submit.h>
#include <idl/cluster.h>
#include <idl/scheduler.h>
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
/* True, after closing the connection, if the call should be made again. */
bool scheduler_retries(struct control *c, err_t err, uint64_t deadline);
/* Sets c->error unless `err` is E_OK, and returns `err`. */
err_t scheduler_result(struct control *c, err_t err);
/* A scheduler's refusal as E_CONFLICT. */
err_t scheduler_refusal(struct control *c, const char *subject, const char *refusal);

/* Calls an operation of abi/idl/scheduler.msg, across failovers. It must be safe to repeat. */
#define SCHEDULER_CALL(c, op, ...)                                                                                     \
    ({                                                                                                                 \
        uint64_t deadline_ = deadline_in(c, PATIENCE_MS);                                                              \
        err_t err_;                                                                                                    \
        do {                                                                                                           \
            err_ = scheduler_open(c, deadline_);                                                                       \
            if (!err_)                                                                                                 \
                err_ = scheduler_##op((c)->scheduler, deadline_in(c, CALL_MS), __VA_ARGS__);                           \
        } while (scheduler_retries(c, err_, deadline_));                                                               \
        scheduler_result(c, err_);                                                                                     \
    })

/* ---- inputs.c ---- */

#define INPUTS_MAX 48u

struct control_submission {
    struct control *control;
    struct sched_draft draft; /* with inputs and dependencies resolved */
    char *base;               /* the directory of relative paths */
    uint32_t input_count;
    struct input {
        char *path;
        char name[256];
        char hash[SCHED_HASH_CHARS + 1]; /* empty: it is read in place */
    } inputs[INPUTS_MAX];
};

/* Adds the command and the inputs of `source` to s->draft, which gets the text of any error. */
err_t inputs_resolve(struct control_submission *s, const struct sched_spec *source);
err_t inputs_upload(struct control_submission *s);
bool path_is_shared(const char *path);

/* shell_words.c: advances to the next word without quotes or expansions. Start with a zeroed one. */
struct shell_word {
    const char *at;
    size_t bytes;
    enum word_role { WORD_CODE, WORD_ARGUMENT, WORD_OUTPUT, WORD_DESCRIPTOR } role; /* CODE: a program or its script */
};
bool shell_word_next(const char *line, struct shell_word *word);

/* locality.c: the mask of the nodes that store most of the inputs. */
uint64_t locality_of(const struct control_submission *s);

/* ---- images.c ---- */

/* Adds the image that `source` names, or else the submitter's own, by its hash. */
err_t image_add_to_job(struct control_submission *s, const struct sched_spec *source);
