/* The name space, and what programs ask about a path as a whole. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <idl/names.h>
#include <os/startup.h>
#include <shoal/runtime.h>
#include <stdlib.h>
#include <string.h>

#include "request_ids.h"

const char path_of_fd[] = "\0descriptor"; /* no linker merges this with a program's "" */

void path_start(void)
{
    ids_are_dropped = os_startup()->fd_mask & STARTUP_DROPPED_IDS;
    chroot_start();
    if (!chroot_is_set)
        mount_binds_start();
    cwd_start();
}

handle_t libc_names(void)
{
    return os_startup_handle(STARTUP_NAMES);
}

err_t libc_service(const char *name, handle_t *handle_out)
{
    char path[64] = "/svc/";
    uint32_t kind;
    uint64_t bytes;
    strncat(path, name, sizeof path - 6);
    return names_open(libc_names(), DEADLINE_NEVER, OPEN_READ | OPEN_WRITE, 0, path, handle_out, &kind, &bytes);
}

err_t path_attributes(int directory, const char *path, bool follow, struct file_attributes *attributes_out)
{
    const struct path_at at = {directory, path, follow ? FINAL_TARGET : FINAL_LINK};
    return path_call(at, 0, path_send_attributes, attributes_out);
}

char *realpath(const char *restrict path, char *restrict resolved)
{
    char absolute[PATH_MAX_BYTES];
    struct file_attributes attributes;
    if (libc_result(path ? path_attributes(AT_FDCWD, path, true, &attributes) : E_INVALID) ||
        shoal_path_at(AT_FDCWD, path, absolute))
        return NULL;
    return resolved ? strcpy(resolved, absolute) : strdup(absolute);
}

int shoal_path_at(int directory, const char *path, char *absolute)
{
    return libc_result(path_resolve((struct path_at){directory, path, FINAL_TARGET}, absolute));
}
