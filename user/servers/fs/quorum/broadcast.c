/* The asker's side. broadcast.h has the rules. */
#include "quorum/broadcast.h"
#include "quorum/lease.h"

#define MERGERS_TRIED    2u
#define DETOURS_MAX      4u
#define FORWARD_PATIENCE (2 * RELAY_PATIENCE)

static_assert(POLL_INTERVAL + FORWARD_PATIENCE + RELAY_PATIENCE < RPC_PATIENCE, "a merger answers in time");
static_assert(sizeof(struct relayed_question) + CHUNK_BYTES <= BODY_BYTES_MAX, "a full poll fits in a message");

size_t broadcast_item_bytes(enum rpc_op op)
{
    return op == RPC_RECALL_KEPT_STATES ? sizeof(struct kept_state_recall) : sizeof(struct packed_id);
}

bool broadcast_is_mergeable(const struct rpc_header *question)
{
    return question->op == RPC_RECALL_KEPT_STATES || (question->op == RPC_IS_OPEN && question->epoch == QUERY_OPEN);
}

struct broadcast broadcast_begin(struct fs *fs, struct rpc_header header, struct slice items, struct node_set nodes)
{
    struct broadcast b = {fs, header, items, nodes, {0}};
    ASSERT(items.bytes <= CHUNK_BYTES && items.bytes % broadcast_item_bytes(header.op) == 0);
    if (items.bytes)
        array_grow(&b.is_found, items.bytes / broadcast_item_bytes(header.op) * sizeof(bool));
    return b;
}

/* False if it has anything but items of the question, in their order. */
static bool take_answer(struct broadcast *b, struct slice answer)
{
    const size_t bytes = broadcast_item_bytes(b->header.op);
    for (size_t at = 0; at < b->items.bytes && answer.bytes >= bytes; at += bytes) {
        if (memcmp(answer.at, slice_from(b->items, at).at, bytes) != 0)
            continue;
        ((bool *)b->is_found.at)[at / bytes] = true;
        answer = slice_from(answer, bytes);
    }
    return !answer.bytes;
}

void broadcast_directly(struct broadcast *b, uint64_t patience)
{
    struct array calls = {0};
    struct buffer *body = buffer_join(b->items, NO_BYTES);
    rpc_wait_nodes(b->fs, b->header, body, &b->unanswered, patience, &calls);
    EACH (const struct call, call, calls) {
        if (!call->err && take_answer(b, buffer_slice(call->reply)))
            node_set_remove(&b->unanswered, call->node);
    }
    rpc_end_each(b->fs, &calls);
    buffer_drop(body);
}

/* `call` names the merger or the forwarder. */
static void start_relayed(struct broadcast *b, enum rpc_op op, const struct node_set *nodes, struct call *call,
                          struct event *answered)
{
    const struct relayed_question question = {*nodes, b->header.op};
    const struct rpc_header header = {.op = (uint8_t)op, .epoch = b->header.epoch, .object = b->header.object};
    struct buffer *body = buffer_join(SLICE_OF(question), b->items);
    rpc_start(b->fs, call, answered, call->node, header, body);
    buffer_drop(body);
}

/* Blocks. */
static err_t end_relayed(struct broadcast *b, struct call *call, uint64_t deadline)
{
    struct node_set answered;
    const err_t err = rpc_wait(call, deadline);
    const struct slice reply = buffer_slice(call->reply);
    if (!err && slice_get(reply, &answered, sizeof answered) && take_answer(b, slice_from(reply, sizeof answered)))
        node_set_subtract(&b->unanswered, &answered);
    rpc_end(b->fs, call);
    return err;
}

void broadcast_through_forwarders(struct broadcast *b)
{
    struct call calls[CLUSTER_NODES_MAX / GROUP_NODES + 1];
    struct event answered = {0};
    uint32_t count = 0;
    if (!fs_is_in_large_cluster(b->fs))
        return;
    struct node_set left = b->unanswered;
    node_set_remove(&left, b->fs->node);
    EACH_NODE_OF (node, &b->unanswered) {
        if (rpc_is_silent(b->fs, node))
            node_set_remove(&left, node);
    }
    EACH_NODE_OF (forwarder, &left) {
        struct node_set group = {0};
        for (uint32_t node = forwarder + 1; node % GROUP_NODES; node++)
            if (node_set_has(&left, node))
                node_set_add(&group, node);
        if (node_set_is_empty(&group))
            continue;
        node_set_subtract(&left, &group);
        calls[count] = (struct call){.node = forwarder};
        start_relayed(b, RPC_FORWARD, &group, &calls[count++], &answered);
    }
    const uint64_t deadline = host_now() + FORWARD_PATIENCE;
    for (uint32_t i = 0; i < count; i++)
        (void)end_relayed(b, &calls[i], deadline);
}

/* The first nodes usually include the leader, which reaches each node that holds a lease. */
void broadcast_around(struct broadcast *b)
{
    struct call calls[DETOURS_MAX];
    struct event answered = {0};
    struct node_set forwarders, silent = b->unanswered;
    uint32_t count = 0;
    node_set_remove(&silent, b->fs->node);
    if (node_set_is_empty(&silent) || fs_find_nodes_up(b->fs, &forwarders) != E_OK)
        return;
    node_set_subtract(&forwarders, &silent);
    node_set_remove(&forwarders, b->fs->node);
    EACH_NODE_OF (forwarder, &forwarders) {
        if (count == DETOURS_MAX)
            break;
        if (rpc_is_silent(b->fs, forwarder)) {
            rpc_ping(b->fs, forwarder); /* it may have returned unnoticed */
            continue;
        }
        calls[count] = (struct call){.node = forwarder};
        start_relayed(b, RPC_FORWARD, &silent, &calls[count++], &answered);
    }
    const uint64_t deadline = host_now() + FORWARD_PATIENCE + rpc_longest_peak(b->fs, &forwarders);
    for (uint32_t i = 0; i < count; i++)
        (void)end_relayed(b, &calls[i], node_set_is_empty(&b->unanswered) ? 0 : deadline);
}

/* The roster's last members, since the first ones usually lead the cluster and the roster. 0 if there is none. */
static uint32_t choose_merger(const struct fs *fs, const struct node_set *candidates)
{
    for (uint32_t i = fs->roster ? fs->roster->current.count : 0; i > 0; i--) {
        const uint32_t node = fs->roster->current.at[i - 1].node;
        if (node_set_has(candidates, node) && !node_set_has(&fs->rpc->suspects, node))
            return node;
    }
    return 0;
}

/* Blocks. False if no merger has answered. */
static bool ask_merger(struct broadcast *b)
{
    struct fs *fs = b->fs;
    struct node_set candidates = b->unanswered;
    if (!fs_is_in_large_cluster(fs) || !broadcast_is_mergeable(&b->header))
        return false;
    for (uint32_t tries = 0; tries < MERGERS_TRIED; tries++) {
        struct event answered = {0};
        struct call call = {.node = choose_merger(fs, &candidates)};
        if (!call.node)
            break;
        start_relayed(b, RPC_MERGE, &b->unanswered, &call, &answered);
        const err_t err = end_relayed(b, &call, host_now() + RPC_PATIENCE);
        if (!err)
            return true;
        if (err == E_TIMED_OUT)
            node_set_add(&fs->rpc->suspects, call.node);
        node_set_remove(&candidates, call.node);
    }
    return false;
}

void broadcast_add_found(const struct broadcast *b, struct slice part, struct array *found)
{
    const size_t bytes = broadcast_item_bytes(b->header.op);
    for (const uint8_t *item = part.at; item < (const uint8_t *)part.at + part.bytes; item += bytes)
        if (((const bool *)b->is_found.at)[(size_t)(item - (const uint8_t *)b->items.at) / bytes])
            array_add(found, (struct slice){item, bytes});
}

void broadcast_end(struct broadcast *b)
{
    array_free(&b->is_found);
}

err_t broadcast_ask(struct fs *fs, struct rpc_header header, struct slice items, struct array *found,
                    struct node_set *silent)
{
    struct node_set lost;
    TRY(lease_find_servers(fs, silent, &lost));
    struct broadcast b = broadcast_begin(fs, header, items, *silent);
    if (!ask_merger(&b))
        broadcast_through_forwarders(&b);
    broadcast_directly(&b, RPC_PATIENCE);
    broadcast_around(&b);
    broadcast_add_found(&b, items, found);
    *silent = b.unanswered;
    broadcast_end(&b);
    return E_OK;
}
