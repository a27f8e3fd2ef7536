/* Which entries of a table are free. Its size follows from the node's memory, and each account has a share of it.
 * Whoever gets none of those entries can get a few rationed ones, which follow them. So a user whose program leaks can
 * still log in and end it. */
#pragma once

#include <os/ration.h>

struct table {
    const char *resource; /* for the event */
    struct ration ration;
    uint32_t fresh;        /* entries from here to the rationed ones were never used */
    uint32_t rationed_end; /* as many rationed ones were ever used */
    uint32_t freed_count;
    uint32_t *freed;   /* a stack of the free entries below `fresh` */
    uint16_t *holders; /* of each used entry that is not rationed; see holders.h */
    uint32_t *held;    /* by each holder */
};

/* Returns the zeroed entries, which take memory when they are first used. */
void *table_init(struct table *t, const char *resource, size_t entry_bytes, uint32_t count, uint32_t rationed,
                 bool (*is_used)(uint32_t index));
/* False: the caller may have no more. */
bool table_take(struct table *t, uint32_t user, uint32_t *index_out);
void table_give(struct table *t, uint32_t index);

/* Entries from here on were never used. */
static inline uint32_t table_end(const struct table *t)
{
    return t->rationed_end ? t->ration.first + t->rationed_end : t->fresh;
}
