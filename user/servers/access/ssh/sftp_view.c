/* Chooses, for each path, between the client's environment in its default image and the node's own files.
 *
 * - A path in /data is the same in both. It is served outside, and so needs no image.
 * - A path in /tmp is the node's, where the console and jobs find it; the environment shows the client's files there
 *   too. The exception is a name that the environment has made. If both have the name, the image server decides.
 * - Any other path is the environment's, unless only the node has it.
 *
 * The process is in the environment's root only during a request. */
#include "sftp_server.h"

#include <abi/file.h>
#include <abi/mounts.h>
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
        if (strcmp(name, "..") == 0)
            end = end == absolute ? end : strrchr(absolute, '/');
        else if (name[0] && strcmp(name, ".") != 0)
            end += sprintf(end, "/%s", name);
    }
    return true;
}

bool view_has_temporary(const char *name)
{
    char path[sizeof MOUNT_OUTSIDE TEMPORARY + 1 + NAME_MAX];
    struct stat s;
    const struct identity *who = server_client();
    snprintf(path, sizeof path, "%s" TEMPORARY "/%s", view_is_inside() ? MOUNT_OUTSIDE : "", name);
    const bool is_reserved = name[0] == '.' && who->role != ROLE_ADMIN; /* the node would refuse to create it */
    return (is_reserved && lstat(path, &s) != 0) || image_environment_has_temporary(name, false);
}

void view_prepare_upload(const struct sftp_view *view, const char *path)
{
    char absolute[PATH_MAX];
    if (view->image[0] && path && make_absolute(view, path, absolute) && sched_path_is_under(absolute, TEMPORARY) &&
        strrchr(absolute, '/') == absolute + strlen(TEMPORARY))
        (void)image_environment_has_temporary(absolute + sizeof TEMPORARY, true);
}

/* Whether no link leads it elsewhere. Shortens the path to the part that exists. */
static bool stays_in_data(char *path)
{
    struct stat s;
    while (lstat(path, &s) != 0) {
        if (errno != ENOENT || strcmp(path, MOUNT_DATA) == 0)
            return true;
        *strrchr(path, '/') = 0;
    }
    return (!S_ISLNK(s.st_mode) || stat(path, &s) == 0) && s.st_dev == FILE_DEVICE_DATA;
}

void view_choose(struct sftp_view *view, const char *path)
{
    char absolute[PATH_MAX];
    struct stat s;
    if (!view->image[0] || view_is_inside() || !path || !make_absolute(view, path, absolute))
        return;
    if (sched_path_is_under(absolute, TEMPORARY)) {
        char *below = absolute + sizeof TEMPORARY;
        if (below[-1] && view_has_temporary(strsep(&below, "/")))
            (void)view_enter(view);
        return;
    }
    if (sched_path_is_under(absolute, MOUNT_DATA) && stays_in_data(absolute))
        return;
    const bool is_outside = stat(path, &s) == 0;
    if (view_enter(view) && is_outside && stat(path, &s) != 0)
        view_leave();
}

bool view_is_in_both(const struct sftp_view *view, const char *directory)
{
    char absolute[PATH_MAX];
    return view->image[0] && make_absolute(view, directory, absolute) && strcmp(absolute, TEMPORARY) == 0 &&
           image_environment_has_temporary("", false);
}
