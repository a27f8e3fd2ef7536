/* Which chunks the states of one file still hold. A chunk has one position in its file's manifest, and is there in an
 * unbroken run of states. So the two states next to a dropped one tell which of its chunks are garbage.
 * All but referrers_free block. */
#pragma once

#include "files/contents/tree.h"

/* Chunks of one level of a manifest, from `index` on. */
struct subtrees {
    struct slice ids;
    uint32_t level;
    uint64_t index;
    bool is_shallow; /* without the chunks below them */
};

enum neighbours { EARLIER = 1, LATER = 2 };

/* `referrers` is an array of struct inode. This adds the register's value and all its versions that snapshots have. */
err_t referrers_add_all(struct fs *fs, struct value *now, struct array *referrers);
/* Adds the last state before the birth epoch, the first one from it on, or both (enum neighbours). */
err_t referrers_add_around(struct fs *fs, uint64_t inode, uint32_t birth_epoch, uint32_t which,
                           struct array *referrers);
/* Adds the version that the snapshot has, if there is one. */
err_t referrers_add_at(struct fs *fs, uint64_t inode, uint32_t snapshot, struct array *referrers);
void referrers_free(struct array *referrers);

err_t referrers_have(struct fs *fs, const struct array *referrers, const struct chunk_header *chunk, bool *is_held);
/* Deletes the chunks that no referrer has. What it misses is left to the collector. */
err_t referrers_delete_rest(struct fs *fs, const struct array *referrers, struct subtrees trees);
/* The same for all chunks of a deleted inode, whose register is now `written`. */
void referrers_delete_contents(struct fs *fs, const struct inode *inode, const struct value *written);
/* Adds the size of the inode's chunks that no referrer has. */
err_t referrers_measure_rest(struct fs *fs, const struct array *referrers, const struct inode *inode, uint64_t *bytes);
struct subtrees subtrees_of(const struct inode *inode);
