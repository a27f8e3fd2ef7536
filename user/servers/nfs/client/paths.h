/* Requests for paths. user/lib/vfs walks them and applies the POSIX rules, but the NFS server decides the permissions.
 * All functions block. A path starts at VFS_ROOT, or at the id of an inode that the caller holds. */
#pragma once

#include "opened.h"

enum freshness {
    FROM_CACHE,
    GUESS_MISSING, /* an unknown last name counts as missing, since the call that makes it will tell */
    FOR_OPENING,   /* a last name that is present is looked up again, which also renews its file's attributes */
    LAST_FRESH,
    ALL_FRESH
};

/* One request. Set the first two members, zero the rest, and call paths_end afterwards. */
struct walk {
    struct client client;
    bool is_read_only;
    enum freshness freshness;
    struct inode **held; /* each inode that the walk has met */
    uint32_t held_count;
    struct inode *looked_up; /* by the last step, at the server */
    bool has_truncated;      /* the file that it has opened */
};

static inline uint64_t id_of_inode(const struct inode *inode)
{
    return (uintptr_t)inode;
}

static inline struct inode *inode_of_id(uint64_t id)
{
    return id == VFS_ROOT ? the_mount.root : (struct inode *)(uintptr_t)id;
}

void paths_end(struct walk *w);

/* Nodes that these return last until paths_end. The first one only finds a named pipe or a socket, without a check of
 * its permissions, because such a file is opened on the inode. */
err_t paths_open(struct walk *w, const struct vfs_path *path, uint32_t flags, uint32_t mode, struct inode **inode_out);
err_t paths_reopen(struct walk *w, struct inode *inode, uint32_t flags);
err_t paths_find(struct walk *w, const struct vfs_path *path, struct inode **inode_out);
/* It also asks the server for the access that the request's ids want. */
err_t paths_describe(struct walk *w, const struct vfs_path *path, struct file_attributes *attributes_out);
err_t paths_read_link(struct walk *w, const struct vfs_path *path, char target_out[VFS_TARGET_BYTES]);
err_t paths_advance(struct walk *w, const struct vfs_path *path, uint64_t top, struct vfs_stop *stop);

err_t paths_make(struct walk *w, const struct vfs_path *path, uint32_t kind, uint32_t mode, const char *target);
/* The caller releases the inode. */
err_t paths_make_socket(struct walk *w, const struct vfs_path *path, uint32_t mode, struct inode **inode_out);
err_t paths_remove(struct walk *w, const struct vfs_path *path, bool is_directory);
err_t paths_rename(struct walk *w, const struct vfs_path *from, const struct vfs_path *to, uint32_t flags);
err_t paths_link(struct walk *w, const struct vfs_path *from, const struct vfs_path *to);
/* `file` is NULL for a file of another server. */
err_t paths_link_file(struct walk *w, const struct opened *file, const struct vfs_path *to);
err_t paths_change(struct walk *w, const struct vfs_path *path, uint32_t which, struct file_attributes values);

/* ---- walks.c ---- */

struct vfs walk_vfs(struct walk *w);
/* Whether the request is to be made again, with less trust in the caches. */
bool walk_retries(struct walk *w, err_t err);
err_t walk_read_link(struct walk *w, struct inode *link, char target_out[VFS_TARGET_BYTES]);
