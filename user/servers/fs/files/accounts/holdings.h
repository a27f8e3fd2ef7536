/* Counts what each user holds of this server's limited resources, and applies the rule of <base/shares.h> to them.
 * What several users have in common, such as the mapping of a file, counts for the one who asked first. None of these
 * functions blocks. */
#pragma once

#include "host.h"

enum resource {
    RESOURCE_LOCKS, /* requests in the cluster's lock table */
    RESOURCE_LOCK_WAITERS,
    RESOURCE_PARKED_CALLS,
    RESOURCE_OPEN_FILES,
    RESOURCE_SHARED_MAPS,
    RESOURCE_LENT_MAPS,
    RESOURCE_COPIES,
    RESOURCE_COPIED_BYTES,
    RESOURCE_BUFFERED_BYTES, /* nobody is refused it; see files/contents/batch.c */
    RESOURCES
};

struct holding {
    uint32_t user;
    enum resource resource;
    uint64_t amount; /* 0: nothing is held */
};

uint64_t holding_room(struct fs *fs, uint32_t user, enum resource resource, uint64_t capacity); /* how much more fits */
void holding_add(struct fs *fs, struct holding wanted); /* whether it fits or not */
/* Both report a refusal. Only the second one counts the holding. */
bool holding_fits(struct fs *fs, struct holding wanted, uint64_t capacity);
bool holding_begin(struct fs *fs, struct holding wanted, uint64_t capacity);
void holding_end(struct fs *fs, struct holding held);
