/* Calls to file servers. Only the functions with `wait` in their names block.
 *   - A request is sent once, except by rpc_repeat. After a time-out or E_UNREACHABLE it may still have been served.
 *   - A reply is matched by the call's id. One that comes after rpc_cancel or rpc_end is dropped.
 *   - A replica that rejects an epoch exchanges rosters with the caller, so both end up with the newer one.
 *   - One call at a time to each node is timed. The *patience* with that node follows those round trips.
 *   - Its *peak* is the longest of its recent round trips. It is *slow* if one of them exceeded HEDGE_DELAY, and its
 *     peak or its smoothed round trip is twice that of a quorum. So a lossy link is slow too, and nobody is slow where
 *     all are.
 *   - A node is *silent* from the first call after its last reply. */
#pragma once

#include "peers/roster.h"

#define RPC_PATIENCE (5 * NS_PER_S)
#define HEDGE_DELAY  (300 * NS_PER_MS) /* the least patience, after which a read asks another replica */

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
    uint64_t round_trip; /* smoothed */
    uint64_t peak, measured_at;
    uint64_t late_until; /* its last round trip above HEDGE_DELAY counts until then */
    uint64_t timed_call, timed_at;
    uint64_t returned_at;                      /* when a reply last ended a long silence */
    uint64_t silent_since, pinged_at;          /* the first is 0 after a reply */
    uint64_t suspected_since, suspected_until; /* see quorum/probes.h */
    uint64_t probed_id;                        /* the register of the wait that it has failed last */
    uint64_t late_probe, late_probe_at;        /* the call of a probe that nobody awaits any more, and since when */
    bool has_returned;                         /* from a silence, during this suspicion */
    uint64_t awaited_until;                    /* for kept_states_broadcast; 0: it has answered */
    uint64_t crowding_told_at;
    uint64_t withdrawn_call; /* see quorum/queues.h */
};

#define RECENT_PLACEMENTS 16u

struct recent_placement {
    uint64_t volume, object;
    struct placement placement;
};

struct rpc {
    struct call *pending;
    struct node_set suspects;    /* slow or failing, so asked last */
    struct array suspect_stores; /* the same by id */
    bool missed_write;           /* a replica may lack something */
    struct node_set missed_deletes;
    struct recent_placement placed[RECENT_PLACEMENTS];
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

/* As roster_place in the server's roster. One operation asks many times, so recent answers are kept. */
struct placement rpc_place(struct fs *fs, uint64_t object);

/* How long a request that waits for nobody else may take, before it is worth going on without that node. */
uint64_t rpc_patience(struct fs *fs, uint32_t node);
uint64_t rpc_quorum_patience(struct fs *fs, uint64_t id); /* with all replicas of the object but the slowest */
uint64_t rpc_quorum_peak(struct fs *fs, uint64_t id);     /* the same for the peak */
bool rpc_is_distant(struct fs *fs, uint64_t id);          /* whether this server is slow to reach that quorum */
uint64_t rpc_longest_peak(struct fs *fs, const struct node_set *nodes);
bool rpc_is_slow(struct fs *fs, uint32_t node, uint64_t id); /* against that quorum */
/* Whether the node is a suspect, or slow. Work that another can do then passes it over. */
bool rpc_lags(struct fs *fs, uint32_t node, uint64_t id);
/* Whether the node has been silent for much longer than the patience with it. */
bool rpc_is_silent(struct fs *fs, uint32_t node);
void rpc_ping(struct fs *fs, uint32_t node); /* lets it end its silence */

void rpc_start(struct fs *fs, struct call *call, struct event *answered, uint32_t node, struct rpc_header header,
               struct buffer *body);
err_t rpc_wait(struct call *call, uint64_t deadline);
/* For a request that may wait for others. It ends early if the node is silent or slow, which makes it a suspect. */
err_t rpc_wait_unless_lagging(struct fs *fs, struct call *call, uint64_t id);
/* Sends the request again, which must do no harm. The reply to either ends the call. */
void rpc_repeat(struct fs *fs, struct call *call, struct rpc_header header, struct buffer *body);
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
