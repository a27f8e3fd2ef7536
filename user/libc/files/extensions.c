/* Linux's variants of POSIX calls on files. Nothing else in the library uses them, so a program may have its own. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <shoal/runtime_files.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include "files.h"

#define KNOWN_RWF (RWF_HIPRI | RWF_DSYNC | RWF_SYNC) /* the first is a hint */

ssize_t preadv2(int fd, const struct iovec *pieces, int count, off_t offset, int flags)
{
    if (flags & ~KNOWN_RWF)
        return libc_fail(EOPNOTSUPP);
    if (offset == -1)
        return readv(fd, pieces, count);
    return preadv(fd, pieces, count, offset);
}

ssize_t pwritev2(int fd, const struct iovec *pieces, int count, off_t offset, int flags)
{
    if (flags & ~KNOWN_RWF)
        return libc_fail(EOPNOTSUPP);
    const ssize_t written = offset == -1 ? writev(fd, pieces, count) : pwritev(fd, pieces, count, offset);
    return written > 0 && flags & (RWF_DSYNC | RWF_SYNC) && fsync(fd) && errno != EINVAL ? -1 : written;
}

ssize_t readahead(int fd, off_t offset, size_t bytes)
{
    if (!shoal_fd_allows(fd, R_OK))
        return libc_fail(EBADF);
    return shoal_fd_kind(fd) == FILE_REGULAR && (ssize_t)bytes >= 0 ? 0 : libc_fail(EINVAL);
}

/* Starting the write-back promises nothing, so only waiting for it has to sync. */
int sync_file_range(int fd, off_t offset, off_t bytes, unsigned flags)
{
    const unsigned waits = SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WAIT_AFTER;
    if (!shoal_fd_allows(fd, F_OK))
        return libc_fail(EBADF);
    if (offset < 0 || bytes < 0 || bytes > INT64_MAX - offset || flags & ~(waits | SYNC_FILE_RANGE_WRITE))
        return libc_fail(EINVAL);
    if (shoal_fd_kind(fd) != FILE_REGULAR && shoal_fd_kind(fd) != FILE_DIRECTORY)
        return libc_fail(ESPIPE);
    return flags & waits ? fdatasync(fd) : 0;
}

int syncfs(int fd)
{
    struct stat status;
    if (!shoal_fd_allows(fd, F_OK))
        return libc_fail(EBADF);
    return fstat(fd, &status) ? -1 : libc_result(files_sync_device(status.st_dev));
}

int close_range(unsigned first, unsigned last, int flags)
{
    if (first > last || flags & ~CLOSE_RANGE_CLOEXEC)
        return libc_fail(EINVAL);
    for (int fd = (int)first; (unsigned)fd <= last && (unsigned)fd < (unsigned)fd_end(); fd++) {
        if (fd == shoal_inherited_user()->trace_fd)
            continue;
        if (flags)
            (void)fcntl(fd, F_SETFD, (long)FD_CLOEXEC);
        else
            shoal_fd_discard(fd);
    }
    return 0;
}

int chroot(const char *path)
{
    return shoal_change_root(path);
}
