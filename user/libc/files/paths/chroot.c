/* chroot. The new root is an open directory, STARTUP_TOP, so it may be renamed, and it is saved like any other. */
#define _GNU_SOURCE
#include <abi/directory.h>
#include <abi/mounts.h>
#include <base/try.h>
#include <fcntl.h>
#include <idl/file.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <string.h>
#include <unistd.h>

#include "request_ids.h"

bool chroot_is_set; /* changes under libc_lock, as does the handle */

void chroot_start(void)
{
    chroot_is_set = os_startup()->fd_mask & STARTUP_HAS_TOP;
}

void chroot_replace(handle_t top)
{
    uint32_t *shown = &((struct startup *)os_startup())->fd_mask;
    if (!top && !chroot_is_set)
        return;
    libc_lock();
    const handle_t old = os_startup_handle(STARTUP_TOP);
    os_startup_set(STARTUP_TOP, top);
    *shown = top ? *shown | STARTUP_HAS_TOP : *shown & ~STARTUP_HAS_TOP;
    chroot_is_set = top != HANDLE_NONE;
    libc_unlock();
    os_handle_close(old);
}

err_t chroot_top(struct start *start_out)
{
    libc_lock();
    const err_t err = os_handle_dup(os_startup_handle(STARTUP_TOP), RIGHTS_ALL, &start_out->directory);
    libc_unlock();
    start_out->mount = err ? UNKNOWN_MOUNT : mount_of(start_out->directory);
    if (start_out->mount != UNKNOWN_MOUNT)
        return E_OK;
    if (!err)
        os_handle_close(start_out->directory);
    start_out->directory = HANDLE_NONE;
    return E_IO;
}

/* No call mounts anything, so an empty directory asks for the mount. The library itself needs /dev/shm. */
static bool keeps_mount(struct start top, const char *absolute)
{
    struct file_attributes a;
    if (IS_UNDER(absolute, MOUNT_SHARED_MEMORY))
        return true;
    if (IS_UNDER(absolute, MOUNT_DEVICES))
        top.path = "dev";
    else if (mount_is_proc(absolute))
        top.path = IS_UNDER(absolute, "/sys") ? "sys" : "proc";
    else
        return false;
    top.follow = false;
    return !mount_send(&top, path_send_attributes, &a) && a.kind == FILE_DIRECTORY;
}

err_t chroot_find(const char *absolute, struct start *start_out)
{
    start_out->name = absolute;
    start_out->path = absolute[1] ? absolute + 1 : ".";
    const err_t err = chroot_top(start_out);
    if (err || !keeps_mount(*start_out, absolute))
        return err;
    os_handle_close(start_out->directory);
    return mount_find(absolute, start_out);
}

static err_t outer_path(handle_t directory, uint64_t deadline, char absolute[PATH_MAX_BYTES])
{
    TRY(file_path(directory, deadline, absolute));
    return mount_path_of(directory, absolute);
}

static err_t top_path(uint64_t deadline, char absolute[PATH_MAX_BYTES])
{
    struct start top;
    err_t err = chroot_top(&top);
    if (err)
        return err;
    err = outer_path(top.directory, deadline, absolute);
    os_handle_close(top.directory);
    return err;
}

err_t chroot_shorten(uint64_t deadline, char absolute[PATH_MAX_BYTES])
{
    char top[PATH_MAX_BYTES];
    const err_t err = top_path(deadline, top);
    if (err)
        return err;
    const size_t bytes = strlen(top);
    if (strncmp(absolute, top, bytes) != 0 || (absolute[bytes] && absolute[bytes] != '/'))
        return IS_UNDER(absolute, MOUNT_DEVICES) ? E_OK : E_UNREACHABLE;
    const char *inner = absolute[bytes] ? absolute + bytes : "/";
    memmove(absolute, inner, strlen(inner) + 1);
    return E_OK;
}

/* A rename of the root between the two questions makes a directory seem to be outside it. */
err_t directory_path(handle_t directory, uint64_t deadline, char absolute[PATH_MAX_BYTES])
{
    enum { TRIES = 16 };
    err_t err = E_UNREACHABLE;
    for (int tries = 0; tries < TRIES && err == E_UNREACHABLE; tries++) {
        err = outer_path(directory, deadline, absolute);
        if (err || !chroot_is_set)
            return err;
        err = chroot_shorten(deadline, absolute);
    }
    return err;
}

int shoal_change_root(const char *path)
{
    char name[PATH_MAX_BYTES];
    struct opening top = {.flags = OPEN_DIRECTORY | OPEN_NAME_ONLY};
    err_t err = path_call((struct path_at){AT_FDCWD, path, FINAL_TARGET}, FILE_IDS_WANT_EXECUTE, path_send_open, &top);
    if (err)
        return libc_result(err);
    if (!shoal_capable(CAP_SYS_CHROOT))
        err = E_NOT_PERMITTED;
    else
        err = outer_path(top.handle, DEADLINE_NEVER, name);
    if (!err && name[1])
        err = mount_check(top.handle);
    if (!err)
        err = cwd_keep_open();
    if (err || !name[1]) {
        os_handle_close(top.handle);
        top.handle = HANDLE_NONE;
    }
    if (err)
        return libc_result(err);
    chroot_replace(top.handle);
    if (top.handle)
        mount_binds_end();
    cwd_root_changed();
    return 0;
}
