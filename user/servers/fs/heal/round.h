/* What a full pass has done beyond its saved position; round.c has the rules. None of these functions blocks. */
#pragma once

#include "heal/sweep.h"

struct round {
    uint64_t store; /* 0: the next run knows only the saved position */
    uint32_t doubts_raised;
    struct array due, gaps; /* stretches, in their order: those that are left, and those that need another round */
    struct sweep counted;   /* after the last whole batch */
    uint64_t visited;
};

/* For a new run. Moves `position` from the saved one to where the run begins, and gives the sweep the round's counts.
 * Returns whether the round has begun earlier. */
bool round_resume(struct round *r, struct sweep *s, struct sweep_state *position);
/* After a batch that has ended at `position`. Moves that on to the next batch that is due. */
void round_advance(struct round *r, const struct sweep *s, struct sweep_state *position);
