/* What a full pass has done beyond its saved position; lap.c has the rules. None of these functions blocks. */
#pragma once

#include "heal/sweep.h"

struct lap {
    uint64_t store; /* 0: the next run knows only the saved position */
    uint32_t doubts_raised;
    struct array due, gaps; /* stretches, in their order: those that are left, and those that need another lap */
    struct sweep counted;   /* after the last whole batch */
    uint64_t visited;
};

/* For a new run. Moves `position` from the saved one to where the run begins, and gives the sweep the lap's counts.
 * Returns whether the lap has begun earlier. */
bool lap_resume(struct lap *lap, struct sweep *s, struct sweep_state *position);
/* After a batch that has ended at `position`. Moves that on to the next batch that is due. */
void lap_advance(struct lap *lap, const struct sweep *s, struct sweep_state *position);
