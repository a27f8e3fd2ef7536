/* Creates an inode in the same step as its directory entry. All but birth_inode block. */
#pragma once

#include "files/names/view.h"

uint64_t birth_inode(const struct inode *shard); /* 0: the shard records no birth */
/* As view_get, for an inode that has an entry in the shard. `shard` may be NULL. */
err_t birth_get(struct view *view, const struct inode *shard, uint64_t id, struct inode **inode);
/* Makes sure that the shard's newest inode exists, and removes its birth. Call it before changing anything. */
err_t birth_end(struct view *view, struct inode *shard);
/* Commits the view, in which only the shard has changed, and creates the inode. */
err_t birth_commit(struct view *view, struct inode *shard, uint64_t id, const struct inode *inode,
                   struct value **created);
