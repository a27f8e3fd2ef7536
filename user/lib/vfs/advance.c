/* Walks a path up to the point at which the caller has to take over, and says how it continues.
 *
 * The directory that it names is never behind a redirection: where a redirected name is depends on the request, which
 * comes later. The names from there on stay in the path. */
#include <base/mem.h>

#include "private.h"

struct progress {
    struct vfs_walk walk;
    struct vfs_place place;
    const char *kept;      /* the first name after the stop's directory */
    const char *last_name; /* that was no "." */
};

static size_t begin_head(const struct progress *p, const char *end, struct vfs_stop *stop)
{
    const size_t bytes = (size_t)(end - p->kept);
    ASSERT(bytes < VFS_TARGET_BYTES);
    memcpy(stop->head, p->kept, bytes);
    return bytes;
}

static err_t stop_at_link(struct progress *p, const char *name, const char *after, struct vfs_stop *stop)
{
    char *target = stop->head + begin_head(p, name, stop);
    TRY(p->walk.v->ops->readlink(p->walk.v, &p->place.node, target));
    stop->kind = PATH_STOP_LINK;
    stop->rest = after;
    stop->has_directory = target[0] != '/';
    if (!stop->has_directory)
        return p->walk.v->ops->readlink(p->walk.v, &p->place.node, stop->head);
    return target[0] ? E_OK : E_NO_ENTRY;
}

static void stop_before(struct progress *p, const char *name, const char *after, struct vfs_stop *stop)
{
    stop->has_directory = true;
    stop->kind = p->walk.is_redirected ? PATH_STOP_DOTS : PATH_STOP_MOUNT;
    stop->rest = p->walk.is_redirected ? after : name;
    if (p->walk.is_redirected)
        memcpy(stop->head + begin_head(p, p->last_name, stop), ".", sizeof ".");
}

static err_t walk_names(struct progress *p, const char *text, uint64_t top, struct vfs_stop *stop)
{
    const struct vfs_node *node = &p->place.node;
    while (*text) {
        struct vfs_step step = vfs_next_step(&text, &p->place, true);
        const char *name = step.name, *after = name + step.bytes;
        const bool is_dots = vfs_is_dots(&step), goes_up = is_dots && step.bytes == 2;
        if (!p->walk.is_redirected || (is_dots && !goes_up && step.is_last)) {
            stop->directory = node->id;
            stop->rest = p->kept = name;
        }
        p->walk.minds_mounts |= is_dots;
        stop->has_directory = p->walk.minds_mounts;
        const bool leaves = goes_up && (node->id == top || node->traits & VFS_MOUNT_POINT);
        err_t err = E_SYMLINK;
        if (!leaves)
            err = vfs_take_step(&p->walk, &step, &p->place);
        if (err == E_SYMLINK) {
            stop_before(p, name, after, stop);
            return E_OK;
        }
        TRY(err);
        if (!p->place.exists)
            return step.is_last ? E_OK : E_NO_ENTRY;
        if (node->kind == FILE_SYMLINK && (!step.is_last || p->walk.path->follow))
            return stop_at_link(p, name, after, stop);
        if (node->kind != FILE_DIRECTORY && !step.is_last)
            return E_NOT_DIRECTORY;
        if (!is_dots)
            p->last_name = name;
    }
    return E_OK;
}

err_t vfs_advance(const struct vfs *v, const struct vfs_path *path, uint64_t top, struct vfs_stop *stop)
{
    struct progress p = {.walk = {.v = v, .path = path}};
    const char *text = path->text;
    *stop = (struct vfs_stop){.kind = PATH_STOP_END, .rest = text, .head = stop->head};
    stop->head[0] = 0;
    while (*text == '/')
        text++;
    TRY(vfs_walk_start(&p.walk, &p.place));
    TRY(walk_names(&p, text, top, stop));
    if (path->start != VFS_ROOT && stop->directory == path->start)
        stop->has_directory = false;
    return E_OK;
}
