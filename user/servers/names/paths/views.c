/* A view is a task's working directory that combines its scratch directory with /tmp.
 *
 * - What the task first does with a name in the view decides where that name is. A name that it creates or overwrites
 *   is in the scratch directory. One that it appends to, or that exists in /tmp and is used in any other way, is there.
 * - A name that was opened in /tmp stays there while it exists. The view's own entries only record those names.
 * - What another task of the job has left in /tmp does not count as existing, so the order of the tasks does not
 * matter.
 * - A listing has the scratch directory's names and the recorded ones. A task's `rm *` leaves the rest of /tmp alone.
 * - A request that needs a free name finds it taken by what /tmp has, unless a task has left that.
 * - The view of a movable task is its scratch directory itself, and only reads /tmp: a file that it changed there could
 *   not move, and a path may mean the scratch directory alone. It does not see what any task has left.
 *
 * So a task can open a name and get a new file, although /tmp has that name, or gets it later. The file's *origin*
 * records that, and the job server then replaces nothing with it.
 *
 * The walk needs the permission to search both the view and the directory that has the name.
 * `rmdir` ends a view, whatever it lists. */
#include "memory/memory.h"
#include "private.h"

#include <abi/mounts.h>
#include <base/assert.h>
#include <base/format.h>
#include <base/try.h>
#include <os/capture.h>
#include <string.h>

#define VIEW_SUFFIX ".tmp" /* after the name of its scratch directory */

/* A path of the request at hand. */
struct detour {
    uint32_t view; /* MEMFS_ROOT: it was not sent to /tmp */
    bool is_recorded;
    char name[PATH_PART_MAX + 1];
};

static struct detour detours[2];

static uint32_t child(uint32_t dir, const char *name)
{
    return dir == MEMFS_NONE ? MEMFS_NONE : memfs_child(&memfs, dir, name, strlen(name));
}

static uint32_t in_tmp(const char *name)
{
    return child(paths.tmp, name);
}

static struct memfs_node *content_of(uint32_t n)
{
    return &memfs.nodes[memfs_content(&memfs, n)];
}

uint32_t views_scratch(uint32_t view)
{
    const struct memfs_node *node = &memfs.nodes[view];
    if (node->view != VIEW_BESIDE || !node->linked || node->name_bytes <= strlen(VIEW_SUFFIX))
        return view;
    const uint32_t scratch = memfs_child(&memfs, node->parent, node->name, node->name_bytes - strlen(VIEW_SUFFIX));
    return scratch != MEMFS_NONE && memfs.nodes[scratch].kind == FILE_DIRECTORY ? scratch : view;
}

uint32_t views_listed(uint32_t view, uint32_t record)
{
    const char *name = memfs.nodes[record].name;
    return child(views_scratch(view), name) == MEMFS_NONE ? in_tmp(name) : MEMFS_NONE;
}

/* ---- where a name is ---- */

static bool leads_to_tmp(uint32_t view, const char *name, enum view_use use)
{
    const uint32_t shared = in_tmp(name);
    if (child(views_scratch(view), name) != MEMFS_NONE)
        return false;
    if (use >= VIEW_SECOND) /* a file of /tmp stays there */
        return true;
    if (memfs.nodes[view].view == VIEW_ITSELF) /* the mover's requests have no mark */
        return use <= VIEW_READ && shared != MEMFS_NONE && !content_of(shared)->job && request_mark(names.request).task;
    if (use == VIEW_SHARE || child(view, name) != MEMFS_NONE)
        return true;
    if (use == VIEW_CREATE || shared == MEMFS_NONE)
        return false;
    const uint64_t left_by = content_of(shared)->job;
    return use == VIEW_CREATE_NEW ? !left_by : left_by != memfs.nodes[view].job;
}

uint32_t views_redirect(const struct vfs_path *path, const struct vfs_step *step)
{
    const uint32_t view = (uint32_t)step->directory->id;
    enum view_use use = path->use;
    struct detour *d = &detours[use >= VIEW_SECOND];
    ASSERT(memfs.nodes[view].view != VIEW_NONE && step->bytes < sizeof d->name);
    if (use >= VIEW_SECOND && detours[0].view == MEMFS_ROOT)
        use = use == VIEW_SECOND ? VIEW_CREATE : VIEW_CREATE_NEW;
    if (!step->is_last && use > VIEW_READ) /* all in a directory is where the directory is */
        use = VIEW_WRITE;
    memcpy(d->name, step->name, step->bytes);
    d->name[step->bytes] = 0;
    if (!leads_to_tmp(view, d->name, use))
        return views_scratch(view);
    d->view = view;
    d->is_recorded = use != VIEW_LOOK && use != VIEW_CHANGE && use != VIEW_CREATE_NEW;
    return paths.tmp;
}

enum view_use views_use_of_open(uint32_t flags)
{
    if (flags & OPEN_CREATE && flags & OPEN_EXCLUSIVE) /* only to write: `cp` would answer E_EXISTS with `unlink` */
        return flags & OPEN_READ ? VIEW_CREATE_NEW : VIEW_CREATE;
    if (flags & OPEN_CREATE && flags & OPEN_TRUNCATE)
        return VIEW_CREATE;
    if (flags & OPEN_APPEND)
        return VIEW_SHARE;
    return flags & (OPEN_WRITE | OPEN_CREATE) ? VIEW_WRITE : VIEW_READ;
}

/* A name that finds no node for its record is only missing from listings. */
void views_after(void)
{
    for (struct detour *d = detours; d < detours + 2; d++) {
        const uint32_t view = d->view;
        d->view = MEMFS_ROOT;
        if (view == MEMFS_ROOT || memfs.nodes[view].view != VIEW_BESIDE)
            continue;
        const uint64_t unchanged_ns = memfs.nodes[view].modified_ns;
        const bool exists = in_tmp(d->name) != MEMFS_NONE;
        uint32_t record = child(view, d->name);
        if (exists && d->is_recorded && record == MEMFS_NONE)
            (void)memfs_create(&memfs, view, d->name, FILE_REGULAR, 0, OWNER_ADMIN, unchanged_ns, &record);
        else if (!exists && record != MEMFS_NONE)
            (void)memfs_unlink(&memfs, record, unchanged_ns);
    }
}

/* ---- beginning and ending ---- */

err_t views_make(struct request *r, const struct names_view_in *in, struct names_view_out *out)
{
    static char buffer[PATH_BYTES_MAX];
    char name[PATH_PART_MAX + 1];
    uint32_t n, jobs;
    TRY(tree_find_node(in->path, E_INVALID, &n));
    const struct memfs_node *scratch = &memfs.nodes[n];
    if (scratch->kind != FILE_DIRECTORY || tree_find_node(MOUNT_JOBS, E_INVALID, &jobs) || scratch->parent != jobs ||
        strlen(MOUNT_JOBS "/" VIEW_SUFFIX) + scratch->name_bytes > NAMES_VIEW_DIRECTORY_MAX)
        return E_INVALID;
    base_format(name, sizeof name, "%s" VIEW_SUFFIX, scratch->name);
    if (!in->movable)
        TRY(memfs_create(&memfs, jobs, name, FILE_DIRECTORY, scratch->mode, OWNER_ADMIN, scratch->modified_ns, &n));
    struct memfs_node *view = &memfs.nodes[n];
    view->view = in->movable ? VIEW_ITSELF : VIEW_BESIDE;
    view->traits |= VFS_REDIRECTS;
    view->job = in->job;
    memfs_set_owner(&memfs, n, scratch->user);
    view->group = scratch->group;
    view->inode = scratch->inode; /* it is the ".." of the scratch directory's subdirectories */
    out->directory = memfs_path(&memfs, n, buffer);
    out->directory_length = (uint32_t)strlen(out->directory);
    return E_OK;
}

void views_before_rmdir(uint32_t dir)
{
    const struct memfs_node *view = &memfs.nodes[dir];
    while (view->view == VIEW_BESIDE && view->first_child != MEMFS_NONE)
        if (memfs_unlink(&memfs, view->first_child, view->modified_ns))
            break;
}

/* ---- what a task leaves ---- */

/* The task may have made them from the part that it has seen, as `sed -i` does. */
enum memfs_origin views_origin_after(uint32_t n)
{
    const struct memfs_node *node = content_of(n);
    return node->origin != ORIGIN_WRITTEN && node->bytes ? ORIGIN_TOUCHED : ORIGIN_WRITTEN;
}

/* `dd` and `sort -o` empty their output only after they have opened it. */
void views_note_truncate(uint32_t n, uint64_t bytes)
{
    if (!bytes)
        content_of(n)->origin = views_origin_after(n);
}

void views_note_open(uint32_t n, uint32_t flags, bool is_new)
{
    struct memfs_node *node = &memfs.nodes[n];
    if (flags & (OPEN_TRUNCATE | OPEN_EXCLUSIVE)) {
        node->origin = views_origin_after(n);
        node->job = 0;
    } else if (is_new || (node->origin == ORIGIN_TOUCHED && !node->bytes)) {
        node->origin = flags & OPEN_APPEND ? ORIGIN_APPENDED : ORIGIN_TOUCHED;
    }
}

err_t views_origin(struct request *r, const struct names_origin_in *in, struct names_origin_out *out)
{
    uint32_t n;
    const err_t err = tree_find_node(in->path, E_INVALID, &n);
    if (err)
        return err;
    out->only_opened = content_of(n)->origin != ORIGIN_WRITTEN;
    while (n != MEMFS_ROOT && !content_of(n)->job)
        n = memfs.nodes[n].parent;
    out->left = n != MEMFS_ROOT;
    return E_OK;
}

err_t views_leave(struct request *r, const struct names_leave_in *in, struct names_leave_out *out)
{
    uint32_t n;
    const err_t err = tree_find_node(in->path, E_INVALID, &n);
    if (err)
        return err;
    content_of(n)->job = in->job;
    out->appended = content_of(n)->origin == ORIGIN_APPENDED;
    return E_OK;
}
