/* flock and fcntl locks, on the cluster's lock service. A flock is a grant of the lock "flock/INODE". A node holds its
 * byte ranges under a grant of "fcntl/INODE/NODE".
 *
 * Every lock is also entered in the inode, which decides between byte ranges. A new holder removes the entries in its
 * way whose grants have ended. That fences their holders, because a commit compares the whole inode.
 *
 * When shared flocks come at once, or the inode has LISTED_MAX entries, they *join* one entry that stands for them
 * all. They take and release it without a change of the inode, so any number of nodes can do that at once. The *joint
 * entry* has a random id in place of a server, and so have the joined locks at their nodes. Only a conflicting holder
 * removes it, as it would remove any shared flock whose grant has ended.
 *
 * A lost lock fences the reads and writes of its opener. It also fences the writes of the same account's other openers
 * on that node, unless they have locks of their own. The command that `flock` runs relies on the lock in that way.
 *
 * While a task waits in a checkpoint, the inode has *retained* copies of its locks. They bind all but that task, for as
 * long as the inode exists that they name in place of a grant. An undo retains *guards* on the whole of each file that
 * it touches. Two undos can guard one file, since at most one of them may change it.
 *
 * The server takes these locks with CLUSTER_FOR_CLIENTS, so the kernel does not freeze it and its replicas. */
#include "files/accounts/holdings.h"
#include "files/uses.h"

#include <vfs/locks.h>

#define LOCKS_MAX  256u             /* on one file */
#define LISTED_MAX 64u              /* see above */
#define DRAW_PAUSE (10 * NS_PER_MS) /* for a change of the inode; see await_joint_entry */
#define OWN_LOCKS  1u               /* of those that the server may have: its lease */
#define RETAINED   2u               /* in place of a server, whose incarnation is odd. `opener` is the task */
#define GUARD      1u               /* in place of the node of a retained lock */

struct lock_change {
    struct range_lock wanted;
    struct array kept; /* this node's other locks afterwards */
    uint32_t user;
    uint64_t task;
    bool has_rivals; /* other shared flocks are being taken at this moment */
};

struct lock_saving {
    uint64_t opener, task, anchor;
};

struct guarding {
    uint64_t token, task, anchor;
};

static bool is_mapping(const struct range_lock *lock)
{
    return lock->owner == FS_LOCK_MAPPING;
}

static struct vfs_lock decode(const struct range_lock *lock)
{
    return (struct vfs_lock){lock->server, lock->owner, lock->opener, lock->first, lock->last, lock->type};
}

static bool conflict(const struct range_lock *held, const struct range_lock *wanted)
{
    if (is_mapping(held) || is_mapping(wanted))
        return wanted->type != FILE_UNLOCKED && held->owner == wanted->owner && held->server != wanted->server;
    const struct vfs_lock of_holder = decode(held), of_caller = decode(wanted);
    return vfs_lock_excludes(&of_holder, &of_caller);
}

bool lock_is_retained(const struct range_lock *lock)
{
    return lock->server == RETAINED;
}

static bool is_joint(const struct range_lock *lock)
{
    return lock->server % 2 == 0 && lock->server > RETAINED;
}

static bool is_retained_by(const struct range_lock *lock, uint64_t task)
{
    return lock->server == RETAINED && lock->opener == task;
}

static const struct range_lock *find_conflict(const struct array *locks, const struct range_lock *wanted, uint64_t task)
{
    EACH (const struct range_lock, held, *locks) {
        if (conflict(held, wanted) && !is_retained_by(held, task))
            return held;
    }
    return NULL;
}

static bool lists_grant(struct slice locks, uint64_t server, uint64_t grant)
{
    EACH (const struct range_lock, held, locks) {
        if (held->server == server && held->grant == grant)
            return true;
    }
    return false;
}

static bool is_lost(const struct file *file, const struct range_lock *own)
{
    return !lists_grant(file->inode.locks, own->server, is_joint(own) ? own->server : own->grant);
}

uint32_t locks_lost(const struct file *file)
{
    uint32_t count = 0;
    EACH (const struct range_lock, own, file->locks) {
        if (is_lost(file, own))
            count++;
    }
    return count;
}

bool locks_lost_by(const struct file *file, uint64_t opener)
{
    EACH (const struct range_lock, own, file->locks) {
        if (own->opener == opener && is_lost(file, own))
            return true;
    }
    return false;
}

uint32_t locks_lost_by_others(const struct file *file, uint64_t opener, uint32_t user)
{
    bool has_lock = false, may_rely = false;
    EACH (const struct range_lock, own, file->locks) {
        has_lock |= own->opener == opener && !is_mapping(own);
        may_rely |= is_lost(file, own) && uses_is_by(file, own->opener, user);
    }
    if (has_lock ? locks_lost_by(file, opener) : may_rely)
        return 0;
    return locks_lost(file);
}

/* Mapped writes belong to no opener, so any lost lock may be theirs. */
static bool has_lost_before(const struct file *file, const struct range_lock *wanted)
{
    EACH (const struct range_lock, own, file->locks) {
        const bool is_of_process = own->owner == wanted->owner && own->owner != FILE_LOCK_FLOCK;
        if ((own->opener == wanted->opener || is_of_process || is_mapping(wanted)) && is_lost(file, own))
            return true;
    }
    return false;
}

static void add_held_locks(const struct file *file, struct array *locks)
{
    EACH (const struct range_lock, own, file->locks) {
        struct range_lock held = *own;
        held.server = file->fs->incarnation;
        if (!is_lost(file, own))
            array_add(locks, SLICE_OF(held));
    }
}

static bool has_lost_grant(const struct file *file, uint64_t grant)
{
    const uint64_t server = file->fs->incarnation;
    return lists_grant(array_slice(&file->locks), server, grant) && !lists_grant(file->inode.locks, server, grant);
}

/* `grant` 0 removes all locks of the server. */
static void remove_locks(struct array *locks, uint64_t server, uint64_t grant)
{
    size_t count = 0;
    EACH (const struct range_lock, held, *locks) {
        if (held->server != server || (grant && held->grant != grant))
            ((struct range_lock *)locks->at)[count++] = *held;
    }
    locks->bytes = count * sizeof(struct range_lock);
}

static struct lock_name name_of(const struct file *file, bool is_flock, uint32_t node)
{
    if (is_flock)
        return fs_lock_name("flock", file->id, 0);
    return fs_lock_name("fcntl", file->id, node);
}

static err_t check_anchor(struct fs *fs, uint64_t id)
{
    struct inode anchor;
    const err_t err = inode_read(fs, id, &anchor);
    value_drop(anchor.value);
    return err == E_GONE ? E_OK : E_AGAIN;
}

/* A shared grant need not be the newest. It has surely ended if the conflicting one is. */
static err_t check_grant(struct file *file, const struct range_lock *held, const struct range_lock *wanted)
{
    uint64_t newest;
    bool is_flock = held->owner == FILE_LOCK_FLOCK;
    if (held->server == RETAINED)
        return check_anchor(file->fs, held->grant);
    if (host_lock_newest(file->fs, name_of(file, is_flock, held->node), &newest) != E_OK)
        return E_AGAIN; /* a grant that cannot be checked counts as held */
    bool shared = is_flock && held->type == FILE_LOCK_SHARED;
    const bool may_be_held = shared ? newest && newest != wanted->grant : newest == held->grant;
    return may_be_held ? E_AGAIN : E_OK;
}

/* Collects the locks of other servers, except those that are in the way and have lost their grant. */
static err_t foreign_locks(struct file *file, const struct range_lock *wanted, uint64_t task, struct array *locks)
{
    array_add(locks, file->inode.locks);
    remove_locks(locks, file->fs->incarnation, 0);
    for (;;) {
        const struct range_lock *held = find_conflict(locks, wanted, task);
        if (!held)
            break;
        TRY(check_grant(file, held, wanted));
        remove_locks(locks, held->server, held->grant);
    }
    return E_OK;
}

static struct holding holding_of(const struct file_grant *grant)
{
    return (struct holding){grant->user, RESOURCE_LOCKS, 1};
}

/* Completes `grant`. A request that waits has its row in the lock table too, so it counts from the start. */
static err_t take_grant(struct file *file, bool shared, uint64_t deadline, struct file_grant *grant)
{
    struct fs *fs = file->fs;
    if (!holding_begin(fs, holding_of(grant), host_locks_max(fs) - OWN_LOCKS))
        return E_FULL;
    const err_t err = host_lock(fs, name_of(file, grant->is_flock, fs->node), shared, deadline, &grant->grant);
    if (err)
        holding_end(fs, holding_of(grant));
    if (err == E_BUSY)
        return E_AGAIN;
    return !err || err == E_FULL || err == E_INTERRUPTED ? err : E_IO;
}

static void release_grant(struct file *file, const struct file_grant *held)
{
    host_unlock(file->fs, name_of(file, held->is_flock, file->fs->node), held->grant);
    holding_end(file->fs, holding_of(held));
}

static err_t grant_for_ranges(struct file *file, struct range_lock *lock, uint32_t user)
{
    struct file_grant found = {.user = user};
    EACH (const struct file_grant, held, file->grants) {
        if (!held->is_flock && !has_lost_grant(file, held->grant.fence))
            found = *held;
    }
    if (!found.grant.fence) {
        TRY(take_grant(file, false, host_now() + PATIENCE, &found));
        array_add(&file->grants, SLICE_OF(found));
    }
    lock->grant = found.grant.fence;
    return E_OK;
}

static bool uses_grant(const struct file *file, uint64_t grant)
{
    EACH (const struct range_lock, own, file->locks) {
        if (own->grant == grant)
            return true;
    }
    return false;
}

static void release_unused_grants(struct file *file)
{
    size_t count = 0;
    EACH (const struct file_grant, held, file->grants) {
        if (uses_grant(file, held->grant.fence))
            ((struct file_grant *)file->grants.at)[count++] = *held;
        else
            release_grant(file, held);
    }
    file->grants.bytes = count * sizeof(struct file_grant);
}

struct lock_count locks_count(const struct inode *inode)
{
    struct lock_count count = {0};
    slice_get(inode->lock_count, &count, sizeof count);
    return count;
}

static bool is_shared_flock(const struct range_lock *lock)
{
    return lock->owner == FILE_LOCK_FLOCK && lock->type == FILE_LOCK_SHARED;
}

static bool has_joint_entry(const struct file *file)
{
    EACH (const struct range_lock, held, file->inode.locks) {
        if (is_joint(held))
            return true;
    }
    return false;
}

static bool should_join(const struct file *file, const struct lock_change *change)
{
    const bool is_crowded = file->inode.locks.bytes >= LISTED_MAX * sizeof(struct range_lock);
    return is_shared_flock(&change->wanted) && (change->has_rivals || is_crowded || has_joint_entry(file));
}

/* Returns the id of the joint entry, which is added if `locks` has none. */
static uint64_t join(struct array *locks, struct range_lock wanted)
{
    EACH (const struct range_lock, held, *locks) {
        if (is_joint(held))
            return held->server;
    }
    wanted.server = wanted.grant = (host_random() | 2 * RETAINED) & ~1ull;
    ASSERT(is_joint(&wanted));
    array_add(locks, SLICE_OF(wanted));
    return wanted.server;
}

/* Those of this node's locks that have entries of their own. The caller frees them. */
static struct array listed_of(const struct array *own_locks)
{
    struct array listed = {0};
    EACH (const struct range_lock, own, *own_locks) {
        if (!is_joint(own))
            array_add(&listed, SLICE_OF(*own));
    }
    return listed;
}

static bool alters_inode(const struct file *file, const struct lock_change *change, const struct array *locks)
{
    if (file->locks_unpublished || locks->bytes != file->inode.locks.bytes)
        return true;
    if (change->wanted.type != FILE_UNLOCKED &&
        (!is_joint(&change->wanted) || is_lost(file, &change->wanted))) /* its entry is new */
        return true;
    struct array before = listed_of(&file->locks), after = listed_of(&change->kept);
    const bool differ = !slices_equal(array_slice(&before), array_slice(&after));
    array_free(&before);
    array_free(&after);
    return differ;
}

static err_t try_publish(struct file *file, void *context)
{
    struct lock_change *change = context;
    change->wanted.server = file->fs->incarnation;
    bool joins = should_join(file, change);
    if (joins) { /* no swap may follow to prove that the inode is the newest */
        TRY(file_refresh(file));
        joins = should_join(file, change);
    }
    struct array locks = {0};
    bool acquires = change->wanted.type != FILE_UNLOCKED;
    if (acquires) /* the swap succeeds only if this inode is the newest */
        TRY(file->fs->mapped->catch_up(file));
    struct inode next = file->inode;
    if (acquires && has_lost_before(file, &change->wanted))
        return E_STALE_FENCE;
    err_t err = foreign_locks(file, &change->wanted, change->task, &locks);
    if (!err && acquires && !change->wanted.grant)
        err = grant_for_ranges(file, &change->wanted, change->user);
    EACH (const struct range_lock, own, change->kept) {
        if (!is_joint(own) && !is_lost(file, own)) /* a lost lock stays lost */
            array_add(&locks, SLICE_OF(*own));
    }
    if (joins)
        change->wanted.server = join(&locks, change->wanted);
    else if (acquires)
        array_add(&locks, SLICE_OF(change->wanted));
    next.locks = array_slice(&locks);
    struct lock_count count = locks_count(&next);
    const bool is_counted = count.first <= change->wanted.last && change->wanted.first <= count.last;
    if (next.lock_count.bytes && change->wanted.type == FILE_LOCK_EXCLUSIVE && is_counted) {
        if (!change->task || change->task != count.task)
            count.count++;
        count.task = change->task;
        next.lock_count = SLICE_OF(count);
    }
    if (!err && acquires && locks.bytes > LOCKS_MAX * sizeof(struct range_lock))
        err = E_FULL;
    const bool swaps = alters_inode(file, change, &locks);
    if (!err && swaps)
        err = queues_admit(file->fs, &file->places, next.value);
    if (!err && swaps)
        err = file_swap(file, &next, UNSEEN);
    array_free(&locks);
    return err;
}

/* A lock protects the mapped writes to its range, and a node's last lock on the file protects all. So SQLite commits
 * nothing when it releases a byte of its WAL index: it writes other bytes, and holds one lock throughout. */
static bool releases_dirty(const struct file *file, const struct lock_change *change)
{
    if (!file->counts.pinned || change->wanted.type == FILE_LOCK_EXCLUSIVE)
        return false;
    EACH (const struct range_lock, own, change->kept) {
        if (!is_mapping(own))
            return file->fs->mapped->is_dirty_in(file, change->wanted.first, change->wanted.last);
    }
    return true;
}

/* An unlock always takes effect on this node. If it cannot be published now, the write-back task keeps trying. */
static err_t publish(struct file *file, struct lock_change *change)
{
    bool same = change->kept.bytes == file->locks.bytes &&
                !memcmp(array_slice(&change->kept).at, array_slice(&file->locks).at, file->locks.bytes);
    bool acquires = change->wanted.type != FILE_UNLOCKED;
    err_t err = E_OK;
    if (!same || acquires || file->locks_unpublished) {
        file_commit(file);
        if (!same && releases_dirty(file, change) && file->fs->mapped->commit_dirty(file) != E_OK)
            file->fs->mapped->leave_dirty(file);
        err = file_retry(file, try_publish, change);
        if (err != E_AGAIN)
            file->locks_unpublished = err == E_IO || err == E_FULL;
        if (file->locks_unpublished)
            file_activate(file);
    }
    if (!err && acquires)
        array_add(&change->kept, SLICE_OF(change->wanted));
    if (!err || !acquires) {
        file->locks.bytes = 0;
        array_add(&file->locks, array_slice(&change->kept));
    }
    file->fs->mapped->note(file, false);
    array_free(&change->kept);
    release_unused_grants(file);
    return err;
}

/* Keeps what `wanted` leaves of `held`, or merges the two. */
static void carve(struct array *locks, struct range_lock held, struct range_lock *wanted)
{
    struct vfs_lock old = decode(&held), merged = decode(wanted), parts[2] = {old};
    old.server = merged.server; /* also if it has joined */
    const bool is_other_mapping = is_mapping(&held) && held.opener != wanted->opener;
    const uint32_t count = is_other_mapping ? 1 : vfs_lock_carve(&old, &merged, parts);
    for (uint32_t i = 0; i < count; i++) {
        held.first = parts[i].first;
        held.last = parts[i].last;
        array_add(locks, SLICE_OF(held));
    }
    wanted->first = merged.first;
    wanted->last = merged.last;
}

static err_t set_lock(struct file *file, struct range_lock lock, uint32_t user, uint64_t task, bool has_rivals)
{
    struct lock_change change = {.wanted = lock, .user = user, .task = task, .has_rivals = has_rivals};
    struct array held_here = {0};
    add_held_locks(file, &held_here);
    const bool is_taken = find_conflict(&held_here, &lock, task) != NULL;
    array_free(&held_here);
    if (is_taken)
        return E_AGAIN;
    EACH (const struct range_lock, held, file->locks) {
        carve(&change.kept, *held, &change.wanted);
    }
    if (change.kept.bytes <= file->locks.bytes || lock.type != FILE_UNLOCKED ||
        file->inode.locks.bytes + change.kept.bytes - file->locks.bytes <= LOCKS_MAX * sizeof lock)
        return publish(file, &change);
    array_free(&change.kept); /* an unlock that splits a range needs an entry, too */
    return E_FULL;
}

err_t locks_set(struct file *file, struct range_lock lock, uint32_t user, uint64_t task)
{
    return set_lock(file, lock, user, task, false);
}

err_t locks_queue(struct file *file, uint8_t type, bool wait, uint32_t user, struct file_grant *grant)
{
    *grant = (struct file_grant){.is_flock = true, .user = user};
    return take_grant(file, type == FILE_LOCK_SHARED, wait ? DEADLINE_NEVER : 0, grant);
}

/* Whether another shared grant has already followed this one. */
static bool is_followed(struct file *file, uint64_t grant)
{
    uint64_t newest;
    return host_lock_newest(file->fs, name_of(file, true, 0), &newest) == E_OK && newest > grant;
}

/* One of the rivals must add the joint entry, and all that try would queue for the inode. So they draw lots, with odds
 * that rise in each attempt. */
static void await_joint_entry(struct file *file)
{
    for (uint32_t odds = CLUSTER_NODES_MAX; odds > 1 && !has_joint_entry(file); odds /= 4) {
        if (host_random() % odds == 0)
            return;
        pause_for(DRAW_PAUSE);
        if (file_refresh(file) != E_OK)
            return;
    }
}

err_t locks_set_flock(struct file *file, struct range_lock lock, struct file_grant grant, uint64_t task)
{
    array_add(&file->grants, SLICE_OF(grant));
    lock.grant = grant.grant.fence;
    const bool has_rivals = is_shared_flock(&lock) && !has_joint_entry(file) && is_followed(file, lock.grant);
    if (has_rivals)
        await_joint_entry(file);
    err_t err = set_lock(file, lock, grant.user, task, has_rivals);
    release_unused_grants(file);
    return err;
}

err_t locks_test(struct file *file, struct range_lock *lock, uint64_t task)
{
    struct array locks = {0};
    TRY(file_refresh(file));
    err_t err = foreign_locks(file, lock, task, &locks);
    add_held_locks(file, &locks);
    const struct range_lock *held = find_conflict(&locks, lock, task);
    *lock = held ? *held : (struct range_lock){.type = FILE_UNLOCKED};
    array_free(&locks);
    return err == E_AGAIN ? E_OK : err;
}

/* Those that have joined are unknown. A caller that finds no holder of a flock asks all nodes. */
err_t locks_holders(struct file *file, const struct range_lock *wanted, struct array *nodes)
{
    TRY(file_refresh(file));
    EACH (const struct range_lock, held, file->inode.locks) {
        const uint32_t node = held->node;
        bool is_new = held->server != RETAINED && !is_joint(held) && conflict(held, wanted);
        EACH (const uint32_t, listed, *nodes) {
            is_new &= *listed != node;
        }
        if (is_new)
            array_add(nodes, SLICE_OF(node));
    }
    return E_OK;
}

void locks_release(struct file *file, uint64_t opener)
{
    struct lock_change change = {.wanted = {.last = UINT64_MAX, .type = FILE_UNLOCKED}};
    EACH (const struct range_lock, held, file->locks) {
        if (held->opener != opener)
            array_add(&change.kept, SLICE_OF(*held));
    }
    publish(file, &change);
}

/* Drops those that the task has retained for an earlier checkpoint. */
static void retain(const struct file *file, const struct lock_saving *s, struct array *locks)
{
    EACH (const struct range_lock, held, file->inode.locks) {
        if (!is_retained_by(held, s->task) || held->grant == s->anchor)
            array_add(locks, SLICE_OF(*held));
    }
    EACH (const struct range_lock, own, file->locks) {
        const struct range_lock retained = {RETAINED, s->anchor,  0,         own->owner,
                                            s->task,  own->first, own->last, own->type};
        bool is_listed = own->opener != s->opener;
        EACH (const struct range_lock, held, *locks) {
            is_listed |= memcmp(held, &retained, sizeof retained) == 0;
        }
        if (!is_listed)
            array_add(locks, SLICE_OF(retained));
    }
}

/* If another task took the last exclusive lock, its next one must count too. */
static err_t try_save(struct file *file, void *context)
{
    const struct lock_saving *s = context;
    struct inode next = file->inode;
    struct array locks = {0};
    struct lock_count count = locks_count(&next);
    if (locks_lost(file))
        return E_STALE_FENCE;
    if (!next.lock_count.bytes)
        count.first = UINT64_MAX;
    EACH (const struct range_lock, own, file->locks) {
        if (own->opener == s->opener) {
            count.first = smaller(count.first, own->first);
            count.last = larger(count.last, own->last);
        }
    }
    if (count.task != s->task)
        count.task = 0;
    if (next.lock_count.bytes == sizeof count && !memcmp(next.lock_count.at, &count, sizeof count) && !s->anchor)
        return E_OK;
    next.lock_count = SLICE_OF(count);
    if (s->anchor) {
        retain(file, s, &locks);
        next.locks = array_slice(&locks);
    }
    err_t err = E_FULL;
    if (locks.bytes <= LOCKS_MAX * sizeof(struct range_lock))
        err = file_swap(file, &next, UNSEEN);
    array_free(&locks);
    return err;
}

err_t locks_save(struct file *file, uint64_t opener, uint64_t task, uint64_t anchor)
{
    TRY(file_refresh(file));
    return file_retry(file, try_save, &(struct lock_saving){opener, task, anchor});
}

/* Collects the locks that stay beside a guard. */
static err_t locks_beside_guard(struct file *file, uint64_t task, struct array *locks)
{
    EACH (const struct range_lock, own, file->locks) {
        if (!is_mapping(own))
            return E_AGAIN;
    }
    EACH (const struct range_lock, held, file->inode.locks) {
        const bool is_harmless = held->server == file->fs->incarnation || is_mapping(held);
        if (is_retained_by(held, task) || (!is_harmless && check_grant(file, held, &(struct range_lock){0}) == E_OK))
            continue;
        if (!is_harmless && (held->server != RETAINED || held->node != GUARD))
            return E_AGAIN;
        array_add(locks, SLICE_OF(*held));
    }
    return E_OK;
}

static err_t try_guard(struct file *file, void *context)
{
    const struct guarding *g = context;
    struct inode next = file->inode;
    struct array locks = {0};
    if (g->token && inode_tenure(&next).token != g->token)
        return E_BUSY;
    err_t err = locks_beside_guard(file, g->task, &locks);
    struct range_lock guard = {RETAINED, g->anchor, GUARD,      FILE_LOCK_FLOCK,
                               g->task,  0,         UINT64_MAX, FILE_LOCK_EXCLUSIVE};
    array_add(&locks, SLICE_OF(guard));
    guard.owner++; /* any process, for the byte ranges */
    array_add(&locks, SLICE_OF(guard));
    next.locks = array_slice(&locks);
    if (!err && locks.bytes > LOCKS_MAX * sizeof guard)
        err = E_FULL;
    if (!err && g->anchor)
        err = file_swap(file, &next, UNSEEN);
    array_free(&locks);
    return err;
}

err_t locks_guard(struct file *file, uint64_t token, uint64_t task, uint64_t anchor)
{
    TRY(file_refresh(file));
    return file_retry(file, try_guard, &(struct guarding){token, task, anchor});
}
