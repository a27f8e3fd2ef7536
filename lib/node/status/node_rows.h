/* Status rows. */
#pragma once

#include <node/node.h>

uint32_t node_number_of(struct node *n, uint64_t raft_node); /* 0: not known */
