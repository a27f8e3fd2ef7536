/* A view is a task's working directory that combines its scratch directory with /tmp.
 *
 * - What the task first does with a name in the view decides where that name is. A name that it creates or overwrites
 *   is in the scratch directory. One that it appends to, or that exists in /tmp and is used in any other way, is there.
 * - A name that was opened in /tmp stays there while it exists. The view's own entries only record those names.
 * - What another task of the job has left in /tmp does not count as existing, so the order of the tasks does not
 * matter.
 * - A listing has the scratch directory's names and the recorded ones. A task's `rm *` leaves the rest of /tmp alone.
 * - The view of a movable task is its scratch directory itself, and only reads /tmp: a file that it changed there could
 *   not move. It does not see what any task has left.
 *
 * A request's paths are replaced before its permissions are checked. `rmdir` ends a view, whatever it lists. */
#include "names.h"

#include <abi/mounts.h>
#include <base/format.h>
#include <os/capture.h>
#include <string.h>

#define TMP         "/tmp"
#define VIEW_SUFFIX ".tmp" /* after the name of its scratch directory */

enum use {
    USE_LOOK,   /* reads attributes */
    USE_READ,   /* opens an existing file without changing it */
    USE_WRITE,  /* opens a file and keeps its contents */
    USE_CHANGE, /* removes or renames a name, or sets attributes */
    USE_SHARE,  /* appends, or gives a file of /tmp another name */
    USE_CREATE
};

/* A path of the request at hand. */
struct detour {
    uint32_t view; /* MEMFS_NONE: it was not sent to /tmp */
    bool is_recorded;
    char name[PATH_PART_MAX + 1];
    char path[PATH_BYTES_MAX];
};

static struct detour detours[2];

static uint32_t child(uint32_t dir, const char *name)
{
    return dir == MEMFS_NONE ? MEMFS_NONE : memfs_child(&names.fs, dir, name, strlen(name));
}

static uint32_t in_tmp(const char *name)
{
    return child(child(MEMFS_ROOT, &TMP[1]), name);
}

static struct memfs_node *content_of(uint32_t n)
{
    return &names.fs.nodes[memfs_content(&names.fs, n)];
}

uint32_t views_scratch(uint32_t view)
{
    const struct memfs_node *node = &names.fs.nodes[view];
    if (node->view != VIEW_BESIDE || !node->linked || node->name_bytes <= strlen(VIEW_SUFFIX))
        return view;
    const uint32_t scratch = memfs_child(&names.fs, node->parent, node->name, node->name_bytes - strlen(VIEW_SUFFIX));
    return scratch != MEMFS_NONE && names.fs.nodes[scratch].kind == FILE_DIRECTORY ? scratch : view;
}

uint32_t views_listed(uint32_t view, uint32_t record)
{
    const char *name = names.fs.nodes[record].name;
    return child(views_scratch(view), name) == MEMFS_NONE ? in_tmp(name) : MEMFS_NONE;
}

/* ---- where a name is ---- */

static bool leads_to_tmp(uint32_t view, const char *name, enum use use)
{
    const uint32_t shared = in_tmp(name);
    if (child(views_scratch(view), name) != MEMFS_NONE)
        return false;
    if (names.fs.nodes[view].view == VIEW_ITSELF) /* the mover's requests have no mark */
        return use <= USE_READ && shared != MEMFS_NONE && !content_of(shared)->job && request_mark(names.request).task;
    if (use == USE_SHARE || child(view, name) != MEMFS_NONE)
        return true;
    return use != USE_CREATE && shared != MEMFS_NONE && content_of(shared)->job != names.fs.nodes[view].job;
}

/* The view that a canonical path leads through, or MEMFS_NONE. *at moves behind its name. */
static uint32_t find_view(const char *path, size_t *at)
{
    const char *name;
    size_t bytes;
    uint32_t jobs;
    *at = strlen(MOUNT_JOBS);
    if (strncmp(path, MOUNT_JOBS "/", *at + 1) != 0 || memfs_find(&names.fs, MOUNT_JOBS, &jobs) ||
        !path_next(path, at, &name, &bytes))
        return MEMFS_NONE;
    const uint32_t view = memfs_child(&names.fs, jobs, name, bytes);
    if (view == MEMFS_NONE || !names.fs.nodes[view].view)
        return MEMFS_NONE;
    const struct file_attributes attributes = attributes_of_node(view);
    return !names.user || owners_permit(names.user, &attributes, MAY_SEARCH) ? view : MEMFS_NONE;
}

/* Points *text to the path that it stands for. False: it is not in a view. */
static bool divert(struct detour *d, const char **text, uint32_t *length, enum use use)
{
    static struct path path;
    const char *name;
    size_t end_of_view, bytes;
    if (strncmp(*text, MOUNT_JOBS, strlen(MOUNT_JOBS)) != 0 || path_normalize(*text, &path))
        return false;
    const uint32_t view = find_view(path.text, &end_of_view);
    size_t end_of_name = end_of_view;
    if (view == MEMFS_NONE || !path_next(path.text, &end_of_name, &name, &bytes))
        return false;
    memcpy(d->name, name, bytes);
    d->name[bytes] = 0;
    const char *slash = path.must_be_directory ? "/" : "";
    if (path.text[end_of_name] && use > USE_READ) /* all in a directory is where the directory is */
        use = USE_WRITE;
    if (leads_to_tmp(view, d->name, use)) {
        d->view = view;
        d->is_recorded = use != USE_LOOK && use != USE_CHANGE;
        *length = (uint32_t)base_format(d->path, sizeof d->path, TMP "/%s%s", name, slash);
    } else {
        *length = (uint32_t)base_format(d->path, sizeof d->path, MOUNT_JOBS "/%s/%s%s",
                                        names.fs.nodes[views_scratch(view)].name, name, slash);
    }
    *text = d->path;
    return true;
}

static enum use use_of_open(uint32_t flags)
{
    if (flags & OPEN_CREATE && flags & (OPEN_TRUNCATE | OPEN_EXCLUSIVE))
        return USE_CREATE;
    if (flags & OPEN_APPEND)
        return USE_SHARE;
    return flags & (OPEN_WRITE | OPEN_CREATE) ? USE_WRITE : USE_READ;
}

#define ONE_PATH(use) divert(&detours[0], &in.path, &in.path_length, use)

static bool divert_pair(const char **from, uint32_t *from_length, const char **to, uint32_t *to_length)
{
    const bool changed = divert(&detours[0], from, from_length, USE_CHANGE);
    return divert(&detours[1], to, to_length, detours[0].view == MEMFS_NONE ? USE_CREATE : USE_SHARE) || changed;
}

#define DIVERT(OP, op, changed)                                                                                        \
    case NAMES_OP_##OP: {                                                                                              \
        struct names_##op##_in in;                                                                                     \
        return !names_##op##_in_decode(from, &in) && (changed) && !names_##op##_in_encode(&in, to);                    \
    }

static bool divert_message(const struct msg *from, struct msg *to)
{
    switch (TAG_OP(from->tag)) {
        DIVERT(OPEN, open, ONE_PATH(use_of_open(in.flags)))
        DIVERT(STAT, stat, ONE_PATH(USE_LOOK))
        DIVERT(ATTRIBUTES, attributes, ONE_PATH(USE_LOOK))
        DIVERT(READLINK, readlink, ONE_PATH(USE_LOOK))
        DIVERT(SPACE, space, ONE_PATH(USE_LOOK))
        DIVERT(UNLINK, unlink, ONE_PATH(USE_CHANGE))
        DIVERT(CHANGE, change, ONE_PATH(USE_CHANGE))
        DIVERT(MKDIR, mkdir, ONE_PATH(USE_CREATE))
        DIVERT(MKNOD, mknod, ONE_PATH(USE_CREATE))
        DIVERT(SYMLINK, symlink, ONE_PATH(USE_CREATE))
        DIVERT(RENAME, rename, divert_pair(&in.from, &in.from_length, &in.to, &in.to_length))
        DIVERT(LINK, link, divert_pair(&in.from, &in.from_length, &in.to, &in.to_length))
    default:
        return false;
    }
}

void views_before(struct request *r)
{
    static _Alignas(16) uint8_t bytes[IPC_BYTES_MAX];
    struct msg diverted = {.bytes = bytes, .handles = r->in.handles};
    detours[0].view = detours[1].view = MEMFS_NONE;
    if (!divert_message(&r->in, &diverted))
        return;
    diverted.bytes = memcpy(r->in.bytes, bytes, TAG_BYTES(diverted.tag));
    r->in = diverted;
}

/* A name that finds no node for its record is only missing from listings. */
void views_after(void)
{
    for (const struct detour *d = detours; d < detours + 2; d++) {
        if (d->view == MEMFS_NONE || names.fs.nodes[d->view].view != VIEW_BESIDE)
            continue;
        const uint64_t unchanged_ns = names.fs.nodes[d->view].modified_ns;
        const bool exists = in_tmp(d->name) != MEMFS_NONE;
        uint32_t record = child(d->view, d->name);
        if (exists && d->is_recorded && record == MEMFS_NONE)
            (void)memfs_create(&names.fs, d->view, d->name, FILE_REGULAR, 0, unchanged_ns, &record);
        else if (!exists && record != MEMFS_NONE)
            (void)memfs_unlink(&names.fs, record, false, unchanged_ns);
    }
}

/* ---- beginning and ending ---- */

err_t views_make(struct request *r, const struct names_view_in *in, struct names_view_out *out)
{
    static char buffer[PATH_BYTES_MAX];
    char name[PATH_PART_MAX + 1];
    uint32_t n, jobs;
    err_t err = tree_find_node(r, in->path, E_INVALID, &n);
    if (err)
        return err;
    const struct memfs_node *scratch = &names.fs.nodes[n];
    if (scratch->kind != FILE_DIRECTORY || memfs_find(&names.fs, MOUNT_JOBS, &jobs) || scratch->parent != jobs ||
        strlen(MOUNT_JOBS "/" VIEW_SUFFIX) + scratch->name_bytes > NAMES_VIEW_DIRECTORY_MAX)
        return E_INVALID;
    base_format(name, sizeof name, "%s" VIEW_SUFFIX, scratch->name);
    err = in->movable ? E_OK
                      : memfs_create(&names.fs, jobs, name, FILE_DIRECTORY, scratch->mode, scratch->modified_ns, &n);
    if (err)
        return err;
    struct memfs_node *view = &names.fs.nodes[n];
    view->view = in->movable ? VIEW_ITSELF : VIEW_BESIDE;
    view->job = in->job;
    view->user = scratch->user;
    view->group = scratch->group;
    view->inode = scratch->inode; /* it is the ".." of the scratch directory's subdirectories */
    out->directory = memfs_path(&names.fs, n, buffer);
    out->directory_length = (uint32_t)strlen(out->directory);
    return E_OK;
}

void views_before_rmdir(uint32_t dir)
{
    const struct memfs_node *view = &names.fs.nodes[dir];
    while (view->view == VIEW_BESIDE && view->first_child != MEMFS_NONE)
        if (memfs_unlink(&names.fs, view->first_child, false, view->modified_ns))
            break;
}

/* ---- what a task leaves ---- */

void views_note_open(uint32_t n, uint32_t flags, bool is_new)
{
    struct memfs_node *node = &names.fs.nodes[n];
    if (flags & (OPEN_TRUNCATE | OPEN_EXCLUSIVE)) {
        node->origin = ORIGIN_WRITTEN;
        node->job = 0;
    } else if (is_new || (node->origin == ORIGIN_TOUCHED && !node->bytes)) {
        node->origin = flags & OPEN_APPEND ? ORIGIN_APPENDED : ORIGIN_TOUCHED;
    }
}

err_t views_leave(struct request *r, const struct names_leave_in *in, struct names_leave_out *out)
{
    uint32_t n;
    const err_t err = tree_find_node(r, in->path, E_INVALID, &n);
    if (err)
        return err;
    content_of(n)->job = in->job;
    out->appended = content_of(n)->origin == ORIGIN_APPENDED;
    return E_OK;
}
