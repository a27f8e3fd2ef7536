/* job protect: the setting that keeps a job of sbatch from starting again on the partial files of a lost attempt.
 * Such a job goes back exactly, to a checkpoint or to its start, or else it fails.
 *
 * It is off by default, because scripts written for release 0.4 may rely on finding those files. */
#include "settings.h"

#define PROTECTION_KEY ".shoal/protect-batch-jobs"

bool protection_applies(const struct sched_draft *draft, char interval[SETTING_BYTES])
{
    static const char *const own_options[] = {"rerun-lost", "restart", "movable", "checkpoint"};
    for (size_t i = 0; i < sizeof own_options / sizeof *own_options; i++)
        if (sched_draft_has(draft, own_options[i]))
            return false;
    return setting_read_local(PROTECTION_KEY, interval);
}

bool protection_add(struct sched_draft *draft)
{
    char interval[SETTING_BYTES];
    if (!protection_applies(draft, interval))
        return true;
    return sched_draft_option(draft, "rerun-lost", "no") && sched_draft_option(draft, "note", NOTE_PROTECTED "=yes") &&
           (draft->spec.allocation || sched_draft_option(draft, "checkpoint", interval));
}

static bool read_interval(const char *text, uint32_t *ms_out)
{
    struct sched_draft draft;
    sched_draft_init(&draft);
    if (strcmp(text, "no") != 0 && !sched_draft_option(&draft, "checkpoint", text))
        return fail("%s", draft.error), false;
    *ms_out = draft.spec.checkpoint_ms;
    return true;
}

int job_protect(const struct job_flags *flags, char **words)
{
    char interval[SETTING_BYTES];
    uint32_t ms;
    if (words[0] && !read_interval(words[0], &ms))
        return STATUS_USAGE;
    const int status = setting_exchange(PROTECTION_KEY, words[0], interval);
    if (status)
        return status;
    if (!read_interval(interval, &ms))
        return 1;
    if (flags->json)
        printf("{\"checkpoint_ms\":%u}\n", ms);
    else
        puts(interval);
    return 0;
}
