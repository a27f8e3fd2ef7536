#include "files/names/nodes.h"
#include "files/history/frozen.h"
#include "files/names/ancestors.h"
#include "files/names/birth.h"

#include <layout/reserved.h>

static struct view *view_of(const struct vfs *v)
{
    return ((const struct nodes *)v->tree)->view;
}

struct vfs_node nodes_describe(const struct inode *inode)
{
    const struct inode_fields *f = &inode->fields;
    uint32_t traits = inode->value->id == ROOT_INODE ? LAYOUT_DATA_ROOT | VFS_SHARED : 0;
    if (inode->value->snapshot)
        traits = VFS_READ_ONLY | VFS_FIXED | VFS_CLOSED;
    return (struct vfs_node){inode->value->id, f->header.type, f->mode, f->user, f->group, traits};
}

static err_t describe(const struct vfs *v, uint64_t id, struct vfs_node *node_out)
{
    struct inode *inode;
    TRY(id == VFS_ROOT ? view_get(view_of(v), ROOT_INODE, &inode) : view_get_named(view_of(v), id, &inode));
    *node_out = nodes_describe(inode);
    node_out->traits |= inode_is_removed(inode) ? VFS_REMOVED : 0;
    return node_out->kind == FILE_DIRECTORY || node_out->kind == FILE_REGULAR ? E_OK : E_NO_ENTRY;
}

static err_t find_slot(struct view *view, uint64_t id, struct slice name, struct slot *slot)
{
    struct inode *directory;
    TRY(view_get(view, id, &directory));
    if (directory->fields.header.type != FILE_DIRECTORY)
        return E_NO_ENTRY;
    return directory_find(view, directory, name, slot);
}

static err_t describe_in(struct view *view, uint32_t snapshot, uint64_t id, struct vfs_node *node_out)
{
    struct inode *inode;
    TRY(view_get_in(view, snapshot, id, &inode));
    *node_out = nodes_describe(inode);
    return E_OK;
}

/* The root does not list it. A read without a lease brings the roster up to date, except for a snapshot's last step. */
static err_t look_up_catalog(struct view *view, const struct slot *slot, struct vfs_node *node_out)
{
    if (slot->directory->value->id != ROOT_INODE ||
        !slices_equal(slot->name, (struct slice){FS_SNAPSHOTS_NAME, strlen(FS_SNAPSHOTS_NAME)}))
        return E_NO_ENTRY;
    struct value *root;
    TRY(register_read(view->fs, ROOT_INODE, &root));
    value_drop(root);
    if (view->fs->roster->snapshots.pending)
        (void)roster_refresh(view->fs);
    if (!view->fs->roster->snapshots.epochs)
        return E_NO_ENTRY;
    return describe_in(view, CATALOG, ROOT_INODE, node_out);
}

/* The admin role can remove an entry whose inode was lost. Any other use of it gives E_GONE later. */
static err_t lookup(const struct vfs *v, const struct vfs_step *step, struct vfs_node *node_out)
{
    struct view *view = view_of(v);
    struct slot slot;
    struct inode *inode;
    TRY(find_slot(view, step->directory->id, (struct slice){step->name, step->bytes}, &slot));
    if (!slot.entry)
        return look_up_catalog(view, &slot, node_out);
    if (slot.shard->value->snapshot == CATALOG)
        return describe_in(view, directory_entry_snapshot(slot.shard, slot.entry), ROOT_INODE, node_out);
    const err_t err = birth_get(view, slot.shard, slot.entry->inode, &inode);
    *node_out = err ? (struct vfs_node){.id = slot.entry->inode, .kind = slot.entry->kind} : nodes_describe(inode);
    return err == E_GONE && view->uncached && !v->user && !slot.shard->value->snapshot ? E_OK : err;
}

static err_t parent(const struct vfs *v, const struct vfs_node *directory, struct vfs_node *node_out)
{
    struct inode *inode;
    TRY(view_get(view_of(v), directory->id, &inode));
    const struct link *link = inode_first_visible_link(inode);
    const uint32_t snapshot = inode->value->snapshot;
    if (link)
        return describe_in(view_of(v), snapshot, link->directory, node_out);
    if (!snapshot) /* the root */
        return E_SYMLINK;
    return describe_in(view_of(v), snapshot == CATALOG ? 0 : CATALOG, ROOT_INODE, node_out);
}

static err_t read_link(const struct vfs *v, const struct vfs_node *link, char target_out[VFS_TARGET_BYTES])
{
    struct inode *inode;
    TRY(view_get(view_of(v), link->id, &inode));
    if (inode->data.bytes >= VFS_TARGET_BYTES)
        return E_TOO_LONG;
    target_out[inode->data.bytes] = 0;
    if (inode->data.bytes)
        memcpy(target_out, inode->data.at, inode->data.bytes);
    return E_OK;
}

static err_t is_same(const struct vfs *v, const struct vfs_node *a, const struct vfs_node *b, bool *is_same_out)
{
    *is_same_out = a->id == b->id;
    return E_OK;
}

static err_t contains(const struct vfs *v, const struct vfs_node *outer, const struct vfs_node *inner,
                      bool *contains_out)
{
    struct nodes *tree = v->tree;
    if (id_is_alias(outer->id) || id_is_alias(inner->id))
        return E_READ_ONLY;
    tree->wants_order = true;
    if (!tree->has_order || !tree->view->uncached)
        return E_CONFLICT;
    return ancestors_include(tree->view, tree->ancestors, inner->id, outer->id, contains_out);
}

struct vfs nodes_vfs(struct nodes *tree, uint32_t user, const struct file_ids *ids)
{
    static const struct vfs_ops ops = {describe,
                                       lookup,
                                       parent,
                                       read_link,
                                       is_same,
                                       contains,
                                       .traits_of_name = layout_traits_of_name,
                                       .opens_programs = true};
    return (struct vfs){.ops = &ops, .tree = tree, .user = user, .owner = user, .ids = ids};
}

err_t nodes_slot(struct view *view, const struct vfs_place *place, struct slot *slot)
{
    ASSERT(place->ending == VFS_ENDS_IN_NAME);
    return find_slot(view, place->directory.id, (struct slice){place->name, place->name_bytes}, slot);
}
