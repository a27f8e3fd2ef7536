/* Reading, writing, seeking and syncing. */
#include <abi/file.h>
#include <base/try.h>
#include <fcntl.h>
#include <shoal/files.h>
#include <sys/param.h>
#include <sys/uio.h>
#include <unistd.h>

#include "../proc/io_counts.h"
#include "files.h"

#define TRANSFER_BYTES_MAX 0x7ffff000u /* of one call, as on Linux */

static size_t limited(size_t bytes)
{
    if ((ssize_t)bytes < 0)
        call_fail(EINVAL);
    return MIN(bytes, TRANSFER_BYTES_MAX);
}

static void require(int fd, int wanted)
{
    const struct note *note = note_of(fd);
    if (!shoal_fd_allows(fd, wanted) && !(note && note->proc_access))
        call_fail(EBADF);
}

/* A read of a regular file needs only as much of its buffer as it fills. `offset` -1: the file's position. */
__attribute__((noinline)) static size_t bytes_to_end(int fd, void *to, size_t bytes, off_t offset)
{
    struct stat status;
    require(fd, R_OK);
    if (fstat(fd, &status) || !S_ISREG(status.st_mode))
        call_fail(shoal_fd_kind(fd) == FILE_DIRECTORY ? EISDIR : EFAULT);
    const off_t left = status.st_size - (offset < 0 ? lseek(fd, 0, SEEK_CUR) : offset);
    bytes = MIN(bytes, (size_t)MAX(left, 0));
    writable(to, bytes);
    return bytes;
}

static size_t to_read(int fd, void *to, size_t bytes, off_t offset)
{
    if (can_write(to, limited(bytes)))
        return limited(bytes);
    return bytes_to_end(fd, to, bytes, offset);
}

static size_t to_write(int fd, const void *from, size_t bytes)
{
    if (can_read(from, limited(bytes)))
        return limited(bytes);
    require(fd, W_OK);
    call_fail(EFAULT);
}

LINUX_CALL(read, int fd, void *to, size_t bytes)
{
    const long count = counted(false, result(read(fd, to, to_read(fd, to, bytes, -1))));
    if (count)
        return signalfd_translate(fd, to, count);
    return proc_read_at_end(fd, &(struct iovec){to, bytes}, 1, -1);
}

LINUX_CALL(write, int fd, const void *from, size_t bytes)
{
    const long written = counted(true, result(write(fd, from, to_write(fd, from, bytes))));
    return written == -EBADF ? proc_write(fd, &(struct iovec){(void *)from, limited(bytes)}, 1, -1) : written;
}

LINUX_CALL(pread64, int fd, void *to, size_t bytes, off_t offset)
{
    const struct note *note = offset ? NULL : note_of(fd);
    if (note && note->kind == NOTE_PROC_FILE)
        TRY(proc_refresh(fd, note));
    const long count = counted(false, result(pread(fd, to, to_read(fd, to, bytes, offset), offset)));
    return count ? count : proc_read_at_end(fd, &(struct iovec){to, bytes}, 1, offset);
}

LINUX_CALL(pwrite64, int fd, const void *from, size_t bytes, off_t offset)
{
    const long written = counted(true, result(pwrite(fd, from, to_write(fd, from, bytes), offset)));
    return written == -EBADF ? proc_write(fd, &(struct iovec){(void *)from, limited(bytes)}, 1, offset) : written;
}

LINUX_CALL(readv, int fd, const struct iovec *pieces, int count)
{
    if (!can_read(pieces, sizeof *pieces))
        require(fd, R_OK);
    guest_pieces(pieces, count, true);
    if (count && shoal_is_signalfd(fd))
        return linux_read(fd, pieces->iov_base, pieces->iov_len);
    const long bytes = counted(false, result(readv(fd, pieces, count)));
    return bytes ? bytes : proc_read_at_end(fd, pieces, count, -1);
}

LINUX_CALL(writev, int fd, const struct iovec *pieces, int count)
{
    if (!can_read(pieces, sizeof *pieces))
        require(fd, W_OK);
    const long written = counted(true, result(writev(fd, guest_pieces(pieces, count, false), count)));
    return written == -EBADF ? proc_write(fd, pieces, count, -1) : written;
}

LINUX_CALL(preadv, int fd, const struct iovec *pieces, int count, off_t offset)
{
    const long bytes = counted(false, result(preadv(fd, guest_pieces(pieces, count, true), count, offset)));
    return bytes ? bytes : proc_read_at_end(fd, pieces, count, offset);
}

LINUX_CALL(pwritev, int fd, const struct iovec *pieces, int count, off_t offset)
{
    const long written = counted(true, result(pwritev(fd, guest_pieces(pieces, count, false), count, offset)));
    return written == -EBADF ? proc_write(fd, pieces, count, offset) : written;
}

static long flags_result(ssize_t moved, int flags)
{
    if (moved < 0 && errno == EOPNOTSUPP)
        return unsupported(EOPNOTSUPP, "flags", (unsigned)flags);
    return result(moved);
}

LINUX_CALL(preadv2, int fd, const struct iovec *pieces, int count, off_t offset, long unused, int flags)
{
    if (offset == -1 && !flags)
        return linux_readv(fd, pieces, count);
    const long bytes =
        counted(false, flags_result(preadv2(fd, guest_pieces(pieces, count, true), count, offset, flags), flags));
    return bytes ? bytes : proc_read_at_end(fd, pieces, count, offset);
}

LINUX_CALL(pwritev2, int fd, const struct iovec *pieces, int count, off_t offset, long unused, int flags)
{
    const long written =
        counted(true, flags_result(pwritev2(fd, guest_pieces(pieces, count, false), count, offset, flags), flags));
    return written == -EBADF ? proc_write(fd, pieces, count, offset) : written;
}

LINUX_CALL(sendfile, int to, int from, off_t *offset, size_t bytes)
{
    return counted(false, counted(true, result(sendfile(to, from, OUT_OPTIONAL(offset), bytes))));
}

LINUX_CALL(splice, int from, off_t *from_offset, int to, off_t *to_offset, size_t bytes, unsigned flags)
{
    return result(splice(from, OUT_OPTIONAL(from_offset), to, OUT_OPTIONAL(to_offset), bytes, flags));
}

LINUX_CALL(tee, int from, int to, size_t bytes, unsigned flags)
{
    return result(tee(from, to, bytes, flags));
}

LINUX_CALL(vmsplice, int fd, const struct iovec *pieces, size_t count, unsigned flags)
{
    return result(vmsplice(fd, guest_pieces(pieces, (long)count, !shoal_fd_allows(fd, W_OK)), count, flags));
}

LINUX_CALL(copy_file_range, int from, off_t *from_offset, int to, off_t *to_offset, size_t bytes, unsigned flags)
{
    return counted(false, counted(true, result(copy_file_range(from, OUT_OPTIONAL(from_offset), to,
                                                               OUT_OPTIONAL(to_offset), bytes, flags))));
}

LINUX_CALL(lseek, int fd, off_t offset, int whence)
{
    struct note *note = note_of(fd);
    if (note && (note->kind == NOTE_DIRECTORY || note->kind == NOTE_PROC_DIRECTORY))
        return directory_seek(note, offset, whence);
    if (note && note->kind == NOTE_PROC_FILE && !offset && whence == SEEK_SET)
        TRY(proc_refresh(fd, note));
    return result(lseek(fd, offset, whence));
}

LINUX_CALL(ftruncate, int fd, off_t bytes)
{
    return result(ftruncate(fd, bytes));
}

LINUX_CALL(fallocate, int fd, int mode, off_t offset, off_t bytes)
{
    return result(fallocate(fd, mode, offset, bytes));
}

LINUX_CALL(fadvise64, int fd, off_t offset, off_t bytes, int advice)
{
    return -posix_fadvise(fd, offset, bytes, advice);
}

LINUX_CALL(readahead, int fd, off_t offset, size_t bytes)
{
    return result(readahead(fd, offset, bytes));
}

LINUX_CALL(fsync, int fd)
{
    return result(fsync(fd));
}

LINUX_CALL(fdatasync, int fd)
{
    return result(fdatasync(fd));
}

LINUX_CALL(sync_file_range, int fd, off_t offset, off_t bytes, unsigned flags)
{
    return result(sync_file_range(fd, offset, bytes, flags));
}

LINUX_CALL(sync, void)
{
    sync();
    return 0;
}

LINUX_CALL(syncfs, int fd)
{
    return result(syncfs(fd));
}
