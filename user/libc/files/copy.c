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

static ssize_t put(struct shoal_file_place to, const char *from, size_t bytes)
{
    const ssize_t written = to.offset ? pwrite(to.fd, from, bytes, *to.offset) : write(to.fd, from, bytes);
    if (to.offset && written > 0)
        *to.offset += written;
    return written;
}

ssize_t shoal_copy(struct shoal_file_place from, struct shoal_file_place to, size_t bytes)
{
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
    const int error = written >= 0 ? 0 : errno == ESPIPE ? EINVAL : errno;
    free(buffer);
    if (!done)
        return error ? libc_fail(error) : 0;
    if (from.offset)
        *from.offset = start + (off_t)done;
    else
        lseek(from.fd, start + (off_t)done, SEEK_SET);
    return (ssize_t)done;
}

/* ---- splice ---- */

/* Blocks if it may. */
static int await_pipe(int fd, short event, bool may_wait)
{
    const int ready = poll(&(struct pollfd){fd, event, 0}, 1, may_wait && !(fcntl(fd, F_GETFL) & O_NONBLOCK) ? -1 : 0);
    return ready > 0 ? 0 : ready == 0 ? libc_fail(EAGAIN) : -1;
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

ssize_t shoal_splice(struct shoal_file_place from, struct shoal_file_place to, size_t bytes, bool may_wait)
{
    struct stat source, target;
    if (fstat(from.fd, &source) || fstat(to.fd, &target))
        return -1;
    const bool from_pipe = S_ISFIFO(source.st_mode), to_pipe = S_ISFIFO(target.st_mode);
    const int to_flags = fcntl(to.fd, F_GETFL);
    if ((fcntl(from.fd, F_GETFL) & O_ACCMODE) == O_WRONLY || (to_flags & O_ACCMODE) == O_RDONLY)
        return libc_fail(EBADF);
    if ((from_pipe && from.offset) || (to_pipe && to.offset))
        return libc_fail(ESPIPE);
    if ((!from_pipe && !to_pipe) || (!to_pipe && (to_flags & O_APPEND)) || (from.offset && !S_ISREG(source.st_mode)) ||
        (source.st_dev == target.st_dev && source.st_ino == target.st_ino))
        return libc_fail(EINVAL);
    if (!bytes)
        return 0;
    if ((from_pipe && await_pipe(from.fd, POLLIN, may_wait)) ||
        (to_pipe && (await_pipe(to.fd, POLLOUT, may_wait) || fstat(to.fd, &target))))
        return -1;
    /* A pipe's size is what it holds. More than fits could wait for a reader that is the caller itself. */
    const off_t space = SHOAL_PIPE_BYTES - (to_pipe ? target.st_size : 0);
    bytes = MIN(bytes, (size_t)MAX(space, 1));
    return S_ISREG(source.st_mode) ? shoal_copy(from, to, bytes) : move_stream(from.fd, from_pipe, to, bytes);
}
