/* Inodes as a snapshot has them. Such a value is *frozen*: no swap takes it, and its id is an alias, so that programs
 * can tell a file from its old states. The functions that return an err_t block. */
#pragma once

#include "files/inode.h"

#define CATALOG UINT32_MAX /* stands for a snapshot whose root is /data/.snapshots */

static inline bool id_is_alias(uint64_t id)
{
    return id >> 63;
}

/* Snapshot 0 is /data itself. */
uint64_t alias_of(uint32_t snapshot, uint64_t id);
uint64_t value_register(const struct value *value);

/* The payload is empty if the register did not exist. E_NO_ENTRY: the snapshot was removed. */
err_t frozen_read(struct fs *fs, uint32_t snapshot, uint64_t id, struct value **value);
/* Unless the inode is open on this node, it tries each snapshot. */
err_t frozen_read_alias(struct fs *fs, uint64_t alias, struct value **value);
