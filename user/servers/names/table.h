/* Which entries of a table are free. Its size follows from the node's memory, and its last entries are rationed. */
#pragma once

#include <os/ration.h>

struct table {
    struct ration ration;
    uint32_t end; /* entries from here on were never used */
    uint32_t freed_count;
    uint32_t *freed; /* a stack of the free entries below `end` that are not rationed */
};

/* Returns the zeroed entries, which take memory when they are first used. */
void *table_init(struct table *t, size_t entry_bytes, uint32_t count, uint32_t rationed,
                 bool (*is_used)(uint32_t index));
/* False: the caller may have no more. */
bool table_take(struct table *t, uint32_t *index_out);
void table_give(struct table *t, uint32_t index);
