/* The leader's periodic work. */
#pragma once

#include <node/node.h>

#include "lease.h"

struct node_lead {
    bool leading;
    struct lease_clock lead_clock;
    uint64_t renew_due_ns;
};

uint64_t node_cluster_now(struct node *n);
void node_lead_run(struct node *n);
uint64_t node_lead_deadline(const struct node *n);
