#include "table.h"

#include "holders.h"

#include <base/assert.h>
#include <base/compare.h>
#include <os/log.h>
#include <os/memory.h>
#include <os/shares.h>

void *table_init(struct table *t, const char *resource, size_t entry_bytes, uint32_t count, uint32_t rationed,
                 bool (*is_used)(uint32_t index))
{
    void *entries, *freed, *sessions, *holders, *held;
    if (os_pages((count + rationed) * entry_bytes, &entries) || os_pages(count * sizeof *t->freed, &freed) ||
        os_pages(rationed * sizeof *t->ration.holders, &sessions) || os_pages(count * sizeof *t->holders, &holders) ||
        os_pages(HOLDERS * sizeof *t->held, &held))
        os_panic("names: no memory for a table");
    *t = (struct table){resource, .ration = {count, rationed, sessions, is_used}, .freed = freed, .holders = holders,
                        .held = held};
    return entries;
}

static bool take_rationed(struct table *t, uint32_t *index_out)
{
    uint32_t place = 0;
    while (place < t->rationed_end && t->ration.is_used(t->ration.first + place))
        place++;
    *index_out = t->ration.first + place;
    if (!ration_grants(&t->ration, *index_out))
        return false;
    t->rationed_end = larger(t->rationed_end, place + 1);
    return true;
}

bool table_take(struct table *t, uint32_t user, uint32_t *index_out)
{
    const uint32_t holder = holder_index(user);
    const struct share_use use = {t->ration.first, t->fresh - t->freed_count, t->held[holder]};
    if (!os_share_grants(user, use, 1, t->resource))
        return take_rationed(t, index_out);
    *index_out = t->freed_count ? t->freed[--t->freed_count] : t->fresh++;
    t->holders[*index_out] = (uint16_t)holder;
    t->held[holder]++;
    return true;
}

void table_give(struct table *t, uint32_t index)
{
    ASSERT(index < table_end(t));
    if (index >= t->ration.first)
        return;
    ASSERT(t->freed_count < t->fresh && t->held[t->holders[index]]);
    t->held[t->holders[index]]--;
    t->freed[t->freed_count++] = index;
}
