/* Moving data between two descriptors through a buffer: sendfile, copy_file_range, splice and its kin. Input
 * that cannot be written is not consumed, wherever its source allows that. */
#define _GNU_SOURCE
#include <abi/directory.h>
#include <fcntl.h>
#include <idl/file.h>
#include <limits.h>
#include <os/memory.h>
#include <os/pipe_ring.h>
#include <poll.h>
#include <shoal/fd.h>
#include <shoal/files.h>
#include <shoal/runtime_files.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include "files/files.h"

#define COPY_BYTES_MAX 0x7ffff000u /* of one call, as on Linux */
#define SPLICE_FLAGS   (SPLICE_F_MOVE | SPLICE_F_NONBLOCK | SPLICE_F_MORE | SPLICE_F_GIFT) /* all but one are hints */

struct place {
    int fd;
    off_t *offset; /* is advanced; NULL: the file's own position */
};

static bool can_move(int from, int to)
{
    return shoal_fd_allows(from, R_OK) && shoal_fd_allows(to, W_OK);
}

static off_t position_of(struct place place)
{
    return place.offset ? *place.offset : lseek(place.fd, 0, SEEK_CUR);
}

static ssize_t put(struct place to, const char *from, size_t bytes)
{
    const ssize_t written = to.offset ? pwrite(to.fd, from, bytes, *to.offset) : write(to.fd, from, bytes);
    if (to.offset && written > 0)
        *to.offset += written;
    return written;
}

static ssize_t copy(struct place from, struct place to, size_t bytes)
{
    const off_t start = position_of(from);
    if (start < 0)
        return from.offset || errno == ESPIPE ? libc_fail(EINVAL) : -1;
    const size_t capacity = MIN(bytes, IPC_LENT_MAX);
    char *buffer = malloc(capacity + 1);
    size_t done = 0;
    ssize_t got = 0, written = buffer ? 0 : -1;
    while (written == got && done < bytes) {
        got = written = pread(from.fd, buffer, MIN(bytes - done, capacity), start + (off_t)done);
        if (got <= 0)
            break;
        written = put(to, buffer, (size_t)got);
        if (written < 0 && done)
            write_error_defer(to.fd);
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

/* A counter or a directory has no bytes to move, and a read of the first would wait. */
static bool has_bytes(int fd)
{
    return shoal_fd_kind(fd) != FILE_COUNTER && shoal_fd_kind(fd) != FILE_DIRECTORY;
}

static bool is_same_file(const struct stat *a, const struct stat *b)
{
    return a->st_dev == b->st_dev && a->st_ino == b->st_ino;
}

ssize_t sendfile(int to, int from, off_t *offset, size_t bytes)
{
    if (!can_move(from, to))
        return libc_fail(EBADF);
    const uint32_t source = shoal_fd_kind(from), target = shoal_fd_kind(to);
    if (offset && (source == FILE_PIPE || source == FILE_SOCKET))
        return libc_fail(ESPIPE);
    if ((ssize_t)bytes < 0 || source == FILE_DIRECTORY || source == FILE_COUNTER || target == FILE_COUNTER ||
        (target == FILE_REGULAR && fcntl(to, F_GETFL) & O_APPEND))
        return libc_fail(EINVAL);
    return copy((struct place){from, offset}, (struct place){to, NULL}, MIN(bytes, COPY_BYTES_MAX));
}

ssize_t copy_file_range(int from, off_t *from_offset, int to, off_t *to_offset, size_t bytes, unsigned flags)
{
    enum { BYTES_MAX = 16 << 20 }; /* a Linux program's signal handlers wait for the call */
    const struct place in = {from, from_offset}, out = {to, to_offset};
    struct stat source, target;
    if (!shoal_fd_allows(from, F_OK) || !shoal_fd_allows(to, F_OK) || fstat(from, &source) || fstat(to, &target))
        return -1;
    if (flags || !S_ISREG(source.st_mode) || !S_ISREG(target.st_mode))
        return libc_fail(S_ISDIR(source.st_mode) || S_ISDIR(target.st_mode) ? EISDIR : EINVAL);
    if (!can_move(from, to) || fcntl(to, F_GETFL) & O_APPEND)
        return libc_fail(EBADF);
    const uint64_t in_at = (uint64_t)position_of(in), out_at = (uint64_t)position_of(out);
    if (bytes > UINT64_MAX - MAX(in_at, out_at))
        return libc_fail(EOVERFLOW);
    if (out_at == INT64_MAX)
        return libc_fail(EFBIG);
    if (is_same_file(&source, &target)) {
        bytes = MIN(bytes, MAX((uint64_t)source.st_size, in_at) - in_at);
        if (in_at < out_at + bytes && out_at < in_at + bytes)
            return libc_fail(EINVAL);
    }
    return copy(in, out, MIN(bytes, BYTES_MAX));
}

/* ---- splice and tee ---- */

static bool may_hold_packets(int pipe)
{
    uint32_t flags = 0;
    return !file_flags(shoal_fd_handle(pipe), DEADLINE_NEVER, 0, 0, &flags) && flags & OPEN_DIRECT;
}

/* A pipe's size is what it holds. More than fits could wait for a reader that is the caller itself. */
static size_t pipe_space(int fd)
{
    struct stat status = {0};
    if (fcntl(fd, F_GETFL) & O_DIRECT) /* a writable pipe may have space for only one packet */
        return PIPE_ATOMIC_BYTES;
    (void)fstat(fd, &status);
    const off_t space = fcntl(fd, F_GETPIPE_SZ) - status.st_size;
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
static size_t finish_writing(struct place to, const char *from, size_t bytes)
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

/* It reads a packet whole and gives the rest back, because a short read would discard that. */
static ssize_t move_stream(int from, bool from_pipe, struct place to, size_t bytes)
{
    struct os_memory buffer;
    const size_t asked = from_pipe && bytes < PIPE_ATOMIC_BYTES && may_hold_packets(from) ? PIPE_ATOMIC_BYTES : bytes;
    if (os_memory_create(asked, 0, &buffer))
        return libc_fail(ENOMEM);
    const ssize_t got = read(from, buffer.at, asked);
    const ssize_t written = got > 0 ? put(to, buffer.at, MIN((size_t)got, bytes)) : got;
    const int error = errno;
    size_t done = written > 0 ? (size_t)written : 0;
    const uint32_t rest = got > 0 ? (uint32_t)((size_t)got - done) : 0;
    if (rest && (!from_pipe || file_unread(shoal_fd_handle(from), DEADLINE_NEVER, rest, buffer.handle, done, rest))) {
        if (written < 0)
            write_error_defer(to.fd); /* finish_writing must not write on after a loss */
        done += finish_writing(to, (char *)buffer.at + done, rest);
    }
    if (done && done < (size_t)got)
        write_error_defer(to.fd);
    os_memory_destroy(&buffer);
    return done || written >= 0 ? (ssize_t)done : libc_fail(error);
}

ssize_t splice(int from_fd, off_t *from_offset, int to_fd, off_t *to_offset, size_t bytes, unsigned flags)
{
    const struct place from = {from_fd, from_offset}, to = {to_fd, to_offset};
    const bool may_wait = !(flags & SPLICE_F_NONBLOCK);
    struct stat source, target;
    if (flags & ~SPLICE_FLAGS)
        return libc_fail(EINVAL);
    if (fstat(from.fd, &source) || fstat(to.fd, &target))
        return -1;
    const bool from_pipe = S_ISFIFO(source.st_mode), to_pipe = S_ISFIFO(target.st_mode);
    if (!can_move(from.fd, to.fd))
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
        return copy(from, to, bytes);
    return move_stream(from.fd, from_pipe, to, MIN(bytes, IPC_LENT_MAX));
}

ssize_t tee(int from, int to, size_t bytes, unsigned flags)
{
    const bool may_wait = !(flags & SPLICE_F_NONBLOCK);
    struct stat source, target;
    struct os_memory buffer;
    uint32_t count = 0;
    if (!can_move(from, to) || fstat(from, &source) || fstat(to, &target))
        return libc_fail(EBADF);
    if (flags & ~SPLICE_FLAGS || !S_ISFIFO(source.st_mode) || !S_ISFIFO(target.st_mode) ||
        is_same_file(&source, &target))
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

ssize_t vmsplice(int fd, const struct iovec *pieces, size_t count, unsigned flags)
{
    const bool writes = shoal_fd_allows(fd, W_OK);
    size_t whole = 0;
    if (flags & ~SPLICE_FLAGS || count > IOV_MAX)
        return libc_fail(EINVAL);
    if (!shoal_fd_allows(fd, F_OK) || shoal_fd_kind(fd) != FILE_PIPE)
        return libc_fail(EBADF);
    for (; count && !pieces->iov_len; count--)
        pieces++;
    if (!count)
        return 0;
    if (await_pipe(fd, writes ? POLLOUT : POLLIN, !(flags & SPLICE_F_NONBLOCK)))
        return -1;
    if (!writes)
        return readv(fd, pieces, (int)count);
    size_t space = pipe_space(fd);
    while (whole < count && pieces[whole].iov_len <= space)
        space -= pieces[whole++].iov_len;
    if (whole)
        return writev(fd, pieces, (int)whole);
    return write(fd, pieces->iov_base, space);
}
