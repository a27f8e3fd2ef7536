/* A change of a shard sets its directory's modification time at most once a second, since all lookups read the
 * directory. Programs compare that time to learn whether a listing is still valid, so the last change of a series sets
 * it late. */
#pragma once

#include "fs.h"

struct touches {
    struct array pending;
    bool has_task;
};

/* For a change that has just left the directory's time as it was. Does not block. */
void touches_add(struct fs *fs, uint64_t directory);
