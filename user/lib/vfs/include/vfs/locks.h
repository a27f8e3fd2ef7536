/* The rules of record locks and flock, for the locks of one file. A server only stores them. Pure. */
#pragma once

#include <vfs/vfs.h>

struct vfs_lock {
    uint64_t server; /* owners at different servers are different */
    uint64_t owner;  /* a process, FILE_LOCK_FLOCK or FILE_LOCK_OPEN_FILE */
    uint64_t file;   /* the open file through which it was taken */
    uint64_t first, last;
    uint32_t type; /* enum file_lock_type */
};

bool vfs_lock_excludes(const struct vfs_lock *held, const struct vfs_lock *wanted);
/* Returns how many parts of `held` stay when `wanted` is set. If the two merge, `wanted` grows. */
uint32_t vfs_lock_carve(const struct vfs_lock *held, struct vfs_lock *wanted, struct vfs_lock parts_out[2]);

/* The lock for which the owner of a lock waits, or NULL. */
typedef const struct vfs_lock *vfs_blocker_of(const struct vfs_lock *owner);
/* Whether the owner of `wanted` would wait for itself. `blocker` is the lock in its way, or NULL. */
bool vfs_lock_would_deadlock(const struct vfs_lock *wanted, const struct vfs_lock *blocker, vfs_blocker_of *blocker_of);
