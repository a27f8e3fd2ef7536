/* This node's proposals. */
#pragma once

#include <node/node.h>
#include <raft/raft.h>

struct other;

struct pending {
    uint64_t token, sequence;
    uint64_t sent_term, sent_ns; /* sent_ns 0: not yet */
    uint8_t *entry;              /* NULL: free */
    uint32_t bytes;
    bool sent;      /* ever: others may have it, or the log */
    bool is_sliced; /* its first slice has been released */
};

struct node_proposals {
    uint64_t next_sequence;
    uint64_t oldest_seen; /* no pending one has a lower sequence */
    struct pending pending[NODE_REQUESTS_MAX];
    uint32_t count;
    uint32_t pending_end; /* from there on all are free: every round looks through the others */
    uint64_t join_due_ns;
    bool send_due;     /* since the last round: the next large one, or a next slice, may be sent */
    bool applied_join; /* own row stands with this boot */
};

void node_tables_replaced(struct node *n);
void node_propose_close(struct node *n);
void node_propose_end(struct node *n); /* all are answered: nothing will be heard of them any more */
void node_applied(struct node *n, const struct raft_entry *entry, const struct tables_result *result);
void node_propose_run(struct node *n);
bool node_propose_once(struct node *n, const struct tables_op *op); /* without an origin, an answer or retries */
void node_take_propose(struct node *n, const struct other *o, const uint8_t *entry, size_t bytes);
uint64_t node_propose_deadline(const struct node *n);
