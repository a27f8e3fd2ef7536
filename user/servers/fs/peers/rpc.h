/* Calls to file servers. Only the functions with `wait` in their names block.
 *   - A request is sent once. After a time-out or E_UNREACHABLE it may still have been served.
 *   - A reply is matched by the call's id. One that comes after rpc_cancel or rpc_end is dropped.
 *   - A replica that rejects an epoch exchanges rosters with the caller, so both end up with the newer one. */
#pragma once

#include "peers/roster.h"

#define RPC_PATIENCE (5 * SECOND)
#define HEDGE_DELAY  (300 * MILLISECOND) /* after which a read asks another replica */

struct envelope {
    struct envelope *next;
    uint32_t node; /* the other side */
    bool is_read_ahead;
    struct rpc_header header;
    struct buffer *body;   /* may be NULL */
    struct buffer *parcel; /* for the transport; may be NULL */
};

struct queue {
    struct envelope *first, *last;
    size_t bytes;
};

/* Must not move between rpc_start and rpc_end. */
struct call {
    struct call *next;
    struct event *answered;
    uint64_t id;
    uint32_t node;
    bool pending;
    err_t err; /* E_TIMED_OUT while pending */
    struct buffer *reply;
    uint64_t object; /* in the reply's header */
};

/* What a server remembers about another node. */
struct peer {
    uint64_t silent_since;    /* when a request for a permit first failed, or 0 */
    uint64_t unreached_since; /* when a recall first failed also around its links, or 0 */
    uint64_t awaited_until;   /* for kept_states_broadcast; 0: it has answered */
    uint64_t crowding_told_at;
};

struct rpc {
    struct call *pending;
    struct node_set suspects;    /* slow or failing, so asked last */
    struct array suspect_stores; /* the same by id */
    bool missed_write;           /* a replica may lack something */
    struct node_set missed_deletes;
    struct array peers;                                     /* see fs_peer */
    void (*serve)(struct fs *fs, struct envelope *request); /* takes it, and does not block */
};

void envelope_free(struct envelope *envelope);
void queue_push(struct queue *queue, struct envelope *envelope);
struct envelope *queue_pop(struct queue *queue);

struct peer *fs_peer(struct fs *fs, uint32_t node); /* valid until the next call */

/* For the transport. rpc_receive takes the envelope. Neither blocks. */
void rpc_receive(struct fs *fs, struct envelope *envelope);
void rpc_peer_failed(struct fs *fs, uint32_t node);

/* Whether its node or its disk was slow or failed. */
bool rpc_is_suspect(const struct fs *fs, const struct member *member);
void rpc_set_suspect(struct fs *fs, uint64_t store, bool is_suspect);

void rpc_start(struct fs *fs, struct call *call, struct event *answered, uint32_t node, struct rpc_header header,
               struct buffer *body);
err_t rpc_wait(struct call *call, uint64_t deadline);
void rpc_cancel(struct fs *fs, const struct call *call); /* keeps a reply that has come */
void rpc_end(struct fs *fs, struct call *call);
void rpc_notify(struct fs *fs, uint32_t node, struct rpc_header header, struct buffer *body);
/* Turns a request into its reply, which takes `body`. rpc_send then takes the envelope. */
void rpc_make_reply(struct envelope *request, err_t err, struct buffer *body);
void rpc_send(struct fs *fs, struct envelope *envelope);
void rpc_reply(struct fs *fs, struct envelope *request, err_t err, struct buffer *body); /* does both */
/* Calls the nodes and waits. `calls` gets a struct call for each; release them with rpc_end_each. */
void rpc_wait_nodes(struct fs *fs, struct rpc_header header, struct buffer *body, const struct node_set *nodes,
                    uint64_t patience, struct array *calls);
void rpc_end_each(struct fs *fs, struct array *calls);
