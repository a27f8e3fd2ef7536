/* /proc and /sys as a back end of the path walk. */
#pragma once

#include <vfs/vfs.h>

#include "proc.h"

/* One walk, which starts at the root. */
struct proc_tree {
    int numbers[3];            /* for the wildcards of the path, in their order */
    uid_t user, group;         /* of its process */
    bool is_checked;           /* the path is that of an open directory, so its numbers need no check */
    struct linked_file linked; /* to which the last link has led */
};

struct vfs proc_vfs(struct proc_tree *tree);
/* The file, or the first one in the directory. */
const struct proc_file *node_file(uint64_t id);
struct proc_subject node_subject(const struct proc_tree *tree, uint64_t id);
/* Whether the node's pattern ends with this. */
bool node_ends_with(uint64_t id, const char *ending);
void node_path(const struct proc_tree *tree, uint64_t id, char path_out[PROC_PATH_BYTES]);
uint64_t inode_of_path(const char *path);
