/* Job control for programs started with os_spawn on another node. */
#pragma once

#include <os/spawn.h>

/* From now on, signals sent to this process go to the remote program, and each of the two stops when the other does.
 * Does nothing for a local program, which is in the caller's process group already. */
void shoal_spawn_forward(const struct spawned *spawned);
