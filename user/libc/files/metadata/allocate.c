/* fallocate. A server takes a long range in steps, so that it can serve other requests in between. */
#define _GNU_SOURCE
#include <abi/directory.h>
#include <base/try.h>
#include <fcntl.h>
#include <idl/file.h>
#include <signal.h>
#include <sys/resource.h>

#include "process/process.h"

static err_t apply(const struct open_file *file, enum allocate_action action, uint64_t offset, uint64_t end)
{
    for (uint64_t done; offset < end; offset += done) {
        TRY(file_allocate(file->handle, DEADLINE_NEVER, action, offset, end - offset, &done));
        if (!done)
            return E_BAD_MESSAGE;
    }
    return E_OK;
}

static err_t change_range(const struct open_file *file, int mode, uint64_t offset, uint64_t end)
{
    if (mode & FALLOC_FL_PUNCH_HOLE)
        return apply(file, ALLOCATE_PUNCH, offset, end);
    err_t err = apply(file, ALLOCATE_CHECK, offset, end);
    if (!err && mode & FALLOC_FL_ZERO_RANGE)
        err = apply(file, ALLOCATE_PUNCH, offset, end);
    const enum allocate_action filling = mode & FALLOC_FL_KEEP_SIZE ? ALLOCATE_INSIDE : ALLOCATE_GROW;
    if (err)
        return err;
    return apply(file, filling, offset, end);
}

/* Returns an errno value. The checks are in Linux's order. */
static int allocate(struct open_file *file, int mode, off_t offset, off_t length)
{
    const uint64_t end = (uint64_t)offset + (uint64_t)length;
    if (offset < 0 || length <= 0)
        return EINVAL;
    if (mode & ~(FALLOC_FL_KEEP_SIZE | FALLOC_FL_ZERO_RANGE) && mode != (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE))
        return EOPNOTSUPP;
    if ((file->flags & O_ACCMODE) == O_RDONLY)
        return EBADF;
    if (file_kind(file) != FILE_REGULAR)
        return file_kind(file) == FILE_PIPE ? ESPIPE : ENODEV;
    if (end > INT64_MAX)
        return EFBIG;
    if (!(mode & FALLOC_FL_KEEP_SIZE) && end > limit_of(RLIMIT_FSIZE)) {
        raise(SIGXFSZ);
        return EFBIG;
    }
    const err_t err = change_range(file, mode, (uint64_t)offset, end);
    if (err == E_BAD_SYSCALL || err == E_ACCESS)
        return err == E_ACCESS ? EBADF : EOPNOTSUPP;
    return err ? libc_errno(err) : 0;
}

int fallocate(int fd, int mode, off_t offset, off_t length)
{
    struct open_file *file = file_of(fd);
    if (!file)
        return -1;
    const int error = allocate(file, mode, offset, length);
    file_release(file);
    return error ? libc_fail(error) : 0;
}

int posix_fallocate(int fd, off_t offset, off_t length)
{
    const int saved = errno, error = fallocate(fd, 0, offset, length) ? errno : 0;
    errno = saved;
    return error;
}
