/* The address server decides which node has the cluster address. net/server/interface/floating.c makes that safe. */
#pragma once

#include <abi/cluster_address.h>
#include <idl/cluster.h>
#include <idl/net.h>
#include <os/log.h>
#include <os/service.h>
#include <os/syscall.h>
#include <shoal/cluster.h>
#include <unistd.h>

#define LOCAL_MS  250u /* for an answer from this node, so that a slow server does not hold up the renewals */
#define QUORUM_MS 5000u

/* fitness.c */
struct unfitness {
    const char *reason; /* NULL: this node may hold the address */
    enum log_severity severity;
};
/* Asks no other node. A server that does not answer in time counts as having no objection. */
struct unfitness fitness_check(handle_t net, uint32_t own_node);

/* line.c: blocks until the line for the lock has a place, or for one of this node's turns. Returns whether it has. */
bool line_has_place(const char *lock, const struct cluster_status *status);

/* logins.c */
void logins_start(void);
void logins_watch(bool is_holder);
const char *logins_fault(void); /* NULL: none is known */
