/* The cluster as the arbiter of a mount's locks (client/arbiter.h), for a server without a lock manager.
 *
 * 1. A term is one grant of a cluster lock with this client's name. It ends with the process and with the node's lease.
 * 2. What a client has of a file is the key ".shoal/nfs/ranges/FILE/FENCE", with a `struct range` for each part. It
 * ends with a session, and so with the term.
 * 3. A client reads all keys of the file before it takes a lock. Two *guards* make its write fail if another client has
 *    taken one meanwhile: each grant changes the first, and each exclusive one also the second. An exclusive request
 *    depends on the first and a shared one on the second, so readers do not disturb each other. Files share the guards,
 *    which are never deleted.
 * 4. Each write also depends on the revision of the client's key, so one whose outcome is unknown cannot undo a later
 * one.
 *
 * The functions of the tables run without the global mutex. */
#include <abi/cluster.h>
#include <base/crc32c.h>
#include <idl/cluster.h>
#include <inttypes.h>
#include <os/service.h>
#include <shoal/keys.h>
#include <shoal/txn.h>
#include <stdio.h>
#include <string.h>

#include "server.h"

#define CALL_MS          5000u
#define GUARD_PAIRS      256u
#define TRIES            4u   /* in a row, while other clients change the guard */
#define GRANTED_MAX      144u /* ranges of a client in a file */
#define RANGES_MAX       176u /* after releases have split some */
#define GUARD_NAME_BYTES sizeof ".shoal/nfs/guard/ff.exclusive"

struct __attribute__((packed)) range {
    uint64_t first, last;
    uint8_t type; /* enum file_lock_type */
};

struct ranges {
    uint32_t count;
    struct range at[RANGES_MAX + 2];
};

struct membership {
    struct end_lock lock; /* its fence is 0 between terms */
    struct shoal_session session;
};

/* One call about a claim. */
struct attempt {
    struct membership member;
    struct vfs_lock wanted;
    struct payer payer;
    char prefix[SHOAL_KEY_MAX + 1], own_key[SHOAL_KEY_MAX + 1];
    char any_guard[GUARD_NAME_BYTES], exclusive_guard[GUARD_NAME_BYTES];
};

static struct membership membership;
static struct mutex contacting = {.unlocked = PTHREAD_COND_INITIALIZER};
static pthread_cond_t never = PTHREAD_COND_INITIALIZER;
static err_t contact_error;

static uint64_t deadline(void)
{
    return os_deadline_ms(CALL_MS);
}

/* ---- terms ---- */

static uint64_t term(void)
{
    return membership.session.number && host_end_is_sure(&membership.lock) ? membership.lock.fence : 0;
}

/* E_STALE_FENCE: the term has ended. The clocks of a paused machine drift apart, so they are compared anew from here.
 */
static err_t check_term(struct membership *m)
{
    struct shoal_txn txn;
    struct end_lock renewed = m->lock;
    bool is_held;
    peers_note_time(&renewed);
    shoal_txn_begin(&txn);
    shoal_txn_if_held(&txn, m->lock.name, m->lock.fence);
    TRY(shoal_txn_commit(&txn, shoal_cluster(), deadline(), &is_held, NULL));
    m->lock = renewed;
    return is_held ? E_OK : E_STALE_FENCE;
}

static err_t end_term(struct membership *m)
{
    if (m->session.number) {
        const err_t err = shoal_session_close(&m->session, deadline());
        if (err && err != E_NO_SESSION)
            return err;
    }
    os_handle_close(m->lock.handle);
    *m = (struct membership){0};
    return E_OK;
}

static err_t renew(struct membership *m)
{
    if (m->lock.fence) {
        const err_t err = check_term(m);
        if (err == E_STALE_FENCE)
            TRY(end_term(m));
        else
            TRY(err);
    }
    if (!m->lock.fence) {
        struct end_lock lock;
        snprintf(lock.name, sizeof lock.name, ".shoal/nfs/client/%" PRIx32, the_mount.lock_id >> LOCK_ID_BITS);
        TRY(peers_lock(&lock, deadline()));
        m->lock = lock;
    }
    if (m->session.number)
        return E_OK;
    struct shoal_session session;
    TRY(shoal_session_open(shoal_cluster(), deadline(), &session));
    m->session = session;
    return E_OK;
}

static void contact(void)
{
    if (term() || mutex_lock(&contacting))
        return;
    if (!term()) {
        struct membership m = membership;
        client_will_block();
        client_leave();
        const err_t err = renew(&m);
        client_enter();
        membership = m;
        contact_error = err;
    }
    mutex_unlock(&contacting);
}

/* Without a quorum, locks wait as appends do. */
static err_t await(bool is_patient)
{
    for (contact(); !term(); contact()) {
        if (contact_error == E_FULL)
            return E_FULL;
        TRY(client_pause(&never, NS_PER_S / 4));
    }
    return E_OK;
}

static const char *problem(void)
{
    contact();
    if (term())
        return NULL;
    return contact_error == E_FULL ? "the cluster's tables are full" : "locks wait for the cluster's quorum";
}

static err_t confirm(const struct claim *claim)
{
    return E_IO;
}

/* ---- the keys ---- */

static struct vfs_lock lock_of(const struct range *r)
{
    return (struct vfs_lock){.first = r->first, .last = r->last, .type = r->type};
}

static bool find_in_value(const struct attempt *a, const uint8_t *value, uint32_t bytes, struct vfs_lock *conflict_out)
{
    struct vfs_lock wanted = a->wanted;
    wanted.server = 1; /* another owner than that of the ranges */
    for (const struct range *r = (const void *)value; bytes >= sizeof *r; r++, bytes -= sizeof *r) {
        *conflict_out = lock_of(r);
        if (vfs_lock_excludes(conflict_out, &wanted))
            return true;
    }
    return false;
}

/* E_AGAIN: there is one. */
static err_t find_conflict(const struct attempt *a, struct vfs_lock *conflict_out)
{
    char key[CLUSTER_RECORDS_AFTER_MAX + 1] = "";
    uint8_t rows[CLUSTER_RECORDS_ROWS_MAX];
    uint16_t lengths[2];
    uint32_t bytes;
    do {
        if (cluster_records(shoal_cluster(), deadline(), a->prefix, key, rows, sizeof rows, &bytes))
            return E_BUSY;
        for (const uint8_t *at = rows; at < rows + bytes; at += lengths[0] + lengths[1]) {
            memcpy(lengths, at, sizeof lengths);
            at += sizeof lengths;
            memcpy(key, at, lengths[0]);
            key[lengths[0]] = 0;
            if (strcmp(key, a->own_key) != 0 && find_in_value(a, at + lengths[0], lengths[1], conflict_out))
                return E_AGAIN;
        }
    } while (bytes);
    return E_OK;
}

/* This also brings the node's copy of the tables up to date. */
static err_t read_own(const struct attempt *a, struct ranges *own_out, uint64_t *revision_out)
{
    size_t bytes = 0;
    const err_t err = shoal_get(shoal_cluster(), deadline(), a->own_key, own_out->at, RANGES_MAX * sizeof(struct range),
                                &bytes, revision_out);
    own_out->count = (uint32_t)(bytes / sizeof(struct range));
    if (err == E_NOT_FOUND)
        *revision_out = SHOAL_ABSENT;
    return err && err != E_NOT_FOUND ? E_BUSY : E_OK;
}

static void depend_on(struct shoal_txn *txn, const char *key, uint64_t revision)
{
    if (revision == SHOAL_ABSENT)
        shoal_txn_if_absent(txn, key);
    else
        shoal_txn_if_revision(txn, key, revision);
}

static err_t depend_on_guard(struct shoal_txn *txn, const char *guard)
{
    uint64_t revision;
    uint32_t bytes;
    const err_t err = cluster_get_local(shoal_cluster(), deadline(), guard, &revision, &(char){0}, 1, &bytes);
    if (err && err != E_NOT_FOUND)
        return E_BUSY;
    depend_on(txn, guard, err ? SHOAL_ABSENT : revision);
    return E_OK;
}

static void add_range(struct ranges *to, const struct vfs_lock *lock)
{
    ASSERT(to->count < sizeof to->at / sizeof *to->at);
    to->at[to->count++] = (struct range){lock->first, lock->last, (uint8_t)lock->type};
}

static void apply(const struct ranges *old, struct vfs_lock wanted, struct ranges *new_out)
{
    new_out->count = 0;
    for (const struct range *r = old->at; r < old->at + old->count; r++) {
        struct vfs_lock parts[2];
        const struct vfs_lock held = lock_of(r);
        const uint32_t count = vfs_lock_carve(&held, &wanted, parts);
        for (uint32_t i = 0; i < count; i++)
            add_range(new_out, &parts[i]);
    }
    if (wanted.type != FILE_UNLOCKED)
        add_range(new_out, &wanted);
}

static bool has_start_of(const struct ranges *own, const struct vfs_lock *wanted)
{
    for (const struct range *r = own->at; r < own->at + own->count; r++)
        if (r->first <= wanted->first && r->last >= wanted->first)
            return true;
    return false;
}

/* E_CONFLICT: a comparison has failed. A release must not be refused, so it is put off instead.
 * One that finds nothing to release follows a request with an unknown outcome, and voids that through the guards. */
static err_t try_to_set(const struct attempt *a)
{
    struct ranges old, new;
    struct shoal_txn txn;
    uint64_t revision;
    bool is_done;
    const uint32_t type = a->wanted.type;
    TRY(read_own(a, &old, &revision));
    const bool is_release = type == FILE_UNLOCKED || (type == FILE_LOCK_SHARED && has_start_of(&old, &a->wanted));
    const bool voids = type == FILE_UNLOCKED && !old.count;
    const err_t refusal = is_release ? E_BUSY : E_FULL;
    apply(&old, a->wanted, &new);
    if (new.count > (is_release ? RANGES_MAX : GRANTED_MAX) ||
        (new.count && !old.count && !peers_may_add_key(&a->payer)))
        return refusal;
    shoal_txn_begin(&txn);
    shoal_txn_if_held(&txn, a->member.lock.name, a->member.lock.fence);
    depend_on(&txn, a->own_key, revision);
    if (type != FILE_UNLOCKED) {
        TRY(depend_on_guard(&txn, type == FILE_LOCK_EXCLUSIVE ? a->any_guard : a->exclusive_guard));
        TRY(find_conflict(a, &(struct vfs_lock){0}));
    }
    if (type != FILE_UNLOCKED || voids)
        shoal_txn_put(&txn, SHOAL_THEN, a->any_guard, "", 0);
    if (type == FILE_LOCK_EXCLUSIVE || voids)
        shoal_txn_put(&txn, SHOAL_THEN, a->exclusive_guard, "", 0);
    if (new.count)
        shoal_txn_put_ephemeral(&txn, SHOAL_THEN, &a->member.session, a->own_key, new.at, new.count * sizeof *new.at);
    else
        shoal_txn_delete(&txn, SHOAL_THEN, a->own_key);
    const err_t err = shoal_txn_commit(&txn, shoal_cluster(), deadline(), &is_done, NULL);
    if (err)
        return err == E_FULL ? refusal : E_UNKNOWN;
    return is_done ? E_OK : E_CONFLICT;
}

/* ---- claims ---- */

/* A file is known by its server and its handle, so two mounts of one export share their locks. */
static err_t begin(struct attempt *a, const struct claim *c)
{
    char digits[HANDLE_DIGITS_BYTES];
    if (!c->term || c->term != term())
        return E_BUSY;
    *a = (struct attempt){
        .member = membership, .payer = c->payer, .wanted = {.first = c->first, .last = c->last, .type = c->type}};
    const uint32_t server = crc32c(0, the_mount.host, strlen(the_mount.host));
    const unsigned pair = crc32c(server, c->inode->handle, c->inode->handle_bytes) % GUARD_PAIRS;
    snprintf(a->prefix, sizeof a->prefix, ".shoal/nfs/ranges/%" PRIx32 ".%s/", server,
             peers_handle_digits(c->inode->handle, c->inode->handle_bytes, digits));
    snprintf(a->own_key, sizeof a->own_key, "%.200s%" PRIx64, a->prefix, c->term);
    snprintf(a->any_guard, sizeof a->any_guard, ".shoal/nfs/guard/%x.any", pair);
    snprintf(a->exclusive_guard, sizeof a->exclusive_guard, ".shoal/nfs/guard/%x.exclusive", pair);
    return E_OK;
}

static err_t set(const struct claim *claim)
{
    struct attempt a;
    TRY(begin(&a, claim));
    client_will_block();
    client_leave();
    err_t err = E_CONFLICT;
    for (uint32_t tries = 0; err == E_CONFLICT && tries < TRIES; tries++)
        err = try_to_set(&a);
    client_enter();
    return err == E_CONFLICT ? E_BUSY : err;
}

static err_t test(const struct claim *claim, struct vfs_lock *conflict_out)
{
    struct attempt a;
    struct ranges own;
    TRY(begin(&a, claim));
    client_will_block();
    client_leave();
    err_t err = read_own(&a, &own, &(uint64_t){0});
    if (!err)
        err = find_conflict(&a, conflict_out);
    client_enter();
    if (!err)
        conflict_out->type = FILE_UNLOCKED;
    return err == E_AGAIN ? E_OK : err;
}

const struct arbiter cluster_arbiter = {term, contact, await, problem, set, test, confirm, NULL};
