/* The part of `raft recover` that brings /data back. */
#pragma once

#include <abi/node_set.h>

/* Before a recovery, while the survivors still answer: the voters that do not, and the nodes with another disk. */
void data_note_lost(struct node_set *lost);
/* After it: abandons their stores if /data needs that, and prints what is left to do. */
void data_recover(const struct node_set *lost);
