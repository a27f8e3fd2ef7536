/* Calls that name files: opening, creating, linking, renaming and removing them, and the working directory. */
#include <fcntl.h>
#include <shoal/files.h>
#include <shoal/proc_mount.h>
#include <string.h>
#include <unistd.h>

#include "files.h"

enum { LINUX_O_PATH = 0x200000, LINUX_O_TMPFILE = 0x400000 };

static const struct flag_pair open_flags[] = {{1, O_WRONLY},
                                              {2, O_RDWR},
                                              {0x40, O_CREAT},
                                              {0x80, O_EXCL},
                                              {0x100, O_NOCTTY},
                                              {0x200, O_TRUNC},
                                              {0x400, O_APPEND},
                                              {LINUX_O_NONBLOCK, O_NONBLOCK},
                                              {0x101000, O_SYNC},
                                              {0x10000, O_DIRECTORY},
                                              {0x20000, O_NOFOLLOW},
                                              {0x40000, O_NOATIME},
                                              {LINUX_O_CLOEXEC, O_CLOEXEC},
                                              {LINUX_O_PATH, O_PATH},
                                              {LINUX_O_DIRECT, O_DIRECT},
                                              {LINUX_O_TMPFILE, O_TMPFILE & ~O_DIRECTORY},
                                              {0}};

/* Linux's open ignores the flags that it does not know. */
int open_flags_from_linux(unsigned flags)
{
    int native = 0;
    for (const struct flag_pair *pair = open_flags; pair->linux; pair++)
        native |= flags & pair->linux ? (int)pair->native : 0;
    return native;
}

int open_flags_to_linux(int flags)
{
    return flags_to_linux(open_flags, (unsigned)flags);
}

struct place place_at(int directory, const char *path, unsigned flags)
{
    struct place place;
    place.fd = -1;
    if (directory == LINUX_AT_FDCWD)
        place.directory = AT_FDCWD;
    else
        place.directory = directory < 0 ? -1 : directory;
    place.path = guest_string(path);
    if (!*path && (flags & LINUX_AT_EMPTY_PATH)) {
        if (place.directory == -1)
            call_fail(EBADF);
        place.fd = place.directory == AT_FDCWD ? -1 : directory;
        place.path = place.fd < 0 ? "." : "";
    }
    if (*path == '/' && path[1] == 'e' && !(flags & LINUX_AT_SYMLINK_NOFOLLOW) && strcmp(path, "/etc/mtab") == 0)
        place.path = "/proc/mounts"; /* a link that container engines add to every image */
    return place;
}

/* For a name that is created or removed. */
static struct place name_at(int directory, const char *path)
{
    return place_at(directory, path, LINUX_AT_SYMLINK_NOFOLLOW);
}

/* ---- opening ---- */

/* O_PATH opens for reading where that has no effect, because programs execute such a descriptor, or open it again
 * through /proc/self/fd. */
__attribute__((noinline)) static long open_name_only(struct place place, int flags)
{
    struct stat status;
    if (fstatat(place.directory, place.path, &status, 0) || !S_ISFIFO(status.st_mode)) {
        const long fd = result(openat(place.directory, place.path, flags | O_NONBLOCK | O_NOCTTY));
        if (fd >= 0)
            shoal_fd_keep_name_only((int)fd);
        if (fd != -ELOOP && fd != -EACCES && fd != -ENXIO)
            return fd;
    }
    return result(openat(place.directory, place.path, flags | O_PATH));
}

long open_at(int directory, const char *path, int native, mode_t mode)
{
    const struct place place = place_at(directory, path, native & O_NOFOLLOW ? LINUX_AT_SYMLINK_NOFOLLOW : 0);
    if (native & O_PATH)
        return open_name_only(place, native & (O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
    const long fd = result(openat(place.directory, place.path, native, mode));
    return fd == -EAGAIN && strcmp(path, "/dev/ptmx") == 0 ? -ENOSPC : fd;
}

LINUX_CALL(openat, int directory, const char *path, unsigned flags, mode_t mode)
{
    return open_at(directory, path, open_flags_from_linux(flags), mode);
}

LINUX_CALL(open, const char *path, unsigned flags, mode_t mode)
{
    return linux_openat(LINUX_AT_FDCWD, path, flags, mode);
}

LINUX_CALL(creat, const char *path, mode_t mode)
{
    return linux_open(path, (unsigned)open_flags_to_linux(O_WRONLY | O_CREAT | O_TRUNC), mode);
}

LINUX_CALL(truncate, const char *path, off_t bytes)
{
    if (bytes < 0)
        return -EINVAL;
    return result(truncate(guest_string(path), bytes));
}

/* ---- creating and removing names ---- */

LINUX_CALL(mkdirat, int directory, const char *path, mode_t mode)
{
    const struct place place = name_at(directory, path);
    return result(mkdirat(place.directory, place.path, mode));
}

LINUX_CALL(mkdir, const char *path, mode_t mode)
{
    return linux_mkdirat(LINUX_AT_FDCWD, path, mode);
}

LINUX_CALL(mknodat, int directory, const char *path, mode_t mode, unsigned device)
{
    const struct place place = name_at(directory, path);
    return result(mknodat(place.directory, place.path, mode, device));
}

LINUX_CALL(mknod, const char *path, mode_t mode, unsigned device)
{
    return linux_mknodat(LINUX_AT_FDCWD, path, mode, device);
}

LINUX_CALL(symlinkat, const char *target, int directory, const char *path)
{
    const struct place place = name_at(directory, path);
    return result(symlinkat(guest_string(target), place.directory, place.path));
}

LINUX_CALL(symlink, const char *target, const char *path)
{
    return linux_symlinkat(target, LINUX_AT_FDCWD, path);
}

LINUX_CALL(linkat, int from_directory, const char *from, int to_directory, const char *to, unsigned flags)
{
    static const struct flag_pair pairs[] = {
        {LINUX_AT_SYMLINK_FOLLOW, AT_SYMLINK_FOLLOW}, {LINUX_AT_EMPTY_PATH, AT_EMPTY_PATH}, {0}};
    const int native = flags_from_linux(pairs, flags);
    const unsigned link = flags & LINUX_AT_SYMLINK_FOLLOW ? 0 : LINUX_AT_SYMLINK_NOFOLLOW;
    const struct place source = place_at(from_directory, from, flags | link), target = name_at(to_directory, to);
    int fd = source.fd;
    if (fd < 0) {
        const long error = result(linkat(source.directory, source.path, target.directory, target.path, native));
        if (error != -EXDEV || link)
            return error;
        fd = shoal_path_descriptor(source.directory, source.path);
        if (fd < 0)
            return error;
    }
    return result(linkat(fd, "", target.directory, target.path, AT_EMPTY_PATH));
}

LINUX_CALL(link, const char *from, const char *to)
{
    return linux_linkat(LINUX_AT_FDCWD, from, LINUX_AT_FDCWD, to, 0);
}

LINUX_CALL(renameat2, int from_directory, const char *from, int to_directory, const char *to, unsigned flags)
{
    const struct place source = name_at(from_directory, from), target = name_at(to_directory, to);
    return result(renameat2(source.directory, source.path, target.directory, target.path, flags));
}

LINUX_CALL(renameat, int from_directory, const char *from, int to_directory, const char *to)
{
    return linux_renameat2(from_directory, from, to_directory, to, 0);
}

LINUX_CALL(rename, const char *from, const char *to)
{
    return linux_renameat(LINUX_AT_FDCWD, from, LINUX_AT_FDCWD, to);
}

LINUX_CALL(unlinkat, int directory, const char *path, unsigned flags)
{
    static const struct flag_pair pairs[] = {{LINUX_AT_REMOVEDIR, AT_REMOVEDIR}, {0}};
    const struct place place = name_at(directory, path);
    return result(unlinkat(place.directory, place.path, flags_from_linux(pairs, flags)));
}

LINUX_CALL(unlink, const char *path)
{
    return linux_unlinkat(LINUX_AT_FDCWD, path, 0);
}

LINUX_CALL(rmdir, const char *path)
{
    return linux_unlinkat(LINUX_AT_FDCWD, path, LINUX_AT_REMOVEDIR);
}

LINUX_CALL(readlinkat, int directory, const char *path, char *to, int capacity)
{
    char target[PATH_BYTES];
    const struct place place = place_at(directory, path, LINUX_AT_SYMLINK_NOFOLLOW);
    if (capacity <= 0)
        return -EINVAL;
    long length = result(readlinkat(place.directory, place.path, target, sizeof target));
    if (length == -ENOENT && strncmp(place.path, "/dev/", strlen("/dev/")) == 0 &&
        lstat(place.path, &(struct stat){0}) == 0)
        return -EINVAL; /* a terminal, which is in no name space */
    if (length >= capacity)
        length = capacity;
    if (length > 0)
        memcpy(writable(to, (size_t)length), target, (size_t)length);
    return length;
}

LINUX_CALL(readlink, const char *path, char *to, int capacity)
{
    return linux_readlinkat(LINUX_AT_FDCWD, path, to, capacity);
}

/* ---- the working directory ---- */

LINUX_CALL(getcwd, char *to, size_t capacity)
{
    char path[PATH_BYTES];
    if (!getcwd(path, sizeof path))
        return -errno;
    const size_t bytes = strlen(path) + 1;
    if (bytes > capacity)
        return -ERANGE;
    memcpy(writable(to, bytes), path, bytes);
    return (long)bytes;
}

LINUX_CALL(fchdir, int fd)
{
    return result(fchdir(fd));
}

LINUX_CALL(chdir, const char *path)
{
    return result(chdir(guest_string(path)));
}

LINUX_CALL(chroot, const char *path)
{
    return result(shoal_change_root(guest_string(path)));
}

LINUX_CALL(umask, mode_t mode)
{
    return umask(mode);
}
