/* Small writes to a large file, which do not rewrite its chunks.
 *
 * A commit first keeps them in the inode. When that is full, the patches of each block move to a delta: a small chunk
 * that holds the id of the block's last whole chunk, its base, and then patches. When the delta is full, the block is
 * written whole. A reader applies base, delta and inode in that order. */
#pragma once

#include "files/contents/tree.h"

#define INODE_PATCH_BYTES_MAX (INLINE_BYTES_MAX - TREE_ROOTS * sizeof(uint64_t))
#define DELTA_BYTES_MAX       (12u << 10)

/* Followed by its data, which lies within one block. In a list, a later patch overrides an earlier one. */
struct PACKED patch {
    uint64_t offset; /* in the file */
    uint16_t bytes;
};

/* Removes the first patch from the list. False if there is none. */
bool patches_next(struct slice *patches, uint64_t *offset, struct slice *data);
/* Also drops the patches that the new one covers. */
void patches_add(struct array *patches, uint64_t offset, struct slice data);
/* `to` holds the file's bytes from `offset` on. */
void patches_apply(struct slice patches, uint64_t offset, uint8_t *to, size_t bytes);
