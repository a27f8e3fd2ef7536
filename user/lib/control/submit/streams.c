/* The files of input, output and error. A relative name starts at the job's directory, or else at the submitter's. */
#include "../private.h"

#include <jobs/pattern.h>
#include <sched/container.h>

/* Follows the symbolic links in the longest beginning of the pattern that exists. False: the result does not fit. */
static bool follow_links(const char *pattern, char to[STORE_PATH_MAX])
{
    char head[STORE_PATH_MAX];
    strlcpy(head, pattern, sizeof head);
    char *real = strchr(head, '%') ? NULL : realpath(head, NULL);
    while (!real && strrchr(head, '/') > head) {
        *strrchr(head, '/') = 0;
        real = strchr(head, '%') ? NULL : realpath(head, NULL);
    }
    const bool fits = pattern_quote(real ? real : head, to, STORE_PATH_MAX) &&
                      strlcat(to, pattern + strlen(head), STORE_PATH_MAX) < STORE_PATH_MAX;
    free(real);
    return fits;
}

/* A link to shared storage may exist only on the submitter's node, so the job gets its target. */
static void resolve_output(struct control_submission *s, char path[STORE_PATH_MAX])
{
    char real[STORE_PATH_MAX];
    if (sched_path_is_under(path, "/dev") || path_is_shared(path) || path_is_in_volume(s, path))
        return;
    if (follow_links(path, real) && path_is_shared(real))
        strcpy(path, real);
    else
        control_warn(s->control, "warning: %s is in temporary storage on the task's node; use a path in " STORE_MOUNT,
                     path);
}

bool stream_resolve(struct control_submission *s, char tag, const char *pattern)
{
    char base[STORE_PATH_MAX], path[STORE_PATH_MAX];
    const char *directory = s->directory && s->directory[0] == '/' ? s->directory : s->base;
    if (!pattern_quote(directory, base, sizeof base) || !path_join(base, pattern, path, sizeof path))
        return sched_draft_fail(&s->draft, "%.70s: the path is too long", pattern);
    if (tag != SCHED_STDIN)
        resolve_output(s, path);
    return sched_draft_add(&s->draft, tag, path);
}
