/* Chooses, for each path, between the client's environment in its default image and the node's own files.
 *
 * - A path in /data or in an NFS mount is the same in both. It is served outside, and so needs no image.
 * - A path in /tmp is the node's, where the console and jobs find it. The environment copies the client's files from
 *   there, and serves those that it has made or changed.
 * - A change in /tmp goes to the node first, and reaches the environment's copy only if it succeeds. It goes to the
 *   environment alone if the name is private or the node lacks the path.
 * - Any other path is the environment's, unless only the node has it.
 *
 * The process is in the environment's root only during a request. */
#include "sftp_server.h"

#include <abi/mounts.h>
#include <abi/net_mounts.h>
#include <idl/images.h>
#include <images/login_root.h>
#include <os/syscall.h>
#include <sched/container.h>
#include <shoal/mounts.h>
#include <shoal/volumes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define TEMPORARY "/tmp"

void view_begin(struct sftp_view *view)
{
    if (!server_default_image(view->image) || !getcwd(view->directory, sizeof view->directory))
        view->image[0] = 0;
}

bool view_is_inside(void)
{
    return shoal_root() != HANDLE_NONE;
}

void view_leave(void)
{
    if (view_is_inside())
        shoal_root_join(HANDLE_NONE);
}

void view_end(struct sftp_view *view)
{
    view_leave();
    if (view->root)
        os_handle_close(view->root);
    view->root = HANDLE_NONE;
}

/* A root ends with its server, so a long session may need another. */
bool view_enter(struct sftp_view *view)
{
    handle_t copy;
    if (!view->root || os_handle_dup(view->root, RIGHTS_ALL, &copy)) {
        view_end(view);
        view->obstacle = image_environment_open(server_client()->account, view->image, NULL, &view->root);
        if (view->obstacle || os_handle_dup(view->root, RIGHTS_ALL, &copy))
            return false;
    }
    shoal_root_join(copy);
    return true;
}

/* Removes "." and ".." without a look at the files. The root becomes empty. False: the path is too long. */
static bool make_absolute(const struct sftp_view *view, const char *path, char absolute[PATH_MAX])
{
    char whole[PATH_MAX], *rest = whole, *end = absolute;
    if (snprintf(whole, sizeof whole, "%s/%s", path[0] == '/' ? "" : view->directory, path) >= PATH_MAX)
        return false;
    for (*end = 0; rest; *end = 0) {
        const char *name = strsep(&rest, "/");
        if (strcmp(name, "..") == 0) {
            if (end != absolute)
                end = strrchr(absolute, '/');
        } else if (name[0] && strcmp(name, ".") != 0) {
            end += sprintf(end, "/%s", name);
        }
    }
    return true;
}

/* The part of a path below /tmp, cut to the length that the image server takes. NULL: the path is elsewhere. */
static char *below_temporary(const struct sftp_view *view, const char *path, char buffer[PATH_MAX])
{
    if (!view->image[0] || !path || !make_absolute(view, path, buffer) || !sched_path_is_under(buffer, TEMPORARY))
        return NULL;
    char *below = buffer + strlen(TEMPORARY);
    if (*below == '/')
        below++;
    below[strnlen(below, IMAGES_FIND_TEMPORARY_PATH_MAX)] = 0;
    return below;
}

static enum image_temporary state_of(const struct sftp_view *view, const char *path)
{
    char buffer[PATH_MAX], top[sizeof MOUNT_OUTSIDE TEMPORARY + 1 + NAME_MAX];
    struct stat s;
    const char *below = below_temporary(view, path, buffer);
    if (!below)
        return TEMPORARY_ABSENT;
    snprintf(top, sizeof top, "%s" TEMPORARY "/%.*s", view_is_inside() ? MOUNT_OUTSIDE : "", (int)strcspn(below, "/"),
             below);
    const bool is_reserved = below[0] == '.' && server_client()->role != ROLE_ADMIN; /* the node would not create it */
    return is_reserved && lstat(top, &s) != 0 ? TEMPORARY_PRIVATE : image_environment_find_temporary(below);
}

static bool is_served_inside(enum image_temporary state)
{
    return state == TEMPORARY_NEWER || state == TEMPORARY_PRIVATE;
}

bool view_has_temporary(const struct sftp_view *view, const char *directory, const char *name)
{
    char path[PATH_MAX];
    return snprintf(path, sizeof path, "%s/%s", directory, name) < PATH_MAX && is_served_inside(state_of(view, path));
}

/* Whether no link leads it elsewhere. Shortens the path to the part that exists. */
static bool stays_shared(char *path)
{
    struct stat s;
    while (lstat(path, &s) != 0) {
        if (errno != ENOENT || strrchr(path, '/') == path)
            return true;
        *strrchr(path, '/') = 0;
    }
    return (!S_ISLNK(s.st_mode) || stat(path, &s) == 0) && file_device_is_shared(s.st_dev);
}

void view_choose(struct sftp_view *view, const char *path)
{
    char absolute[PATH_MAX];
    struct stat s;
    if (!view->image[0] || view_is_inside() || !path || !make_absolute(view, path, absolute))
        return;
    if (sched_path_is_under(absolute, TEMPORARY)) {
        if (is_served_inside(state_of(view, path)))
            (void)view_enter(view);
        return;
    }
    if (sched_path_is_shared(absolute) && stays_shared(absolute))
        return;
    const bool is_outside = stat(path, &s) == 0;
    if (view_enter(view) && is_outside && stat(path, &s) != 0)
        view_leave();
}

bool view_is_in_both(const struct sftp_view *view, const char *directory)
{
    return state_of(view, directory) == TEMPORARY_SAME;
}

/* ---- changes ---- */

static bool goes_to_node(const struct sftp_view *view, const char *path)
{
    return below_temporary(view, path, (char[PATH_MAX]){0}) && state_of(view, path) != TEMPORARY_PRIVATE;
}

/* Without an image server there is no copy, so only a lack of room is an error. */
static int update(const struct sftp_view *view, const char *path, bool copies)
{
    char buffer[PATH_MAX];
    if (!goes_to_node(view, path))
        return 0;
    const err_t err = image_environment_update_temporary(below_temporary(view, path, buffer), copies);
    return err == E_FULL || err == E_NO_MEMORY ? ENOSPC : 0;
}

void view_begin_upload(struct sftp_view *view, const char *path)
{
    char parent[PATH_MAX];
    struct stat s;
    if (goes_to_node(view, path) && make_absolute(view, path, parent)) {
        strrchr(parent, '/')[1] = 0;
        if (stat(parent, &s) == 0)
            return;
    }
    view_choose(view, path);
}

int view_end_upload(const struct sftp_view *view, const char *path)
{
    return update(view, path, true);
}

/* If the environment takes a file from the node's /tmp, it needs the latest contents, and the old name must go. */
static int change_one_side(struct sftp_view *view, const struct sftp_change *c)
{
    view_choose(view, c->path);
    view_choose(view, c->new_path);
    const bool takes = view_is_inside() && c->new_path && goes_to_node(view, c->path);
    int error = 0;
    if (takes && !is_served_inside(state_of(view, c->path)))
        error = update(view, c->path, true);
    if (!error)
        error = c->apply(c);
    view_leave();
    if (!error && takes && c->moves)
        (void)remove(c->path);
    return error;
}

int view_change(struct sftp_view *view, struct sftp_change c)
{
    const char *result = c.new_path ? c.new_path : c.path;
    if (!goes_to_node(view, c.path) || !goes_to_node(view, result))
        return change_one_side(view, &c);
    const enum image_temporary state = state_of(view, c.path);
    const int error = c.apply(&c);
    if (error) {
        if (error != ENOENT && error != ENOTDIR)
            return error;
        return change_one_side(view, &c);
    }
    if (state == TEMPORARY_ABSENT)
        return update(view, result, true);
    c.replaces = true; /* the environment shows the node's new name already */
    if (view_enter(view) && c.apply(&c) == 0)
        return state == TEMPORARY_OLDER ? 0 : update(view, result, false);
    return c.new_path ? update(view, result, true) : 0;
}
