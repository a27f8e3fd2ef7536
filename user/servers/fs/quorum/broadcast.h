/* Asks every server that is up or holds its lease: which inodes are open, which states are kept, or to give up its
 * permits.
 *
 * A question has *items*, and an answer repeats those that apply, in their order. In a small cluster the asker calls
 * each server. In a large one, the *merger*, which is a server of the roster, joins the questions that precede
 * deletions into *polls*. A *forwarder* passes a question to a group of servers, and joins their answers (relay.c).
 *
 * 1. A poll has only the questions that arrived before it began. So each server answers after the unlink or the commit
 *    that a question covers. No answer is kept for a later question.
 * 2. A merger or a forwarder names the servers that have answered. The asker calls all others itself, so a lost relay
 *    costs only time. If a link is cut, it then has a few other servers forward the question *around* that link.
 * 3. A server must answer if the asker hears its node, or if it holds its lease.
 * 4. Nobody forwards a question to itself. A local call does not wait for closes (server/requests/serve_locks.c).
 * 5. A server may be asked twice. */
#pragma once

#include "peers/rpc.h"

#define GROUP_NODES    32u      /* consecutive numbers, so that the forwarders and their connections stay the same */
#define RELAY_PATIENCE NS_PER_S /* of a merger or a forwarder, for one server */
#define POLL_INTERVAL  (300 * NS_PER_MS) /* between polls, unless they are full */

/* The body of RPC_MERGE and RPC_FORWARD, followed by the items. `epoch` and `object` are those of the question. The
 * reply has the set of the servers that have answered, and then the items that any of them has repeated. */
struct relayed_question {
    struct node_set nodes;
    uint64_t op;
};
static_assert(sizeof(struct relayed_question) == 136, "it is sent as it is");

struct broadcast {
    struct fs *fs;
    struct rpc_header header;
    struct slice items;
    struct node_set unanswered;
    struct array is_found; /* a bool for each item */
};

struct relay {
    struct queue to_merge;
    uint32_t forwards, polls; /* tasks */
    bool is_poll_open;        /* the newest poll has yet to take its questions */
    uint64_t next_poll_at;
};

/* Blocks. Adds the items that any server repeats to `found`. `silent` gets the servers that have not answered. */
err_t broadcast_ask(struct fs *fs, struct rpc_header header, struct slice items, struct array *found,
                    struct node_set *silent);

/* The steps of that. */
size_t broadcast_item_bytes(enum rpc_op op);
bool broadcast_is_mergeable(const struct rpc_header *question);
struct broadcast broadcast_begin(struct fs *fs, struct rpc_header header, struct slice items, struct node_set nodes);
void broadcast_through_forwarders(struct broadcast *b);          /* blocks; does nothing in a small cluster */
void broadcast_directly(struct broadcast *b, uint64_t patience); /* blocks */
void broadcast_around(struct broadcast *b);                      /* blocks */
/* `part` is a part of b->items. */
void broadcast_add_found(const struct broadcast *b, struct slice part, struct array *found);
void broadcast_end(struct broadcast *b);

void relay_serve(struct fs *fs, struct envelope *request); /* relay.c. Takes the request, and does not block */
