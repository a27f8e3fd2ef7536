/* The working directory. It is an open directory, STARTUP_DIRECTORY, at which relative paths start. Its server tells
 * its present name. `name` is the last answer, and stands in where there is no handle: for a directory that cannot be
 * renamed, and before the first use in a process that inherited none. */
#define _GNU_SOURCE
#include <abi/directory.h>
#include <fcntl.h>
#include <idl/file.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <shoal/mounts.h>
#include <shoal/runtime.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "request_ids.h"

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

/* Outside an image, the root and its entries have fixed names. */
static bool is_fixed(const char *absolute)
{
    return !absolute[1] || (!shoal_root() && !chroot_is_set && !strchr(absolute + 1, '/') && absolute[1] != '.');
}

/* A lookup of "." needs the permission to search. */
static err_t check_search(handle_t server, enum mount mount, handle_t directory)
{
    struct file_attributes a;
    const struct start dot = {.mount = mount, .directory = directory, .path = "."};
    const err_t err = path_send_attributes(server, &dot, &a);
    return err == E_ACCESS || mount >= NET_FIRST ? err : E_OK;
}

err_t path_enter_directory(handle_t server, const struct start *s, void *directory_out)
{
    struct opening o = {.flags = OPEN_DIRECTORY | OPEN_NAME_ONLY};
    struct file_attributes a;
    if (s->mount == PROC || s->mount == OPEN_FILE) {
        const err_t found = proc_mount_send(s, path_send_attributes, &a);
        return !found && s->mount == OPEN_FILE && a.kind == FILE_DIRECTORY ? E_ACCESS : found;
    }
    if (s->mount == OTHER_ROOT) /* it would have no name to pass on */
        return E_ACCESS;
    if (s->name && is_fixed(s->name))
        return E_OK;
    err_t err = path_send_open(server, s, &o);
    if (!err) {
        err = check_search(server, s->mount, o.handle);
        if (err)
            os_handle_close(o.handle);
    }
    *(handle_t *)directory_out = err ? HANDLE_NONE : o.handle;
    return err;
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
    err_t err = E_OK;
    if (directory)
        err = os_handle_dup(directory, RIGHT_CALL | RIGHT_DUP | RIGHT_TRANSFER | RIGHT_INFO, &copy);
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
    if (seen != changes || err == E_INTERRUPTED)
        err = E_AGAIN;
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
            const struct path_at path = {AT_FDCWD, absolute, FINAL_TARGET};
            err_t err = E_OK;
            if (!is_fixed(absolute))
                err = path_call_as_role(path, path_enter_directory, &directory);
            replace(&seen, NULL, err ? HANDLE_NONE : directory, true);
            return err == E_IO || err == E_NO_DEVICE ? err : E_OK;
        }
        err_t err = E_OK;
        if (directory)
            err = ask_server(seen, directory, deadline, absolute);
        if (err != E_AGAIN)
            return err;
    }
}

err_t cwd_keep_open(void)
{
    char absolute[PATH_MAX_BYTES];
    struct opening o = {.flags = OPEN_DIRECTORY | OPEN_NAME_ONLY};
    if (os_startup_handle(STARTUP_DIRECTORY) || mount_is_proc(cwd_last_name(absolute)))
        return E_OK;
    const err_t err = path_call((struct path_at){AT_FDCWD, absolute, FINAL_TARGET}, 0, path_send_open, &o);
    if (!err)
        replace(NULL, NULL, o.handle, true);
    return err == E_NO_ENTRY ? E_OK : err;
}

void cwd_root_changed(void)
{
    char absolute[PATH_MAX_BYTES];
    if (!cwd_name(DEADLINE_NEVER, absolute) && is_fixed(absolute))
        replace(NULL, NULL, HANDLE_NONE, true);
}

/* For a directory that is not opened. It may exist only above a bound file. */
static err_t find_name(struct path_at path, char absolute[PATH_MAX_BYTES])
{
    struct file_attributes attributes;
    const err_t err = path_call(path, FILE_IDS_WANT_EXECUTE, path_send_attributes, &attributes);
    if (err == E_ACCESS && !path_call(path, 0, path_send_attributes, &attributes) && attributes.kind != FILE_DIRECTORY)
        return E_NOT_DIRECTORY;
    if (err)
        return err;
    if (attributes.kind != FILE_DIRECTORY)
        return E_NOT_DIRECTORY;
    return path_resolve(path, absolute);
}

static int enter(int from, const char *text)
{
    const struct path_at path = {from, text, FINAL_TARGET};
    char absolute[PATH_MAX_BYTES];
    handle_t directory = HANDLE_NONE;
    err_t err = path_call(path, FILE_IDS_WANT_EXECUTE, path_enter_directory, &directory);
    if (directory)
        err = directory_path(directory, DEADLINE_NEVER, absolute);
    if (directory && err == E_UNREACHABLE) { /* outside the root, so it has no name */
        replace(NULL, "/", directory, true);
        return 0;
    }
    if ((!err && !directory) || err == E_BAD_SYSCALL || err == E_FULL || (err == E_NO_ENTRY && mount_binds_exist()))
        err = find_name(path, absolute);
    if (directory && (err || is_fixed(absolute))) {
        os_handle_close(directory);
        directory = HANDLE_NONE;
    }
    if (!err)
        replace(NULL, absolute, directory, true);
    return libc_result(err);
}

int chdir(const char *path)
{
    return enter(AT_FDCWD, path);
}

int fchdir(int fd)
{
    if (fd < 0)
        return libc_fail(EBADF);
    return enter(fd, ".");
}

char *shoal_directory_name(char *to)
{
    (void)cwd_name(os_deadline_ms(GETCWD_MS), to);
    return to;
}

char *getcwd(char *to, size_t room)
{
    char copy[PATH_MAX_BYTES];
    const err_t err = cwd_name(os_deadline_ms(GETCWD_MS), copy);
    if (err == E_NO_ENTRY || err == E_UNREACHABLE) {
        errno = ENOENT;
        return NULL;
    }
    if (!to && !room)
        return strdup(copy);
    if (strlen(copy) >= room) {
        errno = room ? ERANGE : EINVAL;
        return NULL;
    }
    if (!to)
        to = malloc(room);
    return to ? strcpy(to, copy) : NULL;
}

char *get_current_dir_name(void)
{
    return getcwd(NULL, 0);
}
