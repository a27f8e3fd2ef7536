/* The directory in which a job's tasks start. Without one, the runner decides. */
#include "../private.h"

#include <errno.h>
#include <sys/stat.h>

static const char *given_in(const struct sched_spec *spec)
{
    return spec ? sched_item_next(spec, SCHED_GIVEN_DIRECTORY, NULL) : NULL;
}

/* Only /data and the mounts are the same on every node, and a job that it waits for may still create the directory. */
static bool check(struct control_submission *s, const struct sched_spec *source, const char *path)
{
    struct stat status;
    if (!path_is_shared(path) || sched_spec_has_dependency(source))
        return true;
    const bool exists = stat(path, &status) == 0;
    return (exists && S_ISDIR(status.st_mode)) ||
           sched_draft_fail(&s->draft, "directory %s: %s", path, strerror(exists ? ENOTDIR : errno));
}

/* It becomes $PWD, which has no such parts. Other paths keep their links, so that each start follows them anew. */
static void resolve_dots(char path[STORE_PATH_MAX])
{
    bool has_dots = false;
    for (const char *at = path;; at += 2) {
        at = strstr(at, "/.");
        if (!at)
            break;
        const char *end = at + 2 + (at[2] == '.');
        has_dots |= *end == '/' || !*end;
    }
    char *real = has_dots ? realpath(path, NULL) : NULL;
    if (real && strlen(real) < STORE_PATH_MAX)
        memcpy(path, real, strlen(real) + 1);
    free(real);
}

static bool add_given(struct control_submission *s, const struct sched_spec *source, const char *given)
{
    char path[STORE_PATH_MAX];
    if (strcmp(given, SCHED_SCRATCH) == 0)
        return sched_draft_add(&s->draft, SCHED_GIVEN_DIRECTORY, given);
    if (!path_join(s->base, given, path, sizeof path))
        return sched_draft_fail(&s->draft, "directory %.70s: %s", given, strerror(ENAMETOOLONG));
    resolve_dots(path);
    return check(s, source, path) && sched_draft_add(&s->draft, SCHED_GIVEN_DIRECTORY, path);
}

bool directory_resolve(struct control_submission *s, const struct sched_spec *source, const struct sched_spec *kept)
{
    if (given_in(source) && !add_given(s, source, given_in(source)))
        return false;
    s->directory = given_in(source) ? given_in(&s->draft.spec) : given_in(kept);
    const bool keeps_directory = s->updated_job && !sched_item_next(source, SCHED_ARG, NULL);
    if (s->directory || keeps_directory || !path_is_shared(s->base))
        return true;
    s->directory = s->base;
    return sched_draft_add(&s->draft, SCHED_DIRECTORY, s->base);
}
