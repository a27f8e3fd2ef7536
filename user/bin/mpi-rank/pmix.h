/* PMIx, which Open MPI uses in place of PMI-1. The protocol is left to the image's library.
 *
 * - Each rank offers its program a port on loopback. Nothing else starts until the program connects, since most
 *   programs never do.
 * - The ranks then start one server on each node (pmix_node.h), and each relays its connection to that.
 * - A rank that has called MPI_Finalize stays until all have, since others may need its server and its keys.
 * - The ranks may run several MPI programs, one after another. */
#pragma once

#include "pmi.h"

/* Before the program starts. `words` is its command. Returns the socket, which is readable once pmix_serve() has work.
 */
int pmix_listen(struct pmi *p, char *const *words);
uint16_t pmix_port(void);
/* A thread's function. All signals must be blocked. */
void *pmix_serve(void *unused);
/* After the program has exited. Blocks until the rank's state is final and no other rank needs this one. */
void pmix_finish(void);
