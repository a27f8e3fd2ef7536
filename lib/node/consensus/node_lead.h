/* The leader's periodic work. */
#pragma once

#include <node/node.h>

#include "lease.h"

struct node_lead {
    bool leading;
    struct lease_clock lead_clock;
    uint64_t renew_due_ns, late_due_ns;
    uint64_t reported_term;
    uint64_t release_index; /* of the newest RELEASE that it proposed */
    /* Since the last regular renewal was due, these were not renewed; not renewed on a recent report. */
    struct node_set unheard, unreported;
    struct node_set running_out; /* the nodes that have been left out since a time when their lease still ran */
};

uint64_t node_cluster_now(struct node *n);
void node_lead_run(struct node *n);
void node_lead_link_ended(struct node *n, uint32_t number);
uint64_t node_lead_deadline(const struct node *n);
