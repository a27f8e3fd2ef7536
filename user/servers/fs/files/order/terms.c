/* Reads and begins the terms of files. terms.h has the rules. */
#include "files/order/terms.h"
#include "quorum/broadcast.h"
#include "quorum/lease.h"

#define RECALL_INTERVAL (5 * NS_PER_S) /* between two attempts to recall the permits of earlier runs */

struct arbitration arbitration_of(const struct inode *inode)
{
    struct arbitration found = {.term = FIRST_TERM};
    if (!slice_get(inode->arbiter, &found, sizeof found))
        (void)slice_get(inode->arbiter, &found.arbiter, sizeof found.arbiter);
    return found;
}

bool term_has_ended(const struct inode *inode, uint64_t term)
{
    return term != NO_TERM && arbitration_of(inode).term != term;
}

/* Blocks. E_AGAIN: the inode has changed meanwhile. */
static err_t try_begin(struct fs *fs, uint64_t id, uint32_t *term, struct unchanged guard)
{
    struct inode inode;
    TRY(inode_read(fs, id, &inode));
    const struct arbitration before = arbitration_of(&inode);
    const struct arbitration next = {fs->runs->own, (uint32_t)larger(before.term, *term) + 1, false};
    err_t err = E_CONFLICT;
    if (before.arbiter.node == fs->node && *guard.counter == guard.value) {
        inode.arbiter = SLICE_OF(next);
        err = inode_swap(fs, &inode, UNSEEN, NULL);
        if (err == E_CONFLICT)
            err = E_AGAIN;
    }
    value_drop(inode.value);
    TRY(err);
    ASSERT(next.term > FIRST_TERM);
    *term = next.term;
    return E_OK;
}

err_t term_begin(struct fs *fs, uint64_t id, uint32_t *term, struct unchanged guard)
{
    struct retry retry = WHILE_CONFLICTS;
    err_t err = E_AGAIN;
    TRY(volume_open(fs)); /* a request can reach a restarted server before the roster does */
    while (err == E_AGAIN && retry_again(&retry))
        err = try_begin(fs, id, term, guard);
    return err;
}

/* ---- earlier runs ---- */

/* Blocks. The writes of a server that has lost its lease cannot be committed in a later epoch (quorum/lease.c). */
static err_t recall_earlier_runs(struct fs *fs)
{
    const struct rpc_header header = {.op = RPC_RECALL_PERMITS,
                                      .epoch = RECALL_OF_EARLIER_RUNS,
                                      .object = (uint64_t)fs->node << 32 | fs->runs->own.run};
    struct node_set servers, lost;
    TRY(lease_find_servers(fs, &servers, &lost));
    struct broadcast b = broadcast_begin(fs, header, NO_BYTES, servers);
    broadcast_through_forwarders(&b);
    broadcast_directly(&b, RPC_PATIENCE);
    broadcast_around(&b);
    broadcast_end(&b);
    node_set_unite(&lost, &b.unanswered);
    TRY(lease_keep_holders(fs, &b.unanswered));
    if (!node_set_is_empty(&b.unanswered))
        return E_BUSY;
    if (node_set_is_empty(&lost))
        return E_OK;
    return lease_fence_others(fs);
}

static void earlier_runs_task(struct fs *fs, void *unused)
{
    fs->runs->earlier_have_ended = recall_earlier_runs(fs) == E_OK;
    fs->runs->recall_at = host_now() + RECALL_INTERVAL;
}

bool terms_continue_earlier_runs(struct fs *fs)
{
    if (!fs->runs->earlier_have_ended && host_now() >= fs->runs->recall_at) {
        fs->runs->recall_at = DEADLINE_NEVER;
        host_spawn(fs, earlier_runs_task, NULL);
    }
    return fs->runs->earlier_have_ended;
}
