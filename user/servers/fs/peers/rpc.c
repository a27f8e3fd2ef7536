/* Matches replies to calls, and passes requests up. A call to this node bypasses the network. */
#include "peers/rpc.h"

#define PING_INTERVAL (NS_PER_S / 2)
#define PEAK_MEMORY   (30 * NS_PER_S) /* in which a peak falls to about a third */
#define PEAK_MAX      NS_PER_S        /* so that one pause is forgotten in about that time */

struct peer *fs_peer(struct fs *fs, uint32_t node)
{
    ASSERT(node <= UINT16_MAX);
    if (node * sizeof(struct peer) >= fs->rpc->peers.bytes)
        array_grow(&fs->rpc->peers, (node + 1ull) * sizeof(struct peer));
    return (struct peer *)fs->rpc->peers.at + node;
}

void rpc_send(struct fs *fs, struct envelope *envelope)
{
    if (envelope->header.op == RPC_REPLY && !envelope->header.call)
        envelope_free(envelope);
    else if (envelope->node == fs->node)
        rpc_receive(fs, envelope);
    else
        host_send(fs, envelope);
}

void rpc_notify(struct fs *fs, uint32_t node, struct rpc_header header, struct buffer *body)
{
    struct envelope *envelope = allocate(sizeof *envelope);
    header.version = PROTOCOL_VERSION;
    *envelope = (struct envelope){.node = node, .header = header, .body = buffer_hold(body)};
    rpc_send(fs, envelope);
}

void rpc_make_reply(struct envelope *request, err_t err, struct buffer *body)
{
    buffer_drop(request->body);
    request->body = body;
    request->header.version = PROTOCOL_VERSION;
    request->header.op = RPC_REPLY;
    request->header.err = (uint16_t)err;
}

void rpc_reply(struct fs *fs, struct envelope *request, err_t err, struct buffer *body)
{
    rpc_make_reply(request, err, body);
    rpc_send(fs, request);
}

struct placement rpc_place(struct fs *fs, uint64_t object)
{
    const struct roster *roster = fs->roster;
    struct recent_placement *recent = &fs->rpc->placed[object % RECENT_PLACEMENTS];
    if (!recent->placement.count || recent->object != object || recent->volume != roster->volume ||
        recent->placement.epoch != roster->epoch)
        *recent = (struct recent_placement){roster->volume, object, roster_place(roster, object)};
    return recent->placement;
}

uint64_t rpc_patience(struct fs *fs, uint32_t node)
{
    return smaller(larger(2 * fs_peer(fs, node)->round_trip, HEDGE_DELAY), RPC_PATIENCE / 2);
}

/* A call that is late counts already. */
static uint64_t peak_of(struct fs *fs, uint32_t node)
{
    const struct peer *peer = fs_peer(fs, node);
    if (!peer->timed_call)
        return peer->peak;
    return larger(peer->peak, smaller(host_now() - peer->timed_at, PEAK_MAX));
}

static uint64_t round_trip_of(struct fs *fs, uint32_t node)
{
    return fs_peer(fs, node)->round_trip;
}

/* The greatest measure of all replicas but one. */
static uint64_t of_quorum(struct fs *fs, uint64_t id, uint64_t (*measure)(struct fs *, uint32_t))
{
    const struct placement placement = rpc_place(fs, id);
    uint64_t greatest = 0, second = 0;
    for (uint32_t i = 0; i < placement.count; i++) {
        const uint64_t value = measure(fs, placement.replicas[i].node);
        second = larger(second, smaller(greatest, value));
        greatest = larger(greatest, value);
    }
    return second;
}

uint64_t rpc_quorum_patience(struct fs *fs, uint64_t id)
{
    return larger(of_quorum(fs, id, rpc_patience), HEDGE_DELAY);
}

uint64_t rpc_quorum_peak(struct fs *fs, uint64_t id)
{
    return of_quorum(fs, id, peak_of);
}

bool rpc_is_distant(struct fs *fs, uint64_t id)
{
    return rpc_quorum_peak(fs, id) > HEDGE_DELAY;
}

uint64_t rpc_longest_peak(struct fs *fs, const struct node_set *nodes)
{
    uint64_t longest = 0;
    EACH_NODE_OF (node, nodes)
        longest = larger(longest, fs_peer(fs, node)->peak);
    return longest;
}

bool rpc_is_slow(struct fs *fs, uint32_t node, uint64_t id)
{
    if ((peak_of(fs, node) < HEDGE_DELAY && host_now() >= fs_peer(fs, node)->late_until) || !fs->roster)
        return false;
    rpc_ping(fs, node); /* since other requests now avoid it */
    return peak_of(fs, node) > 2 * rpc_quorum_peak(fs, id) ||
           round_trip_of(fs, node) > larger(2 * of_quorum(fs, id, round_trip_of), HEDGE_DELAY);
}

bool rpc_lags(struct fs *fs, uint32_t node, uint64_t id)
{
    return node_set_has(&fs->rpc->suspects, node) || rpc_is_slow(fs, node, id);
}

bool rpc_is_silent(struct fs *fs, uint32_t node)
{
    const uint64_t since = fs_peer(fs, node)->silent_since;
    return since && host_now() > since + 2 * PING_INTERVAL + rpc_patience(fs, node);
}

/* The other requests may wait for a third server. */
static bool is_prompt(enum rpc_op op)
{
    return op == RPC_ROSTER || op == RPC_HAND_OVER || op == RPC_GET || op == RPC_READ_LEASED || op == RPC_READ ||
           op == RPC_PREPARE;
}

static void note_call(struct peer *peer, const struct rpc_header *header)
{
    if (!peer->silent_since)
        peer->silent_since = host_now();
    if (is_prompt(header->op) && (!peer->timed_call || host_now() > peer->timed_at + RPC_PATIENCE)) {
        peer->timed_call = header->call;
        peer->timed_at = host_now();
    }
}

/* The estimate falls faster than it rises, so that one pause is soon forgotten. */
static void note_reply(struct fs *fs, uint32_t node, uint64_t call)
{
    struct peer *peer = fs_peer(fs, node);
    if (rpc_is_silent(fs, node))
        peer->returned_at = host_now();
    peer->silent_since = 0;
    if (call != peer->timed_call)
        return;
    const uint64_t taken = smaller(host_now() - peer->timed_at, RPC_PATIENCE);
    const uint64_t weight = taken < peer->round_trip ? 2 : 4;
    peer->round_trip = (peer->round_trip * (weight - 1) + taken) / weight;
    peer->timed_call = 0;
    const uint64_t kept_ms = (PEAK_MEMORY - smaller(host_now() - peer->measured_at, PEAK_MEMORY)) / NS_PER_MS;
    peer->peak = larger(peer->peak * kept_ms / (PEAK_MEMORY / NS_PER_MS), smaller(taken, PEAK_MAX));
    peer->measured_at = host_now();
    if (taken > HEDGE_DELAY)
        peer->late_until = host_now() + PEAK_MEMORY;
}

void rpc_start(struct fs *fs, struct call *call, struct event *answered, uint32_t node, struct rpc_header header,
               struct buffer *body)
{
    header.call = fs_token(fs);
    *call = (struct call){fs->rpc->pending, answered, header.call, node, .pending = true, .err = E_TIMED_OUT};
    fs->rpc->pending = call;
    note_call(fs_peer(fs, node), &header);
    rpc_notify(fs, node, header, body);
}

err_t rpc_wait(struct call *call, uint64_t deadline)
{
    while (call->pending && host_now() < deadline)
        host_wait(call->answered, deadline);
    return call->err;
}

/* Every release answers an empty roster at once. */
void rpc_ping(struct fs *fs, uint32_t node)
{
    const struct rpc_header header = {.op = RPC_ROSTER, .call = fs_token(fs)};
    struct peer *peer = fs_peer(fs, node);
    if (host_now() < peer->pinged_at + PING_INTERVAL)
        return;
    peer->pinged_at = host_now();
    note_call(peer, &header);
    rpc_notify(fs, node, header, NULL);
}

/* A node that was not measured lately is pinged at once. Each server in a queue finds out by itself that a node is
 * lost, and those behind it wait meanwhile. */
err_t rpc_wait_unless_lagging(struct fs *fs, struct call *call, uint64_t id)
{
    const uint64_t deadline = host_now() + RPC_PATIENCE;
    if (host_now() < fs_peer(fs, call->node)->measured_at + PING_INTERVAL)
        (void)rpc_wait(call, host_now() + HEDGE_DELAY);
    while (call->pending && host_now() < deadline) {
        rpc_ping(fs, call->node);
        (void)rpc_wait(call, smaller(deadline, host_now() + rpc_patience(fs, call->node)));
        if (rpc_is_silent(fs, call->node) || rpc_is_slow(fs, call->node, id))
            break;
    }
    if (call->pending)
        node_set_add(&fs->rpc->suspects, call->node);
    return call->err;
}

void rpc_repeat(struct fs *fs, struct call *call, struct rpc_header header, struct buffer *body)
{
    if (call->pending) {
        header.call = call->id;
        rpc_notify(fs, call->node, header, body);
    } else {
        rpc_end(fs, call);
        rpc_start(fs, call, call->answered, call->node, header, body);
    }
}

static void complete(struct fs *fs, uint64_t id, err_t err, const struct envelope *reply)
{
    for (struct call **link = &fs->rpc->pending; *link; link = &(*link)->next) {
        struct call *call = *link;
        if (call->id == id) {
            *link = call->next;
            call->pending = false;
            call->err = err;
            call->reply = reply ? buffer_hold(reply->body) : NULL;
            call->object = reply ? reply->header.object : 0;
            host_wake(call->answered);
            return;
        }
    }
}

void rpc_cancel(struct fs *fs, const struct call *call)
{
    if (call->pending)
        complete(fs, call->id, E_TIMED_OUT, NULL);
}

void rpc_end(struct fs *fs, struct call *call)
{
    rpc_cancel(fs, call);
    buffer_drop(call->reply);
    call->reply = NULL;
}

void rpc_peer_failed(struct fs *fs, uint32_t node)
{
    node_set_add(&fs->rpc->suspects, node);
    fs_peer(fs, node)->timed_call = 0;
    fs->rpc->missed_write |= !fs_is_client(fs, node);
    for (struct call *call = fs->rpc->pending; call; call = call->next)
        if (call->node == node)
            complete(fs, call->id, E_UNREACHABLE, NULL);
}

bool rpc_is_suspect(const struct fs *fs, const struct member *member)
{
    return node_set_has(&fs->rpc->suspects, member->node) ||
           ids_contain(array_slice(&fs->rpc->suspect_stores), member->store);
}

void rpc_set_suspect(struct fs *fs, uint64_t store, bool is_suspect)
{
    ids_set(&fs->rpc->suspect_stores, store, is_suspect);
}

/* Whichever side has the older roster gets the newer one. */
static void exchange_rosters(struct fs *fs, const struct envelope *reply)
{
    roster_learn(fs, buffer_slice(reply->body), false);
    if (fs->roster && fs->roster->epoch == reply->header.epoch) {
        struct buffer *roster = roster_encode(fs->roster);
        rpc_notify(fs, reply->node, (struct rpc_header){.op = RPC_ROSTER}, roster);
        buffer_drop(roster);
    }
}

/* Rule 1 of quorum/probes.h. */
static void note_late_probe(struct peer *peer, err_t err)
{
    peer->late_probe = 0;
    if (!err)
        peer->suspected_until = 0;
}

static void receive_reply(struct fs *fs, struct envelope *reply)
{
    err_t err = reply->header.version == PROTOCOL_VERSION ? reply->header.err : E_NOT_SUPPORTED;
    note_reply(fs, reply->node, reply->header.call);
    if (reply->header.call == fs_peer(fs, reply->node)->late_probe)
        note_late_probe(fs_peer(fs, reply->node), err);
    if (err == E_STALE_FENCE)
        exchange_rosters(fs, reply);
    if (reply->header.store) {
        node_set_remove(&fs->rpc->suspects, reply->node);
        if (err != E_STALE_FENCE) /* which says nothing about its disk */
            rpc_set_suspect(fs, reply->header.store, err == E_IO);
    }
    fs->rpc->missed_write |= err == E_IO || err == E_STALE_FENCE;
    complete(fs, reply->header.call, err, reply);
    envelope_free(reply);
}

void rpc_receive(struct fs *fs, struct envelope *envelope)
{
    if (envelope->header.op == RPC_REPORT || envelope->header.op == RPC_ROSTER || envelope->header.op == RPC_SWEEP)
        roster_learn(fs, buffer_slice(envelope->body), !fs->roster);
    if (envelope->header.op == RPC_REPLY)
        receive_reply(fs, envelope);
    else
        fs->rpc->serve(fs, envelope);
}

void rpc_wait_nodes(struct fs *fs, struct rpc_header header, struct buffer *body, const struct node_set *nodes,
                    uint64_t patience, struct array *calls)
{
    struct event answered = {0};
    const uint64_t deadline = host_now() + patience;
    EACH_NODE_OF (node, nodes) {
        const struct call call = {.node = node};
        array_add(calls, SLICE_OF(call));
    }
    EACH (struct call, call, *calls) {
        rpc_start(fs, call, &answered, call->node, header, body);
    }
    EACH (struct call, call, *calls) {
        rpc_wait(call, deadline);
        rpc_cancel(fs, call);
    }
}

void rpc_end_each(struct fs *fs, struct array *calls)
{
    EACH (struct call, call, *calls) {
        rpc_end(fs, call);
    }
    array_free(calls);
}
