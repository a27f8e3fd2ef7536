/* A file's manifest: a copy-on-write radix tree of chunk ids, rooted in the inode. All functions block. */
#pragma once

#include "files/inode.h"
#include "quorum/chunk.h"

#define TREE_BITS      9u
#define TREE_FANOUT    (1u << TREE_BITS)
#define TREE_ROOTS     64u
#define TREE_LEVEL_MAX 3u
#define FILE_BYTES_MAX ((uint64_t)TREE_ROOTS * CHUNK_BYTES << TREE_BITS * TREE_LEVEL_MAX)

struct tree_leaf {
    uint64_t index, chunk;
};

/* One attempt to change a manifest. */
struct tree_change {
    struct fs *fs;
    struct inode *inode;
    struct array leaves; /* ordered by index */
    uint64_t cut;        /* leaves from this index on are removed */
    struct uploads uploads;
    struct array created;  /* ids, to delete if the attempt fails */
    struct array obsolete; /* struct superseded, to delete if it succeeds */
    struct array roots;
    bool may_be_kept; /* the state before it; see kept_states.h */
};

/* `id` is 0 for a hole. That of a leaf may have CHUNK_DELTA. */
err_t tree_find(struct fs *fs, const struct inode *inode, uint32_t level, uint64_t index, uint64_t *id);
/* Advances to the first data chunk at or after leaf->index. leaf->chunk is 0 if there is none. */
err_t tree_next(struct fs *fs, const struct inode *inode, struct tree_leaf *leaf);
/* Starts the upload of a new chunk for the inode and returns its id. */
uint64_t tree_upload(struct fs *fs, struct uploads *uploads, const struct inode *inode, uint32_t level, uint64_t index,
                     struct slice data);
uint64_t tree_change_upload(struct tree_change *change, uint32_t level, uint64_t index, struct slice data);
/* Sets the inode's new roots, and returns once all new chunks are durable. */
err_t tree_change_apply(struct tree_change *change);
/* `outcome` is that of the inode's swap; E_CONFLICT also if none was tried. `written` is the inode after a success. */
void tree_change_end(struct tree_change *change, err_t outcome, const struct value *written);
