/* Matches replies to calls, and passes requests up. A call to this node bypasses the network. */
#include "peers/rpc.h"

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

void rpc_start(struct fs *fs, struct call *call, struct event *answered, uint32_t node, struct rpc_header header,
               struct buffer *body)
{
    header.call = fs_token(fs);
    *call = (struct call){fs->rpc->pending, answered, header.call, node, .pending = true, .err = E_TIMED_OUT};
    fs->rpc->pending = call;
    rpc_notify(fs, node, header, body);
}

err_t rpc_wait(struct call *call, uint64_t deadline)
{
    while (call->pending && host_now() < deadline)
        host_wait(call->answered, deadline);
    return call->err;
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

static void receive_reply(struct fs *fs, struct envelope *reply)
{
    err_t err = reply->header.version == PROTOCOL_VERSION ? reply->header.err : E_NOT_SUPPORTED;
    if (err == E_STALE_FENCE)
        exchange_rosters(fs, reply);
    if (reply->header.store) {
        node_set_remove(&fs->rpc->suspects, reply->node);
        rpc_set_suspect(fs, reply->header.store, err == E_IO);
    }
    fs->rpc->missed_write |= err == E_IO || err == E_STALE_FENCE;
    complete(fs, reply->header.call, err, reply);
    envelope_free(reply);
}

void rpc_receive(struct fs *fs, struct envelope *envelope)
{
    struct peer *peer = fs_peer(fs, envelope->node);
    peer->silent_since = peer->unreached_since = 0;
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
