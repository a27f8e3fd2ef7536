/* job update: combines the options that were given with those that the job has. */
#include "../private.h"

#include <control/queue.h>
#include <sched/container.h>
#include <sched/ranks.h>

/* The options that single ranks can have. */
static const char *const rank_keys[JOB_RANK_SETTINGS] = {
    [JOB_RANK_BEGIN] = "begin", [JOB_RANK_TIMEOUT] = "timeout", [JOB_RANK_MEMORY] = "mem"};

static bool gives(const struct sched_draft *changes, enum job_rank_setting setting)
{
    return rank_keys[setting] && sched_draft_has(changes, rank_keys[setting]);
}

static bool has_command(const struct sched_spec *spec)
{
    return sched_item_next(spec, SCHED_ARG, NULL) || sched_item_next(spec, SCHED_FILE_ARG, NULL);
}

static bool replaces(const char *item, const char *old)
{
    switch (sched_item_tag(old)) {
    case SCHED_VOLUME:
        return sched_volumes_share_target(item, old);
    case SCHED_ENV:
    case SCHED_NOTE:
        return strncmp(item, old, strcspn(old, "=") + 1) == 0;
    default:
        return true;
    }
}

/* Inputs, variables, volumes and notes are replaced one by one, the command and the dependencies as a whole, and any
 * other list if one of its kind is given. */
static bool is_replaced(const struct control_submission *s, const struct sched_spec *given, const char *old)
{
    char tag = sched_item_tag(old);
    if (tag == SCHED_IMAGE) /* it was chosen before the command */
        return true;
    if (tag == SCHED_ARG || tag == SCHED_FILE_ARG)
        return has_command(given);
    if (tag == SCHED_FILE || tag == SCHED_PATH)
        return inputs_find_copy(s, tag == SCHED_FILE ? old + SCHED_HASH_CHARS : strrchr(old, '/') + 1);
    SCHED_EACH_ITEM(item, given, tag)
    {
        if (replaces(item, old))
            return true;
    }
    return false;
}

bool update_merge(struct control_submission *s, const struct sched_draft *changes, const struct sched_spec *old)
{
    struct sched_draft *d = &s->draft;
    const bool has_dependencies = sched_spec_has_dependency(&changes->spec);
    const struct sched_spec given = d->spec;
#define KEEP_UNLESS_GIVEN(key, member) d->spec.member = sched_draft_has(changes, key) ? given.member : old->member
    KEEP_UNLESS_GIVEN("mem", memory_bytes);
    KEEP_UNLESS_GIVEN("scratch", scratch_mib);
    KEEP_UNLESS_GIVEN("cpu", millicores);
    KEEP_UNLESS_GIVEN("timeout", timeout_ms);
    KEEP_UNLESS_GIVEN("restart", restart);
    KEEP_UNLESS_GIVEN("retries", retries);
    KEEP_UNLESS_GIVEN("priority", priority);
    KEEP_UNLESS_GIVEN("placement", pack);
    KEEP_UNLESS_GIVEN("per-node", per_node);
#define KEEP_UNLESS_SET(key, member, level) d->spec.member = given.member ? given.member : old->member;
    SCHED_NUMBERS(KEEP_UNLESS_SET)
    KEEP_UNLESS_GIVEN("begin", begin_s); /* these can be given as 0 */
    KEEP_UNLESS_GIVEN("deadline", deadline_s);
    KEEP_UNLESS_GIVEN("deadline", missed_deadline_s);
    KEEP_UNLESS_GIVEN("min-timeout", min_timeout_s);
    KEEP_UNLESS_GIVEN("nodes", min_nodes);
    KEEP_UNLESS_GIVEN("nodes", max_nodes);
    KEEP_UNLESS_GIVEN("nice", nice);
    KEEP_UNLESS_GIVEN("max-running", max_running);
    KEEP_UNLESS_GIVEN("singleton", singleton);
    KEEP_UNLESS_GIVEN("warn", warn_target);
    KEEP_UNLESS_GIVEN("undo", undo);
    KEEP_UNLESS_GIVEN("append", append);
    KEEP_UNLESS_GIVEN("exclusive", exclusive);
    KEEP_UNLESS_GIVEN("rerun-lost", rerun_lost);
    KEEP_UNLESS_GIVEN("mail-type", mail_types);
    if (given.count == 1 && !sched_draft_has(changes, "nodes") && !sched_draft_has(changes, "count") &&
        !sched_draft_has(changes, "each"))
        d->spec.count = old->count;
    if (has_dependencies || sched_draft_has(changes, "after-either"))
        d->spec.after_either = given.after_either;
    d->spec.preferred = old->preferred;
    SCHED_EACH_ITEM(item, old, 0)
    {
        const char tag = sched_item_tag(item);
        const bool is_kept =
            sched_tag_is_dependency(tag) || tag == SCHED_KNOWN ? !has_dependencies : !is_replaced(s, &given, item);
        if (tag == SCHED_RANKS && gives(changes, sched_ranks_setting(item)))
            continue;
        if ((tag == SCHED_VOLUME && changes->drops_volumes) || (tag == SCHED_PORT && sched_draft_has(changes, "port")))
            continue;
        if (tag == SCHED_LICENSES && sched_draft_has(changes, "licenses"))
            continue;
        if (is_kept && !sched_draft_add(d, tag, item))
            return false;
    }
    return true;
}

err_t control_ranks_update(struct control *c, struct job_summary *job, const char *ranks,
                           const struct sched_draft *changes)
{
    const char *begin = sched_item_next(&changes->spec, SCHED_BEGIN, NULL);
    uint32_t which = 0, begin_s = 0;
    for (enum job_rank_setting setting = 0; setting < JOB_RANK_SETTINGS; setting++)
        which |= (uint32_t)gives(changes, setting) << setting;
    const int given =
        __builtin_popcountll((uint64_t)changes->given) + __builtin_popcountll((uint64_t)(changes->given >> 64));
    if (given != __builtin_popcount(which) || has_command(&changes->spec))
        return control_fail(c, E_INVALID, "only begin, timeout and mem can change for single ranks");
    err_t err = E_OK;
    if (begin)
        err = time_resolve(c, "begin", begin, &begin_s);
    const uint64_t values[JOB_RANK_SETTINGS] = {[JOB_RANK_BEGIN] = begin_s,
                                                [JOB_RANK_TIMEOUT] = changes->spec.timeout_ms,
                                                [JOB_RANK_MEMORY] = changes->spec.memory_bytes};
    if (err)
        return err;
    return ranks_set_several(c, job, ranks, which, values);
}
