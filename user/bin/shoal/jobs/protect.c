/* job protect: the setting that gives the jobs of sbatch checkpoints, so that long ones survive a loss too.
 * It covers jobs on several nodes only with --several-nodes, because those then get other addresses. */
#include "settings.h"

#include <control/queue.h>

#define PROTECTION_KEY ".shoal/protect-batch-jobs"
#define SEVERAL_NODES  " --several-nodes" /* follows the interval in the key */

static void split_setting(struct protection *p)
{
    char *option = strstr(p->interval, SEVERAL_NODES);
    p->covers_several_nodes = option != NULL;
    if (option)
        *option = 0;
}

bool protection_applies(const struct sched_draft *draft, struct protection *p)
{
    static const char *const own_options[] = {"rerun-lost", "restart", "movable", "checkpoint"};
    for (size_t i = 0; i < sizeof own_options / sizeof *own_options; i++)
        if (sched_draft_has(draft, own_options[i]))
            return false;
    if (!setting_read_local(PROTECTION_KEY, p->interval))
        return false;
    split_setting(p);
    return true;
}

bool protection_add(struct sched_draft *draft, bool *is_too_large_out)
{
    const struct sched_spec *spec = &draft->spec;
    struct protection p;
    *is_too_large_out = false;
    if (!protection_applies(draft, &p))
        return true;
    const bool is_covered = !spec->allocation || p.covers_several_nodes;
    *is_too_large_out = spec->allocation && is_covered && (spec->count > SCHED_MEMBERS_MAX || spec->max_nodes);
    return !is_covered || *is_too_large_out || sched_draft_option(draft, "checkpoint", p.interval);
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

/* Returns an exit status. */
static int change_setting(const char *interval, bool covers_several_nodes, struct protection *p)
{
    uint32_t ms = 0;
    if (interval && !read_interval(interval, &ms))
        return STATUS_USAGE;
    if (!covers_several_nodes)
        return setting_exchange(PROTECTION_KEY, interval, p->interval);
    if (!ms)
        return fail("--several-nodes needs an interval, such as 10m"), STATUS_USAGE;
    char setting[SETTING_BYTES];
    if (snprintf(setting, sizeof setting, "%s" SEVERAL_NODES, interval) >= (int)sizeof setting)
        return fail("the interval '%s' has too many digits", interval), STATUS_USAGE;
    return setting_exchange(PROTECTION_KEY, setting, p->interval);
}

int job_protect(const struct job_flags *flags, char **words)
{
    struct protection p;
    uint32_t ms;
    const int status = change_setting(words[0], flags->several_nodes, &p);
    if (status)
        return status;
    split_setting(&p);
    if (!read_interval(p.interval, &ms))
        return 1;
    if (flags->json)
        printf("{\"checkpoint_ms\":%u%s}\n", ms, p.covers_several_nodes ? ",\"several_nodes\":true" : "");
    else
        printf("%s%s\n", p.interval, p.covers_several_nodes ? SEVERAL_NODES : "");
    return 0;
}
