/* Opening, creating, naming and removing files. */
#define _GNU_SOURCE
#include <abi/directory.h>
#include <abi/mounts.h>
#include <abi/net_mounts.h>
#include <fcntl.h>
#include <idl/directory.h>
#include <idl/directory_codec.h>
#include <idl/file.h>
#include <idl/names.h>
#include <idl/special.h>
#include <limits.h>
#include <os/syscall.h>
#include <reent.h>
#include <shoal/fd.h>
#include <shoal/files.h>
#include <shoal/mounts.h>
#include <shoal/runtime.h>
#include <shoal/task_output.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "files/io/direct_read.h"
#include "files/paths/known_paths.h"
#include "files/paths/request_ids.h"

static mode_t creation_mask = 022;

mode_t umask(mode_t mask)
{
    return __atomic_exchange_n(&creation_mask, mask & 0777, __ATOMIC_RELAXED);
}

mode_t file_creation_mode(mode_t requested)
{
    return requested & 07777 & ~creation_mask;
}

uint32_t file_maskable_mode(mode_t requested)
{
    const mode_t left = file_creation_mode(requested);
    return left | (requested & 0777 & ~left) << MODE_MASKED_SHIFT;
}

/* ---- open ---- */

#define KNOWN_FLAGS (O_RDONLY | O_NONBLOCK | O_CLOEXEC | O_NOFOLLOW | O_NOCTTY) /* that a known file can have */

struct file_opening {
    struct opening file;
    uint32_t device;
    bool close_on_exec, may_be_known, is_program, is_task_output;
    struct known_file *known;
    int result;       /* if there is no handle: a descriptor, or -1 and errno */
    char special[32]; /* the path led to this descriptor or terminal */
};

static bool is_unnamed(int flags)
{
    return flags & O_TMPFILE & ~O_DIRECTORY;
}

static bool creates(int flags)
{
    return flags & O_CREAT || is_unnamed(flags);
}

/* A named pipe in /data or in an image is opened at its proxy, where the caller can wait for the other end. */
static err_t open_by_proxy(handle_t server, const struct start *s, struct opening *o)
{
    handle_t proxy;
    err_t err = special_find_at(server, DEADLINE_NEVER, s->follow, s->path, start_handle(server, s), &proxy);
    if (err)
        return err == E_BAD_SYSCALL ? E_NODE_BOUND : err;
    do {
        blocking_begin();
        err = special_open(proxy, DEADLINE_NEVER, o->flags, &o->handle, &o->kind, &o->bytes);
    } while (blocking_end(err));
    os_handle_close(proxy);
    return err;
}

static uint32_t open_flags(int flags)
{
    static const uint32_t access[] = {OPEN_READ, OPEN_WRITE, OPEN_READ | OPEN_WRITE};
    if (flags & O_PATH)
        return OPEN_NAME_ONLY | (flags & O_DIRECTORY ? OPEN_DIRECTORY : 0);
    if (is_unnamed(flags))
        return OPEN_UNNAMED | open_flags(flags & ~(O_TMPFILE | O_TRUNC));
    return access[flags & O_ACCMODE] | (flags & O_CREAT ? OPEN_CREATE : 0) | (flags & O_EXCL ? OPEN_EXCLUSIVE : 0) |
           (flags & O_TRUNC ? OPEN_TRUNCATE : 0) | (flags & O_APPEND && flags & O_ACCMODE ? OPEN_APPEND : 0) |
           (flags & O_DIRECTORY ? OPEN_DIRECTORY : 0) | (flags & O_NONBLOCK ? OPEN_NO_WAIT : 0);
}

static err_t open_linked(const struct linked_file *file, const struct request_ids *ids, struct file_opening *o)
{
    const err_t err = linked_file_open(file, ids, &o->file, &o->device);
    if (!err && !o->file.handle)
        o->result = fcntl(file->descriptor, o->close_on_exec ? F_DUPFD_CLOEXEC : F_DUPFD, 0L);
    return err;
}

err_t path_open_file(handle_t server, const struct start *s, void *context)
{
    struct file_opening *o = context;
    path_request *const send = o->is_program ? path_send_open_program : path_send_open;
    err_t err;
    if (s->mount == PROC)
        return shoal_proc_mount->open(s->path, s->follow, o->file.flags, o->close_on_exec, &o->result);
    if (s->mount == OPEN_FILE)
        return open_linked(s->file, s->ids, o);
    if (!s->directory && (file_descriptor_named(s->path) >= 0 || tty_is_path(s->path)))
        return strlcpy(o->special, s->path, sizeof o->special) < sizeof o->special ? E_OK : E_NO_ENTRY;
    o->device = s->mount == DATA ? FILE_DEVICE_DATA : FILE_DEVICE_MEMORY;
    if (s->mount >= NET_FIRST)
        o->device = FILE_DEVICE_NET_FIRST + (s->mount - NET_FIRST);
    err = o->may_be_known ? libc_known_open(s, &o->known) : E_NOT_SUPPORTED;
    if (err != E_NOT_SUPPORTED)
        return err;
    /* These servers hold a call while they work on it, and never wait for a named pipe: signals must not cancel it. */
    if (mount_is_shared(s->mount) || s->mount == ROOT || s->mount == OTHER_ROOT) {
        if (o->is_task_output && mount_is_shared(s->mount))
            o->file.flags |= OPEN_TASK_OUTPUT;
        err = send(server, s, &o->file);
        o->file.flags &= ~OPEN_TASK_OUTPUT;
        return err == E_NODE_BOUND ? open_by_proxy(server, s, &o->file) : err;
    }
    do {
        blocking_begin();
        err = send(server, s, &o->file);
    } while (blocking_end(err));
    return err;
}

static bool is_in_dev(const char *path)
{
    return path[0] == '/' && path[1] == 'd' && strncmp(path, "/dev/", 5) == 0;
}

int file_descriptor_named(const char *path)
{
    static const char *const standard[] = {"stdin", "stdout", "stderr"};
    if (!path || !is_in_dev(path))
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
    if (!is_in_dev(path))
        return false;
    return strcmp(path, "/dev/tty") == 0 || strcmp(path, "/dev/ptmx") == 0 || strncmp(path, "/dev/pts/", 9) == 0;
}

/* The descriptor has not been returned yet, so nothing else uses the position. */
static void borrow(struct open_file *file, const struct file_loan *loan)
{
    file->loan = *loan;
    file->loan.pause = loan->ticket ? 0 : LOAN_REFUSAL_PAUSE;
    file->position.is_private = true;
    file->position.is_held = loan->ticket != 0;
}

static int adopt(const struct opening *o, uint32_t device, int flags)
{
    int fd =
        fd_open(o->handle, o->kind,
                flags & (O_ACCMODE | O_APPEND | O_NONBLOCK | O_SYNC | O_CLOEXEC | O_PATH | O_DIRECT | O_NOATIME), 0);
    struct open_file *file = fd < 0 ? NULL : file_of(fd);
    if (!file)
        return -1;
    file->device = device;
    file->position.is_private = o->kind == FILE_REGULAR && device == FILE_DEVICE_MEMORY;
    if (o->loan && o->loan->is_offered)
        borrow(file, o->loan);
    direct_read_credit(file, o->bytes);
    int error = o->kind == FILE_DIRECTORY && flags & O_CREAT ? EISDIR : 0; /* the server may be old */
    if (o->kind == FILE_SOCKET && !(flags & O_PATH))
        error = ENXIO;
    if (o->kind == FILE_PIPE && flags & O_DIRECT) /* as on Linux, only fcntl can set it */
        error = EINVAL;
    if (!error && flags & O_DIRECT && file_set_direct(file, true))
        error = errno;
    if (flags & (O_CREAT | O_TRUNC) && (flags & O_ACCMODE) != O_RDONLY) /* a reader has no writes to lose */
        (void)file_modified(file);
    file_release(file);
    if (!error)
        return fd;
    close(fd);
    return libc_fail(error);
}

/* A Linux program opens the file anew. But `>/dev/stderr` must not empty a log that is appended to, such as a job's. */
static int open_descriptor(int fd, int flags)
{
    const struct linked_file file = {shoal_fd_handle(fd), fd, fcntl(fd, F_GETFL)};
    struct file_opening o = {.file.flags = open_flags(flags), .close_on_exec = flags & O_CLOEXEC};
    if (!shoal_proc_mount || (fd <= STDERR_FILENO && file.flags & O_APPEND && flags & O_ACCMODE))
        return fcntl(fd, o.close_on_exec ? F_DUPFD_CLOEXEC : F_DUPFD, 0L);
    if (shoal_fd_kind(fd) == FILE_DIRECTORY)
        return openat(fd, ".", flags, 0);
    if (!fd_available())
        return libc_fail(EMFILE);
    if (libc_result(open_linked(&file, NULL, &o)))
        return -1;
    return o.file.handle ? adopt(&o.file, o.device, flags) : o.result;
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
        return open_descriptor(named, flags);
    return flags & O_DIRECTORY ? libc_fail(ENOTDIR) : tty_open(path, flags);
}

/* Blocks. E_FULL means that or a full file system. Opening a directory needs no space. */
static bool is_out_of_open_files(uint32_t device)
{
    struct opening probe = {.flags = OPEN_READ | OPEN_DIRECTORY};
    const err_t err = mount_call(device == FILE_DEVICE_DATA ? MOUNT_DATA : "/", path_send_open, &probe);
    if (!err)
        os_handle_close(probe.handle);
    return err == E_FULL;
}

static uint32_t needs_of_open(int flags)
{
    static const uint32_t access[] = {FILE_IDS_WANT_READ, FILE_IDS_WANT_WRITE,
                                      FILE_IDS_WANT_READ | FILE_IDS_WANT_WRITE};
    if (flags & O_PATH)
        return 0;
    if (is_unnamed(flags))
        return NEEDS_OWNER;
    return NEEDS_OPEN | access[flags & O_ACCMODE] | (flags & O_TRUNC ? FILE_IDS_WANT_WRITE : 0) |
           (flags & O_CREAT ? NEEDS_OWNER : 0) | (flags & O_NOATIME ? FILE_IDS_WANT_OWNERSHIP : 0) |
           (flags & O_EXEC ? FILE_IDS_EXECUTE_SUFFICES : 0);
}

static int open_named(struct path_at path, int flags, mode_t mode)
{
    struct file_opening o = {.file = {.flags = open_flags(flags), .mode = file_maskable_mode(mode)},
                             .close_on_exec = flags & O_CLOEXEC,
                             .may_be_known = !(flags & ~KNOWN_FLAGS),
                             .is_program = flags & O_EXEC,
                             .is_task_output = flags & O_TASK_OUTPUT};
    struct file_loan loan = {0};
    o.file.loan = o.may_be_known && !(flags & O_NONBLOCK) ? &loan : NULL;
    if (!fd_available()) /* before anything is created or truncated */
        return libc_fail(EMFILE);
    const err_t err = path_call(path, needs_of_open(flags), path_open_file, &o);
    if (err == E_FINAL_LINK && flags & O_DIRECTORY)
        return libc_fail(ENOTDIR);
    if (err)
        return err == E_FULL && (!creates(flags) || is_out_of_open_files(o.device)) ? libc_fail(EMFILE)
                                                                                    : libc_result(err);
    if (o.special[0])
        return open_special(o.special, flags);
    if (o.known)
        return fd_open_known(o.known, flags & (O_NONBLOCK | O_CLOEXEC));
    return o.file.handle ? adopt(&o.file, o.device, flags) : o.result;
}

static int open_path(int directory, const char *path, int flags, va_list arguments)
{
    if (!path || !*path)
        return libc_fail(path ? ENOENT : EFAULT);
    if (flags & O_PATH)
        flags &= O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC;
    if ((flags & O_ACCMODE) == O_ACCMODE)
        return libc_fail(EINVAL);
    if (is_unnamed(flags) && (!(flags & O_DIRECTORY) || flags & O_CREAT || !(flags & O_ACCMODE)))
        return libc_fail(EINVAL);
    if (file_descriptor_named(path) >= 0 || tty_is_path(path))
        return open_special(path, flags);
    const mode_t mode = creates(flags) ? va_arg(arguments, mode_t) : 0;
    const bool follow = !(flags & O_NOFOLLOW) && !(flags & O_CREAT && flags & O_EXCL);
    const struct path_at at = {directory, path, follow ? FINAL_TARGET : FINAL_LINK};
    return open_named(at, flags, mode);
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
    if (flags & ~(O_CLOEXEC | O_NONBLOCK | O_DIRECT))
        return libc_fail(EINVAL);
    err_t err = names_pipe(mount_local_names(), DEADLINE_NEVER, &read_end, &write_end);
    if (err)
        return err == E_FULL ? libc_fail(ENFILE) : libc_result(err);
    int reader = fd_open(read_end, FILE_PIPE, O_RDONLY | (flags & ~O_DIRECT), 0);
    int writer = fd_open(write_end, FILE_PIPE, O_WRONLY | (flags & ~O_DIRECT), 0);
    if (reader < 0 || writer < 0) {
        close(reader < 0 ? writer : reader);
        return libc_fail(EMFILE);
    }
    if (flags & O_DIRECT && fcntl(writer, F_SETFL, flags)) {
        const int error = errno;
        close(reader);
        close(writer);
        return libc_fail(error);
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

err_t file_make(int directory, const char *path, struct making name)
{
    return path_call((struct path_at){directory, path, FINAL_NAME}, NEEDS_OWNER, path_send_make, &name);
}

static int create_name(int directory, const char *path, uint32_t kind, uint32_t mode, const char *target)
{
    return libc_result(file_make(directory, path, (struct making){.kind = kind, .mode = mode, .target = target}));
}

int mkdirat(int directory, const char *path, mode_t mode)
{
    return create_name(directory, path, FILE_DIRECTORY, file_maskable_mode(mode), "");
}

int mkdir(const char *path, mode_t mode)
{
    return mkdirat(AT_FDCWD, path, mode);
}

int mknodat(int directory, const char *path, mode_t mode, dev_t device)
{
    if (S_ISFIFO(mode) || S_ISSOCK(mode))
        return create_name(directory, path, S_ISFIFO(mode) ? FILE_PIPE : FILE_SOCKET, file_maskable_mode(mode), "");
    if (S_ISCHR(mode) || S_ISBLK(mode))
        return libc_fail(faccessat(directory, path, F_OK, AT_SYMLINK_NOFOLLOW) ? EPERM : EEXIST);
    if (mode & S_IFMT && !S_ISREG(mode))
        return libc_fail(S_ISDIR(mode) ? EPERM : EINVAL);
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
    return create_name(directory, path, FILE_SYMLINK, 0777, target);
}

int symlink(const char *target, const char *path)
{
    return symlinkat(target, AT_FDCWD, path);
}

/* No message reads an open link, so this goes by its present name. */
__attribute__((noinline)) static err_t read_open_link(int fd, char target[PATH_MAX_BYTES])
{
    struct shown_name name;
    const uint32_t kind = shoal_fd_kind(fd);
    if (kind != FILE_SYMLINK)
        return kind || fd == AT_FDCWD ? E_NO_ENTRY : E_BAD_HANDLE;
    if (file_name(shoal_fd_handle(fd), DEADLINE_NEVER, &name.device, &name.inode, name.path) || !name.path[0])
        return E_NO_ENTRY;
    shoal_name_as_seen(&name);
    return path_call_as_role((struct path_at){AT_FDCWD, name.path, FINAL_LINK}, path_send_readlink, target);
}

ssize_t readlinkat(int directory, const char *restrict path, char *restrict to, size_t room)
{
    char target[PATH_MAX_BYTES];
    const struct path_at at = {directory, path, FINAL_LINK};
    if (!room)
        return libc_fail(EINVAL);
    if (libc_result(path && !*path ? read_open_link(directory, target) : path_call(at, 0, path_send_readlink, target)))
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

int unlinkat(int directory, const char *path, int flags)
{
    if (flags && flags != AT_REMOVEDIR)
        return libc_fail(EINVAL);
    const struct path_at at = {directory, path, FINAL_NAME};
    return libc_result(path_call(at, 0, path_send_remove, &(bool){flags != 0}));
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

int renameat2(int from_directory, const char *from, int to_directory, const char *to, unsigned flags)
{
    _Static_assert(RENAME_NOREPLACE == RENAME_FLAG_NO_REPLACE && RENAME_EXCHANGE == RENAME_FLAG_EXCHANGE, "flags");
    if (flags > RENAME_EXCHANGE)
        return libc_fail(EINVAL);
    const struct path_at source = {from_directory, from, FINAL_NAME}, target = {to_directory, to, FINAL_NAME};
    return libc_result(path_call_pair(source, target, path_send_rename, &flags));
}

int renameat(int from_directory, const char *from, int to_directory, const char *to)
{
    return renameat2(from_directory, from, to_directory, to, 0);
}

int rename(const char *from, const char *to)
{
    return renameat(AT_FDCWD, from, AT_FDCWD, to);
}

static err_t request_link(handle_t server, const struct start *s, void *context)
{
    const struct open_file *file = context;
    return SEND_ORDER(directory_link_file, server, s->ids, TEXT_FIELD(path, s->path), .file = file->handle,
                      .directory = start_handle(server, s));
}

static int link_descriptor(int fd, int directory, const char *path)
{
    struct open_file *file = file_of(fd);
    if (!file)
        return -1;
    const err_t err = path_call((struct path_at){directory, path, FINAL_NAME}, 0, request_link, file);
    file_release(file);
    return libc_result(err == E_BAD_SYSCALL ? E_CROSS_DEVICE : err);
}

int linkat(int from_directory, const char *from, int to_directory, const char *to, int flags)
{
    if (flags & ~(AT_SYMLINK_FOLLOW | AT_EMPTY_PATH))
        return libc_fail(EINVAL);
    const struct path_at target = {to_directory, to, FINAL_NAME};
    if (flags & AT_EMPTY_PATH && from && !*from)
        return link_descriptor(from_directory, to_directory, to);
    flags &= AT_SYMLINK_FOLLOW;
    if (flags && file_descriptor_named(from) >= 0)
        return link_descriptor(file_descriptor_named(from), to_directory, to);
    const struct path_at source = {from_directory, from, flags ? FINAL_TARGET : FINAL_LINK};
    return libc_result(path_call_pair(source, target, path_send_link, NULL));
}

int link(const char *from, const char *to)
{
    return linkat(AT_FDCWD, from, AT_FDCWD, to, 0);
}
