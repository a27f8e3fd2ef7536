/* Sends and answers probes. probes.h has the rules. */
#include "quorum/probes.h"
#include "quorum/chunk.h"
#include "quorum/lease.h"
#include "quorum/register.h"

#define CONFIRMATION_TIME (NS_PER_S / 2) /* in which a server that works gets to ask the lock service */
#define SUSPICION_TIME    (2 * SILENCE)  /* after the last probe */

/* Blocks. */
static err_t confirm_own_lease(struct fs *fs)
{
    if (!fs->roster)
        return E_IO;
    return lease_confirm(fs, fs->lease->tenure, host_now() + CONFIRMATION_TIME);
}

/* Blocks. Returns whether the server has passed. It ends early if the call does. */
static bool probe(struct fs *fs, const struct call *call, uint64_t id, uint64_t deadline)
{
    const struct rpc_header header = {.op = RPC_RECALL_PERMITS, .epoch = RECALL_PROBE, .object = id};
    struct call probe;
    rpc_start(fs, &probe, call->answered, call->node, header, NULL);
    const bool was_pending = call->pending;
    while (probe.pending && call->pending == was_pending && host_now() < deadline) {
        rpc_ping(fs, call->node); /* or a slow probe would look like a silence */
        host_wait(call->answered, smaller(deadline, host_now() + HEDGE_DELAY));
    }
    struct peer *peer = fs_peer(fs, call->node);
    if (probe.pending && (!peer->late_probe || host_now() >= peer->late_probe_at + SILENCE)) {
        peer->late_probe = probe.id;
        peer->late_probe_at = host_now();
    }
    rpc_end(fs, &probe);
    return probe.err == E_OK;
}

/* Rule 1. Returns when the suspicion began. */
static uint64_t suspect(struct peer *peer, uint64_t id, uint64_t since)
{
    if (host_now() >= peer->suspected_until) {
        peer->suspected_since = smaller(since, peer->silent_since ? peer->silent_since : since);
        peer->has_returned = false;
        peer->probed_id = id;
    }
    peer->suspected_until = host_now() + SUSPICION_TIME;
    return peer->suspected_since;
}

/* Rule 2. */
static void note_return(struct peer *peer)
{
    if (peer->has_returned || peer->returned_at <= peer->suspected_since)
        return;
    peer->has_returned = true;
    peer->suspected_since = peer->returned_at;
}

/* How long a call is awaited before its server is probed. */
static uint64_t time_to_probe(struct fs *fs, uint32_t node)
{
    const struct peer *peer = fs_peer(fs, node);
    if (host_now() < peer->suspected_until)
        return host_now() < peer->suspected_since + SILENCE ? HEDGE_DELAY : 0;
    return rpc_is_silent(fs, node) ? HEDGE_DELAY : PROBE_INTERVAL;
}

/* Rule 1. A server that does not work can still serve a call that needs no other. */
static enum verdict note_served(struct peer *peer, uint64_t id)
{
    if (peer->probed_id == id)
        peer->suspected_until = 0;
    return SERVER_WORKS;
}

enum verdict probes_await(struct fs *fs, struct call *call, uint64_t id)
{
    const uint32_t node = call->node;
    const uint64_t began_at = host_now();
    if (rpc_wait(call, began_at + time_to_probe(fs, node)) == E_OK)
        return note_served(fs_peer(fs, node), id);
    rpc_ping(fs, node);
    const uint64_t lost_at = suspect(fs_peer(fs, node), id, began_at) + SILENCE;
    const uint64_t least = CONFIRMATION_TIME + rpc_patience(fs, node);
    const bool is_due = host_now() + least >= lost_at, may_give_up = is_due && confirm_own_lease(fs) == E_OK;
    const uint64_t deadline = larger(host_now() + least, may_give_up ? lost_at : lost_at - least);
    if (call->err != E_OK && probe(fs, call, id, deadline)) {
        fs_peer(fs, node)->suspected_until = 0;
        return SERVER_WORKS;
    }
    struct peer *peer = fs_peer(fs, node);
    if (call->err == E_OK)
        return note_served(peer, id);
    peer->probed_id = id;
    if (is_due && !may_give_up)
        peer->suspected_since = host_now();
    note_return(peer);
    if (may_give_up && peer->suspected_until && host_now() >= peer->suspected_since + SILENCE)
        return SERVER_LOST;
    return SERVER_SUSPECTED;
}

/* The asker is reached if it gets the answer. */
static bool reaches_majority(struct fs *fs, const struct envelope *probe)
{
    const struct placement placement = rpc_place(fs, probe->header.object);
    uint32_t heard = 0;
    for (uint32_t i = 0; i < placement.count; i++) {
        if (placement.replicas[i].node != probe->node && rpc_is_silent(fs, placement.replicas[i].node))
            rpc_ping(fs, placement.replicas[i].node); /* it may have returned unnoticed */
        else
            heard |= 1u << i;
    }
    return paxos_is_quorum(placement.config, heard) && !registers_lack_quorum(fs) && !fs->chunks->stuck_uploads;
}

static void answer_task(struct fs *fs, void *unused)
{
    while (fs->probes->waiting.first) {
        struct queue probes = fs->probes->waiting;
        fs->probes->waiting = (struct queue){0};
        const bool has_lease = confirm_own_lease(fs) == E_OK;
        while (probes.first) {
            struct envelope *request = queue_pop(&probes);
            rpc_reply(fs, request, has_lease && reaches_majority(fs, request) ? E_OK : E_IO, NULL);
        }
    }
    fs->probes->has_task = false;
}

void probes_serve(struct fs *fs, struct envelope *request)
{
    queue_push(&fs->probes->waiting, request);
    if (!fs->probes->has_task)
        host_spawn(fs, answer_task, NULL);
    fs->probes->has_task = true;
}
