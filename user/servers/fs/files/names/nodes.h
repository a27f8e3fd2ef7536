/* /data as a back end of the path walk. An id is an inode's. The walk reads through one view, so an operation takes
 * effect only on the inodes whose permissions were checked. */
#pragma once

#include "files/names/directory.h"

#include <vfs/vfs.h>

struct nodes {
    struct view *view;
    /* To compare two directories' places, an attempt must have read RENAME_REGISTER first, and no cached inode. Any
     * other gets E_CONFLICT. */
    bool has_order, wants_order;
    struct array *ancestors; /* for that comparison; see ancestors.h */
};

struct vfs nodes_vfs(struct nodes *tree, uint32_t user, const struct file_ids *ids);
/* Blocks. Of a place that ends in a name, which the slot borrows. */
err_t nodes_slot(struct view *view, const struct vfs_place *place, struct slot *slot);
struct vfs_node nodes_describe(const struct inode *inode);
