/* `raft wipe --all`. It runs on a node of the old epoch, because only those still have links to each other. */
#pragma once

#include <stdbool.h>

/* Whether this node has stopped because it has heard a later epoch. Says so if it has not. */
bool wipe_is_due(void);
/* Wipes the other nodes of which that is true, and names the rest. Returns an exit status. */
int wipe_other_nodes(const char *cluster_name);
