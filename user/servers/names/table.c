#include "table.h"

#include <base/assert.h>
#include <os/log.h>
#include <os/memory.h>

void *table_init(struct table *t, size_t entry_bytes, uint32_t count, uint32_t rationed,
                 bool (*is_used)(uint32_t index))
{
    void *entries, *freed, *holders;
    if (os_pages((count + rationed) * entry_bytes, &entries) || os_pages(count * sizeof *t->freed, &freed) ||
        os_pages(rationed * sizeof *t->ration.holders, &holders))
        os_panic("names: no memory for a table");
    *t = (struct table){.ration = {count, rationed, holders, is_used}, .freed = freed};
    return entries;
}

bool table_take(struct table *t, uint32_t *index_out)
{
    if (t->freed_count) {
        *index_out = t->freed[--t->freed_count];
        return true;
    }
    uint32_t index = t->end < t->ration.first ? t->end : t->ration.first;
    while (index < t->end && t->ration.is_used(index))
        index++;
    if (!ration_grants(&t->ration, index))
        return false;
    t->end += index == t->end;
    *index_out = index;
    return true;
}

void table_give(struct table *t, uint32_t index)
{
    ASSERT(index < t->end && t->freed_count < t->end);
    if (index < t->ration.first)
        t->freed[t->freed_count++] = index;
}
