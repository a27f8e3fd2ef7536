/* Ids name registers and chunks and are never reused. An operation reserves before it takes any. */
#pragma once

#include "fs.h"

struct ids {
    uint64_t next, end;
};

err_t fs_reserve_ids(struct fs *fs);
uint64_t fs_take_ids(struct fs *fs, uint32_t count);
err_t fs_last_id_range(struct fs *fs, uint32_t *range);
bool fs_is_restored_id(const struct fs *fs, uint64_t id); /* no server gives it out */
