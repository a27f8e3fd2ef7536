/* flock and fcntl locks. They are stored in the inode, and last as long as their server's lease in the cluster service.
 * Taking a lock thus also fetches the newest manifest, and a commit cannot succeed once its locks were removed. */
#include "files/file.h"

#define LOCKS_MAX 256u /* on one file */

struct lock_change {
    struct range_lock wanted;
    struct array own; /* this node's locks afterwards */
};

static bool same_owner(const struct range_lock *a, const struct range_lock *b)
{
    return a->server == b->server && a->owner == b->owner && (a->owner != FILE_LOCK_FLOCK || a->opener == b->opener);
}

static bool overlap(const struct range_lock *a, const struct range_lock *b)
{
    return a->first <= b->last && b->first <= a->last;
}

static bool conflict(const struct range_lock *held, const struct range_lock *wanted)
{
    return wanted->type != FILE_UNLOCKED && (held->owner == FILE_LOCK_FLOCK) == (wanted->owner == FILE_LOCK_FLOCK) &&
           !same_owner(held, wanted) && overlap(held, wanted) &&
           (held->type == FILE_LOCK_EXCLUSIVE || wanted->type == FILE_LOCK_EXCLUSIVE);
}

static const struct range_lock *find_conflict(const struct array *locks, const struct range_lock *wanted)
{
    EACH (const struct range_lock, held, *locks) {
        if (conflict(held, wanted))
            return held;
    }
    return NULL;
}

bool locks_lost(const struct file *file)
{
    EACH (const struct range_lock, held, file->inode.locks) {
        if (held->server == file->fs->incarnation)
            return false;
    }
    return file->locks.bytes > 0;
}

static void remove_server(struct array *locks, uint64_t server)
{
    size_t count = 0;
    EACH (const struct range_lock, held, *locks) {
        if (held->server != server)
            ((struct range_lock *)locks->at)[count++] = *held;
    }
    locks->bytes = count * sizeof(struct range_lock);
}

/* Collects the locks of other servers, except of those that are in the way and have lost their lease. */
static err_t foreign_locks(struct file *file, const struct range_lock *wanted, struct array *locks)
{
    array_add(locks, file->inode.locks);
    remove_server(locks, file->fs->incarnation);
    for (const struct range_lock *held; (held = find_conflict(locks, wanted));) {
        err_t err = host_lease_check(file->fs, held->server);
        if (err != E_NOT_FOUND)
            return E_AGAIN; /* a lease that cannot be checked counts as held */
        remove_server(locks, held->server);
    }
    return E_OK;
}

static err_t try_publish(struct file *file, void *context)
{
    const struct lock_change *change = context;
    struct inode next = file->inode;
    struct array locks = {0};
    bool acquires = change->wanted.type != FILE_UNLOCKED;
    if (locks_lost(file))
        return acquires ? E_STALE_FENCE : E_OK;
    err_t err = foreign_locks(file, &change->wanted, &locks);
    array_add(&locks, array_slice(&change->own));
    next.locks = array_slice(&locks);
    if (!err && acquires && locks.bytes > LOCKS_MAX * sizeof(struct range_lock))
        err = E_FULL;
    if (!err)
        err = file_swap(file, &next, 0);
    array_free(&locks);
    return err;
}

/* An unlock always takes effect on this node. If it cannot be published now, the write-back task keeps trying. */
static err_t publish(struct file *file, struct lock_change *change)
{
    bool same = change->own.bytes == file->locks.bytes &&
                !memcmp(array_slice(&change->own).at, array_slice(&file->locks).at, file->locks.bytes);
    bool acquires = change->wanted.type != FILE_UNLOCKED;
    err_t err = E_OK;
    if (!same || acquires || file->locks_unpublished) {
        file_commit(file);
        err = file_retry(file, try_publish, change);
        if (err != E_AGAIN)
            file->locks_unpublished = err == E_IO || err == E_FULL;
        if (file->locks_unpublished)
            host_wake(&file->fs->files.dirtied);
    }
    if (!err || !acquires) {
        file->locks.bytes = 0;
        array_add(&file->locks, array_slice(&change->own));
    }
    array_free(&change->own);
    return err;
}

/* Keeps what `wanted` leaves of `held`, or merges the two. */
static void carve(struct array *locks, struct range_lock held, struct range_lock *wanted)
{
    bool adjacent = (held.first && held.first - 1 == wanted->last) || (wanted->first && wanted->first - 1 == held.last);
    if (same_owner(&held, wanted) && held.type == wanted->type && (adjacent || overlap(&held, wanted))) {
        wanted->first = min64(wanted->first, held.first);
        wanted->last = max64(wanted->last, held.last);
    } else if (same_owner(&held, wanted) && overlap(&held, wanted)) {
        if (held.first < wanted->first)
            ((struct range_lock *)array_add(locks, SLICE_OF(held)))->last = wanted->first - 1;
        if (held.last > wanted->last)
            ((struct range_lock *)array_add(locks, SLICE_OF(held)))->first = wanted->last + 1;
    } else {
        array_add(locks, SLICE_OF(held));
    }
}

err_t locks_set(struct file *file, struct range_lock lock)
{
    struct lock_change change = {.wanted = lock};
    if (find_conflict(&file->locks, &lock))
        return E_AGAIN;
    if (lock.type != FILE_UNLOCKED && host_lease_hold(file->fs) != E_OK)
        return E_IO;
    EACH (const struct range_lock, held, file->locks) {
        carve(&change.own, *held, &lock);
    }
    if (lock.type != FILE_UNLOCKED)
        array_add(&change.own, SLICE_OF(lock));
    size_t foreign = file->inode.locks.bytes - min64(file->inode.locks.bytes, file->locks.bytes);
    if (change.own.bytes <= file->locks.bytes || lock.type != FILE_UNLOCKED ||
        foreign + change.own.bytes <= LOCKS_MAX * sizeof lock)
        return publish(file, &change);
    array_free(&change.own); /* an unlock that splits a range needs an entry, too */
    return E_FULL;
}

err_t locks_test(struct file *file, struct range_lock *lock)
{
    struct array locks = {0};
    TRY(file_refresh(file));
    err_t err = foreign_locks(file, lock, &locks);
    array_add(&locks, array_slice(&file->locks));
    const struct range_lock *held = find_conflict(&locks, lock);
    *lock = held ? *held : (struct range_lock){.type = FILE_UNLOCKED};
    array_free(&locks);
    return err == E_AGAIN ? E_OK : err;
}

void locks_release(struct file *file, uint64_t opener)
{
    struct lock_change change = {.wanted.type = FILE_UNLOCKED};
    EACH (const struct range_lock, held, file->locks) {
        if (held->opener != opener)
            array_add(&change.own, SLICE_OF(*held));
    }
    publish(file, &change);
}
