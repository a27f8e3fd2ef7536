/* Copies /data out of a snapshot and into a new file system; see transfer.msg.
 * The functions that return an err_t block. */
#pragma once

#include "files/inode.h"

#include <abi/transfer.h>

static_assert(TRANSFER_ROOT == ROOT_INODE && TRANSFER_DATA_MAX == WHOLE_BYTES_MAX, "abi/transfer.h");

/* The marks of an entry, unless it has none. The extended attributes follow, and then retained locks. A part that the
 * inode lacks is all zeros. */
struct PACKED marks {
    uint8_t has_tenure, has_lock_count;
    struct tenure tenure;
    struct lock_count lock_count;
    uint16_t xattrs_bytes;
};

static_assert(sizeof(struct marks) == TRANSFER_XATTRS_OFFSET, "abi/transfer.h");

/* The caller frees `rows`. */
struct comparison {
    uint32_t snapshot, base;
    uint64_t inode, position;
    size_t rows_bytes_max;
    bool only_added, is_cut;
    bool has_unreadable; /* such an entry is the last row, since each can take PATIENCE */
    uint64_t next;
    struct array rows;
};

/* export.c */
err_t export_entries(struct fs *fs, struct comparison *c);
err_t export_extents(struct fs *fs, struct comparison *c);

/* import.c */
err_t import_create(struct fs *fs, struct slice entries);
err_t import_change(struct fs *fs, enum transfer_change change, struct slice entry, uint64_t trash);
