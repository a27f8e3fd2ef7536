/* The locks of this node's programs.
 *
 * 1. Conflicts between them are decided here. As on Linux, flock is a record lock on the whole file. Deadlocks
 *    among them are detected, and a directory's locks concern nobody else.
 * 2. The arbiter (arbiter.h) has at least the *cover* of a file: for each byte, the strongest lock of any program here.
 *    The cover rises there before it rises here, and falls here first. Where the arbiter may have more, the file is
 *    *unsettled*. A thread settles it if the request could not, so no release waits for an arbiter that is away.
 * 3. A waiter for another client's lock asks again and again.
 * 4. Writes are durable before a lock changes, and the cache is dropped once a lock is granted.
 * 5. In each new term the locks are confirmed. Until then their holders wait, and the file's writes are not sent. A
 * lock that the arbiter has forgotten is *lost*: the unsent writes fail, and so do reads and writes through its open
 * file until it is released.
 * 6. If the arbiter keeps locks after their client's end, the cluster has a *note* of each locked file. The node's next
 *    client settles those files. A note outlasts its locks by some seconds, since most files are locked again soon.
 * 7. An account gets only its share of the waiters, and of the keys that notes and the cluster's arbiter take.
 * 8. A flock usually protects other files than its own. So its loss is reported, which kills those who rely on it, and
 *    its account changes nothing in the mount until it is confirmed. */
#include <base/compare.h>
#include <stdlib.h>

#include "arbiter.h"
#include "host.h"
#include "lock_accounts.h"
#include "opened.h"

#define FIRST_PAUSE_NS (20 * NS_PER_MS)
#define CHECK_NS       (5 * NS_PER_S)
#define NOTE_KEPT_NS   (10 * NS_PER_S)
#define NOTE_RETRY_NS  (10 * NS_PER_S)

struct held {
    struct list in_inode;
    struct vfs_lock lock;
    const struct identity *who;
    uint32_t user; /* Shoal's id of the opener */
    bool is_lost;
};

struct locks {
    struct list held, in_all;
    struct inode *inode;
    const struct arbiter *arbiter;
    const struct identity *who; /* the last to lock it, who also settles it */
    struct account *account;    /* of that one */
    struct mutex mutex;         /* for each change of `held`, of the arbiter's locks and of the note */
    uint32_t visitors;          /* threads that use this structure */
    uint32_t closers;           /* of those, the ones that are about to release a closed file's locks */
    uint64_t term;              /* in which the locks were last confirmed */
    uint64_t used_ns;
    uint64_t unsettled_first, unsettled_last;
    bool is_unsettled;
    bool is_noted, may_be_noted;
};

/* A request that is willing to wait. */
struct waiting {
    struct list in_all;
    const struct locks *locks;
    const struct vfs_lock *wanted;
    struct account *account; /* once it counts as a waiter */
};

static struct list locked = LIST_INIT(locked);
static pthread_cond_t never = PTHREAD_COND_INITIALIZER;
static struct list requests = LIST_INIT(requests); /* struct waiting */

static struct held *held_of(const struct list *item)
{
    return container_of(item, struct held, in_inode);
}

static bool is_postponed(err_t err)
{
    return err == E_BUSY || err == E_UNKNOWN;
}

/* ---- the locks of one file ---- */

static err_t assign(struct locks *l, const struct identity *who, uint32_t user)
{
    struct account *a = account_of(user);
    if (!a)
        return E_FULL;
    if (l->account)
        l->account->payer.files--;
    a->payer.files++;
    l->account = a;
    l->who = who;
    return E_OK;
}

static struct payer payer_of(const struct locks *l)
{
    return l->account ? l->account->payer : (struct payer){0};
}

static bool has_same_owner(const struct vfs_lock *a, const struct vfs_lock *b)
{
    return a->server == b->server && a->owner == b->owner && (!vfs_lock_is_open_files(a->owner) || a->file == b->file);
}

static bool overlap(const struct vfs_lock *a, const struct vfs_lock *b)
{
    return a->first <= b->last && b->first <= a->last;
}

static bool owner_holds_part(const struct locks *l, const struct vfs_lock *lock)
{
    list_for_each(item, &l->held)
    {
        if (has_same_owner(&held_of(item)->lock, lock) && overlap(&held_of(item)->lock, lock))
            return true;
    }
    return false;
}

static const struct vfs_lock *local_conflict(const struct locks *l, const struct vfs_lock *wanted)
{
    list_for_each(item, &l->held)
    {
        const struct held *h = held_of(item);
        if (!h->is_lost && !has_same_owner(&h->lock, wanted) && overlap(&h->lock, wanted) &&
            (h->lock.type == FILE_LOCK_EXCLUSIVE || wanted->type == FILE_LOCK_EXCLUSIVE))
            return &h->lock;
    }
    return NULL;
}

static struct held *held_through(const struct opened *file, bool must_be_lost)
{
    if (!file->inode->locks)
        return NULL;
    list_for_each(item, &file->inode->locks->held)
    {
        struct held *h = held_of(item);
        if (h->lock.file == file->id && (h->is_lost || !must_be_lost))
            return h;
    }
    return NULL;
}

static struct claim claim_of(const struct locks *l, const struct held *h)
{
    return (struct claim){l->inode, h->who, h->lock.first, h->lock.last, h->lock.type, l->term, payer_of(l)};
}

/* A range that begins at `first` and ends at `last` or before, and in which the cover is of one type. */
static struct claim cover_from(const struct locks *l, uint64_t first, uint64_t last)
{
    struct claim cover = {l->inode, l->who, first, last, FILE_UNLOCKED, l->term, payer_of(l)};
    uint64_t covered_last = first;
    list_for_each(item, &l->held)
    {
        const struct held *h = held_of(item);
        if (h->is_lost || h->lock.last < first)
            continue;
        if (h->lock.first > first) {
            cover.last = smaller(cover.last, h->lock.first - 1);
        } else {
            cover.type = h->lock.type; /* only shared locks overlap */
            covered_last = larger(covered_last, h->lock.last);
        }
    }
    if (cover.type != FILE_UNLOCKED)
        cover.last = smaller(covered_last, last);
    return cover;
}

static void unsettle(struct locks *l, uint64_t first, uint64_t last)
{
    l->unsettled_first = l->is_unsettled ? smaller(l->unsettled_first, first) : first;
    l->unsettled_last = l->is_unsettled ? larger(l->unsettled_last, last) : last;
    l->is_unsettled = true;
}

/* Takes both allocations over. The second is for a lock that is split. */
static void record(struct locks *l, struct held *wanted, struct held *spare)
{
    list_for_each_safe(item, &l->held)
    {
        struct held *h = held_of(item);
        struct vfs_lock parts[2], cut = wanted->lock;
        cut.type = FILE_UNLOCKED; /* a lost lock must not merge with a new one */
        const uint32_t count = vfs_lock_carve(&h->lock, h->is_lost ? &cut : &wanted->lock, parts);
        h->lock = parts[0];
        if (count == 2) {
            ASSERT(spare);
            *spare = *h;
            spare->lock = parts[1];
            list_insert_before(item, &spare->in_inode);
            spare = NULL;
        } else if (!count) {
            list_remove(item);
            free(h);
        }
    }
    free(spare);
    if (wanted->lock.type == FILE_UNLOCKED)
        free(wanted);
    else
        list_append(&l->held, &wanted->in_inode);
}

/* ---- the arbiter. All of these need the mutex. ---- */

static bool is_confirmed(const struct locks *l)
{
    return l->term && l->term == l->arbiter->term();
}

static void lose(struct locks *l, struct held *h)
{
    h->is_lost = true;
    if (h->lock.owner == FILE_LOCK_FLOCK)
        host_report_lost_flock(h->lock.file, h->user);
    unsettle(l, h->lock.first, h->lock.last);
    writes_fence(l->inode);
    host_warn("a lock is lost; reads and writes of its holder now fail");
}

static err_t confirm(struct locks *l)
{
    const uint64_t term = l->arbiter->term();
    ASSERT(l->mutex.is_locked);
    if (!term)
        return E_BUSY;
    if (l->term == term)
        return E_OK;
    list_for_each(item, &l->held)
    {
        struct held *h = held_of(item);
        struct claim claim = claim_of(l, h);
        claim.term = term;
        const err_t err = h->is_lost ? E_OK : l->arbiter->confirm(&claim);
        if (is_postponed(err))
            return E_BUSY;
        if (err)
            lose(l, h);
    }
    l->term = term;
    pthread_cond_broadcast(&l->inode->progress);
    return E_OK;
}

/* A refusal is final. It means that the file is gone, or that the arbiter never granted the lock. */
static void settle(struct locks *l)
{
    if (!l->is_unsettled || confirm(l))
        return;
    while (l->is_unsettled) {
        const struct claim cover = cover_from(l, l->unsettled_first, l->unsettled_last);
        if (cover.type != FILE_LOCK_EXCLUSIVE && is_postponed(l->arbiter->set(&cover)))
            return;
        l->is_unsettled = cover.last != l->unsettled_last;
        l->unsettled_first = cover.last + 1;
    }
}

/* A shared lock is asked for only where there is no cover, so that an exclusive one stays until it is recorded. */
static err_t raise_cover(struct locks *l, const struct held *wanted)
{
    const struct claim whole = claim_of(l, wanted);
    if (whole.type == FILE_LOCK_EXCLUSIVE) {
        const err_t err = l->arbiter->set(&whole);
        if (err == E_UNKNOWN)
            unsettle(l, whole.first, whole.last);
        return err;
    }
    for (struct claim part = whole;; part.first = part.last + 1) {
        const struct claim cover = cover_from(l, part.first, whole.last);
        part.last = cover.last;
        const err_t err = cover.type == FILE_UNLOCKED ? l->arbiter->set(&part) : E_OK;
        if (cover.type == FILE_LOCK_EXCLUSIVE || err == E_UNKNOWN || (err && part.first != whole.first))
            unsettle(l, whole.first, part.last);
        if (err || part.last == whole.last)
            return err;
    }
}

/* A lock is granted without its note if the cluster cannot store one now. The note then follows later. */
static void write_note(struct locks *l)
{
    ASSERT(l->account);
    if (l->is_noted || !l->arbiter->clear_way || host_now() < l->account->next_note_ns)
        return;
    const struct payer payer = payer_of(l);
    l->may_be_noted = true;
    client_will_block();
    client_leave();
    const bool is_noted = host_note_locked(l->inode->handle, l->inode->handle_bytes, &payer);
    client_enter();
    l->is_noted = is_noted;
    if (!is_noted)
        l->account->next_note_ns = host_now() + NOTE_RETRY_NS;
}

static void drop_note(struct locks *l)
{
    l->is_noted = false;
    client_will_block();
    client_leave();
    const bool is_dropped = host_drop_note(l->inode->handle, l->inode->handle_bytes);
    client_enter();
    l->may_be_noted = !is_dropped;
}

/* ---- the threads that look after all files ---- */

static bool has_claims(const struct locks *l)
{
    return !list_empty(&l->held) || l->is_unsettled;
}

static void leave(struct locks *l)
{
    if (--l->visitors || has_claims(l) || l->may_be_noted)
        return;
    if (l->account)
        l->account->payer.files--;
    l->inode->locks = NULL;
    inode_release(l->inode);
    list_remove(&l->in_all);
    pthread_cond_destroy(&l->mutex.unlocked);
    free(l);
}

/* Blocks. `act` runs with the mutex, for each file that `is_due`. */
static void look_after(bool (*is_due)(const struct locks *), void (*act)(struct locks *))
{
    for (struct list *item = locked.next; item != &locked;) {
        struct locks *l = container_of(item, struct locks, in_all);
        l->visitors++;
        if (is_due(l) && !mutex_lock(&l->mutex)) {
            if (is_due(l))
                act(l);
            mutex_unlock(&l->mutex);
        }
        item = item->next;
        leave(l);
    }
}

static bool needs_arbiter(const struct locks *l)
{
    return l->is_unsettled || (!list_empty(&l->held) && !is_confirmed(l));
}

static void confirm_and_settle(struct locks *l)
{
    if (!confirm(l))
        settle(l);
}

static bool any_file_has_claims(void)
{
    list_for_each(item, &locked)
    {
        const struct locks *l = container_of(item, struct locks, in_all);
        if (l->arbiter == the_mount.arbiter && has_claims(l))
            return true;
    }
    return false;
}

static void keeping_thread(void *unused)
{
    client_enter();
    for (uint64_t checked_ns = 0;; (void)client_pause(&never, NS_PER_S)) {
        if (any_file_has_claims() && (!the_mount.arbiter->term() || host_now() - checked_ns >= CHECK_NS)) {
            the_mount.arbiter->contact();
            checked_ns = host_now();
        }
        look_after(needs_arbiter, confirm_and_settle);
    }
}

static bool lacks_note(const struct locks *l)
{
    return has_claims(l) && !l->is_noted;
}

static bool has_needless_note(const struct locks *l)
{
    return l->may_be_noted && !has_claims(l);
}

static bool has_old_note(const struct locks *l)
{
    return has_needless_note(l) && host_now() - l->used_ns >= NOTE_KEPT_NS;
}

/* It is apart from the other, so that a cluster without a quorum delays no reclaim. */
static void noting_thread(void *unused)
{
    client_enter();
    for (;; (void)client_pause(&never, NS_PER_S)) {
        look_after(lacks_note, write_note);
        look_after(has_old_note, drop_note);
    }
}

void locks_end(void)
{
    look_after(has_needless_note, drop_note);
}

static err_t visit(struct inode *inode)
{
    static bool has_keeper, has_noter;
    if (inode->attributes.type != NF3REG && !inode_is_directory(inode))
        return E_FULL;
    has_keeper = has_keeper || host_start_thread(keeping_thread, NULL);
    has_noter = has_noter || !the_mount.arbiter->clear_way || host_start_thread(noting_thread, NULL);
    if (!has_keeper || !has_noter)
        return E_FULL;
    struct locks *l = inode->locks;
    if (!l) {
        l = inode->locks = malloc(sizeof *l);
        if (!l)
            return E_FULL;
        *l = (struct locks){.inode = inode_hold(inode),
                            .arbiter = inode_is_directory(inode) ? &no_arbiter : the_mount.arbiter};
        list_init(&l->held);
        mutex_init(&l->mutex);
        list_append(&locked, &l->in_all);
    }
    l->visitors++;
    l->used_ns = host_now();
    return E_OK;
}

/* ---- requests ---- */

/* With the mutex. */
static err_t change(struct locks *l, const struct held *wanted)
{
    struct held *copy = malloc(sizeof *copy), *spare = malloc(sizeof *spare);
    err_t err = copy && spare ? E_OK : E_FULL;
    if (!err && wanted->lock.type == FILE_UNLOCKED)
        unsettle(l, wanted->lock.first, wanted->lock.last);
    else if (!err)
        err = raise_cover(l, wanted);
    if (err) {
        free(copy);
        free(spare);
    } else {
        *copy = *wanted;
        record(l, copy, spare);
        pthread_cond_broadcast(&l->inode->progress);
    }
    settle(l);
    return err;
}

/* With the mutex. A lock of a file that is being closed must not be in the way. */
static err_t prepare(struct locks *l)
{
    if (l->closers)
        return E_BUSY;
    return confirm(l);
}

/* With the mutex. *is_remote_out: the conflict is with another client. */
static err_t acquire(struct locks *l, const struct opened *file, const struct held *wanted, bool *is_remote_out)
{
    *is_remote_out = false;
    TRY(prepare(l));
    if (local_conflict(l, &wanted->lock))
        return E_AGAIN;
    TRY(assign(l, file->who, file->user));
    write_note(l);
    *is_remote_out = true;
    TRY(change(l, wanted));
    inode_distrust(l->inode);
    return E_OK;
}

static err_t acquire_once(const struct opened *file, const struct held *wanted, bool waits, bool may_be_left)
{
    struct locks *l = file->inode->locks;
    for (;;) {
        bool is_remote;
        TRY(l->arbiter->await(waits));
        if (!list_empty(&l->held) && !is_confirmed(l)) {
            TRY(mutex_lock(&l->mutex));
            const err_t err = confirm(l);
            mutex_unlock(&l->mutex);
            TRY(err);
        }
        if (!local_conflict(l, &wanted->lock))
            TRY(writes_flush(l->inode));
        TRY(mutex_lock(&l->mutex));
        const err_t err = acquire(l, file, wanted, &is_remote);
        mutex_unlock(&l->mutex);
        const struct claim claim = claim_of(l, wanted);
        if (err != E_AGAIN || !is_remote || !may_be_left || !l->arbiter->clear_way ||
            !l->arbiter->clear_way(&claim, file->user))
            return err;
        may_be_left = false;
    }
}

static const struct vfs_lock *blocker_of(const struct vfs_lock *owner)
{
    list_for_each(item, &requests)
    {
        const struct waiting *w = container_of(item, struct waiting, in_all);
        if (has_same_owner(w->wanted, owner))
            return local_conflict(w->locks, w->wanted);
    }
    return NULL;
}

static err_t acquire_or_wait(const struct opened *file, const struct held *wanted, bool waits, struct waiting *w)
{
    for (uint64_t pause = FIRST_PAUSE_NS;; pause = smaller(2 * pause, NS_PER_S)) {
        const err_t err = acquire_once(file, wanted, waits, !waits || pause == FIRST_PAUSE_NS || pause == NS_PER_S);
        if (!is_postponed(err) && (err != E_AGAIN || !waits))
            return err;
        if (err == E_AGAIN &&
            vfs_lock_would_deadlock(&wanted->lock, local_conflict(file->inode->locks, &wanted->lock), blocker_of))
            return E_DEADLOCK;
        if (err == E_AGAIN && !w->account)
            TRY(account_begin_wait(file->user, &w->account));
        TRY(client_pause(&file->inode->progress, pause));
    }
}

static err_t request(const struct opened *file, const struct held *wanted, bool waits)
{
    struct waiting w = {.locks = file->inode->locks, .wanted = &wanted->lock};
    list_init(&w.in_all);
    if (waits)
        list_append(&requests, &w.in_all);
    const err_t err = acquire_or_wait(file, wanted, waits, &w);
    if (w.account)
        account_end_wait(w.account);
    list_remove(&w.in_all);
    return err;
}

static err_t release(struct locks *l, const struct held *wanted)
{
    TRY(writes_flush(l->inode));
    TRY(mutex_lock(&l->mutex));
    const err_t err = change(l, wanted);
    mutex_unlock(&l->mutex);
    return err;
}

static struct held held_for(const struct opened *file, struct vfs_lock lock)
{
    lock.server = vfs_lock_is_open_files(lock.owner) ? 0 : file->user; /* a process id is only the caller's word */
    lock.file = file->id;
    if (lock.last >= INT64_MAX)
        lock.last = UINT64_MAX; /* to the server, both are the end of the file */
    return (struct held){.lock = lock, .who = file->who, .user = file->user};
}

err_t locks_set(struct opened *file, struct vfs_lock lock, bool waits)
{
    const struct held wanted = held_for(file, lock);
    struct inode *inode = file->inode;
    if (lock.type == FILE_UNLOCKED && (!inode->locks || !owner_holds_part(inode->locks, &wanted.lock)))
        return E_OK;
    TRY(visit(inode));
    host_withdraw(inode);
    err_t err;
    if (lock.type == FILE_UNLOCKED)
        err = release(inode->locks, &wanted);
    else
        err = request(file, &wanted, waits);
    leave(inode->locks);
    return err;
}

/* With the mutex. */
static err_t find_conflict(struct locks *l, const struct held *wanted, struct vfs_lock *conflict_out)
{
    TRY(prepare(l));
    const struct claim claim = claim_of(l, wanted);
    const struct vfs_lock *local = local_conflict(l, &wanted->lock);
    if (!local)
        return l->arbiter->test(&claim, conflict_out);
    *conflict_out = *local;
    return E_OK;
}

static err_t test(struct locks *l, const struct held *wanted, struct vfs_lock *conflict_out)
{
    for (;;) {
        TRY(l->arbiter->await(false));
        TRY(mutex_lock(&l->mutex));
        const err_t err = find_conflict(l, wanted, conflict_out);
        mutex_unlock(&l->mutex);
        if (!is_postponed(err))
            return err;
        TRY(client_pause(&l->inode->progress, NS_PER_S));
    }
}

err_t locks_test(struct opened *file, struct vfs_lock *lock)
{
    const struct held wanted = held_for(file, *lock);
    TRY(visit(file->inode));
    const err_t err = test(file->inode->locks, &wanted, lock);
    leave(file->inode->locks);
    return err;
}

void locks_close(struct opened *file)
{
    struct locks *l = file->inode->locks;
    if (!held_through(file, false))
        return;
    l->visitors++;
    l->closers++;
    (void)writes_flush(l->inode);
    (void)mutex_lock(&l->mutex);
    for (struct held *h = held_through(file, false); h; h = held_through(file, false)) {
        unsettle(l, h->lock.first, h->lock.last);
        list_remove(&h->in_inode);
        free(h);
    }
    l->closers--;
    l->used_ns = host_now();
    pthread_cond_broadcast(&l->inode->progress);
    settle(l);
    mutex_unlock(&l->mutex);
    leave(l);
}

/* ---- holders ---- */

bool locks_are_held(const struct opened *file)
{
    return held_through(file, false) != NULL;
}

bool locks_are_lost(const struct opened *file)
{
    return held_through(file, true) != NULL;
}

bool locks_are_in_doubt(const struct inode *inode)
{
    return inode->locks && !list_empty(&inode->locks->held) && !is_confirmed(inode->locks);
}

/* A lock manager that is gone may be about to return, so a holder waits even then. */
static err_t await_confirmation(struct locks *l)
{
    while (locks_are_in_doubt(l->inode)) {
        if (l->arbiter->await(true) == E_INTERRUPTED)
            return E_INTERRUPTED;
        TRY(mutex_lock(&l->mutex));
        const err_t err = confirm(l);
        mutex_unlock(&l->mutex);
        if (err)
            TRY(client_pause(&l->inode->progress, NS_PER_S));
    }
    return E_OK;
}

err_t locks_check(const struct opened *file)
{
    struct locks *l = file->inode->locks;
    if (!held_through(file, false))
        return E_OK;
    l->visitors++;
    const err_t err = await_confirmation(l);
    leave(l);
    return !err && locks_are_lost(file) ? E_IO : err;
}

static bool has_flock_of(const struct locks *l, uint32_t user)
{
    list_for_each(item, &l->held)
    {
        const struct held *h = held_of(item);
        if (h->lock.owner == FILE_LOCK_FLOCK && h->user == user && !h->is_lost)
            return true;
    }
    return false;
}

static struct locks *find_doubtful_flock(uint32_t user)
{
    if (list_empty(&locked))
        return NULL;
    const uint64_t term = the_mount.arbiter->term();
    list_for_each(item, &locked)
    {
        struct locks *l = container_of(item, struct locks, in_all);
        if (l->arbiter == the_mount.arbiter && (!term || l->term != term) && has_flock_of(l, user))
            return l;
    }
    return NULL;
}

err_t locks_await_flocks(uint32_t user)
{
    for (struct locks *l = find_doubtful_flock(user); l; l = find_doubtful_flock(user)) {
        l->visitors++;
        const err_t err = await_confirmation(l);
        leave(l);
        TRY(err);
    }
    return E_OK;
}

/* ---- locks that an earlier client has left ---- */

static err_t visit_handle(const nfs_fh3 *handle, const struct identity *who, struct locks **locks_out)
{
    SCOPED_CALL call = NULL;
    GETATTR3res result;
    const struct call_text text = {.procedure = &nfs_GETATTR, .arguments = &(GETATTR3args){*handle}, .who = who};
    TRY(rpc_call(&the_mount.link, &text, &call, &result));
    TRY(error_of_status(result.status));
    struct inode *inode = inode_find(handle, &result.GETATTR3res_u.resok.obj_attributes, call->number);
    if (!inode)
        return E_NO_MEMORY;
    const err_t err = visit(inode);
    *locks_out = inode->locks;
    inode_release(inode);
    return err;
}

static err_t settle_whole(struct locks *l, const struct identity *who, uint32_t user)
{
    TRY(mutex_lock(&l->mutex));
    err_t err = E_OK;
    if (!has_claims(l))
        err = assign(l, who, user);
    if (!err) {
        unsettle(l, 0, UINT64_MAX);
        l->may_be_noted = true;
        settle(l);
    }
    mutex_unlock(&l->mutex);
    return err ? E_NO_MEMORY : E_OK;
}

err_t locks_adopt(const nfs_fh3 *handle, const struct identity *who, uint32_t user)
{
    struct locks *l;
    TRY(visit_handle(handle, who, &l));
    const err_t err = settle_whole(l, who, user);
    leave(l);
    return err;
}

static err_t release_unless_held(struct locks *l, const struct identity *who, uint32_t user, uint32_t owner)
{
    TRY(lock_manager.await(false));
    if (owner != the_mount.lock_id)
        return lock_manager_release(&(struct claim){.inode = l->inode, .who = who}, owner);
    if (!list_empty(&l->held))
        return E_BUSY;
    return settle_whole(l, who, user);
}

err_t locks_release_left(const nfs_fh3 *handle, const struct identity *who, uint32_t user, uint32_t owner)
{
    struct locks *l;
    if (!lock_id_is_own(owner) || the_mount.arbiter != &lock_manager)
        return E_NOT_FOUND;
    TRY(visit_handle(handle, who, &l));
    const err_t err = release_unless_held(l, who, user, owner);
    leave(l);
    return err;
}
