/* The rules for opening, creating, removing, linking and renaming, in the order of Linux's checks.
 *
 * - A name that a server may add is free, and its directory was not removed.
 * - A name that it may remove or replace exists. The path ends in that name, not in ".", ".." or the root. */
#include <base/mem.h>
#include <os/owners.h>

#include "private.h"

#define OPEN_CHANGES (OPEN_WRITE | OPEN_TRUNCATE | OPEN_APPEND)

static bool is_directory(const struct vfs_place *p)
{
    return p->node.kind == FILE_DIRECTORY;
}

static bool is_in_removed_directory(const struct vfs_place *p)
{
    return p->directory.traits & VFS_REMOVED;
}

/* ---- creating ---- */

static err_t check_add(const struct vfs *v, const struct vfs_place *p, uint32_t kind)
{
    ASSERT(!p->exists && vfs_has_name(p) && !is_in_removed_directory(p));
    if (v->ids)
        TRY(vfs_ids_check_name(v, p));
    if (!vfs_may_add(v->user, p, kind))
        return E_ACCESS;
    return p->directory.traits & VFS_CLOSED ? E_READ_ONLY : E_OK;
}

/* Only the name of a new directory may end in a slash. */
static err_t find_free(const struct vfs *v, const struct vfs_path *path, uint32_t kind, struct vfs_place *p)
{
    TRY(vfs_walk(v, path, p));
    if (p->exists)
        return E_EXISTS;
    return is_in_removed_directory(p) || (p->has_final_slash && kind != FILE_DIRECTORY) ? E_NO_ENTRY : E_OK;
}

err_t vfs_create(const struct vfs *v, const struct vfs_path *path, uint32_t kind, uint32_t mode, struct vfs_place *p)
{
    TRY(find_free(v, path, kind, p));
    TRY(check_add(v, p, kind));
    vfs_describe_new(v, p, kind, mode);
    return E_OK;
}

/* ---- opening ---- */

static err_t find_for_creation(const struct vfs *v, const struct vfs_path *path, uint32_t flags, struct vfs_place *p)
{
    struct vfs_walk w = {.v = v, .path = path};
    TRY(vfs_walk_begin(&w, p));
    for (;;) {
        if (p->has_final_slash && p->ending == VFS_ENDS_IN_NAME)
            return E_IS_DIRECTORY;
        if (!p->exists)
            return is_in_removed_directory(p) || flags & OPEN_DIRECTORY ? E_NO_ENTRY : E_OK;
        if (flags & OPEN_EXCLUSIVE)
            return E_EXISTS;
        if (is_directory(p))
            return E_IS_DIRECTORY;
        if (vfs_is_planted(v, p))
            return E_ACCESS;
        if (p->node.kind != FILE_SYMLINK || !path->follow)
            return E_OK;
        TRY(vfs_walk_follow(&w, p));
    }
}

static err_t check_open(const struct vfs *v, const struct vfs_place *p, uint32_t flags)
{
    ASSERT(p->exists);
    if (p->node.kind == FILE_SYMLINK && (!(flags & OPEN_NAME_ONLY) || flags & OPEN_DIRECTORY))
        return E_SYMLINK;
    if (flags & OPEN_DIRECTORY && !is_directory(p))
        return E_NOT_DIRECTORY;
    if (flags & OPEN_CHANGES && is_directory(p))
        return E_IS_DIRECTORY;
    if (v->ids)
        TRY(vfs_ids_check_wanted(v, &p->node));
    if (flags & OPEN_NAME_ONLY)
        return E_OK;
    if (!vfs_may_open(v->user, &p->node, flags))
        return E_ACCESS;
    return flags & OPEN_CHANGES && p->node.traits & VFS_READ_ONLY ? E_READ_ONLY : E_OK;
}

static err_t open_unnamed(const struct vfs *v, const struct vfs_path *path, uint32_t flags, uint32_t mode,
                          struct vfs_place *p)
{
    if ((flags & ~(uint32_t)(OPEN_READ | OPEN_APPEND | OPEN_EXCLUSIVE | OPEN_NO_WAIT)) != (OPEN_UNNAMED | OPEN_WRITE))
        return E_INVALID;
    TRY(vfs_find(v, path, p));
    TRY(check_open(v, p, OPEN_NAME_ONLY | OPEN_DIRECTORY));
    if (p->node.traits & VFS_CLOSED)
        return E_READ_ONLY;
    if (!vfs_permits(v->user, &p->node, MAY_WRITE | MAY_SEARCH))
        return E_ACCESS;
    p->directory = p->node;
    p->exists = false;
    p->name_bytes = p->name_traits = 0;
    if (v->ids)
        TRY(vfs_ids_check_name(v, p));
    vfs_describe_new(v, p, FILE_REGULAR, mode);
    return E_OK;
}

static err_t open_program(const struct vfs *v, const struct vfs_path *path, struct vfs_place *p)
{
    TRY(vfs_walk_to_file(v, path, p));
    TRY(check_open(v, p, OPEN_NAME_ONLY));
    if (p->node.kind == FILE_SYMLINK)
        return E_SYMLINK;
    return p->node.kind == FILE_REGULAR && vfs_permits(v->user, &p->node, MAY_SEARCH) ? E_OK : E_ACCESS;
}

err_t vfs_check_program(const void *head, uint32_t bytes)
{
    return bytes == VFS_PROGRAM_HEAD_BYTES && memcmp(head, "\177ELF", bytes) == 0 ? E_OK : E_ACCESS;
}

err_t vfs_open(const struct vfs *v, const struct vfs_path *path, uint32_t flags, uint32_t mode, struct vfs_place *p)
{
    if (flags & OPEN_UNNAMED)
        return open_unnamed(v, path, flags, mode, p);
    if (flags == (OPEN_READ | OPEN_PROGRAM) && v->ops->opens_programs)
        return open_program(v, path, p);
    if (flags >= OPEN_NAME_ONLY && (flags & ~(uint32_t)(OPEN_DIRECTORY | OPEN_NO_WAIT)) != OPEN_NAME_ONLY)
        return E_INVALID;
    TRY(flags & OPEN_CREATE ? find_for_creation(v, path, flags, p) : vfs_walk_to_file(v, path, p));
    if (p->exists)
        return check_open(v, p, flags);
    ASSERT(flags & OPEN_CREATE);
    TRY(check_add(v, p, FILE_REGULAR));
    vfs_describe_new(v, p, FILE_REGULAR, mode);
    return E_OK;
}

/* ---- removing ---- */

/* The name is to go, or to be replaced, as one of that kind. */
static err_t check_loss(const struct vfs_place *p, bool as_directory)
{
    ASSERT(p->exists && vfs_has_name(p));
    if (p->node.traits & VFS_FIXED)
        return E_READ_ONLY;
    if (is_directory(p) != as_directory)
        return as_directory ? E_NOT_DIRECTORY : E_IS_DIRECTORY;
    return p->node.traits & VFS_MOUNT_POINT ? E_BUSY : E_OK;
}

err_t vfs_remove(const struct vfs *v, const struct vfs_path *path, bool as_directory, struct vfs_place *p)
{
    static const err_t of_ending[] = {
        [VFS_ENDS_IN_DOT] = E_INVALID, [VFS_ENDS_IN_DOTS] = E_NOT_EMPTY, [VFS_ENDS_AT_ROOT] = E_BUSY};
    TRY(vfs_walk(v, path, p));
    if (p->ending != VFS_ENDS_IN_NAME)
        return as_directory ? of_ending[p->ending] : E_IS_DIRECTORY;
    if (!p->exists)
        return E_NO_ENTRY;
    if (p->has_final_slash && !as_directory)
        return is_directory(p) ? E_IS_DIRECTORY : E_NOT_DIRECTORY;
    if (v->ids)
        TRY(vfs_ids_check_name(v, p));
    if (!vfs_may_remove(v->user, p))
        return E_ACCESS;
    return check_loss(p, as_directory);
}

/* ---- two names ---- */

/* A user links only its own files, and those that its group may read and write. No second name counts as a job's input.
 */
static err_t check_link(const struct vfs *v, const struct vfs_node *file, const struct vfs_path *to,
                        struct vfs_place *p)
{
    TRY(find_free(v, to, FILE_SYMLINK, p));
    if (v->user && file->user != v->user &&
        !(file->kind == FILE_REGULAR && vfs_group_permits(v->user, file, MAY_READ | MAY_WRITE)))
        return E_NOT_PERMITTED;
    if (file->traits & VFS_FIXED || file->kind == FILE_ENDPOINT)
        return E_CROSS_DEVICE;
    TRY(check_add(v, p, FILE_SYMLINK));
    return file->kind == FILE_DIRECTORY ? E_NOT_PERMITTED : E_OK;
}

err_t vfs_link(const struct vfs *v, const struct vfs_path *from, const struct vfs_path *to, struct vfs_pair *pair)
{
    TRY(vfs_find(v, from, &pair->from));
    return check_link(v, &pair->from.node, to, &pair->to);
}

err_t vfs_link_file(const struct vfs *v, const struct vfs_node *file, uint32_t links, uint32_t flags,
                    const struct vfs_path *to, struct vfs_place *to_out)
{
    TRY(check_link(v, file, to, to_out));
    return links || (flags & (OPEN_UNNAMED | OPEN_EXCLUSIVE)) == OPEN_UNNAMED ? E_OK : E_NO_ENTRY;
}

err_t vfs_link_foreign(const struct vfs *v, const struct vfs_path *to)
{
    struct vfs_place p;
    TRY(find_free(v, to, FILE_SYMLINK, &p));
    return E_CROSS_DEVICE;
}

static err_t check_rename_names(const struct vfs_place *from, const struct vfs_place *to, uint32_t flags)
{
    if (from->ending != VFS_ENDS_IN_NAME)
        return E_BUSY;
    if (to->ending != VFS_ENDS_IN_NAME)
        return flags & RENAME_FLAG_NO_REPLACE ? E_EXISTS : E_BUSY;
    if (!from->exists || is_in_removed_directory(to) || (flags & RENAME_FLAG_EXCHANGE && !to->exists))
        return E_NO_ENTRY;
    if (flags & RENAME_FLAG_NO_REPLACE && to->exists)
        return E_EXISTS;
    if (to->has_final_slash && !is_directory(flags & RENAME_FLAG_EXCHANGE ? to : from))
        return E_NOT_DIRECTORY;
    return from->has_final_slash && !is_directory(from) ? E_NOT_DIRECTORY : E_OK;
}

/* Returns `verdict` if the file at `outer` is a directory that has `inner` below it. */
static err_t check_apart(const struct vfs *v, const struct vfs_place *outer, const struct vfs_place *inner,
                         err_t verdict)
{
    bool contains = false;
    if (outer->exists && is_directory(outer) && outer->directory.id != inner->directory.id)
        TRY(v->ops->contains(v, &outer->node, &inner->directory, &contains));
    return contains ? verdict : E_OK;
}

err_t vfs_rename(const struct vfs *v, const struct vfs_path *from_path, const struct vfs_path *to_path, uint32_t flags,
                 struct vfs_pair *pair)
{
    struct vfs_place *from = &pair->from, *to = &pair->to;
    const bool exchanges = flags == RENAME_FLAG_EXCHANGE;
    pair->is_same = false;
    if (flags > RENAME_FLAG_EXCHANGE)
        return E_INVALID;
    TRY(vfs_walk(v, from_path, from));
    TRY(vfs_walk(v, to_path, to));
    TRY(check_rename_names(from, to, flags));
    ASSERT(vfs_has_name(from) && vfs_has_name(to));
    ASSERT(from->exists && (to->exists || !exchanges));
    TRY(check_apart(v, from, to, E_INVALID));
    TRY(check_apart(v, to, from, exchanges ? E_INVALID : E_NOT_EMPTY));
    if (to->exists)
        TRY(v->ops->is_same(v, &from->node, &to->node, &pair->is_same));
    if (pair->is_same)
        return E_OK;
    if (v->ids)
        TRY(vfs_ids_check_rename(v, pair, exchanges));
    if (!vfs_may_move(v->user, from, to) || (exchanges && !vfs_may_move(v->user, to, from)))
        return E_ACCESS;
    if ((from->directory.traits | to->directory.traits) & VFS_CLOSED)
        return E_READ_ONLY;
    TRY(check_loss(from, is_directory(from)));
    if (!to->exists)
        return E_OK;
    const bool as_directory = is_directory(exchanges ? to : from);
    return check_loss(to, as_directory);
}
