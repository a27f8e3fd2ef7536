/* Locks exclude each other across nodes, and fence only holders that have lost them. A lock is forgotten as soon as its
 * holder asks to change any part of it. */
#include "oracles.h"

#include <vfs/locks.h>

struct observed_lock {
    struct observed_lock *next;
    const struct fs *fs;
    struct range_lock lock;
    uint64_t passed_on; /* to a holder on another node, or NO_MOMENT */
};

static struct vfs_lock decode(const struct fs *fs, const struct range_lock *lock)
{
    return (struct vfs_lock){fs->incarnation, lock->owner, lock->opener, lock->first, lock->last, lock->type};
}

static bool exclude(const struct observed_lock *held, const struct fs *fs, const struct range_lock *wanted)
{
    if (held->lock.owner == FS_LOCK_MAPPING || wanted->owner == FS_LOCK_MAPPING)
        return held->lock.owner == wanted->owner && held->fs != fs;
    const struct vfs_lock of_holder = decode(held->fs, &held->lock), of_caller = decode(fs, wanted);
    return vfs_lock_excludes(&of_holder, &of_caller);
}

static void forget_locks(const struct observed_opener *opener, const struct range_lock *wanted)
{
    for (struct observed_lock **link = &opener->file->locks; *link;) {
        struct observed_lock *held = *link;
        const bool is_of_process = wanted && held->lock.owner == wanted->owner && wanted->owner < FS_LOCK_MAPPING;
        const bool is_own = held->fs == opener->fs && (held->lock.opener == opener->id || is_of_process);
        if (is_own || on(machine_of(held->fs->node)) != held->fs) {
            *link = held->next;
            free(held);
        } else {
            link = &held->next;
        }
    }
}

void locks_note_call(const struct observed_opener *opener, const struct range_lock *wanted)
{
    forget_locks(opener, wanted);
}

void locks_note_close(const struct observed_opener *opener)
{
    forget_locks(opener, NULL);
}

void locks_note_grant(const struct observed_opener *opener, const struct file *file, const struct range_lock *granted)
{
    struct range_lock lock = *granted;
    EACH (const struct range_lock, own, file->locks) {
        if (own->opener == opener->id && own->owner == granted->owner && own->first <= granted->first &&
            granted->last <= own->last)
            lock.grant = own->grant;
    }
    for (struct observed_lock *held = opener->file->locks; held; held = held->next) {
        if (held->passed_on != NO_MOMENT || !exclude(held, opener->fs, &lock) || !is_granted(lock.grant))
            continue;
        if (is_granted(held->lock.grant) && !world.may_lose_data)
            violated("locks work across nodes", "nodes %u and %u hold one", held->fs->node, opener->fs->node);
        if (held->fs != opener->fs)
            held->passed_on = moment_now();
    }
    struct observed_lock *held = oracle_allocate(sizeof *held);
    *held = (struct observed_lock){opener->file->locks, opener->fs, lock, NO_MOMENT};
    opener->file->locks = held;
}

uint64_t locks_passed_on(const struct observed_opener *opener)
{
    uint64_t moment = NO_MOMENT;
    for (const struct observed_lock *held = opener->file->locks; held; held = held->next)
        if (held->fs == opener->fs && held->lock.opener == opener->id)
            moment = smaller(moment, held->passed_on);
    return moment;
}

bool locks_are_held(const struct observed_opener *opener)
{
    const struct observed_lock *held = opener->file->locks;
    while (held && (held->fs != opener->fs || held->lock.opener != opener->id))
        held = held->next;
    return held != NULL;
}
