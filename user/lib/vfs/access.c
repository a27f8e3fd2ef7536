/* Who may do what. A user has a private group with the user's id, and an account can be in further groups.
 * A directory counts as sticky, except to the members of its group. */
#include <os/account_groups.h>
#include <os/owners.h>

#include "private.h"

bool (*vfs_has_member)(uint32_t group, uint32_t user);

static bool is_member(uint32_t user, uint32_t group)
{
    return user_is_account(user) && vfs_has_member && vfs_has_member(group, user);
}

/* Any other id is only a number, which an owner may choose. */
static bool is_closed_to(uint32_t user, uint32_t group)
{
    if (user_is_account(group))
        return user && user != group;
    return user && id_is_group(group) && !is_member(user, group);
}

bool vfs_group_permits(uint32_t user, const struct vfs_node *node, uint32_t wanted)
{
    return node->user != user && group_is_granted(node->group, node->mode, wanted) && is_member(user, node->group);
}

bool vfs_permits(uint32_t user, const struct vfs_node *node, uint32_t wanted)
{
    const struct file_attributes file = {
        .kind = node->kind, .mode = node->mode, .user = node->user, .group = node->group};
    return !user || owners_permit(user, &file, wanted) || vfs_group_permits(user, node, wanted);
}

static uint32_t store_at(const struct vfs_place *p)
{
    return p->name_traits & (VFS_STORE | VFS_DROP_BOX);
}

bool vfs_may_add(uint32_t user, const struct vfs_place *p, uint32_t kind)
{
    if (!user)
        return true;
    if (store_at(p))
        return kind == FILE_DIRECTORY;
    if (p->directory.traits & VFS_DROP_BOX)
        return kind == FILE_REGULAR;
    return !(p->name_traits & VFS_RESERVED) && vfs_permits(user, &p->directory, MAY_WRITE);
}

bool vfs_may_remove(uint32_t user, const struct vfs_place *p)
{
    const bool may_write = p->directory.traits & VFS_DROP_BOX || p->node.kind == FILE_ENDPOINT ||
                           vfs_permits(user, &p->directory, MAY_WRITE);
    return !user || (may_write && (p->directory.user == user || p->node.user == user)) ||
           (!(p->directory.mode & STICKY) && vfs_group_permits(user, &p->directory, MAY_WRITE));
}

bool vfs_may_move(uint32_t user, const struct vfs_place *from, const struct vfs_place *to)
{
    if (user && (store_at(to) || (from->directory.traits ^ to->directory.traits) & VFS_DROP_BOX))
        return false;
    const bool takes_directory = from->node.kind == FILE_DIRECTORY && from->directory.id != to->directory.id &&
                                 from->node.user != user && from->directory.user != user;
    if (takes_directory && !vfs_permits(user, &from->node, MAY_WRITE)) /* for its ".." */
        return false;
    return vfs_may_remove(user, from) && (!to->exists || vfs_may_remove(user, to)) &&
           vfs_may_add(user, to, from->node.kind);
}

/* Any handle lists a directory, and an endpoint allows reading and writing alike. */
bool vfs_may_open(uint32_t user, const struct vfs_node *node, uint32_t flags)
{
    const bool is_stored = node->kind == FILE_REGULAR || node->kind == FILE_DIRECTORY || node->kind == FILE_PIPE;
    const bool writes = flags & (OPEN_WRITE | OPEN_TRUNCATE | OPEN_APPEND) || !is_stored;
    const bool reads = flags & OPEN_READ || !writes;
    return vfs_permits(user, node, (writes ? MAY_WRITE : 0) | (reads ? MAY_READ : 0));
}

/* The admin role trusts the regular files of the user id that it has chosen, since it creates them so. */
static bool has_chosen_owner(const struct vfs *v, const struct vfs_node *node)
{
    return !v->user && v->ids && node->kind == FILE_REGULAR && node->user == v->ids->user;
}

bool vfs_is_planted(const struct vfs *v, const struct vfs_place *p)
{
    return p->ending == VFS_ENDS_IN_NAME && p->directory.traits & VFS_SHARED &&
           owners_distrust(v->user, p->node.user) && p->directory.user != p->node.user &&
           !has_chosen_owner(v, &p->node);
}

void vfs_describe_new(const struct vfs *v, struct vfs_place *p, uint32_t kind, uint32_t mode)
{
    struct vfs_node *node = &p->node;
    *node = (struct vfs_node){.kind = kind, .mode = mode & 07777, .user = v->owner, .group = v->owner};
    if (kind == FILE_SYMLINK)
        node->mode = 0777;
    if (kind == FILE_DIRECTORY)
        node->mode = (node->mode & ~(SET_USER_ID | SET_GROUP_ID)) | (p->directory.mode & SET_GROUP_ID);
    if (p->directory.mode & SET_GROUP_ID)
        node->group = p->directory.group;
    if (v->user && store_at(p))
        *node = (struct vfs_node){.kind = kind, .mode = store_at(p) == VFS_DROP_BOX ? 0711 : 0755};
    if (v->ids)
        vfs_ids_own(v, p);
}

/* Without the group's execute bit, the set-group-id bit means something else, and stays. */
uint32_t vfs_without_set_ids(uint32_t mode)
{
    return mode & ~(SET_USER_ID | (mode & GROUP_EXECUTE ? SET_GROUP_ID : 0));
}

err_t vfs_change(uint32_t user, uint32_t which, const struct file_attributes *values, uint64_t now_ns,
                 struct file_attributes *file)
{
    const bool sets_owner = which & (CHANGE_USER | CHANGE_GROUP);
    if (which >= 2 * CHANGE_LINK)
        return E_INVALID;
    const struct vfs_node node = {.kind = file->kind, .mode = file->mode, .user = file->user, .group = file->group};
    const uint32_t group = which & CHANGE_GROUP ? values->group : file->group;
    if (!owners_is_touch(which, values, now_ns) || !vfs_group_permits(user, &node, MAY_WRITE))
        TRY(owners_check_change(user, file, values, now_ns, &which));
    if (group != file->group && is_closed_to(user, group))
        return E_NOT_PERMITTED;
    if (sets_owner && file->kind != FILE_DIRECTORY)
        file->mode = vfs_without_set_ids(file->mode);
    if (which & CHANGE_MODE)
        file->mode = values->mode & 07777;
    if (which & CHANGE_MODE && file->mode & SET_GROUP_ID && is_closed_to(user, group))
        file->mode &= ~SET_GROUP_ID;
    if (which & CHANGE_USER)
        file->user = values->user;
    if (which & CHANGE_GROUP)
        file->group = values->group;
    if (which & CHANGE_ACCESSED)
        file->accessed_ns = values->accessed_ns;
    if (which & CHANGE_MODIFIED)
        file->modified_ns = values->modified_ns;
    file->changed_ns = now_ns;
    return E_OK;
}
