/* Calls to all replicas of an object. Only fanout_outlast_rollback and those with `wait` in their names block. */
#pragma once

#include "peers/rpc.h"

/* One request to the replicas of an object. Sets of replicas are bit masks. */
struct fanout {
    struct fs *fs;
    struct placement placement;
    struct rpc_header header;
    struct buffer *body;
    uint32_t sent;
    uint64_t started;
    uint64_t quorum_until;          /* the end of a wait for a quorum */
    bool is_repeated_without_marks; /* as a change is. A read goes on without them */
    struct event answered;
    struct call calls[PAXOS_ACCEPTORS_MAX];
};

/* Takes `body`. Sends nothing yet. */
void fanout_begin(struct fanout *f, struct fs *fs, enum rpc_op op, uint64_t object, struct buffer *body);
void fanout_send(struct fanout *f, uint32_t replicas);
/* Sends to the nearest replica not yet asked. False if none is left. */
bool fanout_send_next(struct fanout *f);
uint32_t fanout_all(const struct fanout *f);
uint32_t fanout_with(const struct fanout *f, err_t err);
uint32_t fanout_pending(const struct fanout *f);
uint32_t fanout_suspects(const struct fanout *f);
uint32_t fanout_expected(const struct fanout *f); /* those that are pending, and not suspects, silent or slow */
uint64_t fanout_patience(const struct fanout *f); /* the most with any of those */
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
