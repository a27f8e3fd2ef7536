/* Operations on names. Paths are relative to /data. A symbolic link among a path's directories gives E_SYMLINK.
 * All functions block. */
#pragma once

#include "files/view.h"

/* Who asks for an operation. */
struct caller {
    uint32_t user;  /* 0: the admin role */
    uint32_t owner; /* of a file that the operation creates */
    /* NULL permits everything. Each attempt calls it with the view on which it then works, so the operation takes
     * effect only on the inodes that were checked. */
    err_t (*permit)(const struct caller *caller, struct view *view);
    const void *request; /* for `permit` */
    struct writer writer;
};

/* An entry that an undo renames or removes, if it still has this link and its inode this token. */
struct entry_move {
    uint64_t directory, link, token;
    const char *name;
    uint64_t to_directory; /* 0: it is removed */
    const char *to_name;
};

#define ADMIN (&(const struct caller){0})

/* For `permit`. */
err_t path_attributes_in(struct view *view, const char *path, struct file_attributes *attributes);

/* On success the caller drops inode->value. */
err_t path_lookup(struct fs *fs, const struct caller *caller, const char *path, struct inode *inode);
/* `inode` may be NULL. With E_EXISTS it is set to what is there, unless `permit` gave that error. */
err_t path_create(struct fs *fs, const struct caller *caller, const char *path, uint32_t kind, uint32_t mode,
                  struct slice data, struct inode *inode);
err_t path_remove(struct fs *fs, const struct caller *caller, const char *path, bool directory);
err_t path_link(struct fs *fs, const struct caller *caller, const char *from, const char *to);
err_t path_rename(struct fs *fs, const struct caller *caller, const char *from, const char *to);
/* The present path by the inode's first name, without a terminator; empty for the root. E_NO_ENTRY: it has none. */
err_t path_of_inode(struct fs *fs, uint64_t inode, struct array *path);

/* For an undo. */
err_t entry_find(struct fs *fs, uint64_t directory, const char *name, uint64_t *inode, uint64_t *link);
/* It replaces nothing. E_BUSY: the entry or its inode is not as expected. */
err_t entry_move(struct fs *fs, struct writer writer, const struct entry_move *move);
