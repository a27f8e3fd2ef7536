/* Reads an uncompressed EROFS file system with blocks of 4 KiB. Pure; no input is trusted. Every function that calls
 * `read` blocks if that does, and passes its errors on. */
#pragma once

#include <abi/file.h>
#include <abi/xattr.h>

#define EROFS_NAME_MAX 255u
#define EROFS_LINK_MAX 1023u

struct erofs {
    /* Set by the caller. `read` is only asked for bytes below `bytes`. */
    err_t (*read)(void *context, uint64_t position, void *to, size_t bytes);
    void *context;
    uint64_t bytes;
    /* Set by erofs_open. */
    uint64_t inodes_at, root, built_ns;
};

/* Where a file's bytes are: first a run of blocks, then a tail that lies behind its inode and its extended
 * attributes. */
struct erofs_data {
    uint64_t bytes, run_at, run_bytes, tail_at;
    uint32_t xattr_bytes; /* before the tail */
};

struct erofs_entry {
    uint64_t inode;
    uint32_t kind; /* enum file_kind; devices are FILE_ENDPOINT */
    char name[EROFS_NAME_MAX + 1];
};

err_t erofs_open(struct erofs *fs);
/* Leaves attributes_out->device 0. */
err_t erofs_inode(const struct erofs *fs, uint64_t inode, struct file_attributes *attributes_out,
                  struct erofs_data *data_out);

/* The position in the file system of a byte of the file. Returns how many of the file's bytes lie there in a row. */
uint64_t erofs_extent(const struct erofs_data *data, uint64_t offset, uint64_t *position_out);
/* The range must lie within the file. */
err_t erofs_read(const struct erofs *fs, const struct erofs_data *data, uint64_t offset, void *to, size_t bytes);
/* E_TOO_LONG: more than EROFS_LINK_MAX. */
err_t erofs_readlink(const struct erofs *fs, const struct erofs_data *link, char target_out[EROFS_LINK_MAX + 1]);

/* The set (abi/xattr.h) of its attributes with XATTR_PREFIX, without those that do not fit in one. E_NOT_SUPPORTED: it
 * shares some with other files. */
err_t erofs_xattrs(const struct erofs *fs, const struct erofs_data *file, char set_out[XATTR_SET_MAX],
                   uint32_t *bytes_out);

/* E_NO_ENTRY: no such name. */
err_t erofs_lookup(const struct erofs *fs, const struct erofs_data *directory, const char *name, uint64_t *inode_out);
/* The entry at or after *position, which starts at 0, is moved on, and stays below 2^36. Skips "." and "..".
 * E_NO_ENTRY: the end. */
err_t erofs_next(const struct erofs *fs, const struct erofs_data *directory, uint64_t *position,
                 struct erofs_entry *entry_out);
