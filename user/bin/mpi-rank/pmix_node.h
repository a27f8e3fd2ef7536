/* The PMIx server of a node. The node's lowest rank runs it, once for each MPI program that the ranks start.
 * The functions block, and end the process with a message if they fail. */
#pragma once

#include "world.h"

/* All ranks call it together, with their commands. Returns the server's port on loopback. */
uint16_t pmix_node_start(const struct world *w, char *const *words);
/* Valid once the server has closed this rank's connection. */
bool pmix_node_saw_finalize(const struct world *w);
/* All ranks call it together. */
void pmix_node_stop(const struct world *w);
