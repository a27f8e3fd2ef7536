/* From options or a job file to a committed job. */
#include "../private.h"

#include <abi/roles.h>
#include <base/saved_text.h>
#include <base/try.h>
#include <cli/lines.h>
#include <control/mail.h>
#include <control/queue.h>
#include <errno.h>
#include <os/startup.h>
#include <shoal/net_mounts.h>
#include <unistd.h>

void control_draft_init(struct sched_draft *d)
{
    sched_draft_init(d);
    d->heap = (struct sched_heap){malloc, free};
    d->rename_volume = shoal_net_path_of;
}

static err_t draft_result(struct control *c, const struct sched_draft *d)
{
    if (d->error[0])
        return control_fail(c, E_INVALID, "%s", d->error);
    return E_OK;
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

/* Only a warning: release 0.2 passed such bytes on, and they may be the name of a file. */
void warn_unless_utf8(struct control *c, const char *name, const char *text, size_t bytes, bool has_comments)
{
    uint32_t line = 1;
    char first = 0; /* of the line, after blanks */
    for (size_t at = saved_utf8_mark(text, bytes), length; at < bytes; at += length ? length : 1) {
        bool ends_line = text[at] == '\n' || (text[at] == '\r' && (at + 1 == bytes || text[at + 1] != '\n'));
        if (ends_line)
            line++;
        if (ends_line || (!first && text[at] != ' ' && text[at] != '\t'))
            first = (char)(ends_line ? 0 : text[at]);
        length = lines_character(text + at, bytes - at);
        if (length || (has_comments && first == '#'))
            continue;
        control_warn(c,
                     "warning: %s%sline %u is not UTF-8 (byte 0x%02x), and tasks get it unconverted; save it as UTF-8",
                     name, name[0] ? ": " : "", line, (uint8_t)text[at]);
        return;
    }
}

static void parse_job_file(struct control *c, struct sched_draft *d, const char *name, char *text, size_t bytes,
                           uint32_t *line_out)
{
    if (!saved_is_utf16(text, bytes)) {
        warn_unless_utf8(c, name, text, bytes, true);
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

/* Shells remove such quotes, and job files never have. */
static void warn_of_quotes(struct control *c, const struct sched_spec *spec)
{
    SCHED_EACH_ITEM(variable, spec, SCHED_ENV)
    {
        const char *value = strchr(variable, '=') + 1;
        if ((value[0] == '"' || value[0] == '\'') && value[1] && value[strlen(value) - 1] == value[0])
            control_warn(c, "warning: the quotes stay in the value of %.*s; write the line without them",
                         (int)(value - 1 - variable), variable);
    }
}

/* Stops beyond CONTROL_JOB_FILE_MAX, and leaves a spare byte otherwise. NULL: out of memory. */
static char *read_job_file(FILE *file, size_t *bytes_out)
{
    char *text = NULL;
    *bytes_out = 0;
    for (size_t capacity = 0; *bytes_out == capacity && capacity <= CONTROL_JOB_FILE_MAX;) {
        capacity += capacity / 2 + 65536;
        char *larger = realloc(text, capacity);
        if (!larger) {
            free(text);
            return NULL;
        }
        text = larger;
        *bytes_out += fread(text + *bytes_out, 1, capacity - *bytes_out, file);
    }
    return text;
}

err_t control_draft_file(struct control *c, struct sched_draft *d, FILE *file, const char *name)
{
    const char *separator = name[0] ? ": " : "";
    size_t bytes;
    char *text = read_job_file(file, &bytes);
    uint32_t line = 0;
    if (!text || ferror(file))
        sched_draft_fail(d, "%s", strerror(errno));
    else if (bytes > CONTROL_JOB_FILE_MAX)
        sched_draft_fail(d, "a job file has at most %u MiB", CONTROL_JOB_FILE_MAX >> 20);
    else
        parse_job_file(c, d, name, text, bytes, &line);
    free(text);
    if (!d->error[0])
        warn_of_quotes(c, &d->spec);
    if (line)
        return control_fail(c, E_INVALID, "%s%sline %u: %s", name, separator, line, d->error);
    if (d->error[0])
        return control_fail(c, E_INVALID, "%s%s%s", name, separator, d->error);
    return E_OK;
}

/* The title or the first word of the command, without its directory; else the image. */
static bool add_default_name(struct sched_draft *d, const struct sched_spec *source)
{
    char name[JOB_NAME_MAX + 1];
    const char *program = sched_item_next(source, SCHED_TITLE, NULL);
    if (!program)
        program = sched_item_next(source, SCHED_ARG, NULL);
    if (!program)
        program = sched_item_next(source, SCHED_IMAGE, NULL);
    const char *slash = strrchr(program, '/');
    if (slash)
        program = slash + 1;
    snprintf(name, sizeof name, "%.*s", (int)sched_name_span(program), program);
    return sched_draft_add(d, SCHED_NAME, name[strspn(name, "0123456789")] ? name : "job");
}

err_t time_resolve(struct control *c, const char *key, const char *text, uint32_t *unix_s_out)
{
    if (sched_read_begin(text, os_clock(CLOCK_ID_REALTIME_NS) / 1000000000, unix_s_out))
        return E_OK;
    return control_fail(c, E_INVALID, "invalid %s '%.70s': it is too far ahead", key, text);
}

static err_t add_options(struct control_submission *s, const struct sched_spec *source)
{
    err_t err = dependencies_resolve(s, source);
    for (const char *item = NULL; !err;) {
        item = sched_item_next(source, 0, item);
        if (!item)
            break;
        char tag = sched_item_tag(item);
        if (sched_tag_is_dependency(tag))
            continue;
        if (tag == SCHED_BEGIN)
            err = time_resolve(s->control, "begin", item, &s->draft.spec.begin_s);
        else if (tag == SCHED_END_BY)
            err = time_resolve(s->control, "deadline", item, &s->draft.spec.deadline_s);
        else if (tag == SCHED_STDIN || tag == SCHED_STDOUT || tag == SCHED_STDERR)
            err = stream_resolve(s, tag, item) ? E_OK : E_INVALID;
        else if (tag != SCHED_ARG && tag != SCHED_FILE && tag != SCHED_ENV_FILE && tag != SCHED_LIST &&
                 tag != SCHED_IMAGE && tag != SCHED_GIVEN_DIRECTORY && !sched_draft_add(&s->draft, tag, item))
            err = E_INVALID;
    }
    if (!err && !source->named && !s->updated_job && !add_default_name(&s->draft, source))
        err = E_INVALID;
    return err;
}

/* Differs between processes, and between the submissions of one process. */
static uint64_t new_token(const struct control_submission *s)
{
    const uint64_t spread = 0x9e3779b97f4a7c15ull;
    return os_clock(CLOCK_ID_REALTIME_NS) ^ (os_startup()->process_id * spread + (uintptr_t)s) * spread;
}

uint32_t control_format_level(const struct control *c)
{
    uint8_t rows[CLUSTER_VERSIONS_ROWS_MAX];
    uint32_t level, bytes;
    return cluster_versions(c->cluster, deadline_in(c, CALL_MS), &level, rows, sizeof rows, &bytes) ? 0 : level;
}

/* The caller starts the command of an interactive allocation, so its words are only shown. */
static err_t add_command(struct control_submission *s, const struct sched_draft *source)
{
    if (source->script)
        return inputs_add_script(s, source) ? E_OK : E_INVALID;
    if (!sched_item_next(&source->spec, SCHED_CALLER, NULL))
        return inputs_resolve(s, &source->spec);
    SCHED_EACH_ITEM(word, &source->spec, SCHED_ARG)
    {
        if (!sched_draft_add(&s->draft, SCHED_ARG, word))
            return E_INVALID;
    }
    return E_OK;
}

static const struct sched_spec *if_has_volumes(const struct sched_spec *spec)
{
    return spec && sched_item_next(spec, SCHED_VOLUME, NULL) ? spec : NULL;
}

/* A job keeps its mail options, since an admin may name a relay before it ends. */
static void warn_of_unsent_mail(const struct control_submission *s, const struct sched_draft *source)
{
    char prefix[CLUSTER_PREFIX_MAX + 1];
    uint32_t classes;
    if (!source->spec.mail_types)
        return;
    if (!control_has_mail_relay(s->control->cluster))
        control_warn(s->control, "warning: no mail is sent: " MAIL_NO_RELAY);
    else if (!sched_item_next(&s->draft.spec, SCHED_MAIL_USERS, NULL) &&
             !cluster_permissions(s->control->cluster, deadline_in(s->control, CALL_MS), &classes, prefix) &&
             cluster_user(classes) == OWNER_USER_ROLE)
        control_warn(s->control, "warning: no mail is sent: the user role has no address; give one with --mail-user");
}

/* `kept`: of a service that is updated, what the draft does not replace. */
static err_t resolve(struct control_submission *s, const struct sched_draft *source, const struct sched_spec *kept)
{
    struct sched_spec *spec = &s->draft.spec;
    control_draft_init(&s->draft);
    if (!sched_spec_fits(&source->spec, s->draft.error)) /* before any file or job is looked up */
        return E_INVALID;
    *spec = source->spec;
    spec->items = s->draft.items;
    spec->items_bytes = 0;
    spec->token = new_token(s);
    s->draft.given = source->given;
    s->with_volumes[0] = if_has_volumes(&source->spec);
    s->with_volumes[1] = source->drops_volumes ? NULL : if_has_volumes(kept);
    s->level = control_format_level(s->control);
    const bool keeps_command = kept && sched_item_next(kept, 0, sched_item_next(kept, 0, NULL)); /* more than a name */
    const bool keeps_image = keeps_command && !sched_draft_has(source, "image");
    const char *image = keeps_image ? sched_item_next(kept, SCHED_IMAGE, NULL) : NULL;
    if (image && !sched_draft_add(&s->draft, SCHED_IMAGE, image)) /* a new command is looked up in it */
        return E_INVALID;
    if (!keeps_image)
        TRY(image_add_to_job(s, &source->spec));
    if (!directory_resolve(s, &source->spec, kept))
        return E_INVALID;
    TRY(add_command(s, source));
    if (!environment_resolve(s, source))
        return E_INVALID;
    TRY(add_options(s, &source->spec));
    if (kept && !update_merge(s, source, kept))
        return E_INVALID;
    TRY(image_settings_apply(s, kept));
    if (!sched_draft_check(&s->draft))
        return E_INVALID;
    if (!inputs_add_paths(s))
        return E_INVALID;
    if (spec->mpi && !spec->allocation && getentropy(&spec->agents_secret, sizeof spec->agents_secret) != 0)
        return control_fail(s->control, E_IO, "no random number for the job's agents: %s", strerror(errno));
    warn_of_unsent_mail(s, source);
    warn_of_changes_on_nfs(s);
    if (s->level && sched_spec_level(spec) > s->level) /* a scheduler of the previous release may not know the option */
        return control_fail(
            s->control, E_CONFLICT,
            "an option of this job needs a newer format level; finish the upgrade with `upgrade finalize`");
    return sched_spec_fits(spec, s->draft.error) ? E_OK : E_INVALID;
}

static err_t make(struct control *c, const struct job_summary *updated, const struct sched_spec *kept,
                  const struct sched_draft *draft, const char *directory, struct control_submission **out)
{
    struct control_submission *s = calloc(1, sizeof *s);
    *out = NULL;
    if (!s)
        return control_fail(c, E_NO_MEMORY, "out of memory");
    s->control = c;
    s->updated_job = updated ? updated->row.id : 0;
    s->updated_version = updated ? updated->version : 0;
    s->base = realpath(directory, NULL);
    err_t err;
    if (s->base)
        err = resolve(s, draft, kept);
    else
        err = control_fail(c, E_IO, "%s: %s", directory, strerror(errno));
    if (err && s->draft.error[0])
        control_fail(c, err, "%s", s->draft.error);
    if (err)
        control_submission_free(s);
    else
        *out = s;
    return err;
}

err_t control_submission_make(struct control *c, const struct sched_draft *draft, const char *directory,
                              struct control_submission **out)
{
    return make(c, NULL, NULL, draft, directory, out);
}

static err_t make_update(struct control *c, const struct job_summary *job, const struct sched_draft *draft, bool merge,
                         const char *directory, struct control_submission **out)
{
    CONTROL_SPEC(old);
    char name[1 + sizeof job->row.name];
    *out = NULL;
    const bool is_service = job->row.restart == JOB_RESTART_ALWAYS;
    if (sched_draft_has(draft, "hold"))
        return control_fail(c, E_INVALID, "use `job hold` and `job release` to change whether a job is held");
    if (!is_service && merge && !draft->given && !draft->spec.items_bytes)
        return scheduler_refusal(c, job->row.name,
                                 "it is not a service; `job retry` runs the failed ranks of a job again");
    if (control_job_is_finished(&job->row))
        return scheduler_refusal(c, job->row.name, "the job has finished");
    if (merge) {
        err_t err = control_job_spec(c, job->row.id, &old);
        /* This conflicts with the job. The merged options would fail their check as a usage error. */
        if (!err && old.spec.movable && !draft->spec.movable && draft->spec.overlap == SCHED_OVERLAP_YES)
            return scheduler_refusal(c, job->row.name, "the tasks of a movable service cannot overlap");
        if (err)
            return err;
        return make(c, job, &old.spec, draft, directory, out);
    }
    /* All that it keeps is its name, and whether it is a service. */
    uint32_t bytes = (uint32_t)snprintf(name, sizeof name, "%c%s", SCHED_NAME, job->row.name) + 1;
    old.spec = (struct sched_spec){.count = 1,
                                   .restart = is_service ? JOB_RESTART_ALWAYS : JOB_RESTART_NEVER,
                                   .retries = SCHED_RETRIES_UNSET,
                                   .items = name,
                                   .items_bytes = bytes};
    return make(c, job, &old.spec, draft, directory, out);
}

const struct sched_spec *control_submission_spec(const struct control_submission *s)
{
    return &s->draft.spec;
}

void control_submission_free(struct control_submission *s)
{
    if (!s)
        return;
    for (uint32_t i = 0; i < s->input_count; i++) {
        if (s->inputs[i].is_temporary && s->inputs[i].path)
            unlink(s->inputs[i].path);
        free(s->inputs[i].path);
        free(s->inputs[i].name);
    }
    free(s->inputs);
    sched_draft_free(&s->draft);
    if (s->list_path[0])
        unlink(s->list_path);
    if (s->image_hold)
        os_handle_close(s->image_hold);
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
        err = scheduler_open(c, deadline_in(c, PATIENCE_MS));
        if (err)
            break;
        TRY(inputs_upload(s));
        if (s->input_count)
            locality_prefer(s);
        if (!deadline)
            deadline = deadline_in(c, PATIENCE_MS);
        uint32_t bytes;
        err = spec_send(link_of(c), &s->draft.spec, encoded, &bytes);
        if (err)
            continue;
        const uint64_t answer_by = deadline_in(c, bytes == sizeof(struct sched_staged) ? PATIENCE_MS / 2 : CALL_MS);
        *job_out = s->updated_job;
        if (s->updated_job)
            err = scheduler_update(c->scheduler, answer_by, s->updated_job, s->updated_version, encoded, bytes,
                                   c->cluster, refusal);
        else
            err = scheduler_submit(c->scheduler, answer_by, encoded, bytes, c->cluster, job_out, refusal);
    } while (scheduler_retries(c, err, deadline));
    if (scheduler_result(c, err) && deadline && !c->scheduler)
        return control_fail(c, E_UNKNOWN, "the job may have been %s; check `job list`: %s",
                            s->updated_job ? "updated" : "submitted", c->error);
    if (err)
        return err;
    return scheduler_refusal(c, s->updated_job ? "not updated" : "not submitted", refusal);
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

err_t control_job_update(struct control *c, struct job_summary *job, const struct sched_draft *draft, bool merge,
                         const char *directory)
{
    struct control_submission *s;
    uint64_t id;
    const bool is_counted_anew = job->row.restart != JOB_RESTART_ALWAYS && !job->ranks_begun;
    const bool scales = sched_draft_has(draft, "count") && !is_counted_anew;
    CONTROL_SPEC(old);
    err_t err = make_update(c, job, draft, merge, directory, &s);
    if (!err && scales) {
        err = control_job_spec(c, job->row.id, &old);
        if (!err)
            s->draft.spec.count = old.spec.count;
    }
    if (!err)
        err = control_submit(c, s, &id);
    control_submission_free(s);
    if (!err && scales)
        err = control_job_scale(c, &job->row, draft->spec.count);
    if (err)
        return err;
    return control_summary_refresh(c, job);
}
