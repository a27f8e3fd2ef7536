/* What the parts of a sweep share. */
#pragma once

#include "heal/heal.h"
#include "store/replica.h"
#include "store/store.h"

/* One run over objects of this node's store, in one epoch. */
struct sweep {
    struct fs *fs;
    uint64_t store;
    uint32_t epoch;
    bool scrubs;
    bool collects_all; /* also registers whose first replica is elsewhere */
    bool collects_registers;
    struct owner owner;
    uint64_t unreadable_owner; /* so that its other chunks do not each wait for it */
    uint64_t incomplete;       /* objects that some target replica still lacks */
    uint64_t refused;          /* of these: the replica could not store it, or it may be damaged */
    uint64_t failed;           /* of these: not known to be on a quorum */
    uint64_t damaged;          /* objects with no good copy */
    uint64_t unreadable;       /* of these: registers */
};

/* visit.c; all but the first two block. */
struct sweep sweep_begin(struct fs *fs); /* `store` is 0 if this node has no member of the ring */
/* This store as a mask of the object's replicas; 0 if it is none. */
uint32_t sweep_own_replica(const struct sweep *s, uint64_t id);
err_t sweep_ask(const struct sweep *s, enum rpc_op op, uint64_t object, struct slice body, struct buffer **reply);
/* Copies the object to replicas that lack it, collects it if it is garbage, and drops it if it belongs elsewhere. */
void visit(struct sweep *s, enum table table, const struct listed *object);
/* Asks the replicas about all objects at once, and visits those that one of them lacks. */
void visit_differing(struct sweep *s, enum table table, struct slice listed);
void sweep_end_batch(struct sweep *s); /* before more objects are listed */

/* recall.c; blocks. E_OK once the store has no doubts. */
err_t recall(struct fs *fs);
