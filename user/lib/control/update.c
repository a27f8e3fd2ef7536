/* job update: combines the options that were given with those that the service has. */
#include "private.h"

static bool has_command(const struct sched_spec *spec)
{
    return sched_item_next(spec, SCHED_ARG, NULL) || sched_item_next(spec, SCHED_FILE_ARG, NULL);
}

/* Inputs and variables are replaced one by one, the command as a whole, and any other list if one of its kind is given.
 */
static bool is_replaced(const struct sched_spec *given, const char *old)
{
    char tag = sched_item_tag(old);
    if (tag == SCHED_IMAGE) /* it was chosen before the command */
        return true;
    if (tag == SCHED_ARG || tag == SCHED_FILE_ARG)
        return has_command(given);
    SCHED_EACH_ITEM(item, given, tag == SCHED_PATH ? SCHED_FILE : tag)
    {
        if (tag == SCHED_FILE   ? strcmp(item + SCHED_HASH_CHARS, old + SCHED_HASH_CHARS) == 0
            : tag == SCHED_PATH ? strcmp(item + SCHED_HASH_CHARS, strrchr(old, '/') + 1) == 0
            : tag == SCHED_ENV  ? strncmp(item, old, strcspn(old, "=") + 1) == 0
                                : true)
            return true;
    }
    return false;
}

bool update_merge(struct sched_draft *d, const struct sched_draft *changes, const struct sched_spec *old)
{
    const struct sched_spec given = d->spec;
#define KEEP_UNLESS_GIVEN(key, member) d->spec.member = sched_draft_has(changes, key) ? given.member : old->member
    KEEP_UNLESS_GIVEN("mem", memory_bytes);
    KEEP_UNLESS_GIVEN("cpu", millicores);
    KEEP_UNLESS_GIVEN("timeout", timeout_ms);
    KEEP_UNLESS_GIVEN("restart", restart);
    KEEP_UNLESS_GIVEN("retries", retries);
    KEEP_UNLESS_GIVEN("priority", priority);
    KEEP_UNLESS_GIVEN("placement", pack);
    KEEP_UNLESS_GIVEN("per-node", per_node);
    KEEP_UNLESS_GIVEN("grace", grace_ms);
    KEEP_UNLESS_GIVEN("health-wait", health_wait_ms);
    KEEP_UNLESS_GIVEN("overlap", overlap);
    SCHED_EACH_ITEM(item, old, 0)
    {
        if (!is_replaced(&given, item) && !sched_draft_add(d, sched_item_tag(item), item))
            return false;
    }
    return true;
}
