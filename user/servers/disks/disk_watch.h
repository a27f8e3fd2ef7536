/* What is remembered of each disk's health, also while its driver restarts.
 *
 * 1. A warning is logged when it appears, and again each day. The node server turns that line into an event.
 * 2. A disk that answers late is asked ever more rarely, since a command that hangs resets its controller. */
#pragma once

#include "inventory.h"

/* Blocks for some seconds at most. */
void watch_read(const struct disk *disk, struct disk_health *health_out);
