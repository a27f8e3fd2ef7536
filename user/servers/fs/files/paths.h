/* Operations on names. Paths are relative to /data. A symbolic link among a path's directories gives E_SYMLINK. */
#pragma once

#include "files/inode.h"

/* On success the caller drops inode->value. */
err_t path_lookup(struct fs *fs, const char *path, struct inode *inode);
/* `inode` may be NULL. It is also set with E_EXISTS, to what is there. */
err_t path_create(struct fs *fs, const char *path, uint32_t kind, uint32_t mode, struct slice data,
                  struct inode *inode);
err_t path_remove(struct fs *fs, const char *path, bool directory);
err_t path_link(struct fs *fs, const char *from, const char *to);
err_t path_rename(struct fs *fs, const char *from, const char *to);
/* The present path of a directory, without a terminator; empty for the root. */
err_t path_of_directory(struct fs *fs, uint64_t directory, struct array *path);
