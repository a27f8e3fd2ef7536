/* Locks, at the server's lock manager (NLM). It decides every conflict, also between two programs of this node.
 *
 * 1. Each owner of locks on a file has an id at the server, which begins with this client's prefix. As on Linux, flock
 *    is a record lock on the whole file there.
 * 2. The server never calls this client, so NAT does no harm. A waiter asks again and again instead.
 * 3. Writes are durable before a lock changes, and the cache is dropped once a lock is granted.
 * 4. While locks are held, a thread keeps the connection in use. A new connection may mean that the server has
 *    restarted, so each lock is then reclaimed, and its holder waits for that. One that the server has forgotten is
 *    *lost*: reads and writes through its open file fail until it is released.
 * 5. A lock with this client's prefix that no owner here has is left from an earlier process. It is released when it
 *    is in the way. Only its own node can do that, so a client that meets another's lock asks that one to check. */
#include <base/compare.h>
#include <stdlib.h>
#include <vfs/locks.h>

#include "host.h"
#include "opened.h"

#define OWNER_BITS     12u /* of an id; the first number is for tests */
#define OWNERS_MAX     (1u << OWNER_BITS)
#define WAITERS_MAX    512u /* each takes a worker */
#define FIRST_PAUSE_NS (20 * MILLISECOND)
#define CHECK_NS       (5 * SECOND)
#define ASK_PAUSE_NS   SECOND /* after another client has released nothing */

struct held {
    struct list in_node;
    struct vfs_lock lock;
    const struct identity *who;
    uint32_t id;
    bool is_lost;
};

struct locks {
    struct list held, in_all;
    struct node *node;
    struct gate gate;    /* for each change of `held` */
    uint32_t visitors;   /* threads that use this structure */
    uint64_t connection; /* on which the locks were last confirmed */
    bool is_recovering;
};

static struct link manager = {.program = &lock_program};
static struct list locked = LIST_INIT(locked);
static pthread_cond_t never = PTHREAD_COND_INITIALIZER;
static uint32_t waiters;

static struct held *held_of(const struct list *item)
{
    return container_of(item, struct held, in_node);
}

/* ---- calls ---- */

static nlm4_lock describe(struct node *node, const struct held *h)
{
    const uint64_t last = h->lock.last;
    return (nlm4_lock){.caller_name = machine_name,
                       .fh = {{node->handle_bytes, node->handle}},
                       .oh = machine_name,
                       .svid = h->id,
                       .l_offset = h->lock.first,
                       .l_len = last >= INT64_MAX ? 0 : last - h->lock.first + 1};
}

/* It waits even for a caller that has left, because the outcome must be known. */
static nlmstat4 call_manager(struct node *node, const struct held *h, const struct procedure *procedure,
                             void *arguments, nlm4_holder *holder_out)
{
    SCOPED_CALL call = NULL;
    union {
        NLM4_TESTres test; /* the others end after its status */
        NLM4_LOCKres lock;
    } result;
    const struct call_text text = node_call_text(node, h->who, procedure, arguments);
    const struct caller *caller = client_work_for(NULL);
    const err_t err = rpc_call(&manager, &text, &call, &result);
    client_work_for(caller);
    if (!err && holder_out)
        *holder_out = result.test.reply.nlm4_testreply_u.lock.holder;
    return err ? NLM4_FAILED : result.lock.status;
}

#define COOKIE                                                                                                         \
    {                                                                                                                  \
        {                                                                                                              \
            sizeof(uint32_t), (char *)&(uint32_t)                                                                      \
            {                                                                                                          \
                (uint32_t) rpc_next_number                                                                             \
            }                                                                                                          \
        }                                                                                                              \
    }

static nlmstat4 call_lock(struct node *node, const struct held *h, bool reclaims)
{
    if (h->lock.type == FILE_UNLOCKED)
        return call_manager(node, h, &lock_UNLOCK, &(NLM4_UNLOCKargs){COOKIE, describe(node, h)}, NULL);
    NLM4_LOCKargs arguments = {COOKIE, FALSE, h->lock.type == FILE_LOCK_EXCLUSIVE, describe(node, h), reclaims, 1};
    return call_manager(node, h, &lock_LOCK, &arguments, NULL);
}

static nlmstat4 call_test(struct node *node, const struct held *h, nlm4_holder *holder_out)
{
    NLM4_TESTargs arguments = {COOKIE, h->lock.type == FILE_LOCK_EXCLUSIVE, describe(node, h)};
    return call_manager(node, h, &lock_TEST, &arguments, holder_out);
}

static err_t error_of(nlmstat4 status)
{
    switch (status) {
    case NLM4_GRANTED:
        return E_OK;
    case NLM4_DENIED:
    case NLM4_BLOCKED:
        return E_AGAIN;
    case NLM4_DEADLCK:
        return E_DEADLOCK;
    case NLM4_STALE_FH:
        return E_STALE;
    default:
        return E_FULL;
    }
}

/* ---- owners ---- */

static uint32_t first_id(void)
{
    return the_mount.lock_prefix << OWNER_BITS;
}

static const struct held *held_with_id(const struct locks *l, uint32_t id)
{
    list_for_each(item, &l->held) if (held_of(item)->id == id) return held_of(item);
    return NULL;
}

static const struct held *held_by_owner(const struct locks *l, const struct vfs_lock *lock)
{
    list_for_each(item, &l->held)
    {
        const struct vfs_lock *other = &held_of(item)->lock;
        if (other->server == lock->server && other->owner == lock->owner &&
            (!vfs_lock_is_open_files(lock->owner) || other->file == lock->file))
            return held_of(item);
    }
    return NULL;
}

/* A new owner's id is unlikely to be that of a lock left from an earlier process. */
static err_t choose_id(const struct locks *l, struct held *h)
{
    const struct held *known = held_by_owner(l, &h->lock);
    uint32_t start;
    if (known) {
        h->id = known->id;
        return E_OK;
    }
    host_random(&start, sizeof start);
    for (uint32_t i = 0; i < OWNERS_MAX; i++) {
        h->id = first_id() + (start + i) % OWNERS_MAX;
        if (h->id != first_id() && !held_with_id(l, h->id))
            return E_OK;
    }
    return E_FULL;
}

static bool is_own_id(uint32_t id)
{
    return id - first_id() < OWNERS_MAX;
}

/* With the gate. */
static nlmstat4 release_left(struct locks *l, const struct identity *who, uint32_t id)
{
    ASSERT(l->gate.is_closed && is_own_id(id) && !held_with_id(l, id));
    return call_lock(l->node, &(struct held){.lock.last = UINT64_MAX, .who = who, .id = id}, false);
}

/* As call_test, but it releases the locks of rule 5 that it finds. */
static nlmstat4 find_conflict(struct locks *l, const struct held *wanted, nlm4_holder *holder, bool *has_released)
{
    for (uint32_t released = 0;;) {
        const nlmstat4 status = call_test(l->node, wanted, holder);
        if (status != NLM4_DENIED || !is_own_id(holder->svid) || holder->svid == released ||
            held_with_id(l, holder->svid))
            return status;
        *has_released |= release_left(l, wanted->who, released = holder->svid) == NLM4_GRANTED;
    }
}

/* ---- recovery ---- */

/* A server refuses to reclaim outside its grace period, whether or not it still has the lock. */
static bool confirm(struct node *node, const struct held *h)
{
    struct held probe = *h;
    probe.id = first_id();
    probe.lock.type = FILE_LOCK_EXCLUSIVE;
    for (;;) {
        nlm4_holder holder;
        const nlmstat4 reclaimed = call_lock(node, h, true);
        if (reclaimed == NLM4_GRANTED)
            return true;
        const nlmstat4 status = call_test(node, &probe, &holder);
        if (status == NLM4_DENIED && holder.svid != h->id && !holder.exclusive && h->lock.type == FILE_LOCK_SHARED)
            return call_lock(node, h, false) == NLM4_GRANTED;
        if (status != NLM4_DENIED_GRACE_PERIOD || reclaimed != NLM4_DENIED_GRACE_PERIOD)
            return status == NLM4_DENIED && holder.svid == h->id;
        (void)client_pause(&never, SECOND);
    }
}

static bool is_connected(void)
{
    return manager.is_connected && !manager.is_broken;
}

static err_t ping(void)
{
    static const struct identity root;
    SCOPED_CALL call = NULL;
    return rpc_call(&manager, &(struct call_text){.procedure = &any_NULL, .who = &root}, &call, NULL);
}

/* With the gate. */
static void recover(struct locks *l)
{
    const struct caller *caller = client_work_for(NULL);
    if (!list_empty(&l->held) && !is_connected())
        (void)ping();
    while (l->connection != manager.connections) {
        l->connection = manager.connections;
        l->is_recovering = true;
        list_for_each(item, &l->held)
        {
            struct held *h = held_of(item);
            if (!h->is_lost) {
                h->is_lost = !confirm(l->node, h);
                if (h->is_lost)
                    host_warn("the NFS server has lost a lock; reads and writes of its holder now fail");
            }
        }
    }
    l->is_recovering = false;
    client_work_for(caller);
}

static void leave(struct locks *l)
{
    if (--l->visitors || !list_empty(&l->held))
        return;
    l->node->locks = NULL;
    node_release(l->node);
    list_remove(&l->in_all);
    pthread_cond_destroy(&l->gate.opened);
    free(l);
}

static struct locks *first_unconfirmed(void)
{
    list_for_each(item, &locked)
    {
        struct locks *l = container_of(item, struct locks, in_all);
        if (l->connection != manager.connections && !list_empty(&l->held))
            return l;
    }
    return NULL;
}

static void keeping_thread(void *unused)
{
    client_enter();
    for (uint64_t checked_ns = 0;; (void)client_pause(&never, SECOND)) {
        if (!list_empty(&locked) && (!manager.is_connected || host_now() - checked_ns >= CHECK_NS)) {
            (void)ping();
            checked_ns = host_now();
        }
        for (struct locks *l = first_unconfirmed(); l; l = first_unconfirmed()) {
            l->visitors++;
            (void)gate_enter(&l->gate);
            recover(l);
            gate_leave(&l->gate);
            leave(l);
        }
    }
}

void locks_tick(void)
{
    rpc_tick(&manager);
}

/* ---- requests ---- */

static err_t find_manager(void)
{
    static bool is_found, has_thread;
    while (!is_found) {
        uint16_t port;
        client_will_block();
        client_leave();
        const err_t err = exchange_port(&lock_program, &port);
        client_enter();
        if (err == E_NOT_FOUND)
            return E_FULL;
        if (err)
            TRY(client_pause(&never, SECOND));
        is_found |= !err;
    }
    has_thread = has_thread || host_start_thread(keeping_thread, NULL);
    return has_thread ? E_OK : E_FULL;
}

static err_t visit(struct node *node)
{
    TRY(find_manager());
    struct locks *l = node->locks;
    if (!l) {
        l = node->locks = malloc(sizeof *l);
        if (!l)
            return E_FULL;
        *l = (struct locks){.node = node_hold(node)};
        list_init(&l->held);
        gate_init(&l->gate);
        list_append(&locked, &l->in_all);
    }
    l->visitors++;
    return E_OK;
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
            list_insert_before(item, &spare->in_node);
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
        list_append(&l->held, &wanted->in_node);
}

/* With the gate. E_BUSY: the server is in its grace period. It may set *rival to the id that is in the way. */
static err_t try_to_set(struct locks *l, struct held wanted, bool may_be_left, uint32_t *rival)
{
    bool has_released = false;
    nlm4_holder holder;
    recover(l);
    if (wanted.lock.type == FILE_UNLOCKED && !held_by_owner(l, &wanted.lock))
        return E_OK;
    TRY(choose_id(l, &wanted));
    struct held *copy = malloc(sizeof *copy), *spare = malloc(sizeof *spare);
    nlmstat4 status = copy && spare ? call_lock(l->node, &wanted, false) : NLM4_DENIED_NOLOCKS;
    if (status == NLM4_DENIED && may_be_left) {
        if (find_conflict(l, &wanted, &holder, &has_released) == NLM4_DENIED)
            *rival = holder.svid;
        if (has_released)
            status = call_lock(l->node, &wanted, false);
    }
    if (status != NLM4_GRANTED && (wanted.lock.type != FILE_UNLOCKED || status != NLM4_STALE_FH)) {
        free(copy);
        free(spare);
        if (status == NLM4_DENIED_GRACE_PERIOD)
            return E_BUSY;
        return error_of(status);
    }
    if (list_empty(&l->held))
        l->connection = manager.connections;
    *copy = wanted;
    record(l, copy, spare);
    if (wanted.lock.type != FILE_UNLOCKED)
        node_distrust(l->node);
    pthread_cond_broadcast(&l->node->progress);
    return E_OK;
}

/* Without the gate, since the other client may be asking this one. */
static bool other_client_releases(const struct opened *file, uint32_t id)
{
    static uint64_t next_ns;
    if (!id || is_own_id(id) || host_now() < next_ns)
        return false;
    client_will_block();
    client_leave();
    const bool has_released =
        host_ask_to_release(id >> OWNER_BITS, id, file->user, file->node->handle, file->node->handle_bytes);
    client_enter();
    if (!has_released)
        next_ns = host_now() + ASK_PAUSE_NS;
    return has_released;
}

/* A server may ignore a release, so each rival is asked about only once in a row. */
static err_t set_once(const struct opened *file, const struct held *wanted, bool may_be_left)
{
    struct locks *l = file->node->locks;
    for (uint32_t asked = 0, rival = 0;; asked = rival) {
        TRY(gate_enter(&l->gate));
        err_t err = writes_flush(l->node);
        if (!err)
            err = try_to_set(l, *wanted, may_be_left, &rival);
        gate_leave(&l->gate);
        if (err != E_AGAIN || rival == asked || !other_client_releases(file, rival))
            return err;
    }
}

static err_t set(const struct opened *file, const struct held *wanted, bool waits)
{
    for (uint64_t pause = FIRST_PAUSE_NS;; pause = smaller(2 * pause, SECOND)) {
        err_t err = set_once(file, wanted, pause == FIRST_PAUSE_NS || pause == SECOND);
        if (err != E_BUSY && (err != E_AGAIN || !waits))
            return err;
        if (err == E_AGAIN && waiters >= WAITERS_MAX)
            return E_FULL;
        waiters++;
        err = client_pause(&file->node->progress, pause);
        waiters--;
        TRY(err);
    }
}

static struct held held_for(const struct opened *file, struct vfs_lock lock)
{
    lock.server = vfs_lock_is_open_files(lock.owner) ? 0 : file->user; /* a process id is only the caller's word */
    lock.file = file->id;
    return (struct held){.lock = lock, .who = file->who};
}

err_t locks_set(struct opened *file, struct vfs_lock lock, bool waits)
{
    const struct held wanted = held_for(file, lock);
    struct node *node = file->node;
    if (lock.type == FILE_UNLOCKED && (!node->locks || !held_by_owner(node->locks, &wanted.lock)))
        return E_OK;
    if (node->attributes.type != NF3REG)
        return E_FULL;
    TRY(visit(node));
    const err_t err = set(file, &wanted, waits);
    leave(node->locks);
    return err;
}

static err_t test(struct locks *l, struct held wanted, struct vfs_lock *conflict)
{
    nlm4_holder holder;
    recover(l);
    TRY(choose_id(l, &wanted));
    const nlmstat4 status = find_conflict(l, &wanted, &holder, &(bool){false});
    if (status != NLM4_DENIED) {
        conflict->type = FILE_UNLOCKED;
        if (status == NLM4_DENIED_GRACE_PERIOD)
            return E_BUSY;
        return error_of(status);
    }
    const struct held *local = held_with_id(l, holder.svid);
    *conflict = (struct vfs_lock){.owner = local ? local->lock.owner : 0,
                                  .first = holder.l_offset,
                                  .last = holder.l_len ? holder.l_offset + holder.l_len - 1 : UINT64_MAX,
                                  .type = holder.exclusive ? FILE_LOCK_EXCLUSIVE : FILE_LOCK_SHARED};
    return E_OK;
}

err_t locks_test(struct opened *file, struct vfs_lock *lock)
{
    const struct held wanted = held_for(file, *lock);
    TRY(file->node->attributes.type == NF3REG ? visit(file->node) : E_FULL);
    struct locks *l = file->node->locks;
    err_t err;
    for (err = gate_enter(&l->gate); !err; err = gate_enter(&l->gate)) {
        err = test(l, wanted, lock);
        gate_leave(&l->gate);
        if (err != E_BUSY)
            break;
        err = client_pause(&never, SECOND);
        if (err)
            break;
    }
    leave(l);
    return err;
}

static err_t release_unless_held(struct locks *l, const struct identity *who, uint32_t id)
{
    TRY(gate_enter(&l->gate));
    err_t err = E_BUSY;
    if (!held_with_id(l, id))
        err = error_of(release_left(l, who, id));
    gate_leave(&l->gate);
    return err;
}

err_t locks_release_left(const nfs_fh3 *handle, const struct identity *who, uint32_t owner)
{
    SCOPED_CALL call = NULL;
    GETATTR3res result;
    if (!is_own_id(owner))
        return E_NOT_FOUND;
    const struct call_text text = {.procedure = &nfs_GETATTR, .arguments = &(GETATTR3args){*handle}, .who = who};
    TRY(rpc_call(&the_mount.link, &text, &call, &result));
    TRY(error_of_status(result.status));
    struct node *node = node_find(handle, &result.GETATTR3res_u.resok.obj_attributes, call->number);
    err_t err = E_NO_MEMORY;
    if (node)
        err = visit(node);
    if (!err) {
        err = release_unless_held(node->locks, who, owner);
        leave(node->locks);
    }
    node_release(node);
    return err;
}

static struct held *held_through(const struct opened *file, bool must_be_lost)
{
    if (!file->node->locks)
        return NULL;
    list_for_each(item, &file->node->locks->held) if (held_of(item)->lock.file == file->id &&
                                                      (held_of(item)->is_lost || !must_be_lost)) return held_of(item);
    return NULL;
}

bool locks_are_held(const struct opened *file)
{
    return held_through(file, false) != NULL;
}

bool locks_are_lost(const struct opened *file)
{
    return held_through(file, true) != NULL;
}

err_t locks_check(const struct opened *file)
{
    struct locks *l = file->node->locks;
    err_t err = E_OK;
    if (held_through(file, false) && (!is_connected() || l->connection != manager.connections || l->is_recovering)) {
        l->visitors++;
        if (ping() == E_INTERRUPTED || gate_enter(&l->gate)) {
            err = E_INTERRUPTED;
        } else {
            recover(l);
            gate_leave(&l->gate);
        }
        leave(l);
    }
    return !err && locks_are_lost(file) ? E_IO : err;
}

/* A lock that the server does not release is forgotten, and rule 5 applies to it. */
void locks_close(struct opened *file)
{
    struct locks *l = file->node->locks;
    if (!held_through(file, false))
        return;
    l->visitors++;
    (void)gate_enter(&l->gate);
    (void)writes_flush(l->node);
    for (struct held *h = held_through(file, false); h; h = held_through(file, false)) {
        struct held unlock = *h;
        unlock.lock.type = FILE_UNLOCKED;
        while (call_lock(l->node, &unlock, false) == NLM4_DENIED_GRACE_PERIOD)
            (void)client_pause(&never, SECOND);
        list_remove(&h->in_node);
        free(h);
    }
    pthread_cond_broadcast(&l->node->progress);
    gate_leave(&l->gate);
    leave(l);
}
