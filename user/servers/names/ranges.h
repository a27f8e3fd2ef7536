/* The table of byte-range locks, with the splitting and merging that POSIX specifies. Pure. */
#pragma once

#include <abi/file.h>

#define RANGES_MAX 4096u

struct range_lock {
    uint64_t inode;
    uint64_t owner; /* a process, or FILE_LOCK_FLOCK: then the open file owns it */
    uint64_t first, last;
    uint32_t file; /* the open file through which it was taken */
    uint32_t type; /* enum file_lock_type */
};

struct ranges {
    uint32_t count;
    struct range_lock held[RANGES_MAX];
};

/* Another owner's lock that excludes `wanted`, or NULL. */
const struct range_lock *ranges_conflict(const struct ranges *table, const struct range_lock *wanted);
/* Replaces what the owner holds in the range. After E_AGAIN (a conflict) or E_FULL nothing has changed. */
err_t ranges_set(struct ranges *table, struct range_lock wanted);
void ranges_close_file(struct ranges *table, uint32_t file);
