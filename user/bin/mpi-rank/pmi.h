/* PMI-1, by which an MPI library learns its rank and exchanges addresses with the others. Each request and each answer
 * is one line of KEY=VALUE words, the first of which is `cmd`. */
#pragma once

#include "world.h"

#include <stdatomic.h>

/* A key that exists once any rank has begun to use PMI. No PMI key contains a space. */
#define PMI_IN_USE "in use"

enum pmi_state { PMI_UNUSED, PMI_STARTED, PMI_FINISHED };

struct pmi {
    struct world world;
    int socket;
    _Atomic enum pmi_state state;
    _Atomic bool has_lost_rank;
};

/* The program has called MPI_Init. Blocks until all ranks have joined. */
void pmi_begin(struct pmi *p);
/* The program has ended. Ends the process if that was between MPI_Init and MPI_Finalize. */
void pmi_require_finalize(const struct pmi *p);
/* Blocks until the socket is closed. Ends the process if the rank aborts. */
void pmi_serve(struct pmi *p);
/* Ends the process, since another rank has ended. A signal handler may call it. */
_Noreturn void pmi_give_up(void);
