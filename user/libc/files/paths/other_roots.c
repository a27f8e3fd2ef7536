/* The layers of other processes, to which the links of /proc/PID lead.
 *
 * - A path there always starts at an open directory. For each request, the image server turns that into a root, and
 *   checks the caller's user id. So no request goes to an endpoint that the other process has chosen.
 * - At a mount point, the path continues where the other root's mount table leads (mounts.c). */
#include <abi/directory.h>
#include <abi/mounts.h>
#include <abi/saved.h>
#include <base/try.h>
#include <idl/file.h>
#include <idl/images.h>
#include <idl/names.h>
#include <os/syscall.h>
#include <shoal/mounts.h>
#include <string.h>

#include "files/files.h"
#include "volumes.h"

err_t shoal_root_visit(handle_t in_layer, handle_t *root_out)
{
    struct handle_info given, own;
    handle_t service;
    *root_out = HANDLE_NONE;
    if (os_handle_info(in_layer, &given) || given.remote || mount_image_service(&service))
        return E_ACCESS;
    err_t err = E_ACCESS;
    if (!os_handle_info(service, &own) && own.serial == given.serial)
        err = images_visit(service, DEADLINE_NEVER, in_layer, mount_local_names(), root_out);
    os_handle_close(service);
    return err == E_BAD_SYSCALL ? E_ACCESS : err;
}

err_t shoal_open_top(handle_t root, handle_t *directory_out)
{
    return names_open(root ? root : mount_local_names(), DEADLINE_NEVER, OPEN_NAME_ONLY | OPEN_DIRECTORY, 0, "/",
                      directory_out, NULL, NULL);
}

bool other_root_has(handle_t file)
{
    handle_t root;
    if (shoal_root_visit(file, &root))
        return false;
    os_handle_close(root);
    return true;
}

err_t other_root_send(const struct start *s, path_request *request, void *context)
{
    handle_t root;
    err_t err = shoal_root_visit(s->directory, &root);
    if (err)
        return err;
    err = request(root, s, context);
    os_handle_close(root);
    return err;
}

err_t other_root_leave(handle_t directory, const char *path, char absolute_out[LONG_PATH_BYTES])
{
    const size_t outside = strlen(MOUNT_OUTSIDE);
    handle_t root;
    err_t err = file_path(directory, DEADLINE_NEVER, absolute_out);
    if (err)
        return err;
    if (absolute_out[1])
        strlcat(absolute_out, "/", LONG_PATH_BYTES);
    if (strlcat(absolute_out, path, LONG_PATH_BYTES) >= LONG_PATH_BYTES)
        return E_TOO_LONG;
    if (IS_UNDER(absolute_out, MOUNT_OUTSIDE)) {
        memmove(absolute_out, absolute_out + outside, strlen(absolute_out) - outside + 1);
        return E_OK;
    }
    if (mount_is_in_store(absolute_out))
        return E_OK;
    TRY(shoal_root_visit(directory, &root));
    err = volumes_translate(root, VOLUME_TARGET, absolute_out, LONG_PATH_BYTES);
    os_handle_close(root);
    return err == E_UNREACHABLE ? E_OK : err;
}

/* For a file that is not the image's. */
static bool lies_outside(handle_t root, char path[PATH_MAX_BYTES])
{
    if (IS_UNDER(path, NET_DIRECTORY) || (IS_UNDER(path, MOUNT_DATA) && !mount_is_in_store(path)))
        return volumes_translate(root, VOLUME_SOURCE, path, PATH_MAX_BYTES) && IS_UNDER(path, MOUNT_DATA);
    return !IS_UNDER(path, MOUNT_DATA) && !IS_UNDER(path, MOUNT_DEVICES) && !IS_UNDER(path, MOUNT_SERVICES) &&
           !IS_UNDER(path, MOUNT_JOBS);
}

void shoal_name_in_root(handle_t root, struct shown_name *name)
{
    char in_layer[IMAGES_NAME_PATH_MAX + 1];
    if (IS_UNDER(name->path, LAYERS_DIRECTORY) && !images_name(root, DEADLINE_NEVER, name->path, in_layer))
        strcpy(name->path, in_layer);
    else if (name->device != FILE_DEVICE_IMAGE && !name_is_site_path(name) && lies_outside(root, name->path))
        (void)mount_move_outside(name->path);
}
