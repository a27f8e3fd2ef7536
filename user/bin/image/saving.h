/* The steps by which `image build` saves a root. Each function exits after a failure.
 *
 * Only the metadata is held in memory. Contents go from the root through the compressor to the store, in one pass. */
#pragma once

#include "command.h"

#include <abi/file.h>

struct erofs_inode;

/* A range of the new file system. All bytes between pieces are zero. */
struct piece {
    uint64_t position, bytes;
    const void *metadata; /* NULL: it is the contents of `path` */
    const char *path;
    uint64_t modified_ns;
};

/* The pieces are sorted and do not overlap. */
struct layout {
    struct piece *pieces;
    size_t count;
    uint64_t bytes;
};

/* layout.c: a process lays out one tree, and never frees it. */
void *build_allocate(size_t bytes);
void *build_allocate_zeroed(size_t count, size_t bytes);
/* `parent` is NULL for the root, and `target` for all but a symbolic link. */
struct erofs_inode *layout_add(struct erofs_inode *parent, const char *path, const struct file_attributes *attributes,
                               const char *target);
void layout_link(struct erofs_inode *parent, const char *path, struct erofs_inode *file);
void layout_set_xattr(struct erofs_inode *file, char *name, const void *value, size_t bytes);
struct layout layout_finish(struct erofs_inode *top);

/* scan.c */
struct layout scan_root(handle_t root);
/* Reads a part of a piece that has a path. A piece must be read whole and in order before the next. */
void scan_read(handle_t root, const struct piece *piece, uint64_t offset, void *to, size_t bytes);

/* pack.c: writes the image file, and returns its header. */
struct image_header pack_image(handle_t root, const struct layout *layout, const struct image_settings *settings,
                               int out);
