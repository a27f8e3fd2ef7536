/* The working directory. It is an open directory, STARTUP_DIRECTORY, at which relative paths start. Its server tells
 * its present name. `name` is the last answer, and stands in where there is no handle: for a directory that cannot be
 * renamed, before the first use in a process that inherited none, and if the server is old. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <idl/file.h>
#include <idl/names.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <shoal/mounts.h>
#include <shoal/runtime.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "files.h"

#define GETCWD_MS 2000u /* a shell's prompt must come even if /data is unavailable */

/* Under libc_lock, as is the handle. */
static char name[PATH_MAX_BYTES] = "/";
static bool tried_to_open;
static uint32_t changes;

void cwd_start(void)
{
    const struct startup *startup = os_startup();
    const char *given = (const char *)startup + startup->cwd_offset;
    if (startup->cwd_offset && given[0] == '/' && strlen(given) < sizeof name)
        strcpy(name, given);
    if (os_startup_handle(STARTUP_DIRECTORY) && !(startup->fd_mask & STARTUP_DIRECTORY_IS_CURRENT))
        cwd_forget();
}

static err_t request_directory(handle_t server, const char *absolute, void *directory)
{
    return names_open(server, DEADLINE_NEVER, OPEN_DIRECTORY, 0, absolute, directory, NULL, NULL);
}

/* Outside an image, the root and its entries have fixed names. */
static err_t open_if_movable(const char *absolute, handle_t *directory_out)
{
    bool is_fixed = !absolute[1] || (!shoal_root() && !strchr(absolute + 1, '/'));
    *directory_out = HANDLE_NONE;
    return is_fixed ? E_OK : mount_call(absolute, request_directory, directory_out);
}

/* Takes the handle over. Does nothing if `seen` is not NULL and another change came first. */
static void replace(const uint32_t *seen, const char *absolute, handle_t directory, bool tried)
{
    libc_lock();
    if (!seen || *seen == changes) {
        handle_t old = os_startup_handle(STARTUP_DIRECTORY);
        os_startup_set(STARTUP_DIRECTORY, directory);
        directory = old;
        if (absolute)
            strcpy(name, absolute);
        tried_to_open = tried;
        changes++;
    }
    libc_unlock();
    if (directory)
        os_handle_close(directory);
}

void cwd_forget(void)
{
    replace(NULL, NULL, HANDLE_NONE, false);
}

/* Another thread may change the directory, and close its handle. */
handle_t cwd_duplicate(void)
{
    handle_t copy = HANDLE_NONE;
    libc_lock();
    const handle_t directory = os_startup_handle(STARTUP_DIRECTORY);
    const err_t err =
        directory ? os_handle_dup(directory, RIGHT_CALL | RIGHT_DUP | RIGHT_TRANSFER | RIGHT_INFO, &copy) : E_OK;
    libc_unlock();
    return err ? HANDLE_NONE : copy;
}

char *cwd_last_name(char absolute[PATH_MAX_BYTES])
{
    libc_lock();
    strcpy(absolute, name);
    libc_unlock();
    return absolute;
}

struct process_span shoal_directory_span(void)
{
    return (struct process_span){(uint64_t)name, sizeof name};
}

err_t directory_path(handle_t directory, uint64_t deadline, char absolute[PATH_MAX_BYTES])
{
    err_t err = file_path(directory, deadline, absolute);
    return err ? err : mount_path_of(directory, absolute);
}

/* E_AGAIN: another thread changed the directory meanwhile, or the handle was dropped. */
static err_t ask_server(uint32_t seen, handle_t directory, uint64_t deadline, char absolute[PATH_MAX_BYTES])
{
    err_t err = directory_path(directory, deadline, absolute);
    if (err == E_GONE || err == E_BAD_HANDLE || err == E_BAD_SYSCALL)
        replace(&seen, NULL, HANDLE_NONE, err == E_BAD_SYSCALL);
    libc_lock();
    if (!err && seen == changes)
        strcpy(name, absolute);
    else
        strcpy(absolute, name);
    err = seen == changes && err != E_INTERRUPTED ? err : E_AGAIN;
    libc_unlock();
    return err;
}

err_t cwd_name(uint64_t deadline, char absolute[PATH_MAX_BYTES])
{
    for (;;) {
        libc_lock();
        const uint32_t seen = changes;
        const bool tried = tried_to_open;
        handle_t directory = os_startup_handle(STARTUP_DIRECTORY);
        strcpy(absolute, name);
        libc_unlock();
        if (!directory && !tried && deadline == DEADLINE_NEVER) {
            err_t err = open_if_movable(absolute, &directory);
            replace(&seen, NULL, err ? HANDLE_NONE : directory, true);
            return err == E_IO || err == E_NO_DEVICE ? err : E_OK;
        }
        err_t err = directory ? ask_server(seen, directory, deadline, absolute) : E_OK;
        if (err != E_AGAIN)
            return err;
    }
}

static int enter(int from, const char *path)
{
    char absolute[PATH_MAX_BYTES];
    struct file_attributes attributes;
    handle_t directory;
    if (libc_result(path_resolve_at(from, path, true, absolute)) ||
        libc_result(mount_attributes(absolute, &attributes)))
        return -1;
    if (attributes.kind != FILE_DIRECTORY)
        return libc_fail(ENOTDIR);
    err_t err = open_if_movable(absolute, &directory);
    replace(NULL, absolute, err ? HANDLE_NONE : directory, true);
    return 0;
}

int chdir(const char *path)
{
    return enter(AT_FDCWD, path);
}

int fchdir(int fd)
{
    return fd < 0 ? libc_fail(EBADF) : enter(fd, ".");
}

char *shoal_directory_name(char *to)
{
    (void)cwd_name(os_deadline_ms(GETCWD_MS), to);
    return to;
}

char *getcwd(char *to, size_t room)
{
    char copy[PATH_MAX_BYTES];
    if (cwd_name(os_deadline_ms(GETCWD_MS), copy) == E_NO_ENTRY) {
        errno = ENOENT;
        return NULL;
    }
    if (!to && !room)
        return strdup(copy);
    if (strlen(copy) >= room) {
        errno = room ? ERANGE : EINVAL;
        return NULL;
    }
    to = to ? to : malloc(room);
    return to ? strcpy(to, copy) : NULL;
}

char *get_current_dir_name(void)
{
    return getcwd(NULL, 0);
}
