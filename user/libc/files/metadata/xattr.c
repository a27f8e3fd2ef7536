/* Extended attributes. Names outside XATTR_PREFIX fail here without a call, because `ls -l`, `cp` and `tar` ask for
 * such names for every file. Those of ACLs go only to NFS mounts. */
#include <abi/directory.h>
#include <abi/xattr.h>
#include <base/try.h>
#include <fcntl.h>
#include <idl/directory.h>
#include <idl/directory_codec.h>
#include <idl/file.h>
#include <os/syscall.h>
#include <shoal/runtime_files.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "files/paths/net.h"
#include "files/paths/request_ids.h"

#define LINUX_VALUE_MAX 65536u

struct target {
    int fd;
    const char *path;
    enum final_link final; /* FINAL_NAME: it is the descriptor */
};

#define OF_PATH(path) ((struct target){-1, path, FINAL_TARGET})
#define OF_LINK(path) ((struct target){-1, path, FINAL_LINK})
#define OF_FILE(fd)   ((struct target){fd, NULL, FINAL_NAME})

struct exchange {
    enum xattr_action action;
    bool is_acl;
    uint32_t argument_bytes, answer_bytes;
    char argument[XATTR_SET_MAX], answer[XATTR_SET_MAX];
};

static err_t send_to_handle(handle_t file, struct exchange *x)
{
    return file_xattr(file, DEADLINE_NEVER, x->action, x->argument, x->argument_bytes, x->answer, sizeof x->answer,
                      &x->answer_bytes);
}

static uint32_t needs_of(const struct exchange *x)
{
    if (x->action == XATTR_ACTION_LIST || x->is_acl)
        return 0;
    return x->action == XATTR_ACTION_GET ? FILE_IDS_WANT_READ : FILE_IDS_WANT_WRITE;
}

static err_t send_to_descriptor(int fd, struct exchange *x)
{
    struct open_file *file = file_of(fd);
    if (!file)
        return E_BAD_HANDLE;
    err_t err = E_NOT_SUPPORTED;
    if (!x->is_acl || (file->device ? file_device_is_net(file->device) : mount_of(file->handle) >= NET_FIRST))
        err = send_to_handle(file->handle, x);
    file_release(file);
    return err;
}

static err_t read_at_path(handle_t server, const struct start *s, struct exchange *x)
{
    struct directory_xattr_at_out out;
    static_assert(DIRECTORY_XATTR_AT_ANSWER_MAX <= sizeof x->answer, "any answer fits");
    const err_t err = SEND_REQUEST(directory_xattr_at, server, s->ids, &out, .action = x->action, .follow = s->follow,
                                   .argument = (const void *)x->argument, .argument_length = x->argument_bytes,
                                   TEXT_FIELD(path, s->path), .directory = start_handle(server, s));
    if (!err)
        stub_take_bytes(x->answer, &x->answer_bytes, out.answer, out.answer_length);
    return err;
}

/* The path may lead on to a mount through a link. A program has nearly always looked at the file before. */
static err_t refuse_acl(handle_t server, const struct start *s)
{
    if (net_is_used() && s->mount != PROC && s->mount != OPEN_FILE)
        TRY(path_send_attributes(server, s, &(struct file_attributes){0}));
    return E_NOT_SUPPORTED;
}

/* A path and a value do not fit in one message, so a change opens the file. */
static err_t send_to_path(handle_t server, const struct start *s, void *context)
{
    struct exchange *x = context;
    struct opening o = {.flags = OPEN_NAME_ONLY};
    if (x->is_acl && s->mount < NET_FIRST)
        return refuse_acl(server, s);
    if (x->action < XATTR_ACTION_SET)
        return read_at_path(server, s, x);
    err_t err = path_send_open(server, s, &o);
    if (err)
        return err;
    err = send_to_handle(o.handle, x);
    os_handle_close(o.handle);
    return err;
}

static int call(struct target t, struct exchange *x)
{
    int fd = t.final == FINAL_NAME ? t.fd : file_descriptor_named(t.path);
    const struct path_at at = {AT_FDCWD, t.path, t.final};
    if (t.final == FINAL_NAME && !shoal_fd_allows(fd, F_OK))
        return libc_fail(EBADF);
    if (t.final == FINAL_NAME && needs_of(x) && descriptor_check(fd, needs_of(x))) /* a value leaves no room for ids */
        return libc_fail(EACCES);
    if (t.path && tty_is_path(t.path))
        return libc_fail(ENOTSUP);
    err_t err;
    if (t.final == FINAL_NAME || fd >= 0)
        err = send_to_descriptor(fd, x);
    else
        err = path_call(at, needs_of(x), send_to_path, x);
    if (err == E_NOT_SUPPORTED && t.final == FINAL_TARGET && (!x->is_acl || net_is_used())) {
        fd = shoal_path_descriptor(AT_FDCWD, t.path);
        if (fd >= 0)
            err = send_to_descriptor(fd, x);
    }
    if (err == E_NOT_FOUND)
        return libc_fail(ENODATA);
    return libc_result(err == E_BAD_SYSCALL ? E_NOT_SUPPORTED : err);
}

static int begin_with_name(struct exchange *x, enum xattr_action action, const char *name)
{
    if (!name)
        return libc_fail(EFAULT);
    x->is_acl = xattr_is_acl(name);
    if (*name && !x->is_acl && strncmp(name, XATTR_PREFIX, sizeof XATTR_PREFIX - 1) != 0)
        return libc_fail(ENOTSUP);
    const size_t length = strlcpy(x->argument, name, XATTR_NAME_BYTES);
    x->action = action;
    x->argument_bytes = (uint32_t)length + 1;
    return length && length < XATTR_NAME_BYTES ? 0 : libc_fail(ERANGE);
}

/* A size of 0 asks for the length. */
static ssize_t fetch(struct target t, struct exchange *x, void *to, size_t size)
{
    if (call(t, x))
        return -1;
    if (size && size < x->answer_bytes)
        return libc_fail(ERANGE);
    if (size)
        memcpy(to, x->answer, x->answer_bytes);
    return x->answer_bytes;
}

static ssize_t get(struct target t, const char *name, void *value, size_t size)
{
    struct exchange x;
    return begin_with_name(&x, XATTR_ACTION_GET, name) ? -1 : fetch(t, &x, value, size);
}

static ssize_t list_names(struct target t, char *list, size_t size)
{
    struct exchange x;
    x.action = XATTR_ACTION_LIST;
    x.is_acl = false;
    x.argument_bytes = x.answer_bytes = 0;
    return fetch(t, &x, list, size);
}

static int set(struct target t, const char *name, const void *value, size_t size, int flags)
{
    static const enum xattr_action actions[] = {XATTR_ACTION_SET, [XATTR_CREATE] = XATTR_ACTION_CREATE,
                                                [XATTR_REPLACE] = XATTR_ACTION_REPLACE};
    struct exchange x;
    if (flags < 0 || flags > XATTR_REPLACE)
        return libc_fail(EINVAL);
    if (begin_with_name(&x, actions[flags], name))
        return -1;
    if (size > sizeof x.argument - x.argument_bytes)
        return libc_fail(size > LINUX_VALUE_MAX ? E2BIG : ENOSPC);
    if (size)
        memcpy(x.argument + x.argument_bytes, value, size);
    x.argument_bytes += (uint32_t)size;
    return call(t, &x);
}

static int remove_name(struct target t, const char *name)
{
    struct exchange x;
    return begin_with_name(&x, XATTR_ACTION_REMOVE, name) ? -1 : call(t, &x);
}

ssize_t getxattr(const char *path, const char *name, void *value, size_t size)
{
    return get(OF_PATH(path), name, value, size);
}

ssize_t lgetxattr(const char *path, const char *name, void *value, size_t size)
{
    return get(OF_LINK(path), name, value, size);
}

ssize_t fgetxattr(int fd, const char *name, void *value, size_t size)
{
    return get(OF_FILE(fd), name, value, size);
}

ssize_t listxattr(const char *path, char *list, size_t size)
{
    return list_names(OF_PATH(path), list, size);
}

ssize_t llistxattr(const char *path, char *list, size_t size)
{
    return list_names(OF_LINK(path), list, size);
}

ssize_t flistxattr(int fd, char *list, size_t size)
{
    return list_names(OF_FILE(fd), list, size);
}

int setxattr(const char *path, const char *name, const void *value, size_t size, int flags)
{
    return set(OF_PATH(path), name, value, size, flags);
}

int lsetxattr(const char *path, const char *name, const void *value, size_t size, int flags)
{
    return set(OF_LINK(path), name, value, size, flags);
}

int fsetxattr(int fd, const char *name, const void *value, size_t size, int flags)
{
    return set(OF_FILE(fd), name, value, size, flags);
}

int removexattr(const char *path, const char *name)
{
    return remove_name(OF_PATH(path), name);
}

int lremovexattr(const char *path, const char *name)
{
    return remove_name(OF_LINK(path), name);
}

int fremovexattr(int fd, const char *name)
{
    return remove_name(OF_FILE(fd), name);
}
