/* The names server's back end for the path walk: nodes in memory, and the boot bundle below the same root. Pure.
 *
 * An id below NODE_BUNDLE is that of a node in memory. The others have a part of the bundle, and the length of the
 * beginning of its name that is theirs. The root is both, and a name in memory hides its namesake in the bundle. */
#pragma once

#include "memory/memfs.h"

#include <bundle/tree.h>
#include <layout/reserved.h>

#define NODE_BUNDLE (1ull << 32)

#define NODE_OF_SITE_PATH (2 * LAYOUT_DATA_ROOT) /* the trait of the directories of site_paths.c */

struct nodes {
    struct memfs *fs;
    const struct bundle_tree *bundle;
    bool (*redirect)(const struct vfs *v, const struct vfs_path *path, struct vfs_step *step);
    /* For a name that the root lacks, or that has NODE_OF_SITE_PATH. E_NO_ENTRY, E_SYMLINK. May be NULL. */
    err_t (*look_up_site_path)(const struct vfs_step *step, uint32_t *node_out);
};

/* For a struct vfs whose tree is a struct nodes. */
extern const struct vfs_ops nodes_ops;

static inline bool node_is_in_memory(uint64_t id)
{
    return id != VFS_ROOT && id < NODE_BUNDLE;
}

uint64_t nodes_of_part(const struct nodes *tree, uint32_t part);
struct vfs_node nodes_describe(const struct nodes *tree, uint64_t id);
/* For an id that is not in memory. Returns the file, or NULL for a directory. */
const struct bundle_part *nodes_in_bundle(const struct nodes *tree, uint64_t id, char path_out[BUNDLE_NAME_MAX + 1]);
