/* From options or a job file to a committed job. */
#include "private.h"

#include <base/saved_text.h>
#include <errno.h>
#include <os/startup.h>
#include <unistd.h>

static err_t draft_result(struct control *c, const struct sched_draft *d)
{
    return d->error[0] ? control_fail(c, E_INVALID, "%s", d->error) : E_OK;
}

err_t control_draft_command(struct control *c, struct sched_draft *d, char *const *words)
{
    if (!words[0] && !sched_item_next(&d->spec, SCHED_IMAGE, NULL))
        sched_draft_fail(d, "the command is empty");
    else if (words[0] && !words[1] && (!strchr(words[0], '/') || access(words[0], F_OK) != 0))
        sched_draft_command(d, words[0]);
    else
        while (*words && sched_draft_add(d, SCHED_ARG, *words))
            words++;
    return draft_result(c, d);
}

static void parse_job_file(struct sched_draft *d, char *text, size_t bytes, uint32_t *line_out)
{
    if (!saved_is_utf16(text, bytes)) {
        sched_draft_file(d, text, (uint32_t)bytes, line_out);
        return;
    }
    char *utf8 = malloc(2 * bytes + 1);
    if (utf8)
        sched_draft_file(d, utf8, (uint32_t)saved_to_utf8(text, bytes, utf8), line_out);
    else
        sched_draft_fail(d, "out of memory");
    free(utf8);
}

err_t control_draft_file(struct control *c, struct sched_draft *d, FILE *file, const char *name)
{
    const char *separator = name[0] ? ": " : "";
    char *text = malloc(CONTROL_JOB_FILE_MAX + 1);
    size_t bytes = text ? fread(text, 1, CONTROL_JOB_FILE_MAX + 1, file) : 0;
    uint32_t line = 0;
    if (!text || ferror(file))
        sched_draft_fail(d, "%s", strerror(errno));
    else if (bytes > CONTROL_JOB_FILE_MAX)
        sched_draft_fail(d, "a job file has at most %u bytes", CONTROL_JOB_FILE_MAX);
    else
        parse_job_file(d, text, bytes, &line);
    free(text);
    if (line)
        return control_fail(c, E_INVALID, "%s%sline %u: %s", name, separator, line, d->error);
    return d->error[0] ? control_fail(c, E_INVALID, "%s%s%s", name, separator, d->error) : E_OK;
}

/* The first word of the command, without its directory; else the image. */
static bool add_default_name(struct sched_draft *d, const struct sched_spec *source)
{
    char name[JOB_NAME_MAX + 1];
    const char *program = sched_item_next(source, SCHED_ARG, NULL);
    program = program ? program : sched_item_next(source, SCHED_IMAGE, NULL);
    const char *slash = strrchr(program, '/');
    program = slash ? slash + 1 : program;
    snprintf(name, sizeof name, "%.*s", (int)sched_name_span(program), program);
    return sched_draft_add(d, SCHED_NAME, name[strspn(name, "0123456789")] ? name : "job");
}

static err_t add_dependency(struct control_submission *s, const char *word)
{
    struct job_row job;
    char id[24];
    err_t err = control_job_find(s->control, word, &job);
    if (err)
        return err;
    snprintf(id, sizeof id, "%llu", (unsigned long long)job.id);
    return sched_draft_add(&s->draft, SCHED_AFTER, id) ? E_OK : E_INVALID;
}

static err_t add_options(struct control_submission *s, const struct sched_spec *source)
{
    err_t err = E_OK;
    for (const char *item = NULL; !err && (item = sched_item_next(source, 0, item));) {
        char tag = sched_item_tag(item);
        if (tag == SCHED_AFTER)
            err = add_dependency(s, item);
        else if (tag != SCHED_ARG && tag != SCHED_FILE && tag != SCHED_IMAGE && !sched_draft_add(&s->draft, tag, item))
            err = E_INVALID;
    }
    if (!err && !source->named && !add_default_name(&s->draft, source))
        err = E_INVALID;
    if (!err && path_is_shared(s->base) && !sched_draft_add(&s->draft, SCHED_DIRECTORY, s->base))
        err = E_INVALID;
    return err;
}

/* Differs between processes, and between the submissions of one process. */
static uint64_t new_token(const struct control_submission *s)
{
    const uint64_t spread = 0x9e3779b97f4a7c15ull;
    return os_clock(CLOCK_ID_REALTIME_NS) ^ (os_startup()->process_id * spread + (uintptr_t)s) * spread;
}

static err_t resolve(struct control_submission *s, const struct sched_spec *source)
{
    struct sched_spec *spec = &s->draft.spec;
    *spec = *source;
    spec->items = s->draft.items;
    spec->items_bytes = 0;
    spec->token = new_token(s);
    if (spec->retries != SCHED_RETRIES_UNSET && spec->restart == JOB_RESTART_NEVER)
        return sched_draft_fail(&s->draft, "retries needs restart on-failure or always"), E_INVALID;
    err_t err = image_add_to_job(s, source);
    if (!err)
        err = inputs_resolve(s, source);
    return err ? err : add_options(s, source);
}

err_t control_submission_make(struct control *c, const struct sched_draft *draft, const char *directory,
                              struct control_submission **out)
{
    struct control_submission *s = calloc(1, sizeof *s);
    *out = NULL;
    if (!s)
        return control_fail(c, E_NO_MEMORY, "out of memory");
    s->control = c;
    s->base = realpath(directory, NULL);
    err_t err = s->base ? resolve(s, &draft->spec) : control_fail(c, E_IO, "%s: %s", directory, strerror(errno));
    if (err && s->draft.error[0])
        control_fail(c, err, "%s", s->draft.error);
    if (err)
        control_submission_free(s);
    else
        *out = s;
    return err;
}

const struct sched_spec *control_submission_spec(const struct control_submission *s)
{
    return &s->draft.spec;
}

void control_submission_free(struct control_submission *s)
{
    if (!s)
        return;
    for (uint32_t i = 0; i < s->input_count; i++)
        free(s->inputs[i].path);
    free(s->base);
    free(s);
}

/* The upload and the submission must use one connection, which protects the inputs from collection. */
static err_t commit(struct control *c, struct control_submission *s, uint64_t *job_out)
{
    uint8_t encoded[JOB_SPEC_MAX];
    char refusal[JOB_TEXT_MAX + 1] = "";
    uint64_t deadline = 0; /* set by the first attempt to submit */
    err_t err;
    do {
        if ((err = scheduler_open(c, deadline_in(c, PATIENCE_MS))))
            break;
        if ((err = inputs_upload(s)))
            return err;
        s->draft.spec.preferred = locality_of(s);
        deadline = deadline ? deadline : deadline_in(c, PATIENCE_MS);
        err = scheduler_submit(c->scheduler, deadline_in(c, CALL_MS), encoded,
                               sched_spec_encode(&s->draft.spec, encoded), c->cluster, job_out, refusal);
    } while (scheduler_retries(c, err, deadline));
    if (scheduler_result(c, err) && deadline && !c->scheduler)
        return control_fail(c, E_UNKNOWN, "the job may have been submitted; check `job list`: %s", c->error);
    return err ? err : scheduler_refusal(c, "not submitted", refusal);
}

err_t control_submit(struct control *c, struct control_submission *s, uint64_t *job_out)
{
    bool uploads =
        sched_item_next(&s->draft.spec, SCHED_FILE, NULL) || sched_item_next(&s->draft.spec, SCHED_IMAGE, NULL);
    if (uploads)
        scheduler_close(c);
    c->intent = uploads ? JOB_INTENT_UPLOAD : JOB_INTENT_CHANGE;
    err_t err = commit(c, s, job_out);
    if (uploads)
        scheduler_close(c);
    c->intent = JOB_INTENT_QUERY;
    return err;
}
