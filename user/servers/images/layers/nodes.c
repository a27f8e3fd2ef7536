/* A layer as a back end of the path walk. An id is the address of an entry. */
#include "server.h"

#include <abi/roles.h>
#include <string.h>

static_assert(LAYER_PATH_BYTES == VFS_TARGET_BYTES && EROFS_NAME_MAX == VFS_NAME_MAX, "sizes");

static struct vfs_node node_of(const struct layer *l, const struct entry *e)
{
    const struct file_attributes *a = &e->attributes;
    const uint32_t traits = (e->mount_point ? VFS_MOUNT_POINT : 0) | (e->parent || e == l->root ? 0 : VFS_REMOVED);
    return (struct vfs_node){(uintptr_t)e, a->kind, a->mode, a->user, a->group, traits};
}

static err_t describe(const struct vfs *v, uint64_t id, struct vfs_node *node_out)
{
    const struct layer *l = v->tree;
    *node_out = node_of(l, id == VFS_ROOT ? l->root : entry_of(&(struct vfs_node){.id = id}));
    return E_OK;
}

static err_t lookup(const struct vfs *v, const struct vfs_step *step, struct vfs_node *node_out)
{
    char name[VFS_NAME_MAX + 1];
    struct entry *e;
    memcpy(name, step->name, step->bytes);
    name[step->bytes] = 0;
    known_note_lookup(v->tree, entry_of(step->directory), name);
    const err_t err = shared_child(v->tree, entry_of(step->directory), name, &e);
    if ((!err || err == E_NO_ENTRY) && layer_leads_to_mount(v->tree, entry_of(step->directory), err ? NULL : e))
        return E_SYMLINK;
    if (!err)
        *node_out = node_of(v->tree, e);
    return err;
}

static err_t parent(const struct vfs *v, const struct vfs_node *directory, struct vfs_node *node_out)
{
    return describe(v, (uintptr_t)entry_of(directory)->parent, node_out);
}

static err_t read_link(const struct vfs *v, const struct vfs_node *link, char target_out[VFS_TARGET_BYTES])
{
    return entry_readlink(v->tree, entry_of(link), target_out);
}

/* A name whose stored file was deleted from outside can still be replaced. */
static err_t is_same(const struct vfs *v, const struct vfs_node *a, const struct vfs_node *b, bool *is_same_out)
{
    struct file_attributes of_a, of_b = {0};
    err_t err = entry_attributes(v->tree, entry_of(a), &of_a);
    if (!err)
        err = entry_attributes(v->tree, entry_of(b), &of_b);
    *is_same_out = a->id == b->id || (!err && of_a.inode == of_b.inode && of_a.device == of_b.device);
    return err == E_NO_ENTRY ? E_OK : err;
}

static err_t contains(const struct vfs *v, const struct vfs_node *outer, const struct vfs_node *inner,
                      bool *contains_out)
{
    const struct entry *e = entry_of(inner);
    while (e && e != entry_of(outer))
        e = e->parent;
    *contains_out = e != NULL;
    return E_OK;
}

/* The name space has the mode and the owners of a stored file. */
static err_t attributes(const struct vfs *v, const struct vfs_node *node, struct file_attributes *attributes_out)
{
    return entry_attributes(v->tree, entry_of(node), attributes_out);
}

/* A layer is private, so modes restrict no role. Programs of the user role take themselves for root. */
struct vfs layer_vfs(struct layer *l, const struct file_ids *ids)
{
    static const struct vfs_ops ops = {
        describe, lookup, parent, read_link, is_same, contains, .attributes = attributes};
    return (struct vfs){&ops, l,  OWNER_ADMIN, user_is_account(l->user) && !layer_is_build(l) ? l->user : OWNER_ADMIN,
                        true, ids};
}

/* The request's handle keeps the object. */
struct entry *entry_of_badge(const struct request *r, uint64_t badge)
{
    struct object *o = object_hold(badge);
    if (!o)
        return NULL;
    struct entry *e = o->layer == layer_of(r) ? o->entry : NULL;
    object_release(o);
    return e;
}

err_t directory_of_badge(const struct request *r, uint64_t badge, uint64_t *id_out)
{
    const struct entry *e = entry_of_badge(r, badge);
    if (!e)
        return E_SYMLINK;
    *id_out = (uintptr_t)e;
    return e->attributes.kind == FILE_DIRECTORY ? E_OK : E_NOT_DIRECTORY;
}
