/* File attributes and file system capacity. The bits of a mode are the same on both sides. */
#include <abi/net_mounts.h>
#include <fcntl.h>
#include <shoal/proc_mount.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <sys/time.h>
#include <unistd.h>
#include <utime.h>

#include "files.h"

struct linux_stat {
    uint64_t device, inode, links;
    uint32_t mode, user, group;
    uint64_t represented_device;
    int64_t bytes, block_bytes, blocks;
    struct timespec accessed, modified, changed;
    uint64_t reserved[3];
};
static_assert(sizeof(struct linux_stat) == 144, "struct stat");

struct linux_statx {
    uint32_t mask, block_bytes;
    uint64_t attributes;
    uint32_t links, user, group;
    uint16_t mode;
    uint64_t inode, bytes, blocks, attributes_mask;
    struct timespec accessed, born, changed, modified;
    uint32_t represented_major, represented_minor, device_major, device_minor;
    uint64_t reserved[14];
};
static_assert(sizeof(struct linux_statx) == 256, "struct statx");

struct linux_statfs {
    uint64_t type, block_bytes, blocks, free_blocks, available_blocks, files, free_files, id, name_bytes,
        fragment_bytes, flags, reserved[4];
};

static int path_flags(unsigned flags)
{
    static const struct flag_pair pairs[] = {
        {LINUX_AT_SYMLINK_NOFOLLOW, AT_SYMLINK_NOFOLLOW}, {LINUX_AT_EMPTY_PATH, AT_EMPTY_PATH}, {0}};
    return flags_from_linux(pairs, flags);
}

/* ---- reading ---- */

long status_of_descriptor(int fd, struct stat *status)
{
    const struct note *note = note_of(fd);
    return note && note->proc[0] && !lstat(note->proc, status) ? 0 : result(fstat(fd, status));
}

static long status_at(int directory, const char *path, unsigned flags, struct stat *status)
{
    const struct place place = place_at(directory, path, flags);
    const int native = path_flags(flags & ~LINUX_AT_NO_AUTOMOUNT);
    if (place.fd >= 0)
        return status_of_descriptor(place.fd, status);
    return result(fstatat(place.directory, place.path, status, native));
}

static uint64_t device_to_linux(dev_t device)
{
    return major(device) << 8 | (minor(device) & 0xff) | (minor(device) & ~0xffu) << 12;
}

static long give_status(long error, const struct stat *s, struct linux_stat *out)
{
    if (!error)
        *OUT(out) = (struct linux_stat){
            s->st_dev,  s->st_ino,     s->st_nlink,  s->st_mode, s->st_uid,  s->st_gid,  device_to_linux(s->st_rdev),
            s->st_size, s->st_blksize, s->st_blocks, s->st_atim, s->st_mtim, s->st_ctim, {0}};
    return error;
}

LINUX_CALL(newfstatat, int directory, const char *path, struct linux_stat *out, unsigned flags)
{
    struct stat status;
    return give_status(status_at(directory, path, flags, &status), &status, out);
}

LINUX_CALL(stat, const char *path, struct linux_stat *out)
{
    return linux_newfstatat(LINUX_AT_FDCWD, path, out, 0);
}

LINUX_CALL(lstat, const char *path, struct linux_stat *out)
{
    return linux_newfstatat(LINUX_AT_FDCWD, path, out, LINUX_AT_SYMLINK_NOFOLLOW);
}

LINUX_CALL(fstat, int fd, struct linux_stat *out)
{
    struct stat status;
    return give_status(status_of_descriptor(fd, &status), &status, out);
}

LINUX_CALL(statx, int directory, const char *path, unsigned flags, unsigned mask, struct linux_statx *out)
{
    enum { SYNC_TYPE = 0x6000, BASIC_FIELDS = 0x7ff };
    struct stat s;
    if ((flags & SYNC_TYPE) == SYNC_TYPE || mask > INT32_MAX)
        return -EINVAL;
    const long error = status_at(directory, path, flags & ~SYNC_TYPE, &s);
    if (!error)
        *OUT(out) = (struct linux_statx){.mask = BASIC_FIELDS,
                                         .block_bytes = (uint32_t)s.st_blksize,
                                         .links = s.st_nlink,
                                         .user = s.st_uid,
                                         .group = s.st_gid,
                                         .mode = (uint16_t)s.st_mode,
                                         .inode = s.st_ino,
                                         .bytes = (uint64_t)s.st_size,
                                         .blocks = (uint64_t)s.st_blocks,
                                         .accessed = s.st_atim,
                                         .changed = s.st_ctim,
                                         .modified = s.st_mtim,
                                         .represented_major = major(s.st_rdev),
                                         .represented_minor = minor(s.st_rdev),
                                         /* Linux's dev_t: minor bits 0-7, major bits 0-11, then minor bits 8-31 */
                                         .device_major = s.st_dev >> 8 & 0xfff,
                                         .device_minor = (uint32_t)((s.st_dev & 0xff) | (s.st_dev >> 12 & ~0xffull))};
    return error;
}

LINUX_CALL(faccessat2, int directory, const char *path, mode_t mode, unsigned flags)
{
    const struct place place = place_at(directory, path, flags);
    const int native = path_flags(flags & ~LINUX_AT_EACCESS) | (flags & LINUX_AT_EACCESS ? AT_EACCESS : 0);
    return result(faccessat(place.directory, place.path, (int)mode, native));
}

LINUX_CALL(faccessat, int directory, const char *path, mode_t mode)
{
    return linux_faccessat2(directory, path, mode, 0);
}

LINUX_CALL(access, const char *path, mode_t mode)
{
    return linux_faccessat2(LINUX_AT_FDCWD, path, mode, 0);
}

/* ---- changing ---- */

LINUX_CALL(fchmod, int fd, mode_t mode)
{
    return result(fchmod(fd, mode));
}

LINUX_CALL(fchmodat2, int directory, const char *path, mode_t mode, unsigned flags)
{
    struct stat status;
    const int native = path_flags(flags);
    const struct place place = place_at(directory, path, flags);
    if (flags && !status_at(directory, path, flags, &status) && S_ISLNK(status.st_mode))
        return -EOPNOTSUPP;
    return result(fchmodat(place.directory, place.path, mode, native));
}

LINUX_CALL(fchmodat, int directory, const char *path, mode_t mode)
{
    return linux_fchmodat2(directory, path, mode, 0);
}

LINUX_CALL(chmod, const char *path, mode_t mode)
{
    return linux_fchmodat(LINUX_AT_FDCWD, path, mode);
}

LINUX_CALL(fchown, int fd, uid_t owner, gid_t group)
{
    return result(fchown(fd, owner, group));
}

LINUX_CALL(fchownat, int directory, const char *path, uid_t owner, gid_t group, unsigned flags)
{
    const struct place place = place_at(directory, path, flags);
    const int native = path_flags(flags);
    return result(fchownat(place.directory, place.path, owner, group, native));
}

LINUX_CALL(chown, const char *path, uid_t owner, gid_t group)
{
    return linux_fchownat(LINUX_AT_FDCWD, path, owner, group, 0);
}

LINUX_CALL(lchown, const char *path, uid_t owner, gid_t group)
{
    return linux_fchownat(LINUX_AT_FDCWD, path, owner, group, LINUX_AT_SYMLINK_NOFOLLOW);
}

static struct timespec file_time(struct timespec time)
{
    enum { NOW = (1 << 30) - 1, OMIT = (1 << 30) - 2 };
    if (time.tv_nsec < 0)
        call_fail(EINVAL);
    if (time.tv_nsec == NOW)
        time.tv_nsec = UTIME_NOW;
    else if (time.tv_nsec == OMIT)
        time.tv_nsec = UTIME_OMIT;
    return time;
}

/* Without a path, `directory` is the file. */
static long set_times(int directory, const char *path, const struct timespec *times, unsigned flags)
{
    if (!path && flags)
        return -EINVAL;
    if (!path) {
        if (directory == LINUX_AT_FDCWD)
            return -EFAULT;
        return result(futimens(directory, times));
    }
    const struct place place = place_at(directory, path, flags);
    const int native = path_flags(flags);
    return result(utimensat(place.directory, place.path, times, native));
}

LINUX_CALL(utimensat, int directory, const char *path, const struct timespec *times, unsigned flags)
{
    struct timespec native[2];
    for (int i = 0; times && i < 2; i++)
        native[i] = file_time(*IN(&times[i]));
    return set_times(directory, path, times ? native : NULL, flags);
}

LINUX_CALL(futimesat, int directory, const char *path, const struct timeval *times)
{
    struct timespec native[2];
    for (int i = 0; times && i < 2; i++) {
        if ((unsigned long)IN(&times[i])->tv_usec >= NS_PER_S / 1000)
            return -EINVAL;
        native[i] = (struct timespec){times[i].tv_sec, times[i].tv_usec * 1000};
    }
    return set_times(directory, path, times ? native : NULL, 0);
}

LINUX_CALL(utimes, const char *path, const struct timeval *times)
{
    return linux_futimesat(LINUX_AT_FDCWD, path, times);
}

LINUX_CALL(utime, const char *path, const struct utimbuf *times)
{
    return set_times(LINUX_AT_FDCWD, path,
                     times ? (struct timespec[]){{IN(times)->actime, 0}, {times->modtime, 0}} : NULL, 0);
}

/* ---- file systems ---- */

enum { TYPE_TMPFS = 0x01021994, TYPE_PROC = 0x9fa0, TYPE_OTHER = 0x53484f41 /* "SHOA" */, FLAGS_VALID = 0x20 };
enum { TYPE_CGROUP2 = 0x63677270, TYPE_SYSFS = 0x62656572 };

/* Java reads its CPU limit only from a file system of the right type. */
static uint64_t type_in_proc(const char *path)
{
    static const char sys[] = "/sys", groups[] = "/sys/fs/cgroup";
    char real[PATH_BYTES];
    if (!path || !realpath(path, real) || strncmp(real, sys, sizeof sys - 1) != 0)
        return TYPE_PROC;
    return strncmp(real, groups, sizeof groups - 1) == 0 ? TYPE_CGROUP2 : TYPE_SYSFS;
}

static uint64_t type_of_device(uint64_t device)
{
    enum { TYPE_NFS = 0x6969 };
    if (file_device_is_net(device))
        return TYPE_NFS;
    return device == FILE_DEVICE_MEMORY ? TYPE_TMPFS : TYPE_OTHER;
}

static long give_space(int outcome, const char *path, const struct statvfs *s, struct linux_statfs *out)
{
    if (outcome == 0 && s->f_fsid == FILE_DEVICE_PROC)
        *OUT(out) =
            (struct linux_statfs){.type = type_in_proc(path), .block_bytes = PAGE_BYTES, .name_bytes = MAXNAMLEN};
    else if (outcome == 0)
        *OUT(out) = (struct linux_statfs){type_of_device(s->f_fsid),
                                          s->f_bsize,
                                          s->f_blocks,
                                          s->f_bfree,
                                          s->f_bavail,
                                          s->f_files,
                                          s->f_ffree,
                                          s->f_fsid,
                                          s->f_namemax,
                                          s->f_frsize,
                                          s->f_flag | FLAGS_VALID,
                                          {0}};
    return result(outcome);
}

LINUX_CALL(fstatfs, int fd, struct linux_statfs *out)
{
    struct statvfs space;
    const struct note *note = note_of(fd);
    const char *path = note && note->proc[0] ? note->proc : NULL;
    return give_space(path ? statvfs(path, &space) : fstatvfs(fd, &space), path, &space, out);
}

LINUX_CALL(statfs, const char *path, struct linux_statfs *out)
{
    const struct place place = place_at(LINUX_AT_FDCWD, path, 0);
    struct statvfs space;
    return give_space(statvfs(place.path, &space), place.path, &space, out);
}
