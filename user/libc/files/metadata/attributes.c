/* Reading and setting file attributes, and the capacity of file systems. */
#define _GNU_SOURCE
#include <abi/devices.h>
#include <abi/roles.h>
#include <base/time_units.h>
#include <fcntl.h>
#include <idl/file.h>
#include <idl/file_codec.h>
#include <idl/names.h>
#include <limits.h>
#include <os/syscall.h>
#include <shoal/files.h>
#include <shoal/mounts.h>
#include <shoal/runtime_files.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <sys/time.h>
#include <unistd.h>
#include <utime.h>

#include "files/paths/known_paths.h"
#include "files/paths/net.h"
#include "files/paths/request_ids.h"
#include "files/paths/volumes.h"

/* ---- stat ---- */

/* Times before 1970 are stored in two's complement. */
static struct timespec timespec_of(uint64_t stored)
{
    if ((int64_t)stored >= 0)
        return (struct timespec){(time_t)(stored / SIGNED_NS_PER_S), (long)(stored % SIGNED_NS_PER_S)};
    int64_t seconds = (int64_t)stored / SIGNED_NS_PER_S, rest = (int64_t)stored % SIGNED_NS_PER_S;
    return rest < 0 ? (struct timespec){seconds - 1, rest + SIGNED_NS_PER_S} : (struct timespec){seconds, rest};
}

static int fill_status(struct stat *status, const struct file_attributes *a)
{
    static const mode_t kinds[] = {[FILE_REGULAR] = S_IFREG, [FILE_DIRECTORY] = S_IFDIR, [FILE_TERMINAL] = S_IFCHR,
                                   [FILE_PIPE] = S_IFIFO,    [FILE_ENDPOINT] = S_IFCHR,  [FILE_SOCKET] = S_IFSOCK,
                                   [FILE_SYMLINK] = S_IFLNK};
    *status =
        (struct stat){.st_mode = (a->kind < sizeof kinds / sizeof *kinds ? kinds[a->kind] : 0) | (a->mode & 07777),
                      .st_dev = a->device,
                      .st_ino = a->inode,
                      .st_nlink = (nlink_t)a->links,
                      .st_uid = a->user,
                      .st_gid = a->group,
                      .st_size = (off_t)a->bytes,
                      .st_blksize = file_device_is_shared(a->device) ? IPC_LENT_MAX : PAGE_BYTES,
                      .st_blocks = (blkcnt_t)((a->allocated_bytes + 511) / 512),
                      .st_atim = timespec_of(a->accessed_ns),
                      .st_mtim = timespec_of(a->modified_ns),
                      .st_ctim = timespec_of(a->changed_ns)};
    if (ids_are_changed()) {
        status->st_uid = ids_shown(a->user, ids_file_user());
        status->st_gid = ids_shown(a->group, ids_file_group());
    }
    if (S_ISCHR(status->st_mode))
        status->st_rdev = makedev(DEVICE_MAJOR(device_of_inode(a->inode)), DEVICE_MINOR(device_of_inode(a->inode)));
    return 0;
}

/* False: the server must be asked. */
static bool describe_known(int fd, struct file_attributes *attributes_out)
{
    struct open_file *file = file_for_reading(fd);
    if (!file)
        return false;
    bool is_done = file_is_known(file) && !known_file_attributes(file->known, attributes_out);
    if (file->loan.is_offered)
        is_done = lent_file_attributes(file, attributes_out);
    file_release(file);
    return is_done;
}

/* Takes PATH_OF_FD too, and sends no ids. */
static err_t attributes_get(struct path_at path, struct file_attributes *attributes_out)
{
    if (path.text != path_of_fd)
        return path_call_as_role(path, path_send_attributes, attributes_out);
    if (describe_known(path.directory, attributes_out))
        return E_OK;
    struct open_file *file = file_of(path.directory);
    if (!file)
        return E_BAD_HANDLE;
    const err_t err = handle_attributes(file->handle, DEADLINE_NEVER, attributes_out);
    file_release(file);
    return err;
}

/* Opening /dev/ptmx would create a terminal, and /dev/tty exists even for a process that has none. */
static int terminal_attributes(const char *path, struct file_attributes *a)
{
    const uint64_t inode = DEVICE_INODES + (strcmp(path, "/dev/ptmx") == 0 ? DEVICE_PTY_MASTER : DEVICE_CONTROLLING);
    *a = (struct file_attributes){.kind = FILE_TERMINAL, .mode = 0666, .links = 1, .inode = inode};
    if (strncmp(path, "/dev/pts/", 9) != 0)
        return 0;
    int fd = tty_open(path, O_PATH | O_CLOEXEC);
    if (fd < 0)
        return -1;
    const err_t err = attributes_get(PATH_OF_FD(fd), a);
    close(fd);
    return libc_result(err);
}

#define PATH_FLAGS (AT_SYMLINK_NOFOLLOW | AT_EMPTY_PATH)

static struct path_at path_with(int directory, const char *path, int flags)
{
    if (flags & AT_EMPTY_PATH && path && !*path)
        return directory == AT_FDCWD ? (struct path_at){AT_FDCWD, ".", FINAL_TARGET} : PATH_OF_FD(directory);
    return (struct path_at){directory, path, flags & AT_SYMLINK_NOFOLLOW ? FINAL_LINK : FINAL_TARGET};
}

err_t descriptor_check(int fd, uint32_t needs)
{
    struct request_ids storage;
    struct open_file *file = request_ids_may_apply(needs) ? file_of(fd) : NULL;
    if (!file)
        return E_OK;
    const struct request_ids *ids = request_ids_for_file(needs, file->handle, &storage);
    const err_t err = ids ? SEND_ORDER(file_attributes, file->handle, ids, 0) : E_OK;
    file_release(file);
    return err == E_ACCESS ? err : E_OK;
}

int attributes_at(int directory, const char *path, int flags, uint32_t needs, struct file_attributes *attributes_out)
{
    const int named = file_descriptor_named(path);
    if (flags & ~PATH_FLAGS)
        return libc_fail(EINVAL);
    if (named >= 0) {
        const err_t err = attributes_get(PATH_OF_FD(named), attributes_out);
        return libc_result(err == E_BAD_HANDLE ? E_NO_ENTRY : err);
    }
    if (path && tty_is_path(path))
        return terminal_attributes(path, attributes_out);
    const struct path_at at = path_with(directory, path, flags);
    if (at.text == path || (at.text != path_of_fd && needs & FILE_IDS_WANT_MODE))
        return libc_result(path_call(at, needs, path_send_attributes, attributes_out));
    err_t err = E_OK;
    if (needs & FILE_IDS_WANT_MODE)
        err = descriptor_check(directory, needs);
    if (!err)
        err = attributes_get(at, attributes_out);
    return libc_result(err);
}

int fstatat(int directory, const char *restrict path, struct stat *restrict status, int flags)
{
    struct file_attributes attributes;
    return attributes_at(directory, path, flags, 0, &attributes) ? -1 : fill_status(status, &attributes);
}

int stat(const char *restrict path, struct stat *restrict status)
{
    return fstatat(AT_FDCWD, path, status, 0);
}

int lstat(const char *restrict path, struct stat *restrict status)
{
    return fstatat(AT_FDCWD, path, status, AT_SYMLINK_NOFOLLOW);
}

err_t handle_attributes(handle_t file, uint64_t deadline, struct file_attributes *a)
{
    uint8_t bytes[FILE_ATTRIBUTES_ATTRIBUTES_MAX] = {0};
    const err_t err = file_attributes(file, deadline, bytes, sizeof bytes, NULL);
    memcpy(a, bytes, sizeof *a);
    if (err != E_BAD_SYSCALL)
        return err;
    a->links = 1;
    return file_stat(file, deadline, &a->kind, &a->mode, &a->bytes, &a->modified_ns, &a->inode);
}

int fstat(int fd, struct stat *status)
{
    struct file_attributes a;
    if (describe_known(fd, &a))
        return fill_status(status, &a);
    struct open_file *file = file_of(fd);
    if (!file)
        return -1;
    const err_t err = handle_attributes(file->handle, DEADLINE_NEVER, &a);
    if (!err) {
        file->kind = a.kind;
        file->device = a.device;
    }
    struct handle_info info;
    bool remote = os_handle_info(file->handle, &info) == E_OK && info.remote;
    file_release(file);
    if (err)
        return libc_result(err);
    fill_status(status, &a);
    /* Each call is a round trip, so stdio should make few. But what it buffers of a pipe is lost to the next reader. */
    if (remote && a.kind != FILE_TERMINAL && !(a.kind == FILE_PIPE && fd == STDIN_FILENO))
        status->st_blksize = IPC_LENT_MAX;
    return 0;
}

/* ---- modes, owners and times ---- */

/* Takes PATH_OF_FD too. */
static err_t attributes_set(struct path_at path, uint32_t needs, struct file_change_in c)
{
    c.which |= path.final == FINAL_TARGET ? 0 : CHANGE_LINK;
    if (path.text != path_of_fd)
        return path_call(path, needs, path_send_change, &c);
    struct open_file *file = file_of(path.directory);
    if (!file)
        return E_BAD_HANDLE;
    struct request_ids ids;
    const err_t err = handle_change(file->handle, request_ids_for_file(needs, file->handle, &ids), &c);
    file_release(file);
    return err;
}

static int change_terminal(const char *path, struct file_change_in change)
{
    const int fd = tty_open(path, O_PATH | O_CLOEXEC);
    if (fd < 0)
        return -1;
    const err_t err = attributes_set(PATH_OF_FD(fd), 0, change);
    close(fd);
    return libc_result(err);
}

static int change_path(int directory, const char *path, int flags, bool is_touch, struct file_change_in change)
{
    if (path && tty_is_path(path) && !(flags & ~PATH_FLAGS))
        return change_terminal(path, change);
    if (flags & ~PATH_FLAGS)
        return libc_fail(EINVAL);
    const uint32_t needs = NEEDS_CHANGE | (is_touch ? FILE_IDS_TOUCH : 0);
    return libc_result(attributes_set(path_with(directory, path, flags), needs, change));
}

int fchmodat(int directory, const char *path, mode_t mode, int flags)
{
    return change_path(directory, path, flags, false,
                       (struct file_change_in){.which = CHANGE_MODE, .mode = mode & 07777});
}

int chmod(const char *path, mode_t mode)
{
    return fchmodat(AT_FDCWD, path, mode, 0);
}

int fchmod(int fd, mode_t mode)
{
    if (shoal_fd_allows(fd, F_OK))
        return fchmodat(fd, "", mode, AT_EMPTY_PATH);
    return libc_fail(EBADF);
}

static struct file_change_in new_owner(uid_t user, gid_t group)
{
    uint32_t which = (user == (uid_t)-1 ? 0 : CHANGE_USER) | (group == (gid_t)-1 ? 0 : CHANGE_GROUP);
    return (struct file_change_in){
        .which = which, .user = ids_stored(user, ids_file_user()), .group = ids_stored(group, ids_file_group())};
}

/* An account can change a file that is not stored as its own only in a layer, which takes ids as they are. */
static bool has_nominal_owners(const struct file_attributes *file)
{
    return user_is_account(ids_owner()) && file->user != ids_owner();
}

int fchownat(int directory, const char *path, uid_t user, gid_t group, int flags)
{
    struct file_change_in change = new_owner(user, group);
    struct file_attributes file;
    if ((change.user != user || change.group != group) && !attributes_get(path_with(directory, path, flags), &file) &&
        has_nominal_owners(&file))
        change = (struct file_change_in){.which = change.which, .user = user, .group = group};
    /* Even a call that changes no owner clears the set-id bits. */
    if (!change.which && !attributes_get(path_with(directory, path, flags), &file) && file.kind != FILE_DIRECTORY &&
        file.mode & (S_ISUID | S_ISGID))
        change = (struct file_change_in){.which = CHANGE_GROUP, .group = file.group};
    return change_path(directory, path, flags, false, change);
}

int chown(const char *path, uid_t user, gid_t group)
{
    return fchownat(AT_FDCWD, path, user, group, 0);
}

int lchown(const char *path, uid_t user, gid_t group)
{
    return fchownat(AT_FDCWD, path, user, group, AT_SYMLINK_NOFOLLOW);
}

int fchown(int fd, uid_t user, gid_t group)
{
    if (shoal_fd_allows(fd, F_OK))
        return fchownat(fd, "", user, group, AT_EMPTY_PATH);
    return libc_fail(EBADF);
}

/* False if the time is invalid. One outside the years 1678 to 2262 becomes the nearest that can be stored. */
static bool store_time(const struct timespec *time, uint64_t *ns)
{
    if (time->tv_nsec == UTIME_NOW || time->tv_nsec == UTIME_OMIT)
        return true;
    const int64_t most = INT64_MAX / SIGNED_NS_PER_S - 1;
    *ns = (uint64_t)MAX(MIN(time->tv_sec, most), -most) * SIGNED_NS_PER_S + (uint64_t)time->tv_nsec;
    return time->tv_nsec >= 0 && time->tv_nsec < SIGNED_NS_PER_S;
}

static bool new_times(const struct timespec *times, struct file_change_in *change)
{
    uint64_t now = os_clock(CLOCK_ID_REALTIME_NS);
    *change =
        (struct file_change_in){.which = CHANGE_ACCESSED | CHANGE_MODIFIED, .accessed_ns = now, .modified_ns = now};
    if (!times)
        return true;
    change->which =
        (times[0].tv_nsec == UTIME_OMIT ? 0 : CHANGE_ACCESSED) | (times[1].tv_nsec == UTIME_OMIT ? 0 : CHANGE_MODIFIED);
    return store_time(&times[0], &change->accessed_ns) && store_time(&times[1], &change->modified_ns);
}

int utimensat(int directory, const char *path, const struct timespec times[2], int flags)
{
    struct file_change_in change;
    const bool is_touch = !times || (times[0].tv_nsec == UTIME_NOW && times[1].tv_nsec == UTIME_NOW);
    if (!new_times(times, &change))
        return libc_fail(EINVAL);
    return change.which ? change_path(directory, path, flags, is_touch, change) : 0;
}

int futimens(int fd, const struct timespec times[2])
{
    if (shoal_fd_allows(fd, F_OK))
        return utimensat(fd, "", times, AT_EMPTY_PATH);
    return libc_fail(EBADF);
}

static const struct timespec *from_microseconds(const struct timeval *times, struct timespec converted[2])
{
    for (int i = 0; times && i < 2; i++)
        converted[i] = (struct timespec){
            times[i].tv_sec, (unsigned long)times[i].tv_usec < 1000000 ? times[i].tv_usec * 1000 : SIGNED_NS_PER_S};
    return times ? converted : NULL;
}

int utimes(const char *path, const struct timeval times[2])
{
    struct timespec converted[2];
    return utimensat(AT_FDCWD, path, from_microseconds(times, converted), 0);
}

int lutimes(const char *path, const struct timeval times[2])
{
    struct timespec converted[2];
    return utimensat(AT_FDCWD, path, from_microseconds(times, converted), AT_SYMLINK_NOFOLLOW);
}

int futimes(int fd, const struct timeval times[2])
{
    struct timespec converted[2];
    return futimens(fd, from_microseconds(times, converted));
}

int utime(const char *path, const struct utimbuf *times)
{
    return utimensat(AT_FDCWD, path, times ? (struct timespec[]){{times->actime, 0}, {times->modtime, 0}} : NULL, 0);
}

/* ---- file systems ---- */

static err_t request_space(handle_t server, const struct start *start, void *context)
{
    struct names_space_out *s = context;
    return names_space(server, DEADLINE_NEVER, start->path, &s->total_bytes, &s->free_bytes, &s->total_files,
                       &s->free_files, &s->read_only);
}

/* A volume may cover /tmp or /data, so the mount table is not asked. */
static int describe_device(dev_t device, struct path_at path, struct statvfs *out)
{
    char top[NET_MOUNT_PATH_BYTES];
    struct names_space_out s;
    struct start root = {.mount = shoal_root() ? ROOT : INHERITED_NAMES, .path = "/tmp"};
    if (device == FILE_DEVICE_DATA)
        root = (struct start){.mount = DATA, .path = "/data"};
    else if (device == FILE_DEVICE_BUNDLE || device == FILE_DEVICE_IMAGE)
        root.path = "/";
    else if (file_device_is_net(device) && libc_result(net_root((uint32_t)device, top, &root)))
        return -1;
    if (libc_result(mount_send(&root, request_space, &s)))
        return -1;
    s.read_only |= file_device_is_shared(device) && volumes_forbid_changes(path);
    *out = (struct statvfs){.f_bsize = PAGE_BYTES,
                            .f_frsize = PAGE_BYTES,
                            .f_blocks = s.total_bytes / PAGE_BYTES,
                            .f_bfree = s.free_bytes / PAGE_BYTES,
                            .f_bavail = s.free_bytes / PAGE_BYTES,
                            .f_files = s.total_files,
                            .f_ffree = s.free_files,
                            .f_favail = s.free_files,
                            .f_fsid = device,
                            .f_flag = ST_NOSUID | (s.read_only ? ST_RDONLY : 0),
                            .f_namemax = NAME_MAX};
    return 0;
}

int statvfs(const char *restrict path, struct statvfs *restrict out)
{
    struct stat status;
    return stat(path, &status) ? -1
                               : describe_device(status.st_dev, (struct path_at){AT_FDCWD, path, FINAL_TARGET}, out);
}

int fstatvfs(int fd, struct statvfs *out)
{
    struct stat status;
    return fstat(fd, &status) ? -1 : describe_device(status.st_dev, PATH_OF_FD(fd), out);
}
