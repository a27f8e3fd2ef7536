/* A feature that adds state to checkpoints is refused until the cluster can store it, so that tasks stay movable. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* Blocks. False if the cluster's format level is not known. */
bool shoal_level_is_below(uint32_t wanted);
