/* Comparing state hashes between replicas. */
#pragma once

#include <node/node.h>
#include <wire/wire.h>

/* The tables after each entry that followed one renewal of leases, up to the next, which is at `index`. */
#define NODE_STATES 8u
struct state_hash {
    uint64_t index, hash;
};

struct compared {
    struct state_hash states[NODE_STATES]; /* the newest; index 0: none */
    uint32_t noted;
    bool since_renewal; /* `hash` is of all entries since the newest one */
    uint64_t hash;
};

void node_compare_applied(struct node *n);                 /* any entry */
void node_compare_renewed(struct node *n, uint64_t index); /* and it was one that renews leases */
void node_compare_forget(struct node *n);                  /* the tables are others */
void node_compare_put(const struct node *n, struct wire_writer *w);
bool node_compare_take(struct node *n, struct wire_reader *r); /* false: it cannot be */
