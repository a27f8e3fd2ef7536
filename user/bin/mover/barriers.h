/* What the mover of a member does together with the others. */
#pragma once

#include <abi/barriers.h>
#include <jobs/manifest.h>

#include "mover.h"

/* Blocks until all members have arrived, and fails if one will not. It does nothing for a single task. `value` is as in
 * struct mover_arrival. */
void barrier_pass(enum barrier barrier, uint64_t value);

void manifest_write(void);   /* for member 0, after BARRIER_WRITTEN */
void manifest_require(void); /* fails unless it lists the image that was read */
