/* read and write. Short ones go inline; longer ones through one Memory that the process keeps for that. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <idl/file.h>
#include <limits.h>
#include <os/memory.h>
#include <os/pipe_ring.h>
#include <poll.h>
#include <shoal/file_counts.h>
#include <shoal/files.h>
#include <shoal/runtime_files.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include "direct_read.h"
#include "files/paths/known_paths.h"
#include "net/socket_private.h"
#include "process/process.h"
#include "spare_buffers.h"

static struct os_mutex transfer_lock;
static struct os_memory transfer;

/* The transfer Memory, if nobody else uses it just now; whoever gets false goes inline. */
static bool transfer_take(void)
{
    if (!os_mutex_try(&transfer_lock))
        return false;
    if (transfer.at || os_memory_create(IPC_LENT_MAX, 0, &transfer) == E_OK)
        return true;
    os_mutex_unlock(&transfer_lock);
    return false;
}

static err_t read_bulk(const struct os_memory *memory, struct open_file *file, uint64_t offset, void *to, size_t bytes,
                       uint32_t *count_out)
{
    bytes = bytes < IPC_LENT_MAX ? bytes : IPC_LENT_MAX;
    err_t err = file_read_bulk(file->handle, DEADLINE_NEVER, offset, memory->handle, 0, bytes, count_out);
    if (err == E_OK && *count_out > bytes)
        err = E_BAD_MESSAGE;
    if (err == E_OK)
        memcpy(to, memory->at, *count_out);
    return err;
}

/* The server of a pipe must know how much of a packet the caller can take, also while the transfer Memory is busy. */
static err_t read_some(struct open_file *file, uint64_t offset, void *to, size_t bytes, uint32_t *count_out)
{
    uint32_t inline_bytes = bytes < FILE_READ_DATA_MAX ? (uint32_t)bytes : FILE_READ_DATA_MAX;
    struct os_memory spare;
    err_t err = E_BAD_SYSCALL;
    if (bytes > FILE_READ_DATA_MAX && file->kind != FILE_COUNTER && transfer_take()) {
        err = read_bulk(&transfer, file, offset, to, bytes, count_out);
        os_mutex_unlock(&transfer_lock);
    } else if (bytes >= FILE_READ_DATA_MAX && file->kind == FILE_PIPE && libc_buffer_take(&spare) == E_OK) {
        err = read_bulk(&spare, file, offset, to, bytes < PIPE_ATOMIC_BYTES ? bytes : PIPE_ATOMIC_BYTES, count_out);
        libc_buffer_return(&spare);
    }
    if (err != E_BAD_SYSCALL) /* a small server may have only the inline call */
        return err;
    return file_read(file->handle, DEADLINE_NEVER, offset, inline_bytes, to, inline_bytes, count_out);
}

static err_t write_through(const struct os_memory *memory, struct open_file *file, uint64_t offset, const void *from,
                           size_t bytes, uint32_t *count_out)
{
    memcpy(memory->at, from, bytes);
    err_t err = file_write_bulk(file->handle, DEADLINE_NEVER, offset, memory->handle, 0, bytes, count_out);
    if (err != E_BAD_SYSCALL) /* as in read_some */
        return err;
    return file_write(file->handle, DEADLINE_NEVER, offset, from, FILE_WRITE_DATA_MAX, count_out);
}

/* An append or a short write to a pipe is atomic only as one message. The transfer Memory may stay busy for any time,
 * with a read from a pipe, so such a write then gets a Memory of its own. */
static err_t write_some(struct open_file *file, uint64_t offset, const void *from, size_t bytes, uint32_t *count_out)
{
    struct os_memory own;
    err_t err;
    bytes = bytes < IPC_LENT_MAX ? bytes : IPC_LENT_MAX;
    if (bytes <= FILE_WRITE_DATA_MAX)
        return file_write(file->handle, DEADLINE_NEVER, offset, from, (uint32_t)bytes, count_out);
    if (file->flags & O_DIRECT && file->kind == FILE_PIPE && bytes > PIPE_ATOMIC_BYTES)
        bytes = PIPE_ATOMIC_BYTES;
    if (transfer_take()) {
        err = write_through(&transfer, file, offset, from, bytes, count_out);
        os_mutex_unlock(&transfer_lock);
        return err;
    }
    bool may_append = offset == FILE_OFFSET_OWN && file_kind(file) == FILE_REGULAR;
    bool is_record = file_kind(file) == FILE_PIPE && bytes <= PIPE_ATOMIC_BYTES;
    if ((may_append || is_record) && os_memory_create(bytes, 0, &own) == E_OK) {
        err = write_through(&own, file, offset, from, bytes, count_out);
        os_memory_destroy(&own);
        return err;
    }
    if (is_record || (may_append && file->flags & O_APPEND))
        return E_NO_MEMORY;
    return file_write(file->handle, DEADLINE_NEVER, offset, from, FILE_WRITE_DATA_MAX, count_out);
}

err_t file_move_some(struct open_file *file, uint64_t offset, void *data, size_t bytes, bool writes,
                     uint32_t *count_out)
{
    return writes ? write_some(file, offset, data, bytes, count_out) : read_some(file, offset, data, bytes, count_out);
}

static err_t move_regular(struct open_file *file, uint64_t offset, void *data, size_t bytes, bool writes,
                          uint32_t *count_out)
{
    if (file_is_known(file) && !known_file_read(file->known, offset, data, bytes, count_out))
        return E_OK;
    if (file->loan.is_offered && !writes && offset != FILE_OFFSET_OWN &&
        lent_file_read(file, offset, data, bytes, count_out))
        return E_OK;
    err_t err = known_file_open(file);
    if (err)
        return err;
    err = writes ? E_NOT_SUPPORTED : direct_read(file, offset, data, bytes, count_out);
    if (err == E_NOT_SUPPORTED && !(err = file_move_some(file, offset, data, bytes, writes, count_out)))
        direct_read_credit(file, *count_out);
    return err;
}

/* One read takes all inotify events that fit, but an answer holds only some. A counter's value is shorter than any. */
static void read_more_events(struct open_file *file, char *to, size_t bytes, uint32_t *count)
{
    for (uint32_t part = *count; part > FILE_READ_DATA_MAX / 2; *count += part)
        if (read_some(file, FILE_OFFSET_OWN, to + *count, bytes - *count, &part))
            return;
}

/* One read or write, which waits unless the file is O_NONBLOCK. */
static err_t move_once(struct open_file *file, uint64_t offset, void *data, size_t bytes, bool writes,
                       uint32_t *count_out)
{
    const uint32_t event = writes ? POLL_WRITABLE : POLL_READABLE;
    err_t err = E_OK;
    if (file->epoll)
        return E_INVALID;
    if (file->signals)
        return writes ? E_INVALID : signalfd_read(file, data, bytes, count_out);
    if (file->kind == FILE_COUNTER) { /* its server never waits */
        while ((err = file_move_some(file, offset, data, bytes, writes, count_out)) == E_AGAIN &&
               !(file->flags & O_NONBLOCK))
            if ((err = file_await(file, event)))
                break;
        if (!err && !writes)
            read_more_events(file, data, bytes, count_out);
        return err;
    }
    if (file->kind == FILE_PIPE && (err = pipe_end_move(file, data, bytes, writes, count_out)) != E_INVALID)
        return err;
    if (file->kind == FILE_REGULAR)
        return move_regular(file, offset, data, bytes, writes, count_out);
    err = file->flags & O_NONBLOCK ? file_ready(file, event) : E_OK;
    return err ? err : file_move_some(file, offset, data, bytes, writes, count_out);
}

/* E_ACCESS: not open in that direction. */
static int io_result(err_t err)
{
    return libc_result(err == E_ACCESS ? E_BAD_HANDLE : err);
}

/* The open file if it is a socket, which has its own blocking and errors; otherwise NULL. */
static struct open_file *socket_at(int fd)
{
    struct open_file *file = file_for_reading(fd);
    if (!file || file_kind(file) == FILE_SOCKET)
        return file;
    file_release(file);
    return NULL;
}

/* Takes over the reference to the socket. */
static ssize_t on_socket(ssize_t (*move)(struct open_file *, const struct iovec *, int), struct open_file *socket,
                         void *data, size_t bytes)
{
    ssize_t count = move(socket, &(struct iovec){data, bytes}, 1);
    file_release(socket);
    return count;
}

/* A regular file gives a short count only at its end. */
static err_t read_all(struct open_file *file, uint64_t offset, char *to, size_t bytes, size_t *done)
{
    while (*done < bytes) {
        uint32_t count = 0;
        err_t err = move_once(file, offset == FILE_OFFSET_OWN ? offset : offset + *done, to + *done, bytes - *done,
                              false, &count);
        if (err)
            return *done ? E_OK : err;
        *done += count;
        if (count < FILE_READ_DATA_MAX || (file_kind(file) != FILE_REGULAR && file->kind != FILE_ENDPOINT))
            break;
    }
    return E_OK;
}

static err_t read_rest(struct open_file *file, uint64_t offset, char *to, size_t bytes, size_t *done)
{
    if (offset != FILE_OFFSET_OWN || *done || !libc_position_enter(file))
        return read_all(file, offset, to, bytes, done);
    const err_t err = read_all(file, file->position.value, to, bytes, done);
    libc_position_leave(file, *done);
    return err;
}

/* A file server may hold a call while it works on it, so signals must not cancel I/O on regular files. */
static void shield_regular(const struct open_file *file)
{
    if (file->kind == FILE_REGULAR)
        signal_control_of(os_ipc_buffer())->interrupt = INTERRUPT_NEVER;
}

uint64_t *shoal_data_bytes;

static bool is_in_data(struct open_file *file)
{
    struct file_attributes attributes;
    if (!file->device && handle_attributes(file->handle, DEADLINE_NEVER, &attributes) == E_OK)
        file->device = attributes.device;
    return file->device == FILE_DEVICE_DATA;
}

static void count_data_bytes(struct open_file *file, bool writes, size_t bytes)
{
    if (file->kind == FILE_REGULAR && shoal_data_bytes && bytes && is_in_data(file))
        __atomic_fetch_add(&shoal_data_bytes[writes], bytes, __ATOMIC_RELAXED);
}

/* Only a refusal for a quota, or one for space outside /data, shows that no earlier write is lost. */
void write_error_defer(int fd)
{
    const int error = errno;
    struct open_file *file = file_of(fd);
    if (file) {
        const err_t err = file->write_error;
        if (err == E_FULL)
            file->owes_error = is_in_data(file) || !file->device;
        else
            file->owes_error = err && err != E_QUOTA && err != E_TOO_BIG;
        file_release(file);
    }
    errno = error;
}

/* A signal, a hang-up or an error ends the wait, and the read returns what it has. */
static void read_to_minimum(struct open_file *file, int fd, struct terminal_minimum minimum, char *to, size_t bytes,
                            size_t *done)
{
    for (size_t before = 0; before < *done && *done < minimum.bytes && *done < bytes;) {
        before = *done;
        if (poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, minimum.pause_ms) > 0)
            (void)read_all(file, FILE_OFFSET_OWN, to, bytes, done);
    }
}

static err_t read_once(int fd, uint64_t offset, void *to, size_t bytes, size_t *done)
{
    struct open_file *file = file_for_reading(fd);
    struct terminal_minimum minimum = {0};
    bool complete = false;
    if (!file)
        return E_BAD_HANDLE;
    shield_regular(file);
    err_t err = (file->flags & O_ACCMODE) == O_WRONLY || file->flags & O_PATH ? E_ACCESS : E_OK;
    if (!err && bytes && file->kind == FILE_TERMINAL)
        err = terminal_before_read(file, fd, &minimum);
    if (!err && offset == FILE_OFFSET_OWN && !file->position.is_held)
        err = read_ahead_take(file, to, bytes, done, &complete);
    if (!err && !complete)
        err = read_rest(file, offset, to, bytes, done);
    else if (err == E_TIMED_OUT)
        err = E_OK;
    if (minimum.bytes > 1)
        read_to_minimum(file, fd, minimum, to, bytes, done);
    count_data_bytes(file, false, *done);
    file->read_in_a_row += (uint32_t)*done;
    file_release(file);
    return err;
}

static ssize_t read_at(int fd, uint64_t offset, void *to, size_t bytes)
{
    size_t done = 0;
    err_t err;
    struct open_file *socket = socket_at(fd);
    if (socket && bytes)
        return on_socket(socket_readv, socket, to, bytes);
    if (socket) /* unlike recv, it neither waits nor takes a datagram */
        return socket_finish(socket, 0);
    do {
        blocking_begin();
        err = read_once(fd, offset, to, bytes, &done);
    } while (blocking_end(err));
    return err ? io_result(err) : (ssize_t)done;
}

/* Everything, unless an error comes; what was written before it counts. */
static err_t write_all(struct open_file *file, uint64_t offset, const char *from, size_t bytes, size_t *done)
{
    err_t err = file->lost_input ? E_IO : E_OK;
    if (file->owes_error) {
        file->owes_error = false;
        err = file->write_error;
    }
    while (err == E_OK && *done < bytes) {
        uint32_t count = 0;
        err = move_once(file, offset == FILE_OFFSET_OWN ? offset : offset + *done, (char *)from + *done, bytes - *done,
                        true, &count);
        if (err == E_OK && (count == 0 || count > bytes - *done))
            err = E_IO;
        if (err == E_OK)
            *done += count;
    }
    file->write_error = E_OK;
    if (err && err != E_ACCESS && err != E_INTERRUPTED && file_kind(file) == FILE_REGULAR)
        file->write_error = write_error_returned(err);
    err_t not_durable = *done || err == E_FULL ? file_modified(file) : E_OK; /* the close then reports it again */
    if (not_durable)
        *done = 0;
    return not_durable ? not_durable : err;
}

static err_t write_once(int fd, uint64_t offset, const void *from, size_t bytes, size_t *done)
{
    struct open_file *file = file_of(fd);
    if (!file)
        return E_BAD_HANDLE;
    shield_regular(file);
    const size_t before = *done;
    err_t err = (file->flags & O_ACCMODE) == O_RDONLY ? E_ACCESS : write_all(file, offset, from, bytes, done);
    count_data_bytes(file, true, *done > before ? *done - before : 0);
    file_release(file);
    return err;
}

/* How much of a write RLIMIT_FSIZE allows. */
static size_t within_size_limit(int fd, uint64_t offset, size_t bytes)
{
    struct stat status;
    uint64_t limit = limit_of(RLIMIT_FSIZE);
    if (limit == RLIM_INFINITY || fstat(fd, &status) || !S_ISREG(status.st_mode) || !shoal_fd_allows(fd, W_OK))
        return bytes;
    if (offset == FILE_OFFSET_OWN)
        offset = (uint64_t)(fcntl(fd, F_GETFL) & O_APPEND ? status.st_size : lseek(fd, 0, SEEK_CUR));
    uint64_t left = offset < limit ? limit - offset : 0;
    return bytes < left ? bytes : left;
}

static ssize_t write_at(int fd, uint64_t offset, const void *from, size_t bytes)
{
    size_t done = 0, allowed = within_size_limit(fd, offset, bytes);
    err_t err;
    if (bytes && !allowed) {
        raise(SIGXFSZ);
        return libc_fail(EFBIG);
    }
    struct open_file *socket = socket_at(fd);
    if (socket)
        return on_socket(socket_writev, socket, (void *)from, bytes);
    do {
        blocking_begin();
        err = write_once(fd, offset, from, allowed, &done);
    } while (blocking_end(err));
    if (err == E_PIPE)
        signal_raise_pipe();
    if (done && err)
        write_error_defer(fd);
    return done ? (ssize_t)done : io_result(err);
}

/* These kinds refuse even a transfer of no bytes, which reaches no server. */
__attribute__((noinline)) static int check_empty(int fd, int wanted)
{
    const uint32_t kind = shoal_fd_allows(fd, wanted) ? shoal_fd_kind(fd) : 0;
    if (kind == FILE_DIRECTORY)
        return libc_fail(EISDIR);
    return kind == FILE_COUNTER ? libc_fail(EINVAL) : 0;
}

ssize_t read(int fd, void *to, size_t bytes)
{
    return !bytes && check_empty(fd, R_OK) ? -1 : read_at(fd, FILE_OFFSET_OWN, to, bytes);
}

ssize_t write(int fd, const void *from, size_t bytes)
{
    return !bytes && check_empty(fd, W_OK) ? -1 : write_at(fd, FILE_OFFSET_OWN, from, bytes);
}

/* Returns the file's flags. */
static int check_position(int fd, off_t offset, size_t bytes)
{
    if (offset < 0 || bytes > (size_t)(INT64_MAX - offset))
        return libc_fail(EINVAL);
    struct open_file *file = file_for_reading(fd);
    if (!file)
        return -1;
    if (file->ahead || file->read_in_a_row)
        read_ahead_end(file);
    const uint32_t kind = file_kind(file);
    const int flags = file->flags;
    file_release(file);
    if (flags & O_PATH)
        return libc_fail(EBADF);
    return kind == FILE_PIPE || kind == FILE_SOCKET || kind == FILE_TERMINAL || kind == FILE_COUNTER ? libc_fail(ESPIPE)
                                                                                                     : flags;
}

ssize_t pread(int fd, void *to, size_t bytes, off_t offset)
{
    if (check_position(fd, offset, bytes) < 0)
        return -1;
    return read_at(fd, (uint64_t)offset, to, bytes);
}

/* With O_APPEND, POSIX writes at the offset, and Linux at the end. Each kind of program gets what it expects. */
ssize_t pwrite(int fd, const void *from, size_t bytes, off_t offset)
{
    const int flags = check_position(fd, offset, bytes);
    if (flags < 0)
        return -1;
    const off_t position = flags & O_APPEND && shoal_proc_mount ? lseek(fd, 0, SEEK_CUR) : -1;
    const ssize_t written = write_at(fd, position < 0 ? (uint64_t)offset : FILE_OFFSET_OWN, from, bytes);
    if (position >= 0 && written > 0)
        lseek(fd, position, SEEK_SET);
    return written;
}

/* One buffer for all pieces, so that they travel in a single read or write. */
struct joined {
    char *bytes;
    size_t length;
    char small[PIPE_BUF];
};

static int joined_make(struct joined *joined, const struct iovec *pieces, int count)
{
    joined->length = 0;
    if (count < 0 || count > IOV_MAX)
        return libc_fail(EINVAL);
    for (int i = 0; i < count; joined->length += pieces[i++].iov_len)
        if (pieces[i].iov_len > SSIZE_MAX - joined->length)
            return libc_fail(EINVAL);
    joined->bytes = joined->length <= sizeof joined->small ? joined->small : malloc(joined->length);
    return joined->bytes ? 0 : -1;
}

static void joined_free(struct joined *joined)
{
    if (joined->bytes != joined->small)
        free(joined->bytes);
}

static ssize_t read_pieces(int fd, uint64_t offset, const struct iovec *pieces, int count)
{
    struct joined joined;
    if (joined_make(&joined, pieces, count))
        return -1;
    ssize_t got = read_at(fd, offset, joined.bytes, joined.length);
    for (size_t at = 0; (ssize_t)at < got; at += pieces++->iov_len)
        memcpy(pieces->iov_base, joined.bytes + at,
               pieces->iov_len < (size_t)got - at ? pieces->iov_len : (size_t)got - at);
    joined_free(&joined);
    return got;
}

static ssize_t write_pieces(int fd, uint64_t offset, const struct iovec *pieces, int count)
{
    struct joined joined;
    if (joined_make(&joined, pieces, count))
        return -1;
    for (size_t at = 0; at < joined.length; at += pieces++->iov_len)
        memcpy(joined.bytes + at, pieces->iov_base, pieces->iov_len);
    ssize_t put = offset == FILE_OFFSET_OWN ? write_at(fd, offset, joined.bytes, joined.length)
                                            : pwrite(fd, joined.bytes, joined.length, (off_t)offset);
    joined_free(&joined);
    return put;
}

ssize_t readv(int fd, const struct iovec *pieces, int count)
{
    return read_pieces(fd, FILE_OFFSET_OWN, pieces, count);
}
ssize_t writev(int fd, const struct iovec *pieces, int count)
{
    return write_pieces(fd, FILE_OFFSET_OWN, pieces, count);
}

ssize_t preadv(int fd, const struct iovec *pieces, int count, off_t offset)
{
    return check_position(fd, offset, 0) < 0 ? -1 : read_pieces(fd, (uint64_t)offset, pieces, count);
}

ssize_t pwritev(int fd, const struct iovec *pieces, int count, off_t offset)
{
    return offset < 0 ? libc_fail(EINVAL) : write_pieces(fd, (uint64_t)offset, pieces, count);
}

/* No server reports holes, so all of a file is data. */
__attribute__((noinline)) static off_t seek_data_or_hole(int fd, off_t offset, int whence)
{
    struct stat status;
    if (!shoal_fd_allows(fd, F_OK) || fstat(fd, &status))
        return -1;
    if (whence != SEEK_DATA && whence != SEEK_HOLE)
        return libc_fail(EINVAL);
    if (S_ISREG(status.st_mode) && (offset < 0 || offset >= status.st_size))
        return libc_fail(ENXIO);
    return lseek(fd, whence == SEEK_HOLE ? status.st_size : offset, SEEK_SET);
}

static bool seek_here(int fd, off_t offset, int whence, uint64_t *position_out)
{
    struct open_file *file = file_for_reading(fd);
    if (!file)
        return false;
    const bool is_done = !(file->flags & O_PATH) && libc_position_seek(file, offset, whence, position_out);
    file_release(file);
    return is_done;
}

off_t lseek(int fd, off_t offset, int whence)
{
    uint64_t position = 0;
    if ((unsigned)whence > SEEK_END)
        return seek_data_or_hole(fd, offset, whence);
    if (seek_here(fd, offset, whence, &position))
        return (off_t)position;
    struct open_file *file = file_for_io(fd);
    if (!file)
        return -1;
    err_t err = file->lost_input ? E_IO : file_seek(file->handle, DEADLINE_NEVER, offset, (uint32_t)whence, &position);
    file_release(file);
    if (err == E_PIPE || err == E_NOT_SUPPORTED || err == E_BAD_SYSCALL) {
        errno = ESPIPE;
        return -1;
    }
    return libc_result(err) ? -1 : (off_t)position;
}
