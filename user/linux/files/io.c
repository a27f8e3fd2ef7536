/* Reading, writing, seeking and syncing. */
#include <abi/file.h>
#include <fcntl.h>
#include <sys/param.h>
#include <sys/uio.h>
#include <unistd.h>

#include "files.h"

#define TRANSFER_BYTES_MAX 0x7ffff000u /* of one call, as on Linux */

static size_t limited(size_t bytes)
{
    if ((ssize_t)bytes < 0)
        call_fail(EINVAL);
    return MIN(bytes, TRANSFER_BYTES_MAX);
}

LINUX_CALL(read, int fd, void *to, size_t bytes)
{
    return signalfd_translate(fd, to, result(read(fd, writable(to, limited(bytes)), limited(bytes))));
}

LINUX_CALL(write, int fd, const void *from, size_t bytes)
{
    const long written = result(write(fd, readable(from, limited(bytes)), limited(bytes)));
    return written == -EBADF ? proc_write(fd, &(struct iovec){(void *)from, limited(bytes)}, 1) : written;
}

LINUX_CALL(pread64, int fd, void *to, size_t bytes, off_t offset)
{
    const struct note *note = offset ? NULL : note_of(fd);
    const long error = note && note->kind == NOTE_PROC_FILE ? proc_refresh(fd, note) : 0;
    return error ? error : result(pread(fd, writable(to, limited(bytes)), limited(bytes), offset));
}

LINUX_CALL(pwrite64, int fd, const void *from, size_t bytes, off_t offset)
{
    const long written = result(pwrite(fd, readable(from, limited(bytes)), limited(bytes), offset));
    return written == -EBADF ? proc_write(fd, &(struct iovec){(void *)from, limited(bytes)}, 1) : written;
}

LINUX_CALL(readv, int fd, const struct iovec *pieces, int count)
{
    guest_pieces(pieces, count, true);
    if (count && shoal_is_signalfd(fd))
        return linux_read(fd, pieces->iov_base, pieces->iov_len);
    return result(readv(fd, pieces, count));
}

LINUX_CALL(writev, int fd, const struct iovec *pieces, int count)
{
    const long written = result(writev(fd, guest_pieces(pieces, count, false), count));
    return written == -EBADF ? proc_write(fd, pieces, count) : written;
}

LINUX_CALL(preadv, int fd, const struct iovec *pieces, int count, off_t offset)
{
    return result(preadv(fd, guest_pieces(pieces, count, true), count, offset));
}

LINUX_CALL(pwritev, int fd, const struct iovec *pieces, int count, off_t offset)
{
    return result(pwritev(fd, guest_pieces(pieces, count, false), count, offset));
}

enum { RWF_KNOWN = RWF_HIPRI | RWF_DSYNC | RWF_SYNC };

LINUX_CALL(preadv2, int fd, const struct iovec *pieces, int count, off_t offset, long unused, unsigned flags)
{
    if (flags & ~RWF_KNOWN)
        return unsupported(EOPNOTSUPP, "flags", flags);
    return offset == -1 ? linux_readv(fd, pieces, count) : linux_preadv(fd, pieces, count, offset);
}

LINUX_CALL(pwritev2, int fd, const struct iovec *pieces, int count, off_t offset, long unused, unsigned flags)
{
    if (flags & ~RWF_KNOWN)
        return unsupported(EOPNOTSUPP, "flags", flags);
    const long written = offset == -1 ? linux_writev(fd, pieces, count) : linux_pwritev(fd, pieces, count, offset);
    return written > 0 && (flags & (RWF_DSYNC | RWF_SYNC)) && fsync(fd) && errno != EINVAL ? -errno : written;
}

static struct shoal_file_place file_place(int fd, off_t *offset)
{
    return (struct shoal_file_place){fd, OUT_OPTIONAL(offset)};
}

LINUX_CALL(sendfile, int to, int from, off_t *offset, size_t bytes)
{
    const int flags = fcntl(to, F_GETFL);
    if (flags >= 0 && (flags & O_APPEND) && shoal_fd_kind(to) == FILE_REGULAR && shoal_fd_kind(from))
        return -EINVAL;
    return result(shoal_copy(file_place(from, offset), file_place(to, NULL), limited(bytes)));
}

static bool splice_may_wait(unsigned flags)
{
    enum { NO_WAIT = 2, KNOWN = 0xf }; /* the others are hints */
    if (flags & ~KNOWN)
        call_fail(EINVAL);
    return !(flags & NO_WAIT);
}

LINUX_CALL(splice, int from, off_t *from_offset, int to, off_t *to_offset, size_t bytes, unsigned flags)
{
    return result(
        shoal_splice(file_place(from, from_offset), file_place(to, to_offset), bytes, splice_may_wait(flags)));
}

LINUX_CALL(tee, int from, int to, size_t bytes, unsigned flags)
{
    return result(shoal_tee(from, to, bytes, splice_may_wait(flags)));
}

/* Within one file the ranges could overlap. Programs fall back after EXDEV. */
LINUX_CALL(copy_file_range, int from, off_t *from_offset, int to, off_t *to_offset, size_t bytes, unsigned flags)
{
    enum { BYTES_MAX = 16 << 20 }; /* signal handlers wait for the call */
    struct stat source, target;
    if (fstat(from, &source) || fstat(to, &target) || (fcntl(to, F_GETFL) & O_APPEND))
        return -EBADF;
    if (flags || !S_ISREG(source.st_mode) || !S_ISREG(target.st_mode))
        return S_ISDIR(source.st_mode) || S_ISDIR(target.st_mode) ? -EISDIR : -EINVAL;
    if (source.st_dev == target.st_dev && source.st_ino == target.st_ino)
        return -EXDEV;
    return result(shoal_copy(file_place(from, from_offset), file_place(to, to_offset), MIN(bytes, BYTES_MAX)));
}

/* No server reports holes, so all of a file is data. */
static long seek_data_or_hole(int fd, off_t offset, bool hole)
{
    struct stat status;
    if (fstat(fd, &status))
        return -errno;
    if (S_ISREG(status.st_mode) && (offset < 0 || offset >= status.st_size))
        return -ENXIO;
    return result(lseek(fd, hole ? status.st_size : offset, SEEK_SET));
}

LINUX_CALL(lseek, int fd, off_t offset, int whence)
{
    enum { DATA = 3, HOLE = 4 };
    struct note *note = note_of(fd);
    if (note && (note->kind == NOTE_DIRECTORY || note->kind == NOTE_PROC_DIRECTORY))
        return directory_seek(note, offset, whence);
    const long error =
        note && note->kind == NOTE_PROC_FILE && !offset && whence == SEEK_SET ? proc_refresh(fd, note) : 0;
    if (error)
        return error;
    if (whence == DATA || whence == HOLE)
        return seek_data_or_hole(fd, offset, whence == HOLE);
    return whence < 0 || whence > HOLE ? -EINVAL : result(lseek(fd, offset, whence));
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
    const int error = posix_fadvise(fd, offset, (off_t)bytes, POSIX_FADV_WILLNEED);
    return error == ESPIPE ? -EINVAL : -error;
}

LINUX_CALL(fsync, int fd)
{
    return result(fsync(fd));
}

LINUX_CALL(fdatasync, int fd)
{
    return result(fdatasync(fd));
}

/* Starting the write-back promises nothing, so only waiting for it has to sync. */
LINUX_CALL(sync_file_range, int fd, off_t offset, off_t bytes, unsigned flags)
{
    enum { WAIT_BEFORE = 1, WRITE = 2, WAIT_AFTER = 4 };
    if (offset < 0 || bytes < 0 || (flags & ~(WAIT_BEFORE | WRITE | WAIT_AFTER)))
        return -EINVAL;
    return flags & (WAIT_BEFORE | WAIT_AFTER) ? result(fdatasync(fd))
                                              : -posix_fadvise(fd, offset, bytes, POSIX_FADV_NORMAL);
}

LINUX_CALL(sync, void)
{
    sync();
    return 0;
}

LINUX_CALL(syncfs, int fd)
{
    return fcntl(fd, F_GETFD) < 0 ? -errno : linux_sync();
}
