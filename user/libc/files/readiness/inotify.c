/* inotify: a queue in the names server of this node. A watch is added through the server of its path. */
#include <fcntl.h>
#include <idl/inotify.h>
#include <idl/inotify_codec.h>
#include <os/syscall.h>
#include <sys/inotify.h>
#include <unistd.h>

#include "files/paths/request_ids.h"

#define KNOWN_BITS                                                                                                     \
    (IN_ALL_EVENTS | IN_UNMOUNT | IN_Q_OVERFLOW | IN_IGNORED | IN_ISDIR | IN_ONLYDIR | IN_DONT_FOLLOW |                \
     IN_EXCL_UNLINK | IN_MASK_CREATE | IN_MASK_ADD | IN_ONESHOT)

struct watching {
    handle_t queue;
    uint32_t mask, watch;
};

/* During an upgrade, a movable task goes without inotify as before, so that it stays movable. */
int inotify_init1(int flags)
{
    handle_t queue;
    if (flags & ~(IN_NONBLOCK | IN_CLOEXEC))
        return libc_fail(EINVAL);
    const err_t err = inotify_create(mount_local_names(), DEADLINE_NEVER, NULL, &queue);
    if (err) {
        if (err == E_FULL)
            return libc_fail(ENFILE);
        return libc_result(err);
    }
    return fd_open(queue, FILE_COUNTER, O_RDONLY | flags, 0);
}

int inotify_init(void)
{
    return inotify_init1(0);
}

static err_t request_watch(handle_t server, const struct start *s, void *context)
{
    struct watching *w = context;
    struct inotify_watch_at_out out;
    const err_t err = SEND_REQUEST(inotify_watch_at, server, s->ids, &out, .mask = w->mask, .follow = s->follow,
                                   TEXT_FIELD(path, s->path), .directory = start_handle(server, s), .queue = w->queue);
    if (!err)
        w->watch = out.watch;
    return err == E_BAD_SYSCALL ? E_NOT_SUPPORTED : err;
}

/* The files of another node's name space cannot be watched. ENOSPC is what makes programs poll instead. */
int inotify_add_watch(int fd, const char *path, uint32_t mask)
{
    if (!mask || mask & ~KNOWN_BITS || (mask & IN_MASK_ADD && mask & IN_MASK_CREATE))
        return libc_fail(EINVAL);
    struct open_file *file = file_for_io(fd);
    if (!file)
        return -1;
    struct watching w = {.queue = file->handle, .mask = mask};
    const struct path_at at = {AT_FDCWD, path, mask & IN_DONT_FOLLOW ? FINAL_LINK : FINAL_TARGET};
    err_t err = E_INVALID;
    if (file_kind(file) == FILE_COUNTER)
        err = path_call(at, FILE_IDS_WANT_READ, request_watch, &w);
    file_release(file);
    if (err)
        return libc_result(err == E_NOT_SUPPORTED ? E_FULL : err);
    return (int)w.watch;
}

int inotify_rm_watch(int fd, int watch)
{
    struct open_file *file = file_for_io(fd);
    if (!file)
        return -1;
    err_t err = E_INVALID;
    if (file_kind(file) == FILE_COUNTER)
        err = inotify_remove(file->handle, DEADLINE_NEVER, (uint32_t)watch);
    file_release(file);
    return libc_result(err == E_BAD_SYSCALL ? E_INVALID : err);
}
