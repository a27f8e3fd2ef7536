/* What the PMI server needs of world.c beside its public functions. */
#pragma once

#include <agent/world.h>

/* False: the rank is in the barrier already. */
bool world_enter_barrier(struct agent_world *w, uint32_t index);
