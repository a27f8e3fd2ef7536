#include "inherited.h"

#include <errno.h>
#include <sched/container.h>
#include <shoal/net_mounts.h>
#include <sys/resource.h>
#include <unistd.h>

#include "../slurm/slurm.h"

#define LIMIT_PREFIX       "SLURM_RLIMIT_"
#define SOCKETS_VARIABLE   "SLURM_SUBMIT_SOCKETS"   /* names, each followed by a comma */
#define ARGUMENTS_VARIABLE "SLURM_STORED_ARGUMENTS" /* LENGTH:TEXT for each */

/* ---- the umask ---- */

mode_t inherited_own_umask(void)
{
    const mode_t mask = umask(0777);
    umask(mask);
    return mask;
}

bool inherited_read_umask(const char *text, mode_t *mask_out)
{
    if (!text || !text[0] || text[strspn(text, "01234567")] || strtoul(text, NULL, 8) > 0777)
        return false;
    *mask_out = (mode_t)strtoul(text, NULL, 8);
    return true;
}

bool inherited_add_umask(struct sched_draft *draft, mode_t mask)
{
    return mask == UMASK_DEFAULT || spec_has_umask(&draft->spec) ||
           sched_draft_add(draft, SCHED_ENV, brief_text(UMASK_VARIABLE "=%04o", (unsigned)mask));
}

void inherited_apply_umask(void)
{
    mode_t mask;
    if (inherited_read_umask(getenv(UMASK_VARIABLE), &mask))
        umask(mask);
    unsetenv(UMASK_VARIABLE);
}

/* ---- limits ---- */

static const struct limit {
    const char *name;
    int resource;
} limits[] = {{"AS", RLIMIT_AS},
              {"CORE", RLIMIT_CORE},
              {"CPU", RLIMIT_CPU},
              {"DATA", RLIMIT_DATA},
              {"FSIZE", RLIMIT_FSIZE},
              {"MEMLOCK", RLIMIT_MEMLOCK},
              {"NOFILE", RLIMIT_NOFILE},
              {"NPROC", RLIMIT_NPROC},
              {"RSS", RLIMIT_RSS},
              {"STACK", RLIMIT_STACK},
              {NULL, 0}};

bool inherited_store_limit(const char *name)
{
    bool is_known = false;
    for (const struct limit *limit = limits; limit->name; limit++) {
        struct rlimit own;
        if ((name && strcasecmp(name, limit->name) != 0) || getrlimit(limit->resource, &own) != 0)
            continue;
        set_variable(brief_text(LIMIT_PREFIX "%s", limit->name), "%llu", (unsigned long long)own.rlim_cur);
        is_known = true;
    }
    return is_known;
}

void inherited_apply_limits(void)
{
    for (const struct limit *limit = limits; limit->name; limit++) {
        const char *variable = brief_text(LIMIT_PREFIX "%s", limit->name), *text = getenv(variable);
        struct rlimit own;
        uint64_t soft;
        if (text && cli_read_number(text, &soft) && getrlimit(limit->resource, &own) == 0 && soft != own.rlim_cur &&
            setrlimit(limit->resource, &(struct rlimit){soft, own.rlim_max}) != 0)
            fail("warning: the submitter's %s limit is above the hard limit here", limit->name);
        unsetenv(variable);
    }
}

/* ---- sockets ---- */

/* The path may be the first of several fields, as in TMUX. */
static const char *path_in(const char *value)
{
    return brief_text("%.*s", (int)strcspn(value, ","), value);
}

static bool names_local_socket(const char *value)
{
    struct stat status;
    return value[0] == '/' && !sched_path_is_shared(value) && !shoal_net_is_site_path(value) &&
           lstat(path_in(value), &status) == 0 && S_ISSOCK(status.st_mode);
}

void inherited_store_sockets(bool (*is_kept)(const char *name))
{
    const char *names = "";
    for (char **variable = environ; *variable; variable++) {
        const size_t length = strcspn(*variable, "=,");
        if ((*variable)[length] != '=' || !names_local_socket(*variable + length + 1))
            continue;
        const char *name = text_of("%.*s", (int)length, *variable);
        if (!is_kept(name))
            names = text_of("%s%s,", names, name);
    }
    if (names[0])
        set_variable(SOCKETS_VARIABLE, "%s", names);
}

void inherited_drop_sockets(void)
{
    const char *names = getenv(SOCKETS_VARIABLE);
    for (char **name = names ? split_list(names, ",") : NULL; name && *name; name++) {
        const char *path = path_in(getenv(*name) ? getenv(*name) : ""), *slash = strrchr(path, '/');
        if (slash && access(brief_text("%.*s/", (int)(slash - path), path), F_OK) != 0 && errno == ENOENT)
            unsetenv(*name);
    }
    unsetenv(SOCKETS_VARIABLE);
}

/* ---- arguments ---- */

void inherited_store_arguments(char *const *arguments)
{
    FILE *out = collect_begin();
    for (; *arguments; arguments++)
        fprintf(out, "%zu:%s", strlen(*arguments), *arguments);
    set_variable(ARGUMENTS_VARIABLE, "%s", collect_end(out));
}

char **inherited_arguments(char **words)
{
    char *at = getenv(ARGUMENTS_VARIABLE);
    size_t count = 0;
    if (!at)
        return words;
    while (words[count])
        count++;
    char **all = resize(NULL, (count + strlen(at) + 1) * sizeof *all);
    memcpy(all, words, count * sizeof *all);
    while (*at) {
        const size_t length = strtoul(at, &at, 10);
        if (*at++ != ':' || strnlen(at, length) != length)
            exit(fail("the value of " ARGUMENTS_VARIABLE " is invalid"));
        all[count++] = text_of("%.*s", (int)length, at);
        at += length;
    }
    all[count] = NULL;
    unsetenv(ARGUMENTS_VARIABLE);
    return all;
}
