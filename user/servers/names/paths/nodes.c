#include "nodes.h"

#include <base/try.h>
#include <string.h>

static_assert(MEMFS_ROOT == VFS_ROOT && BUNDLE_NAME_MAX <= 0xff, "ids");

static uint64_t bundle_id(uint32_t part, size_t bytes)
{
    return NODE_BUNDLE | part << 8 | bytes;
}

uint64_t nodes_of_part(const struct nodes *tree, uint32_t part)
{
    return bundle_id(part, strlen(tree->bundle->parts[part].name));
}

static uint32_t part_of(uint64_t id)
{
    return (uint32_t)id >> 8;
}

static size_t bytes_of(uint64_t id)
{
    return id & 0xff;
}

const struct bundle_part *nodes_in_bundle(const struct nodes *tree, uint64_t id, char path_out[BUNDLE_NAME_MAX + 1])
{
    const struct bundle_part *part = &tree->bundle->parts[part_of(id)];
    path_out[0] = '/';
    path_out[1 + bytes_of(id)] = 0;
    if (id == VFS_ROOT)
        return NULL;
    memcpy(path_out + 1, part->name, bytes_of(id));
    return part->name[bytes_of(id)] ? NULL : part;
}

static struct vfs_node describe_in_bundle(const struct nodes *tree, uint64_t id)
{
    const uint32_t traits = VFS_READ_ONLY | VFS_FIXED | VFS_CLOSED;
    if (id == VFS_ROOT)
        return (struct vfs_node){id, FILE_DIRECTORY, 0555, .traits = traits | VFS_MOUNT_POINT};
    const struct bundle_part *part = &tree->bundle->parts[part_of(id)];
    if (part->name[bytes_of(id)])
        return (struct vfs_node){id, FILE_DIRECTORY, 0555, .traits = traits};
    return (struct vfs_node){id, FILE_REGULAR, part->mode, .traits = traits};
}

struct vfs_node nodes_describe(const struct nodes *tree, uint64_t id)
{
    if (!node_is_in_memory(id))
        return describe_in_bundle(tree, id);
    const struct memfs_node *name = &tree->fs->nodes[id], *node = &tree->fs->nodes[name->content];
    const uint32_t traits = node->traits | (name->linked ? 0 : VFS_REMOVED) | (node->mode & 01000 ? VFS_SHARED : 0);
    return (struct vfs_node){id, node->kind, memfs_checked_mode(node), node->user, node->group, traits};
}

static err_t describe(const struct vfs *v, uint64_t id, struct vfs_node *node_out)
{
    *node_out = nodes_describe(v->tree, id);
    return E_OK;
}

static err_t lookup_in_bundle(const struct nodes *tree, const struct vfs_step *step, struct vfs_node *node_out)
{
    char name[BUNDLE_NAME_MAX];
    const uint64_t id = step->directory->id;
    const struct bundle_part *parts = tree->bundle->parts;
    const size_t start = id == VFS_ROOT ? 0 : bytes_of(id) + 1, end = start + step->bytes;
    if (end >= BUNDLE_NAME_MAX)
        return E_NO_ENTRY;
    memcpy(name, parts[part_of(id)].name, start);
    memcpy(name + start, step->name, step->bytes);
    const struct bundle_part *first = bundle_tree_first(tree->bundle, name, end);
    if (!first)
        return E_NO_ENTRY;
    *node_out = describe_in_bundle(tree, bundle_id((uint32_t)(first - parts), end));
    return E_OK;
}

static err_t lookup(const struct vfs *v, const struct vfs_step *step, struct vfs_node *node_out)
{
    const struct nodes *tree = v->tree;
    const uint64_t id = step->directory->id;
    uint32_t n = id < NODE_BUNDLE ? memfs_child(tree->fs, (uint32_t)id, step->name, step->bytes) : MEMFS_NONE;
    if (n != MEMFS_NONE && !(tree->fs->nodes[n].traits & NODE_OF_SITE_PATH))
        return describe(v, n, node_out);
    if (n == MEMFS_NONE) {
        if (node_is_in_memory(id))
            return E_NO_ENTRY;
        const err_t err = lookup_in_bundle(tree, step, node_out);
        if (!err || id != VFS_ROOT || !tree->look_up_site_path)
            return err;
    }
    TRY(tree->look_up_site_path(step, &n));
    return describe(v, n, node_out);
}

static uint64_t parent_in_bundle(const struct nodes *tree, uint64_t id)
{
    const struct bundle_part *parts = tree->bundle->parts;
    size_t bytes = bytes_of(id);
    while (bytes && parts[part_of(id)].name[--bytes] != '/')
        continue;
    if (!bytes)
        return VFS_ROOT;
    return bundle_id((uint32_t)(bundle_tree_first(tree->bundle, parts[part_of(id)].name, bytes) - parts), bytes);
}

/* An image has a /tmp of its own above /tmp/.jobs. */
static err_t parent(const struct vfs *v, const struct vfs_node *directory, struct vfs_node *node_out)
{
    const struct nodes *tree = v->tree;
    if (!node_is_in_memory(directory->id))
        return describe(v, parent_in_bundle(tree, directory->id), node_out);
    const struct memfs_node *node = &tree->fs->nodes[directory->id];
    *node_out = nodes_describe(tree, node->parent);
    return node_out->traits & LAYOUT_ADMINS_HOME && strcmp(node->name, ".jobs") == 0 ? E_SYMLINK : E_OK;
}

static err_t read_link(const struct vfs *v, const struct vfs_node *link, char target_out[VFS_TARGET_BYTES])
{
    const struct memfs *fs = ((const struct nodes *)v->tree)->fs;
    target_out[memfs_read(fs, memfs_content(fs, (uint32_t)link->id), 0, target_out, VFS_TARGET_BYTES - 1)] = 0;
    return E_OK;
}

static err_t is_same(const struct vfs *v, const struct vfs_node *a, const struct vfs_node *b, bool *is_same_out)
{
    const struct memfs *fs = ((const struct nodes *)v->tree)->fs;
    *is_same_out = node_is_in_memory(a->id) && node_is_in_memory(b->id) &&
                   memfs_content(fs, (uint32_t)a->id) == memfs_content(fs, (uint32_t)b->id);
    return E_OK;
}

/* Nothing in the bundle can be renamed, so only memory matters. */
static err_t contains(const struct vfs *v, const struct vfs_node *outer, const struct vfs_node *inner,
                      bool *contains_out)
{
    const struct memfs *fs = ((const struct nodes *)v->tree)->fs;
    uint64_t id = inner->id;
    while (node_is_in_memory(id) && id != outer->id)
        id = fs->nodes[id].parent;
    *contains_out = id == outer->id;
    return E_OK;
}

static bool redirect(const struct vfs *v, const struct vfs_path *path, struct vfs_step *step)
{
    return ((const struct nodes *)v->tree)->redirect(v, path, step);
}

const struct vfs_ops nodes_ops = {.opens_programs = true,
                                  .describe = describe,
                                  .lookup = lookup,
                                  .parent = parent,
                                  .readlink = read_link,
                                  .is_same = is_same,
                                  .contains = contains,
                                  .redirect = redirect,
                                  .traits_of_name = layout_traits_of_name};
