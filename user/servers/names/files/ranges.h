/* The table of byte-range locks. Pure. */
#pragma once

#include <vfs/locks.h>

struct range_lock {
    uint64_t inode; /* any number that stands for the file while it is open */
    struct vfs_lock lock;
    uint32_t user; /* whose share it counts for */
};

struct ranges {
    uint32_t count, capacity;
    struct range_lock *held;
};

/* Another owner's lock that excludes `wanted`, or NULL. */
const struct range_lock *ranges_conflict(const struct ranges *table, const struct range_lock *wanted);
/* Replaces what the owner holds in the range. After E_AGAIN (a conflict) or E_FULL (the user's share is used up)
 * nothing has changed. */
err_t ranges_set(struct ranges *table, struct range_lock wanted);
void ranges_close_file(struct ranges *table, uint32_t file);
