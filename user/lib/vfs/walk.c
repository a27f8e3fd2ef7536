/* The walk along a path.
 *
 * - Each step starts at a node that exists. Only the last name may be missing, and the place then has that name.
 * - A back end looks up only names of 1 to VFS_NAME_MAX bytes, and never "." or "..", also after a redirection.
 * - A walk follows at most LINKS_MAX links, which bounds its recursion. After a redirection it follows none.
 *
 * The assertions here and in the rules hold for any path and any stored data. So none is about a node's attributes. */
#include <base/mem.h>
#include <os/owners.h>

#include "private.h"

#define LINKS_MAX 8u /* each takes VFS_TARGET_BYTES of the stack. libc follows longer chains */

static err_t walk_text(struct vfs_walk *w, const char *text, bool is_final, struct vfs_place *p);

static err_t check_mount_point(const struct vfs_walk *w, const struct vfs_node *node)
{
    return node->traits & VFS_MOUNT_POINT && w->minds_mounts ? E_SYMLINK : E_OK;
}

static err_t begin_at(struct vfs_walk *w, uint64_t id, struct vfs_place *p)
{
    p->exists = true;
    p->ending = VFS_ENDS_AT_ROOT;
    TRY(w->v->ops->describe(w->v, id, &p->node));
    return check_mount_point(w, &p->node);
}

/* Not inlined, so that only a link needs the stack for its target. */
__attribute__((noinline)) static err_t follow(struct vfs_walk *w, bool is_final, struct vfs_place *p)
{
    char target[VFS_TARGET_BYTES];
    const struct vfs *v = w->v;
    ASSERT(p->exists && w->links <= LINKS_MAX);
    if ((!v->is_callers_root && w->path->start == VFS_ROOT) || w->path->is_confined || w->is_redirected ||
        ++w->links > LINKS_MAX)
        return E_SYMLINK;
    w->minds_mounts = true;
    TRY(v->ops->readlink(v, &p->node, target));
    if (!target[0])
        return E_NO_ENTRY;
    p->node = p->directory;
    if (target[0] == '/')
        TRY(v->is_callers_root ? begin_at(w, VFS_ROOT, p) : E_SYMLINK);
    return walk_text(w, target, is_final, p);
}

/* Makes the place the directory that it is, or that it leads to. */
static err_t enter(struct vfs_walk *w, struct vfs_place *p)
{
    while (p->exists && p->node.kind == FILE_SYMLINK)
        TRY(follow(w, false, p));
    if (!p->exists)
        return E_NO_ENTRY;
    return p->node.kind == FILE_DIRECTORY ? E_OK : E_NOT_DIRECTORY;
}

static err_t step_up(struct vfs_walk *w, struct vfs_place *p)
{
    p->ending = VFS_ENDS_IN_DOTS;
    if (w->path->is_confined || w->is_redirected || p->directory.traits & VFS_REMOVED)
        return E_SYMLINK;
    TRY(w->v->ops->parent(w->v, &p->directory, &p->node));
    return check_mount_point(w, &p->node);
}

static err_t step_down(struct vfs_walk *w, struct vfs_step *step, struct vfs_place *p)
{
    const struct vfs *v = w->v;
    if (step->bytes > VFS_NAME_MAX)
        return E_TOO_LONG;
    const bool is_removed = p->directory.traits & VFS_REMOVED;
    if (p->directory.traits & VFS_REDIRECTS && !is_removed && v->ops->redirect(v, w->path, step)) {
        ASSERT(step->directory == &p->directory);
        ASSERT(step->bytes && step->bytes <= VFS_NAME_MAX && !vfs_is_dots(step));
        w->is_redirected = true;
        if (!vfs_permits(v->user, &p->directory, MAY_SEARCH))
            return E_ACCESS;
    }
    p->ending = VFS_ENDS_IN_NAME;
    if (step->is_last) {
        memcpy(p->name, step->name, step->bytes);
        p->name[step->bytes] = 0;
        p->name_bytes = step->bytes;
    }
    p->name_traits = p->directory.traits >= VFS_STORE ? v->ops->traits_of_name(step) : 0;
    const err_t err = is_removed ? E_NO_ENTRY : v->ops->lookup(v, step, &p->node);
    p->exists = !err;
    if (err)
        return err == E_NO_ENTRY ? E_OK : err;
    p->node.traits |= p->name_traits;
    return check_mount_point(w, &p->node);
}

err_t vfs_take_step(struct vfs_walk *w, struct vfs_step *step, struct vfs_place *p)
{
    ASSERT(p->exists && step->bytes);
    p->directory = p->node;
    if (!vfs_permits(w->v->user, &p->directory, MAY_SEARCH))
        return E_ACCESS;
    if (w->v->ids)
        TRY(vfs_ids_check_search(w->v, &p->directory));
    if (!vfs_is_dots(step))
        return step_down(w, step, p);
    if (step->bytes == 2)
        return step_up(w, p);
    p->ending = VFS_ENDS_IN_DOT;
    return E_OK;
}

/* The place is a directory at first. `is_final`: nothing comes after the text. */
static err_t walk_text(struct vfs_walk *w, const char *text, bool is_final, struct vfs_place *p)
{
    while (*text == '/')
        text++;
    while (*text) {
        struct vfs_step step = vfs_next_step(&text, p, is_final);
        TRY(vfs_take_step(w, &step, p));
        if (*text)
            TRY(enter(w, p));
    }
    ASSERT(p->exists || !is_final || vfs_has_name(p));
    return E_OK;
}

err_t vfs_walk_start(struct vfs_walk *w, struct vfs_place *p)
{
    ASSERT(!w->links && !w->is_redirected);
    p->has_final_slash = false;
    w->minds_mounts = w->path->start != VFS_ROOT;
    const err_t err = begin_at(w, w->path->start, p);
    const char *text = w->path->text;
    /* A back end may have forgotten a removed directory. The caller can still leave it, as in step_up. */
    if (err == E_NO_ENTRY && text[0] == '.' && text[1] == '.' && (!text[2] || text[2] == '/'))
        return E_SYMLINK;
    return err;
}

err_t vfs_walk_begin(struct vfs_walk *w, struct vfs_place *p)
{
    TRY(vfs_walk_start(w, p));
    return walk_text(w, w->path->text, true, p);
}

err_t vfs_walk_follow(struct vfs_walk *w, struct vfs_place *p)
{
    return follow(w, true, p);
}

err_t vfs_walk(const struct vfs *v, const struct vfs_path *path, struct vfs_place *place_out)
{
    return vfs_walk_begin(&(struct vfs_walk){.v = v, .path = path}, place_out);
}

err_t vfs_walk_to_file(const struct vfs *v, const struct vfs_path *path, struct vfs_place *p)
{
    struct vfs_walk w = {.v = v, .path = path};
    TRY(vfs_walk_begin(&w, p));
    while (p->exists && p->node.kind == FILE_SYMLINK && (path->follow || p->has_final_slash))
        TRY(follow(&w, true, p));
    if (!p->exists)
        return E_NO_ENTRY;
    return p->has_final_slash && p->node.kind != FILE_DIRECTORY ? E_NOT_DIRECTORY : E_OK;
}

err_t vfs_find(const struct vfs *v, const struct vfs_path *path, struct vfs_place *p)
{
    if (!v->ids)
        return vfs_walk_to_file(v, path, p);
    TRY(vfs_walk_to_file(v, path, p));
    return vfs_ids_check_wanted(v, &p->node);
}
