/* See file_versions.h. */
#include "file_versions.h"

#include <base/assert.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

enum { LOCK_WAIT_MS = 10000, LOCK_RETRY_US = 20000 };

static unsigned long long nanoseconds(struct timespec time)
{
    return (unsigned long long)time.tv_sec * 1000000000 + (unsigned long long)time.tv_nsec;
}

/* A program can set the time of modification back, but not the time of the last change. */
struct version file_version(const struct stat *status)
{
    struct version version = {.exists = true};
    if (!S_ISREG(status->st_mode))
        return version;
    version.has_date = true;
    version.modified_s = status->st_mtime;
    snprintf(version.tag, sizeof version.tag, "%llx-%llx-%llx-%llx", (unsigned long long)status->st_ino,
             (unsigned long long)status->st_size, nanoseconds(status->st_mtim), nanoseconds(status->st_ctim));
    return version;
}

/* For a path that names nothing, `status_out` is all zeros. */
static bool check(struct exchange *x, const char *path, struct stat *status_out)
{
    struct version version = {0};
    if (stat(path, status_out) == 0)
        version = file_version(status_out);
    else if (errno == ENOENT || errno == ENOTDIR)
        *status_out = (struct stat){0};
    else
        return refuse_errno(x, path);
    return conditions_hold(x, &version);
}

bool file_conditions_hold(struct exchange *x, const char *path)
{
    struct stat status;
    return !conditions_guard_change(x) || check(x, path, &status);
}

enum locking { LOCKING_DONE, LOCKING_AGAIN, LOCKING_FAILED };

/* The path may name another file by the time that the lock is granted. */
static enum locking lock_named(struct exchange *x, const char *path, int fd)
{
    struct stat locked, named;
    if (flock(fd, LOCK_EX | LOCK_NB) != 0 || fstat(fd, &locked) != 0) {
        if (errno == EWOULDBLOCK)
            return LOCKING_AGAIN;
        refuse_errno(x, path);
        return LOCKING_FAILED;
    }
    if (!check(x, path, &named))
        return LOCKING_FAILED;
    return named.st_ino == locked.st_ino && named.st_dev == locked.st_dev ? LOCKING_DONE : LOCKING_AGAIN;
}

bool file_guard_begin(struct exchange *x, const char *path, struct file_guard *guard_out)
{
    *guard_out = (struct file_guard){.fd = -1};
    if (!conditions_guard_change(x))
        return true;
    for (const uint64_t deadline = shoal_in_ms(LOCK_WAIT_MS); shoal_now_ns() < deadline; usleep(LOCK_RETRY_US)) {
        struct stat status;
        if (!check(x, path, &status))
            return false;
        if (!S_ISREG(status.st_mode)) {
            guard_out->is_absent = status.st_mode == 0;
            return true;
        }
        const int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
        if (fd < 0 && errno == ENOENT)
            continue;
        if (fd < 0)
            return refuse_errno(x, path);
        const enum locking locking = lock_named(x, path, fd);
        if (locking == LOCKING_DONE) {
            guard_out->fd = fd;
            return true;
        }
        close(fd);
        if (locking == LOCKING_FAILED)
            return false;
    }
    return refuse(x, 409, "%s: another program has locked it; nothing was changed", path);
}

void file_guard_end(const struct file_guard *guard)
{
    ASSERT(guard->fd < 0 || !guard->is_absent);
    if (guard->fd >= 0)
        close(guard->fd);
}
