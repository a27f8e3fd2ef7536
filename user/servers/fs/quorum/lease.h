/* Fences the changes of a node whose lease has ended. Its tasks and locks may then have passed to another node.
 *
 * A change is proposed only in an epoch in which the lease was confirmed. A successor starts a new epoch first, so
 * every replica that it has used rejects the old holder. A change to a value that another node wrote also needs a
 * confirmation of its own, which covers successors that start no epoch.
 *
 * All but lease_is_confirmed and lease_end_if_unavailable block. */
#pragma once

#include "fs.h"

struct node_lease {
    struct grant grant;
    bool unavailable; /* the lock table is full; see rule 4 in lease.c */
    bool is_cut_off;  /* the lock service has not answered the last confirmation */
    uint32_t tenure;  /* rises when the lease is lost */
    uint32_t epoch;   /* the lease was confirmed after this epoch began */
    struct event changed;
};

/* Holds the cluster lock that stands for this node's lease. */
void lease_task(struct fs *fs, void *unused);
/* Asks the lock service. E_IO: the lease of this tenure has ended, or cannot be confirmed by the deadline. */
err_t lease_confirm(struct fs *fs, uint32_t tenure, uint64_t deadline);
bool lease_is_confirmed(const struct fs *fs, uint32_t tenure);
/* For each new epoch. A server without the lock must assume that its own successor has begun it. */
void lease_end_if_unavailable(struct fs *fs);
/* Asks the lock service, and removes the nodes that hold no lease. */
err_t lease_keep_holders(struct fs *fs, struct node_set *nodes);
/* `servers` gets the nodes that this one hears, and those that hold a lease although it does not. `lost` gets the
 * rest. */
err_t lease_find_servers(struct fs *fs, struct node_set *servers, struct node_set *lost);
/* Starts a new epoch with the same members. */
err_t lease_fence_others(struct fs *fs);
