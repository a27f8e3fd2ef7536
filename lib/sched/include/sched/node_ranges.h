/* Sets of nodes in a specification, from LEVEL_MANY_NODES on: rising ranges of numbers, such as 1-64,70. */
#pragma once

#include <abi/node_set.h>

#define SCHED_NODE_RANGES_MARK  "@" /* a constraint on the label `node` can have it and ranges in place of a name */
#define SCHED_NODE_RANGES_BYTES (CLUSTER_NODES_MAX * sizeof "1000")

void sched_node_ranges_write(const struct node_set *nodes, char text_out[SCHED_NODE_RANGES_BYTES]);
/* Adds the nodes to the set. False: the text is empty or invalid. */
bool sched_node_ranges_read(const char *text, struct node_set *nodes);
bool sched_node_ranges_have(const char *text, uint32_t node);
/* The ranges of node=@RANGES or node!=@RANGES. NULL: it is another constraint. */
const char *sched_node_ranges_of(const char *constraint);
