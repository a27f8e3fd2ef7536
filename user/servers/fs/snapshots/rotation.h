/* Chooses the scheduled snapshot that expires next; rotation.c has the rules. `kind` is hourly or daily. */
#pragma once

#include "peers/roster.h"

/* Returns its epoch, or 0. `kept` is the schedule's count, and is not 0. */
uint32_t rotation_find_expired(const struct snapshots *all, enum fs_snapshot_kind kind, uint32_t kept);
/* Whether the newest of that kind is irregular, although there are older ones. */
bool rotation_ends_with_a_jump(const struct snapshots *all, enum fs_snapshot_kind kind);
