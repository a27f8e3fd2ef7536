/* The server's lock manager (NLM) as the arbiter.
 *
 * 1. The server never calls this client, so NAT does no harm. Nor does this client send SM_NOTIFY or FREE_ALL, which
 *    would release the locks of all nodes behind one address.
 * 2. A term ends with the connection to the lock manager or to the NFS server, since either may show a restart first.
 * 3. Linux's server does not say who holds a lock, and some of its versions do not show shared locks to TEST. A lock is
 *    therefore confirmed by what a second owner, the *probe*, is refused.
 * 4. The lock manager counts as unreachable only if the NFS server has answered before and after the attempt. While
 *    the whole server is away, requests wait as all others do.
 * 5. A client of release 0.7 has an id for each owner, and keeps no notes. If the server names such a lock when it is
 * in the way, its client is asked to release it unless a program holds it. */
#include <stdio.h>

#include "arbiter.h"
#include "host.h"

#define ASK_PAUSE_NS NS_PER_S /* after another client has released nothing */

/* These two are no status of the protocol. */
#define NOT_SENT   ((nlmstat4)100)
#define UNANSWERED ((nlmstat4)101)

static struct link manager = {.program = &lock_program, .is_soft = true};
static bool may_have_probe; /* the server may have granted it a lock that is not released */
static pthread_cond_t never = PTHREAD_COND_INITIALIZER;

static uint32_t probe_id(void)
{
    return the_mount.lock_id ^ 1;
}

/* ---- the connection ---- */

static uint64_t term(void)
{
    if (!manager.is_connected || manager.is_broken || !manager.is_answered)
        return 0;
    return manager.connections + the_mount.link.breaks;
}

static err_t ping(struct link *link)
{
    static const struct identity root;
    SCOPED_CALL call = NULL;
    return rpc_call(link, &(struct call_text){.procedure = &any_NULL, .who = &root}, &call, NULL);
}

static void contact(void)
{
    (void)ping(&manager);
}

/* By rule 4. E_NOT_FOUND: the server has no lock manager. E_UNREACHABLE: it does not answer. */
static err_t examine(void)
{
    for (;;) {
        TRY(ping(&the_mount.link));
        const uint64_t connection = the_mount.link.connections;
        const err_t err = ping(&manager);
        if (err != E_NOT_FOUND && err != E_UNREACHABLE && err != E_UNKNOWN)
            return err;
        TRY(ping(&the_mount.link));
        if (err != E_UNKNOWN && connection == the_mount.link.connections)
            return err;
    }
}

static err_t await(bool is_patient)
{
    while (!term()) {
        const err_t err = examine();
        if (err == E_UNREACHABLE && is_patient)
            TRY(client_pause(&never, NS_PER_S));
        else if (err)
            return err == E_INTERRUPTED ? err : E_FULL;
    }
    return E_OK;
}

static const char *problem(void)
{
    static char text[80];
    const err_t err = examine();
    if (!err)
        return NULL;
    if (err == E_NOT_FOUND)
        return "the server runs no lock manager";
    if (!manager.port)
        return "the server's lock manager does not answer";
    snprintf(text, sizeof text, "the server's lock manager does not answer on TCP port %u", (unsigned)manager.port);
    return text;
}

void lock_manager_tick(void)
{
    rpc_tick(&manager);
}

/* ---- calls ---- */

static nlm4_lock describe(const struct claim *c, uint32_t id)
{
    return (nlm4_lock){.caller_name = machine_name,
                       .fh = {{c->inode->handle_bytes, c->inode->handle}},
                       .oh = machine_name,
                       .svid = id,
                       .l_offset = c->first,
                       .l_len = c->last >= INT64_MAX ? 0 : c->last - c->first + 1};
}

/* Its bytes only have to differ from those of other calls in flight. */
static nlm_cookie next_cookie(void)
{
    return (nlm_cookie){{sizeof(uint32_t), (char *)&rpc_next_number}};
}

/* It waits even for a caller that has left, so that the outcome is known if the server answers. */
static nlmstat4 call_manager(const struct claim *c, const struct procedure *procedure, void *arguments,
                             nlm4_holder *holder_out)
{
    SCOPED_CALL call = NULL;
    union {
        NLM4_TESTres test; /* the others end after its status */
        NLM4_LOCKres lock;
    } result;
    if (!c->term || c->term != term())
        return NOT_SENT;
    const struct call_text text = inode_call_text(c->inode, c->who, procedure, arguments);
    const struct caller *caller = client_work_for(NULL);
    const err_t err = rpc_call(&manager, &text, &call, &result);
    client_work_for(caller);
    if (err == E_UNKNOWN || err == E_NOT_FOUND)
        return UNANSWERED;
    if (err)
        return NLM4_FAILED;
    if (holder_out)
        *holder_out = result.test.reply.nlm4_testreply_u.lock.holder;
    return result.lock.status > NLM4_FAILED ? NLM4_FAILED : result.lock.status;
}

static nlmstat4 call_lock(const struct claim *c, uint32_t id, uint32_t type, bool reclaims)
{
    NLM4_LOCKargs arguments = {next_cookie(), FALSE, type == FILE_LOCK_EXCLUSIVE, describe(c, id), reclaims, 1};
    return call_manager(c, &lock_LOCK, &arguments, NULL);
}

static nlmstat4 call_test(const struct claim *c, uint32_t id, uint32_t type, nlm4_holder *holder_out)
{
    NLM4_TESTargs arguments = {next_cookie(), type == FILE_LOCK_EXCLUSIVE, describe(c, id)};
    return call_manager(c, &lock_TEST, &arguments, holder_out);
}

/* Linux's server wants the right to read the file, which the holder may have lost. The file's owner always has it. */
static nlmstat4 call_unlock(const struct claim *c, uint32_t id)
{
    const nlmstat4 status = call_manager(c, &lock_UNLOCK, &(NLM4_UNLOCKargs){next_cookie(), describe(c, id)}, NULL);
    if (status != NLM4_FAILED)
        return status;
    struct claim as_owner = *c;
    as_owner.who = &(struct identity){.uid = c->inode->attributes.uid, .gid = c->inode->attributes.gid};
    return call_manager(&as_owner, &lock_UNLOCK, &(NLM4_UNLOCKargs){next_cookie(), describe(c, id)}, NULL);
}

static err_t error_of(nlmstat4 status)
{
    if (status == NOT_SENT)
        return E_BUSY;
    if (status == UNANSWERED)
        return E_UNKNOWN;
    switch (status) {
    case NLM4_GRANTED:
        return E_OK;
    case NLM4_DENIED:
    case NLM4_BLOCKED:
        return E_AGAIN;
    case NLM4_DENIED_GRACE_PERIOD:
        return E_BUSY;
    case NLM4_DEADLCK:
        return E_DEADLOCK;
    case NLM4_STALE_FH:
        return E_STALE;
    default:
        return E_FULL;
    }
}

/* The error of a call that has to be made again. */
static err_t postponement(nlmstat4 status)
{
    const err_t err = error_of(status);
    return err == E_BUSY || err == E_UNKNOWN ? err : E_OK;
}

static err_t set(const struct claim *c)
{
    if (c->type != FILE_UNLOCKED)
        return error_of(call_lock(c, the_mount.lock_id, c->type, false));
    if (may_have_probe)
        TRY(postponement(call_unlock(c, probe_id())));
    return error_of(call_unlock(c, the_mount.lock_id));
}

static err_t test(const struct claim *c, struct vfs_lock *conflict_out)
{
    nlm4_holder holder;
    const nlmstat4 status = call_test(c, the_mount.lock_id, c->type, &holder);
    if (status != NLM4_DENIED) {
        conflict_out->type = FILE_UNLOCKED;
        return error_of(status);
    }
    *conflict_out = (struct vfs_lock){.first = holder.l_offset,
                                      .last = holder.l_len ? holder.l_offset + holder.l_len - 1 : UINT64_MAX,
                                      .type = holder.exclusive ? FILE_LOCK_EXCLUSIVE : FILE_LOCK_SHARED};
    return E_OK;
}

/* ---- confirming ---- */

/* Some servers show an owner its own lock, but then they name it. */
static err_t expect_no_rival(const struct claim *c)
{
    nlm4_holder holder;
    const nlmstat4 status = call_test(c, the_mount.lock_id, FILE_LOCK_SHARED, &holder);
    TRY(postponement(status));
    return status == NLM4_GRANTED || (status == NLM4_DENIED && holder.svid == the_mount.lock_id) ? E_OK : E_IO;
}

/* Somebody holds the range, and it is nobody else, before or after. */
static err_t confirm_exclusive(const struct claim *c)
{
    TRY(expect_no_rival(c));
    const nlmstat4 status = call_test(c, probe_id(), FILE_LOCK_SHARED, NULL);
    TRY(postponement(status));
    if (status != NLM4_DENIED)
        return E_IO;
    return expect_no_rival(c);
}

/* It is lost unless the server says that somebody holds the range. Linux's server rejects the probe's exclusive lock
 * without the right to write, which says nothing about holders; only TEST can then show one.
 * This client's lock cannot be told from other shared ones, so it is set anew. */
static err_t confirm_shared(const struct claim *c)
{
    nlmstat4 status = call_lock(c, probe_id(), FILE_LOCK_EXCLUSIVE, false);
    const bool is_free = status == NLM4_GRANTED;
    if (is_free)
        status = call_unlock(c, probe_id());
    may_have_probe |= status == UNANSWERED || (is_free && status != NLM4_GRANTED);
    if (is_free)
        return E_IO;
    TRY(postponement(status));
    if (error_of(status) != E_AGAIN)
        status = call_test(c, probe_id(), FILE_LOCK_EXCLUSIVE, NULL);
    TRY(postponement(status));
    if (error_of(status) != E_AGAIN)
        return E_IO;
    status = call_lock(c, the_mount.lock_id, FILE_LOCK_SHARED, false);
    TRY(postponement(status));
    return status == NLM4_GRANTED ? E_OK : E_IO;
}

/* A server refuses to reclaim outside its grace period, whether or not it still has the lock. */
static err_t confirm(const struct claim *c)
{
    const nlmstat4 status = call_lock(c, the_mount.lock_id, c->type, true);
    if (status == NLM4_GRANTED)
        return E_OK;
    if (c->type == FILE_LOCK_EXCLUSIVE)
        return confirm_exclusive(c);
    return confirm_shared(c);
}

/* ---- rule 5 ---- */

err_t lock_manager_release(const struct claim *claim, uint32_t id)
{
    ASSERT(lock_id_is_own(id) && id != the_mount.lock_id);
    return error_of(
        call_unlock(&(struct claim){.inode = claim->inode, .who = claim->who, .last = UINT64_MAX, .term = term()}, id));
}

static bool other_client_releases(const struct inode *inode, uint32_t id, uint32_t user)
{
    static uint64_t next_ns;
    if (host_now() < next_ns)
        return false;
    client_will_block();
    client_leave();
    const bool has_released = host_ask_to_release(id >> LOCK_ID_BITS, id, user, inode->handle, inode->handle_bytes);
    client_enter();
    if (!has_released)
        next_ns = host_now() + ASK_PAUSE_NS;
    return has_released;
}

/* A server may ignore a release, so it ends when it meets a rival twice in a row. */
static bool clear_way(const struct claim *c, uint32_t user)
{
    nlm4_holder holder;
    uint32_t released = the_mount.lock_id;
    while (call_test(c, the_mount.lock_id, c->type, &holder) == NLM4_DENIED) {
        const uint32_t rival = holder.svid;
        if (rival == released || rival == the_mount.lock_id)
            return false;
        if (lock_id_is_own(rival) ? lock_manager_release(c, rival) != E_OK
                                  : !other_client_releases(c->inode, rival, user))
            return false;
        released = rival;
    }
    return released != the_mount.lock_id;
}

const struct arbiter lock_manager = {term, contact, await, problem, set, test, confirm, clear_way};
