/* This node's lease. */
#pragma once

#include <node/node.h>
#include <wire/wire.h>

void node_lease_renewed(struct node *n, uint64_t index, uint64_t term); /* the leader proposed that entry */
bool node_lease_take(struct node *n, struct wire_reader *r);            /* false: it cannot be */
void node_lease_run(struct node *n);
