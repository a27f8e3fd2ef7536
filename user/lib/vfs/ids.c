/* Linux's rules for file modes, for a request that carries the ids that its process has chosen (abi/file_ids.h).
 *
 * - These rules only refuse. Those of access.c apply to the same request, so no ids give a role more than it has.
 * - Without the admin role, a process's files are stored under its role, and the role decides about all other files.
 * - If a back end cannot describe a file, nothing is refused here, and the request reports that error itself. */
#include <abi/mounts.h>
#include <os/account_groups.h>
#include <os/owners.h>

#include "private.h"

static_assert((uint32_t)FILE_IDS_WANT_READ == MAY_READ && (uint32_t)FILE_IDS_WANT_WRITE == MAY_WRITE &&
                  (uint32_t)FILE_IDS_WANT_EXECUTE == MAY_SEARCH,
              "the bits of a mode");

/* ---- who the process is ---- */

/* The role's id stands for whichever id the process has chosen. */
static bool stands_for(const struct file_ids *ids, uint32_t stored, uint32_t chosen)
{
    return stored == chosen || (ids->flags & FILE_IDS_CHOSEN && ids->role != OWNER_ADMIN && stored == ids->role);
}

static bool is_own(const struct file_ids *ids, const struct file_attributes *file)
{
    return stands_for(ids, file->user, ids->user);
}

/* access.c decides about the groups of accounts. */
static bool is_member(const struct file_ids *ids, uint32_t group)
{
    const uint32_t count = ids->group_count;
    if (stands_for(ids, group, ids->group) || (user_is_account(ids->role) && id_is_group(group)))
        return true;
    for (uint32_t i = 0; i < count; i++)
        if (ids->groups[i] == group)
            return true;
    return ids->flags & FILE_IDS_MORE_GROUPS && count >= 2 && group > ids->groups[count - 2] &&
           group < ids->groups[count - 1];
}

/* ---- one file ---- */

/* An image that was imported without root has lost its owners. */
static bool may_have_lost_owner(const struct file_attributes *file)
{
    return !file->user && file->device == FILE_DEVICE_IMAGE && file->inode < LAYER_NEW_INODES;
}

/* A volume does not get the owner that its target has in the image. */
static bool is_volume(const struct file_ids *ids, const struct file_attributes *file)
{
    return file->kind == FILE_DIRECTORY && file->inode &&
           (file->inode == ids->volumes[0] || file->inode == ids->volumes[1]);
}

static bool has_all_rules(const struct file_ids *ids)
{
    return ids->flags & FILE_IDS_RESTRICTED && ids->role == OWNER_ADMIN;
}

/* Whether the file is another user's, and that counts here. */
static bool is_foreign(const struct file_ids *ids, const struct file_attributes *file)
{
    if (!has_all_rules(ids) || is_own(ids, file) || file->kind == FILE_ENDPOINT || file->kind == FILE_TERMINAL)
        return false;
    return file->user || !(may_have_lost_owner(file) || is_volume(ids, file));
}

static bool lacks_ownership(const struct file_ids *ids, const struct file_attributes *file)
{
    return !(ids->flags & FILE_IDS_CAP_FOWNER) && is_foreign(ids, file);
}

static bool allows(const struct file_ids *ids, const struct file_attributes *file, uint32_t wanted)
{
    const bool only_reads = file->kind == FILE_DIRECTORY ? !(wanted & MAY_WRITE) : wanted == MAY_READ;
    if (ids->flags & FILE_IDS_CAP_DAC_OVERRIDE || (only_reads && ids->flags & FILE_IDS_CAP_DAC_READ_SEARCH))
        return true;
    if (is_own(ids, file))
        return !(wanted & ~(file->mode >> 6));
    return !is_foreign(ids, file) || !(wanted & ~(is_member(ids, file->group) ? file->mode >> 3 : file->mode));
}

err_t vfs_ids_check_file(const struct file_ids *ids, const struct file_attributes *file)
{
    const uint32_t wanted = ids->flags & FILE_IDS_WANT_MODE;
    const bool may_execute_instead =
        ids->flags & FILE_IDS_EXECUTE_SUFFICES && wanted == MAY_READ && allows(ids, file, MAY_SEARCH);
    if (!allows(ids, file, wanted) && !may_execute_instead)
        return E_ACCESS;
    return ids->flags & FILE_IDS_WANT_OWNERSHIP && lacks_ownership(ids, file) ? E_NOT_PERMITTED : E_OK;
}

bool vfs_ids_take_over(const struct file_ids *ids, const struct file_attributes *file)
{
    return ids && has_all_rules(ids) && may_have_lost_owner(file) && file->kind != FILE_DIRECTORY;
}

/* ---- the nodes of a walk ---- */

static bool describe(const struct vfs *v, const struct vfs_node *node, struct file_attributes *file_out)
{
    *file_out = (struct file_attributes){
        .kind = node->kind, .mode = node->mode, .user = node->user, .group = node->group, .inode = node->id};
    return !v->ops->attributes || v->ops->attributes(v, node, file_out) == E_OK;
}

static err_t check_mode(const struct vfs *v, const struct vfs_node *node, uint32_t wanted)
{
    struct file_attributes file;
    return !describe(v, node, &file) || allows(v->ids, &file, wanted) ? E_OK : E_ACCESS;
}

err_t vfs_ids_check_search(const struct vfs *v, const struct vfs_node *directory)
{
    if (v->ids->flags & FILE_IDS_SEARCH)
        return check_mode(v, directory, MAY_SEARCH);
    return E_OK;
}

err_t vfs_ids_check_wanted(const struct vfs *v, const struct vfs_node *node)
{
    struct file_attributes file;
    if (!(v->ids->flags & (FILE_IDS_WANT_MODE | FILE_IDS_WANT_OWNERSHIP)) || !describe(v, node, &file))
        return E_OK;
    return vfs_ids_check_file(v->ids, &file);
}

err_t vfs_ids_check_name(const struct vfs *v, const struct vfs_place *p)
{
    struct file_attributes directory, file;
    if (!(v->ids->flags & FILE_IDS_RESTRICTED) || !describe(v, &p->directory, &directory))
        return E_OK;
    if (!allows(v->ids, &directory, MAY_WRITE | MAY_SEARCH))
        return E_ACCESS;
    if (!p->exists || !(directory.mode & STICKY) || is_own(v->ids, &directory) || !describe(v, &p->node, &file))
        return E_OK;
    return lacks_ownership(v->ids, &file) ? E_NOT_PERMITTED : E_OK;
}

/* A directory that gets another parent must allow the change of its "..". */
static err_t check_new_parent(const struct vfs *v, const struct vfs_place *moved, const struct vfs_place *to)
{
    const bool has_new_parent = moved->node.kind == FILE_DIRECTORY && moved->directory.id != to->directory.id;
    if (has_new_parent && v->ids->flags & FILE_IDS_RESTRICTED)
        return check_mode(v, &moved->node, MAY_WRITE);
    return E_OK;
}

err_t vfs_ids_check_rename(const struct vfs *v, const struct vfs_pair *pair, bool exchanges)
{
    TRY(vfs_ids_check_name(v, &pair->from));
    TRY(vfs_ids_check_name(v, &pair->to));
    TRY(check_new_parent(v, &pair->from, &pair->to));
    if (exchanges)
        return check_new_parent(v, &pair->to, &pair->from);
    return E_OK;
}

/* ---- owners ---- */

/* The directories of the user role's layer get the id that its other files have. */
static uint32_t id_to_store(const struct file_ids *ids, uint32_t chosen)
{
    return ids->role == OWNER_USER_ROLE && !id_is_group(chosen) ? OWNER_USER_ROLE : chosen;
}

void vfs_ids_own(const struct vfs *v, struct vfs_place *p)
{
    const struct file_ids *ids = v->ids;
    struct vfs_node *node = &p->node;
    if (v->user != OWNER_ADMIN || v->owner != OWNER_ADMIN || !(ids->flags & FILE_IDS_CHOSEN))
        return;
    node->user = id_to_store(ids, ids->user);
    if (!(p->directory.mode & SET_GROUP_ID))
        node->group = id_to_store(ids, ids->group);
    if (node->kind != FILE_DIRECTORY && !(ids->flags & FILE_IDS_CAP_FSETID) && !is_member(ids, node->group))
        node->mode &= ~SET_GROUP_ID;
}

static bool gives_away(const struct file_ids *ids, const struct file_attributes *file, uint32_t which,
                       const struct file_attributes *values)
{
    return (which & CHANGE_USER && !is_own(ids, values)) ||
           (which & CHANGE_GROUP && values->group != file->group && !is_member(ids, values->group));
}

err_t vfs_ids_check_change(const struct file_ids *ids, const struct file_attributes *file, uint32_t *which,
                           struct file_attributes *values)
{
    if (!ids || !(ids->flags & FILE_IDS_CHOSEN))
        return E_OK;
    if (*which & (CHANGE_USER | CHANGE_GROUP) && ids->flags & FILE_IDS_CAP_CHOWN)
        return E_OK;
    if (gives_away(ids, file, *which, values))
        return E_NOT_PERMITTED;
    if (!(ids->flags & FILE_IDS_RESTRICTED) || !(*which & ~(uint32_t)CHANGE_LINK))
        return E_OK;
    if (lacks_ownership(ids, file) && ids->flags & FILE_IDS_TOUCH)
        return allows(ids, file, MAY_WRITE) ? E_OK : E_ACCESS;
    if (lacks_ownership(ids, file))
        return E_NOT_PERMITTED;
    if (!(ids->flags & FILE_IDS_CAP_FSETID) && !is_member(ids, file->group))
        values->mode &= ~SET_GROUP_ID;
    if (vfs_ids_take_over(ids, file)) {
        *which |= CHANGE_USER;
        values->user = ids->user;
    }
    return E_OK;
}
