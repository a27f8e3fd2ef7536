/* Conflicts, splitting and merging of locks. An owner's locks never overlap, and those of one type never touch. */
#include <vfs/locks.h>

static bool same_owner(const struct vfs_lock *a, const struct vfs_lock *b)
{
    return a->server == b->server && a->owner == b->owner && (!vfs_lock_is_open_files(a->owner) || a->file == b->file);
}

static bool overlap(const struct vfs_lock *a, const struct vfs_lock *b)
{
    return a->first <= b->last && b->first <= a->last;
}

static bool directly_before(const struct vfs_lock *a, const struct vfs_lock *b)
{
    return b->first > 0 && a->last == b->first - 1;
}

bool vfs_lock_excludes(const struct vfs_lock *held, const struct vfs_lock *wanted)
{
    if (wanted->type == FILE_UNLOCKED || (held->owner == FILE_LOCK_FLOCK) != (wanted->owner == FILE_LOCK_FLOCK))
        return false;
    return !same_owner(held, wanted) && overlap(held, wanted) &&
           (held->type == FILE_LOCK_EXCLUSIVE || wanted->type == FILE_LOCK_EXCLUSIVE);
}

uint32_t vfs_lock_carve(const struct vfs_lock *held, struct vfs_lock *wanted, struct vfs_lock parts_out[2])
{
    uint32_t count = 0;
    parts_out[0] = parts_out[1] = *held;
    if (!same_owner(held, wanted))
        return 1;
    if (held->type == wanted->type &&
        (overlap(held, wanted) || directly_before(held, wanted) || directly_before(wanted, held))) {
        if (held->first < wanted->first)
            wanted->first = held->first;
        if (held->last > wanted->last)
            wanted->last = held->last;
        return 0;
    }
    if (!overlap(held, wanted))
        return 1;
    if (held->first < wanted->first)
        parts_out[count++].last = wanted->first - 1;
    if (held->last > wanted->last)
        parts_out[count++].first = wanted->last + 1;
    return count;
}

/* Any thread may release the lock of an open file, so such an owner never counts as waiting. The chain of owners can
 * run into a cycle of others, which shows when it returns to a mark. The mark moves on after ever more steps. */
bool vfs_lock_would_deadlock(const struct vfs_lock *wanted, const struct vfs_lock *blocker, vfs_blocker_of *blocker_of)
{
    const struct vfs_lock *mark = wanted;
    for (uint64_t steps = 1; blocker && !vfs_lock_is_open_files(blocker->owner); steps++) {
        if (same_owner(blocker, wanted))
            return true;
        if (same_owner(blocker, mark))
            return false;
        if (!(steps & (steps - 1)))
            mark = blocker;
        blocker = blocker_of(blocker);
    }
    return false;
}
