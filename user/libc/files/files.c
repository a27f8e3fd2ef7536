/* Opening, creating, naming and removing files. */
#define _GNU_SOURCE
#include <abi/directory.h>
#include <abi/mounts.h>
#include <fcntl.h>
#include <idl/directory.h>
#include <idl/names.h>
#include <limits.h>
#include <os/syscall.h>
#include <reent.h>
#include <shoal/files.h>
#include <shoal/mounts.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "files.h"
#include "files/direct_read.h"
#include "process/ids.h"

static mode_t creation_mask = 022;

mode_t umask(mode_t mask)
{
    return __atomic_exchange_n(&creation_mask, mask & 0777, __ATOMIC_RELAXED);
}

mode_t file_creation_mode(mode_t requested)
{
    return requested & 07777 & ~creation_mask;
}

/* ---- open ---- */

struct opening {
    uint32_t flags, mode, kind, device;
    handle_t handle;
    uint64_t bytes;
    char special[32]; /* the path led to this descriptor or terminal */
};

static uint32_t open_flags(int flags)
{
    static const uint32_t access[] = {OPEN_READ, OPEN_WRITE, OPEN_READ | OPEN_WRITE};
    if (flags & O_PATH)
        return OPEN_NAME_ONLY | (flags & O_DIRECTORY ? OPEN_DIRECTORY : 0);
    return access[flags & O_ACCMODE] | (flags & O_CREAT ? OPEN_CREATE : 0) | (flags & O_EXCL ? OPEN_EXCLUSIVE : 0) |
           (flags & O_TRUNC ? OPEN_TRUNCATE : 0) | (flags & O_APPEND && flags & O_ACCMODE ? OPEN_APPEND : 0) |
           (flags & O_DIRECTORY ? OPEN_DIRECTORY : 0) | (flags & O_NONBLOCK ? OPEN_NO_WAIT : 0);
}

static err_t request_open(handle_t server, const char *absolute, void *context)
{
    struct opening *o = context;
    err_t err;
    if (file_descriptor_named(absolute) >= 0 || tty_is_path(absolute))
        return strlcpy(o->special, absolute, sizeof o->special) < sizeof o->special ? E_OK : E_NO_ENTRY;
    o->device = mount_is_data(absolute) ? FILE_DEVICE_DATA : FILE_DEVICE_MEMORY;
    /* These servers hold a call while they work on it, and never wait for a named pipe: signals must not cancel it. */
    if (o->device == FILE_DEVICE_DATA || server == shoal_root())
        return names_open(server, DEADLINE_NEVER, o->flags, o->mode, absolute, &o->handle, &o->kind, &o->bytes);
    do {
        blocking_begin();
        err = names_open(server, DEADLINE_NEVER, o->flags, o->mode, absolute, &o->handle, &o->kind, &o->bytes);
    } while (blocking_end(err));
    return err;
}

static err_t send_open(const struct start *s, bool follow, struct opening *o)
{
    return directory_open_at(s->server, DEADLINE_NEVER, o->flags, o->mode, follow, s->path, s->directory, &o->handle,
                             &o->kind, &o->bytes);
}

/* Only the name space waits for a named pipe, as in request_open. */
static err_t relative_open(const struct start *s, bool follow, void *context)
{
    struct opening *o = context;
    err_t err;
    o->device = s->server == libc_names() || s->server == shoal_root() ? FILE_DEVICE_MEMORY : FILE_DEVICE_DATA;
    if (s->server != libc_names())
        return send_open(s, follow, o);
    do {
        blocking_begin();
        err = send_open(s, follow, o);
    } while (blocking_end(err));
    return err;
}

int file_descriptor_named(const char *path)
{
    static const char *const standard[] = {"stdin", "stdout", "stderr"};
    if (!path || strncmp(path, "/dev/", 5) != 0)
        return -1;
    const char *name = path + 5;
    for (int fd = 0; fd < 3; fd++)
        if (strcmp(name, standard[fd]) == 0)
            return fd;
    if (strncmp(name, "fd/", 3) != 0)
        return -1;
    char *end;
    unsigned long fd = strtoul(name + 3, &end, 10);
    return end > name + 3 && !*end && fd <= INT_MAX ? (int)fd : -1;
}

bool tty_is_path(const char *path)
{
    return strcmp(path, "/dev/tty") == 0 || strcmp(path, "/dev/ptmx") == 0 || strncmp(path, "/dev/pts/", 9) == 0;
}

static int adopt(const struct opening *o, int flags)
{
    int fd = fd_open(o->handle, o->kind, flags & (O_ACCMODE | O_APPEND | O_NONBLOCK | O_SYNC | O_CLOEXEC | O_PATH), 0);
    struct open_file *file = fd < 0 ? NULL : file_of(fd);
    if (!file)
        return -1;
    file->device = o->device;
    direct_read_credit(file, o->bytes);
    int error = o->kind == FILE_DIRECTORY && flags & O_CREAT ? EISDIR : 0; /* the server may be old */
    if (o->kind == FILE_SOCKET && !(flags & O_PATH))
        error = ENXIO;
    if (flags & (O_CREAT | O_TRUNC))
        (void)file_modified(file);
    file_release(file);
    if (!error)
        return fd;
    close(fd);
    return libc_fail(error);
}

/* A descriptor's name or a terminal. */
static int open_special(const char *path, int flags)
{
    int named = file_descriptor_named(path);
    if (named >= 0 && fcntl(named, F_GETFD) < 0)
        return libc_fail(ENOENT);
    if (flags & O_CREAT && flags & O_EXCL)
        return libc_fail(EEXIST);
    if (named >= 0)
        return fcntl(named, flags & O_CLOEXEC ? F_DUPFD_CLOEXEC : F_DUPFD, 0L);
    return flags & O_DIRECTORY ? libc_fail(ENOTDIR) : tty_open(path, flags);
}

/* Blocks. E_FULL means that or a full file system. Opening a directory needs no space. */
static bool is_out_of_open_files(uint32_t device)
{
    struct opening probe = {.flags = OPEN_READ | OPEN_DIRECTORY};
    const err_t err = mount_call(device == FILE_DEVICE_DATA ? MOUNT_DATA : "/", request_open, &probe);
    if (!err)
        os_handle_close(probe.handle);
    return err == E_FULL;
}

static int open_named(int directory, const char *path, int flags, mode_t mode)
{
    struct opening o = {.flags = open_flags(flags), .mode = file_creation_mode(mode)};
    bool follow = !(flags & O_NOFOLLOW) && !(flags & O_CREAT && flags & O_EXCL);
    if (!fd_available()) /* before anything is created or truncated */
        return libc_fail(EMFILE);
    const err_t err = path_call(directory, path, follow, relative_open, request_open, &o);
    if (err)
        return err == E_FULL && (!(flags & O_CREAT) || is_out_of_open_files(o.device)) ? libc_fail(EMFILE)
                                                                                       : libc_result(err);
    return o.special[0] ? open_special(o.special, flags) : adopt(&o, flags);
}

/* The servers know only the account, so ids that the process has chosen apply here. */
static int open_with_own_ids(int directory, const char *path, int flags, mode_t mode)
{
    static const int needed[] = {R_OK, W_OK, R_OK | W_OK};
    struct file_attributes file;
    const bool exists = path_attributes(directory, path, true, &file) == E_OK;
    const int wanted = needed[flags & O_ACCMODE] | (flags & O_TRUNC ? W_OK : 0);
    if (exists && !(flags & O_CREAT && flags & O_EXCL) && ids_deny(ids_shown(file.user, geteuid()), file.mode, wanted))
        return libc_fail(EACCES);
    /* With O_CREAT, a server would take this user's file in a shared directory for one that a third party has planted.
     */
    const bool is_own =
        exists && file.kind == FILE_REGULAR && file.user == ids_stored(geteuid(), geteuid()) && !(flags & O_EXCL);
    int fd = is_own ? open_named(directory, path, flags & ~O_CREAT, mode) : -1;
    if (is_own && (fd >= 0 || errno != ENOENT))
        return fd;
    fd = open_named(directory, path, flags, mode);
    if (fd >= 0 && (!exists || is_own) && (flags & O_CREAT))
        (void)fchown(fd, geteuid(), getegid());
    return fd;
}

static int open_path(int directory, const char *path, int flags, va_list arguments)
{
    if (!path || !*path)
        return libc_fail(path ? ENOENT : EFAULT);
    if (flags & O_PATH)
        flags &= O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC;
    if ((flags & O_ACCMODE) == O_ACCMODE)
        return libc_fail(EINVAL);
    if (flags & O_CREAT && path[strlen(path) - 1] == '/')
        return libc_fail(EISDIR);
    if (file_descriptor_named(path) >= 0 || tty_is_path(path))
        return open_special(path, flags);
    const mode_t mode = flags & O_CREAT ? va_arg(arguments, mode_t) : 0;
    return (ids_are_changed() && !(flags & O_PATH) ? open_with_own_ids : open_named)(directory, path, flags, mode);
}

int openat(int directory, const char *path, int flags, ...)
{
    va_list arguments;
    va_start(arguments, flags);
    int fd = open_path(directory, path, flags, arguments);
    va_end(arguments);
    return fd;
}

int open(const char *path, int flags, ...)
{
    va_list arguments;
    va_start(arguments, flags);
    int fd = open_path(AT_FDCWD, path, flags, arguments);
    va_end(arguments);
    return fd;
}

int creat(const char *path, mode_t mode)
{
    return open(path, O_WRONLY | O_CREAT | O_TRUNC, mode);
}

int pipe2(int ends[2], int flags)
{
    handle_t read_end, write_end;
    if (flags & ~(O_CLOEXEC | O_NONBLOCK))
        return libc_fail(EINVAL);
    err_t err = names_pipe(mount_local_names(), DEADLINE_NEVER, &read_end, &write_end);
    if (err)
        return err == E_FULL ? libc_fail(ENFILE) : libc_result(err);
    int reader = fd_open(read_end, FILE_PIPE, O_RDONLY | flags, 0);
    int writer = fd_open(write_end, FILE_PIPE, O_WRONLY | flags, 0);
    if (reader < 0 || writer < 0) {
        close(reader < 0 ? writer : reader);
        return libc_fail(EMFILE);
    }
    ends[0] = reader;
    ends[1] = writer;
    return 0;
}

int pipe(int ends[2])
{
    return pipe2(ends, 0);
}

/* ---- creating ---- */

struct making {
    uint32_t kind, mode;
    const char *target;
};

static err_t request_make(handle_t server, const char *absolute, void *context)
{
    const struct making *m = context;
    if (m->kind == FILE_DIRECTORY)
        return names_mkdir(server, DEADLINE_NEVER, m->mode, absolute);
    if (m->kind == FILE_SYMLINK)
        return names_symlink(server, DEADLINE_NEVER, m->target, absolute);
    const err_t err = names_mknod(server, DEADLINE_NEVER, m->kind, m->mode, absolute, HANDLE_NONE);
    return err == E_BAD_SYSCALL ? E_NOT_PERMITTED : err;
}

static err_t relative_make(const struct start *s, bool follow, void *context)
{
    const struct making *m = context;
    return directory_make_at(s->server, DEADLINE_NEVER, m->kind, m->mode, m->target, s->path, s->directory,
                             HANDLE_NONE);
}

/* Only the name of a new directory may end in a slash, which resolving it by name would drop. */
static int create_name(int directory, const char *path, struct making m)
{
    struct file_attributes attributes;
    if (m.kind == FILE_DIRECTORY || !path || !*path || path[strlen(path) - 1] != '/')
        return ids_give_file(directory, path,
                             libc_result(path_call(directory, path, false, relative_make, request_make, &m)));
    err_t err = relative_call(directory, path, false, relative_make, &m);
    if (err == E_SYMLINK)
        err = path_attributes(directory, path, false, &attributes);
    return libc_result(err ? err : E_EXISTS);
}

int mkdirat(int directory, const char *path, mode_t mode)
{
    return create_name(directory, path, (struct making){FILE_DIRECTORY, file_creation_mode(mode), ""});
}

int mkdir(const char *path, mode_t mode)
{
    return mkdirat(AT_FDCWD, path, mode);
}

int mknodat(int directory, const char *path, mode_t mode, dev_t device)
{
    if (S_ISFIFO(mode) || S_ISSOCK(mode))
        return create_name(directory, path,
                           (struct making){S_ISFIFO(mode) ? FILE_PIPE : FILE_SOCKET, file_creation_mode(mode), ""});
    if (mode & S_IFMT && !S_ISREG(mode))
        return libc_fail(EPERM);
    int fd = openat(directory, path, O_WRONLY | O_CREAT | O_EXCL, mode);
    return fd < 0 ? -1 : close(fd);
}

int mknod(const char *path, mode_t mode, dev_t device)
{
    return mknodat(AT_FDCWD, path, mode, device);
}

int mkfifoat(int directory, const char *path, mode_t mode)
{
    return mknodat(directory, path, (mode & 07777) | S_IFIFO, 0);
}

int mkfifo(const char *path, mode_t mode)
{
    return mkfifoat(AT_FDCWD, path, mode);
}

int symlinkat(const char *target, int directory, const char *path)
{
    return create_name(directory, path, (struct making){FILE_SYMLINK, 0777, target});
}

int symlink(const char *target, const char *path)
{
    return symlinkat(target, AT_FDCWD, path);
}

static err_t request_readlink(handle_t server, const char *absolute, void *target)
{
    return names_readlink(server, DEADLINE_NEVER, absolute, target);
}

static err_t relative_readlink(const struct start *s, bool follow, void *target)
{
    return directory_readlink_at(s->server, DEADLINE_NEVER, s->path, s->directory, target);
}

ssize_t readlinkat(int directory, const char *restrict path, char *restrict to, size_t room)
{
    char target[PATH_MAX_BYTES];
    if (libc_result(room ? path_call(directory, path, false, relative_readlink, request_readlink, target) : E_INVALID))
        return -1;
    size_t length = strnlen(target, room);
    memcpy(to, target, length);
    return (ssize_t)length;
}

ssize_t readlink(const char *restrict path, char *restrict to, size_t room)
{
    return readlinkat(AT_FDCWD, path, to, room);
}

/* ---- removing ---- */

/* 1 if the last name is ".", 2 if it is "..", else 0. Resolving a path by name would drop it. */
static size_t final_dots(const char *path)
{
    size_t end = path ? strlen(path) : 0, dots = 0;
    while (end > 0 && path[end - 1] == '/')
        end--;
    while (dots < end && dots < 2 && path[end - 1 - dots] == '.')
        dots++;
    return dots == end || path[end - 1 - dots] == '/' ? dots : 0;
}

static err_t request_unlink(handle_t server, const char *absolute, void *flags)
{
    return names_unlink(server, DEADLINE_NEVER, *(int *)flags == AT_REMOVEDIR, absolute);
}

static err_t relative_unlink(const struct start *s, bool follow, void *flags)
{
    return directory_remove_at(s->server, DEADLINE_NEVER, *(int *)flags == AT_REMOVEDIR, s->path, s->directory);
}

int unlinkat(int directory, const char *path, int flags)
{
    if (flags && flags != AT_REMOVEDIR)
        return libc_fail(EINVAL);
    if (!flags || !final_dots(path))
        return libc_result(path_call(directory, path, false, relative_unlink, request_unlink, &flags));
    const err_t err = relative_call(directory, path, false, relative_unlink, &flags);
    if (err != E_SYMLINK)
        return libc_result(err);
    return libc_fail(final_dots(path) == 1 ? EINVAL : ENOTEMPTY);
}

int unlink(const char *path)
{
    return unlinkat(AT_FDCWD, path, 0);
}

int rmdir(const char *path)
{
    return unlinkat(AT_FDCWD, path, AT_REMOVEDIR);
}

int remove(const char *path)
{
    return unlink(path) == 0 || (errno == EISDIR && rmdir(path) == 0) ? 0 : -1;
}

/* ---- two names ---- */

static err_t request_rename(handle_t server, const char *from, void *to)
{
    return names_rename(server, DEADLINE_NEVER, from, to);
}

/* The paths are absolute, so any handle stands for their directories. */
static err_t rename_with_flags(handle_t server, uint32_t flags, const char *from, const char *to)
{
    const err_t err = directory_rename_at(server, DEADLINE_NEVER, flags, from, to, server, server);
    return err == E_BAD_SYSCALL ? E_INVALID : err;
}

static err_t request_rename_to_free(handle_t server, const char *from, void *to)
{
    return rename_with_flags(server, RENAME_FLAG_NO_REPLACE, from, to);
}

static err_t request_exchange(handle_t server, const char *from, void *to)
{
    return rename_with_flags(server, RENAME_FLAG_EXCHANGE, from, to);
}

static err_t relative_rename(const struct start *from, const struct start *to, uint32_t flags)
{
    return directory_rename_at(from->server, DEADLINE_NEVER, flags, from->path, to->path, from->directory,
                               to->directory);
}

static err_t relative_link(const struct start *from, const struct start *to, uint32_t flags)
{
    return directory_link_at(from->server, DEADLINE_NEVER, flags != 0, from->path, to->path, from->directory,
                             to->directory);
}

static err_t request_link(handle_t server, const char *from, void *to)
{
    return names_link(server, DEADLINE_NEVER, from, to);
}

/* A new name with a final slash can only be a directory's. */
static err_t check_final_slash(const char *source, const char *to)
{
    struct file_attributes attributes = {.kind = FILE_DIRECTORY};
    err_t err = to[strlen(to) - 1] == '/' ? mount_attributes(source, &attributes) : E_OK;
    return !err && attributes.kind != FILE_DIRECTORY ? E_NOT_DIRECTORY : err;
}

static int give_name(path_request *request, int from_directory, const char *from, bool follow, int to_directory,
                     const char *to)
{
    char source[ABSOLUTE_BYTES], target[ABSOLUTE_BYTES];
    err_t err = path_resolve_long(from_directory, from, follow, source);
    if (!err)
        err = path_resolve_long(to_directory, to, false, target);
    if (!err && request != request_exchange)
        err = check_final_slash(source, to);
    return libc_result(err ? err : mount_call_pair(source, target, request));
}

int renameat2(int from_directory, const char *from, int to_directory, const char *to, unsigned flags)
{
    static path_request *const requests[] = {request_rename, request_rename_to_free, request_exchange};
    _Static_assert(RENAME_NOREPLACE == RENAME_FLAG_NO_REPLACE && RENAME_EXCHANGE == RENAME_FLAG_EXCHANGE, "flags");
    if (flags > RENAME_EXCHANGE)
        return libc_fail(EINVAL);
    const err_t err = relative_call_pair(from_directory, from, to_directory, to, flags, relative_rename);
    if (err != E_SYMLINK)
        return libc_result(err);
    if (final_dots(from) || final_dots(to))
        return libc_fail(EBUSY);
    return give_name(requests[flags], from_directory, from, false, to_directory, to);
}

int renameat(int from_directory, const char *from, int to_directory, const char *to)
{
    return renameat2(from_directory, from, to_directory, to, 0);
}

int rename(const char *from, const char *to)
{
    return renameat(AT_FDCWD, from, AT_FDCWD, to);
}

int linkat(int from_directory, const char *from, int to_directory, const char *to, int flags)
{
    if (flags & ~AT_SYMLINK_FOLLOW)
        return libc_fail(EINVAL);
    const err_t err = relative_call_pair(from_directory, from, to_directory, to, (uint32_t)flags, relative_link);
    if (err != E_SYMLINK)
        return libc_result(err);
    return give_name(request_link, from_directory, from, flags != 0, to_directory, to);
}

int link(const char *from, const char *to)
{
    return linkat(AT_FDCWD, from, AT_FDCWD, to, 0);
}
