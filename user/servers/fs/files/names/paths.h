/* Operations on names, under the rules of vfs/vfs.h. Paths are relative to /data or to an open directory.
 * All functions block. */
#pragma once

#include "files/names/view.h"

#include <vfs/vfs.h>

/* Who asks for an operation, and how. */
struct caller {
    uint32_t user;                    /* 0: the admin role */
    uint64_t start, to_start;         /* the directories at which its two paths start, or VFS_ROOT */
    bool follows;                     /* a final symbolic link of the first */
    bool is_confined, to_is_confined; /* as in struct vfs_path */
    bool keeps_target;                /* a rename replaces nothing */
    struct writer writer;
    const struct file_ids *ids; /* as in struct vfs */
    struct awaited_reply reply;
};

/* An entry that an undo renames or removes, if it still has this link and its inode this token. */
struct entry_move {
    uint64_t directory, link, token;
    const char *name;
    uint64_t to_directory; /* 0: it is removed */
    const char *to_name;
};

#define ADMIN (&(const struct caller){0})

/* On success the caller drops inode->value. */
err_t path_lookup(struct fs *fs, const struct caller *caller, const char *path, struct inode *inode);
err_t path_advance(struct fs *fs, const struct caller *caller, const struct vfs_path *path, uint64_t top,
                   struct vfs_stop *stop);
/* `inode` may be NULL. With E_EXISTS it is set to what is there. */
err_t path_create(struct fs *fs, const struct caller *caller, const char *path, uint32_t kind, uint32_t mode,
                  struct slice data, struct inode *inode);
/* `flags` are enum open_flags. On success the caller drops inode->value. No server deletes the inode if the caller
 * acquires its file before it blocks. */
err_t path_open(struct fs *fs, const struct caller *caller, const char *path, uint32_t flags, uint32_t mode,
                struct inode *inode, bool *is_new);
err_t path_remove(struct fs *fs, const struct caller *caller, const char *path, bool directory);
err_t path_link(struct fs *fs, const struct caller *caller, const char *from, const char *to);
/* For a file that is open with these flags; inode 0 is another server's. `to` is the caller's second path. */
err_t path_link_inode(struct fs *fs, const struct caller *caller, uint64_t inode, uint32_t flags, const char *to);
err_t path_rename(struct fs *fs, const struct caller *caller, const char *from, const char *to);
/* The present path by the inode's first name, without a terminator; empty for the root. E_NO_ENTRY: it has none. */
err_t path_of_inode(struct fs *fs, uint64_t inode, struct array *path);

/* For an undo. */
err_t entry_find(struct fs *fs, uint64_t directory, const char *name, uint64_t *inode, uint64_t *link);
/* It replaces nothing. E_BUSY: the entry or its inode is not as expected. */
err_t entry_move(struct fs *fs, struct writer writer, const struct entry_move *move);
