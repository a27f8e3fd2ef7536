/* This file keeps a node from changing files after the cluster has given its tasks and locks to another node.
 *
 * The server holds a cluster lock that stands for the node's *lease*. To *confirm* the lease is to learn, by a
 * linearizable read, that this grant of the lock is still the newest. The *tenure* is a local number for one
 * unbroken period of the lease. An *epoch* is a version of the roster, and a store that has saved one rejects requests
 * of earlier ones. A *successor* is a node that takes over the work.
 *
 * 1. A program's change is proposed only in an epoch in which the lease was confirmed. A confirmation counts for the
 *    epoch that was current before its read, and ends with the grant.
 * 2. A successor begins a new epoch before it acts, so the old holder must confirm again, and fails. lease.h says
 *    what protects a successor that begins none.
 * 3. The tenure rises when the lease is lost. A change that began in an earlier tenure is never proposed.
 * 4. While the lock table is too full to grant the lock, the lease is *unavailable*. The refusal then counts as a
 *    confirmation, so that /data stays writable. The server cannot learn whether it has lost such a lease, so it
 *    assumes that at each new epoch, and when the lock service does not answer. A successor that begins no epoch is
 *    protected only while the old holder cannot reach that service. The tables keep a
 *    reserve for these locks (FILE_LEASE_PREFIX).
 * 5. The programs that rely on a flock are killed before the next lease is requested, so they change no file in it. */
#include "quorum/lease.h"
#include "peers/roster.h"

#define LEASE_KIND "node"

static struct lock_name lease_name(const struct fs *fs)
{
    return fs_lock_name(LEASE_KIND, 0, fs->node);
}

static void note_loss(struct fs *fs, uint64_t fence)
{
    if (fs->lease->grant.fence != fence)
        return;
    fs->lease->grant.fence = 0;
    fs->lease->epoch = 0;
    fs->lease->tenure++;
}

void lease_end_if_unavailable(struct fs *fs)
{
    if (!fs->lease->unavailable)
        return;
    fs->lease->unavailable = false;
    fs->lease->tenure++;
    host_wake(&fs->lease->changed);
}

/* A grant continues the tenure of an unavailable lease only if no epoch has begun unnoticed. */
static err_t request_lock(struct fs *fs, struct grant *grant)
{
    const uint32_t epoch = fs->roster->epoch;
    const err_t err = host_lock(fs, lease_name(fs), false, host_now() + PATIENCE, grant);
    if (fs->lease->unavailable && err != E_FULL && (err || roster_refresh(fs) != E_OK))
        lease_end_if_unavailable(fs);
    fs->lease->unavailable = err == E_FULL && epoch == fs->roster->epoch;
    host_wake(&fs->lease->changed);
    return err;
}

void lease_task(struct fs *fs, void *unused)
{
    for (bool was_full = false;;) {
        struct grant grant;
        ASSERT(!fs->lease->grant.fence && !fs->lease->epoch); /* rule 1 */
        const err_t err = request_lock(fs, &grant);
        if (err == E_FULL && !was_full)
            host_log_warning(fs,
                             "the cluster's lock table is full, so this node's writes are only partly fenced, and a "
                             "snapshot or the loss of any node fails those in flight; release locks or delete keys");
        if (!err && was_full)
            host_log(fs, "this node's writes are fully fenced again");
        was_full = err == E_FULL || (err && was_full);
        if (err) {
            host_wait(&fs->lease->changed, host_now() + (fs->lease->unavailable ? 5 * NS_PER_S : NS_PER_S / 5));
            continue;
        }
        fs->lease->grant = grant;
        fs->lease->epoch = 0;
        host_lock_await_loss(fs, grant);
        if (host_stop_flock_holders(fs))
            fs->lease->tenure++; /* for what they have begun since a confirmation has shown the loss */
        note_loss(fs, grant.fence);
        host_unlock(fs, lease_name(fs), grant);
    }
}

bool lease_is_confirmed(const struct fs *fs, uint32_t tenure)
{
    return tenure == fs->lease->tenure && (fs->lease->unavailable || fs->lease->epoch == fs->roster->epoch);
}

/* Blocks. */
static err_t ask_newest(struct fs *fs, uint64_t *fence)
{
    const err_t err = host_lock_newest(fs, lease_name(fs), fence);
    fs->lease->is_cut_off = err != E_OK;
    return err;
}

err_t lease_confirm(struct fs *fs, uint32_t tenure, uint64_t deadline)
{
    struct retry retry = {.deadline = deadline};
    while (tenure == fs->lease->tenure && retry_again(&retry)) {
        uint64_t held = fs->lease->grant.fence, newest;
        uint32_t epoch = fs->roster->epoch;
        if (fs->lease->unavailable) {
            if (roster_refresh(fs) == E_OK && lease_is_confirmed(fs, tenure))
                return E_OK;
        } else if (!held) {
            host_wait(&fs->lease->changed, deadline);
        } else if (ask_newest(fs, &newest) != E_OK) {
            continue;
        } else if (newest != held) {
            note_loss(fs, held);
        } else if (fs->lease->grant.fence == held) {
            fs->lease->epoch = epoch;
            return E_OK;
        }
    }
    return E_IO;
}

err_t lease_keep_holders(struct fs *fs, struct node_set *nodes)
{
    if (node_set_is_empty(nodes))
        return E_OK;
    return host_locks_keep_held(fs, LEASE_KIND, nodes);
}

err_t lease_find_servers(struct fs *fs, struct node_set *servers, struct node_set *lost)
{
    struct array nodes = {0};
    const err_t err = host_nodes(fs, &nodes);
    *servers = *lost = (struct node_set){0};
    EACH (const struct node_state, node, nodes) {
        if (!node->removed)
            node_set_add(node->up ? servers : lost, node->node);
    }
    array_free(&nodes);
    TRY(err);
    if (!node_set_has(servers, fs->node) && !node_set_has(lost, fs->node)) /* the table is empty after a start */
        return E_AGAIN;
    struct node_set unheard = *lost;
    TRY(lease_keep_holders(fs, &unheard));
    node_set_unite(servers, &unheard);
    node_set_subtract(lost, &unheard);
    return E_OK;
}

/* Any epoch that is committed after the first refresh will do. */
err_t lease_fence_others(struct fs *fs)
{
    err_t err = roster_refresh(fs);
    if (err)
        return err == E_NOT_FOUND ? E_OK : E_IO;
    struct retry retry = retry_for(PATIENCE);
    struct roster *next = memcpy(allocate(sizeof *next), fs->roster, sizeof *next);
    next->epoch++;
    while (fs->roster->epoch < next->epoch && retry_again(&retry))
        roster_publish(fs, next);
    err = fs->roster->epoch < next->epoch ? E_IO : E_OK;
    release(next);
    return err;
}
