/* The variables of inherit-env and env-file. They travel as an input, so they take no space in the cluster's tables. */
#include "../private.h"

#include <base/saved_text.h>
#include <errno.h>

#define INPUT_NAME      ".environment"
#define ENVIRONMENT_MAX (96u << 10) /* a process takes 124 KiB with its arguments */

/* These describe the submitter's own process or task. */
static bool stays_behind(const char *variable)
{
    static const char *const prefixes[] = {
        "SHOAL_", "PMI_", "PMIX_SERVER_URI", "PMIX_NAMESPACE=", "PMIX_RANK=", "OMPI_MCA_schizo=", "PWD="};
    for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++)
        if (strncmp(variable, prefixes[i], strlen(prefixes[i])) == 0)
            return true;
    return variable[0] == '=' || !strchr(variable, '=');
}

/* A file with zero bytes has one after each variable, as from `env -0`. Otherwise each line has one. */
static void copy_variables(struct sched_draft *d, const char *path, const char *text, size_t bytes, FILE *out)
{
    const char separator = memchr(text, 0, bytes) ? 0 : '\n', *end = text + bytes;
    uint32_t line = 1;
    for (const char *at = text + saved_utf8_mark(text, bytes), *next; at < end && !d->error[0]; at = next + 1, line++) {
        next = memchr(at, separator, (size_t)(end - at));
        if (!next)
            next = end;
        const size_t length = (size_t)(next - at) - (separator && next > at && next[-1] == '\r');
        char *variable = length && at[0] != '#' ? strndup(at, length) : NULL;
        if (variable && (variable[0] == '=' || variable[strcspn(variable, "= \t")] != '='))
            sched_draft_fail(d, "%s: line %u: expected NAME=VALUE", path, line);
        else if (variable && !stays_behind(variable))
            fwrite(variable, 1, length + 1, out);
        else if (!variable && length && at[0] != '#')
            sched_draft_fail(d, "out of memory");
        free(variable);
    }
}

static void copy_file(struct control_submission *s, const char *path, FILE *out)
{
    char full[STORE_PATH_MAX];
    char *text = malloc(ENVIRONMENT_MAX + 1);
    errno = ENAMETOOLONG;
    FILE *file = text && path_join(s->base, path, full, sizeof full) ? fopen(full, "r") : NULL;
    const size_t bytes = file ? fread(text, 1, ENVIRONMENT_MAX + 1, file) : 0;
    if (!file || ferror(file))
        sched_draft_fail(&s->draft, "%s: %s", path, strerror(text ? errno : ENOMEM));
    else if (bytes > ENVIRONMENT_MAX)
        sched_draft_fail(&s->draft, "%s: a job's environment has at most %u KiB", path, ENVIRONMENT_MAX >> 10);
    else if (saved_is_utf16(text, bytes))
        sched_draft_fail(&s->draft, "%s: the file is UTF-16; save it as UTF-8", path);
    else
        copy_variables(&s->draft, path, text, bytes, out);
    if (file)
        fclose(file);
    free(text);
}

bool environment_resolve(struct control_submission *s, const struct sched_draft *source)
{
    const char *path = sched_item_next(&source->spec, SCHED_ENV_FILE, NULL);
    char *const *inherited = source->inherits_env ? s->control->environment : NULL;
    char *text = NULL;
    size_t bytes = 0;
    if (source->inherits_env && !inherited)
        return sched_draft_fail(&s->draft, "there is no environment to inherit here; use env or env-file");
    if (!path && !inherited)
        return true;
    FILE *out = open_memstream(&text, &bytes);
    if (!out)
        return sched_draft_fail(&s->draft, "out of memory");
    for (; inherited && *inherited; inherited++)
        if (!stays_behind(*inherited))
            fwrite(*inherited, 1, strlen(*inherited) + 1, out);
    if (path)
        copy_file(s, path, out);
    const bool has_failed = ferror(out);
    if (fclose(out) != 0 || has_failed)
        sched_draft_fail(&s->draft, "out of memory");
    else if (bytes > ENVIRONMENT_MAX)
        sched_draft_fail(&s->draft, "the environment has %u bytes; a job's has at most %u KiB", (uint32_t)bytes,
                         ENVIRONMENT_MAX >> 10);
    if (!s->draft.error[0] && inputs_add_text(s, INPUT_NAME, text, bytes))
        sched_draft_add(&s->draft, SCHED_ENV_FILE, INPUT_NAME);
    free(text);
    return !s->draft.error[0];
}
