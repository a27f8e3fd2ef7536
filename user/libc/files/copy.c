/* Moving data between two descriptors through a buffer: what Linux's sendfile, copy_file_range and splice do. Input
 * that cannot be written is not consumed, wherever its source allows that. */
#include <fcntl.h>
#include <idl/file.h>
#include <os/memory.h>
#include <poll.h>
#include <shoal/fd.h>
#include <shoal/runtime.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "files.h"

static bool allows(int fd, int access)
{
    const int flags = fcntl(fd, F_GETFL);
    return flags >= 0 && ((flags & O_ACCMODE) == access || (flags & O_ACCMODE) == O_RDWR);
}

static ssize_t put(struct shoal_file_place to, const char *from, size_t bytes)
{
    const ssize_t written = to.offset ? pwrite(to.fd, from, bytes, *to.offset) : write(to.fd, from, bytes);
    if (to.offset && written > 0)
        *to.offset += written;
    return written;
}

ssize_t shoal_copy(struct shoal_file_place from, struct shoal_file_place to, size_t bytes)
{
    if (!allows(from.fd, O_RDONLY) || !allows(to.fd, O_WRONLY))
        return libc_fail(EBADF);
    const off_t start = from.offset ? *from.offset : lseek(from.fd, 0, SEEK_CUR);
    if (start < 0)
        return from.offset || errno == ESPIPE ? libc_fail(EINVAL) : -1;
    const size_t capacity = MIN(bytes, IPC_LENT_MAX);
    char *buffer = malloc(capacity + 1);
    size_t done = 0;
    ssize_t got = 0, written = buffer ? 0 : -1;
    while (written == got && done < bytes &&
           (got = written = pread(from.fd, buffer, MIN(bytes - done, capacity), start + (off_t)done)) > 0) {
        written = put(to, buffer, (size_t)got);
        done += written > 0 ? (size_t)written : 0;
    }
    int error = 0;
    if (written < 0)
        error = errno == ESPIPE ? EINVAL : errno;
    free(buffer);
    if (!done)
        return error ? libc_fail(error) : 0;
    if (from.offset)
        *from.offset = start + (off_t)done;
    else
        lseek(from.fd, start + (off_t)done, SEEK_SET);
    return (ssize_t)done;
}

/* ---- splice and tee ---- */

int shoal_pipe_capacity(int fd, uint32_t wanted)
{
    enum { USUAL_BYTES = 65536 }; /* of a server that cannot tell */
    uint32_t capacity = USUAL_BYTES;
    if (shoal_fd_kind(fd) != FILE_PIPE)
        return libc_fail(EBADF);
    const err_t err = file_capacity(shoal_fd_handle(fd), DEADLINE_NEVER, wanted, &capacity);
    if (err == E_BAD_SYSCALL || err == E_NOT_SUPPORTED)
        return wanted > USUAL_BYTES ? libc_fail(EPERM) : USUAL_BYTES;
    if (err)
        return libc_result(err == E_FULL ? E_NO_MEMORY : err);
    return (int)capacity;
}

/* A pipe's size is what it holds. More than fits could wait for a reader that is the caller itself. */
static size_t pipe_space(int fd)
{
    struct stat status = {0};
    (void)fstat(fd, &status);
    const off_t space = shoal_pipe_capacity(fd, 0) - status.st_size;
    return (size_t)MAX(space, 1);
}

/* Blocks if it may. */
static int await_pipe(int fd, short event, bool may_wait)
{
    const int ready = poll(&(struct pollfd){fd, event, 0}, 1, may_wait && !(fcntl(fd, F_GETFL) & O_NONBLOCK) ? -1 : 0);
    if (ready == 0)
        return libc_fail(EAGAIN);
    return ready > 0 ? 0 : -1;
}

/* Blocks. For input that cannot be given back, when another writer has taken the space that the pipe had. */
static size_t finish_writing(struct shoal_file_place to, const char *from, size_t bytes)
{
    size_t done = 0;
    while (done < bytes) {
        const ssize_t written = put(to, from + done, bytes - done);
        if (written < 0 && errno != EAGAIN && errno != EINTR)
            break;
        if (written < 0)
            (void)poll(&(struct pollfd){to.fd, POLLOUT, 0}, 1, -1);
        else
            done += (size_t)written;
    }
    return done;
}

static ssize_t move_stream(int from, bool from_pipe, struct shoal_file_place to, size_t bytes)
{
    struct os_memory buffer;
    if (os_memory_create(bytes, 0, &buffer))
        return libc_fail(ENOMEM);
    const ssize_t got = read(from, buffer.at, bytes), written = got > 0 ? put(to, buffer.at, (size_t)got) : got;
    const int error = errno;
    size_t done = written > 0 ? (size_t)written : 0;
    const uint32_t rest = got > 0 ? (uint32_t)((size_t)got - done) : 0;
    if (rest && (!from_pipe || file_unread(shoal_fd_handle(from), DEADLINE_NEVER, rest, buffer.handle, done, rest)))
        done += finish_writing(to, (char *)buffer.at + done, rest);
    os_memory_destroy(&buffer);
    return done || written >= 0 ? (ssize_t)done : libc_fail(error);
}

/* A counter or a directory has no bytes to move, and a read of the first would wait. */
static bool has_bytes(int fd)
{
    return shoal_fd_kind(fd) != FILE_COUNTER && shoal_fd_kind(fd) != FILE_DIRECTORY;
}

static bool is_same_file(const struct stat *a, const struct stat *b)
{
    return a->st_dev == b->st_dev && a->st_ino == b->st_ino;
}

ssize_t shoal_splice(struct shoal_file_place from, struct shoal_file_place to, size_t bytes, bool may_wait)
{
    struct stat source, target;
    if (fstat(from.fd, &source) || fstat(to.fd, &target))
        return -1;
    const bool from_pipe = S_ISFIFO(source.st_mode), to_pipe = S_ISFIFO(target.st_mode);
    if (!allows(from.fd, O_RDONLY) || !allows(to.fd, O_WRONLY))
        return libc_fail(EBADF);
    if ((from_pipe && from.offset) || (to_pipe && to.offset))
        return libc_fail(ESPIPE);
    if ((!from_pipe && !to_pipe) || (!to_pipe && (fcntl(to.fd, F_GETFL) & O_APPEND)) ||
        (from.offset && !S_ISREG(source.st_mode)) || (to.offset && S_ISSOCK(target.st_mode)) ||
        is_same_file(&source, &target) || !has_bytes(from.fd) || !has_bytes(to.fd))
        return libc_fail(EINVAL);
    if (!bytes)
        return 0;
    if ((from_pipe && await_pipe(from.fd, POLLIN, may_wait)) || (to_pipe && await_pipe(to.fd, POLLOUT, may_wait)))
        return -1;
    const size_t space = to_pipe ? pipe_space(to.fd) : IPC_LENT_MAX;
    bytes = MIN(bytes, space);
    if (S_ISREG(source.st_mode))
        return shoal_copy(from, to, bytes);
    return move_stream(from.fd, from_pipe, to, MIN(bytes, IPC_LENT_MAX));
}

ssize_t shoal_tee(int from, int to, size_t bytes, bool may_wait)
{
    struct stat source, target;
    struct os_memory buffer;
    uint32_t count = 0;
    if (!allows(from, O_RDONLY) || !allows(to, O_WRONLY) || fstat(from, &source) || fstat(to, &target))
        return libc_fail(EBADF);
    if (!S_ISFIFO(source.st_mode) || !S_ISFIFO(target.st_mode) || is_same_file(&source, &target))
        return libc_fail(EINVAL);
    if (!bytes)
        return 0;
    if (await_pipe(from, POLLIN, may_wait) || await_pipe(to, POLLOUT, may_wait))
        return -1;
    const size_t space = pipe_space(to);
    bytes = MIN(MIN(bytes, space), IPC_LENT_MAX);
    if (os_memory_create(bytes, 0, &buffer))
        return libc_fail(ENOMEM);
    const err_t err = file_peek(shoal_fd_handle(from), DEADLINE_NEVER, buffer.handle, 0, bytes, &count);
    const ssize_t written = err ? libc_fail(EINVAL) : write(to, buffer.at, count);
    const int error = errno;
    os_memory_destroy(&buffer);
    return written < 0 ? libc_fail(error) : written;
}
