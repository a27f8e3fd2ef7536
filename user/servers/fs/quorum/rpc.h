/* Calls to one file server, and to all replicas of an object. Only fanout_outlast_rollback and the
 * functions with `wait` in their names block.
 *   - A request is sent once. After a time-out or E_UNREACHABLE it may still have been served.
 *   - A reply is matched by the call's id. One that comes after rpc_cancel or rpc_end is dropped.
 *   - A replica that rejects an epoch exchanges rosters with the caller, so both end up with the newer one. */
#pragma once

#include "quorum/roster.h"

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

/* One request to the replicas of an object. Sets of replicas are bit masks. */
struct fanout {
    struct fs *fs;
    struct placement placement;
    struct rpc_header header;
    struct buffer *body;
    uint32_t sent;
    uint64_t started;
    struct event answered;
    struct call calls[PAXOS_ACCEPTORS_MAX];
};

void envelope_free(struct envelope *envelope);
void queue_push(struct queue *queue, struct envelope *envelope);
struct envelope *queue_pop(struct queue *queue);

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

/* Takes `body`. Sends nothing yet. */
void fanout_begin(struct fanout *f, struct fs *fs, enum rpc_op op, uint64_t object, struct buffer *body);
void fanout_send(struct fanout *f, uint32_t replicas);
/* Sends to the nearest replica not yet asked. False if none is left. */
bool fanout_send_next(struct fanout *f);
uint32_t fanout_all(const struct fanout *f);
uint32_t fanout_with(const struct fanout *f, err_t err);
uint32_t fanout_pending(const struct fanout *f);
/* Waits for the next reply. False if none is pending or the deadline has passed; late replicas become suspects. */
bool fanout_wait(struct fanout *f, uint64_t deadline);
/* Waits for all replicas except suspects that are leaving. */
void fanout_wait_all(struct fanout *f);
/* Waits for the replicas that are not suspects. */
void fanout_wait_responsive(struct fanout *f, uint64_t deadline);
/* E_OK, E_FULL, or E_AGAIN. */
err_t fanout_wait_quorum(struct fanout *f);
/* Blocks. For a quorum that has reached the state `vote`: E_OK once no store can forget that unnoticed, or E_AGAIN. */
err_t fanout_outlast_rollback(struct fanout *f, struct paxos_acceptor vote);
void fanout_end(struct fanout *f);
