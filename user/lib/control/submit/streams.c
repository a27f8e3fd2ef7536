/* The files of input, output and error. A relative name starts at the job's directory, or else at the submitter's. */
#include "../private.h"

#include <jobs/pattern.h>

static void warn_if_temporary(struct control_submission *s, const char *path)
{
    if (strncmp(path, "/dev/", strlen("/dev/")) != 0 && !path_is_shared(path))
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
        warn_if_temporary(s, path);
    return sched_draft_add(&s->draft, tag, path);
}
