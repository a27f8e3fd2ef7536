/* Each call on a descriptor, with each kind of descriptor. */
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/file.h>
#include <sys/inotify.h>
#include <sys/sendfile.h>
#include <sys/statvfs.h>
#include <sys/xattr.h>
#include <termios.h>

#include "file_probes.h"

static void transfer(int fd)
{
    P(write(fd, buffer, 0));
    P(read(fd, buffer, 1));
    P(write(fd, buffer, 1));
    P(readv(fd, PIECE(1), 1));
    P(writev(fd, PIECE(1), 1));
    P(pread(fd, buffer, 1, 0));
    P(pwrite(fd, buffer, 1, 0));
    P(pread(fd, buffer, 1, -1));
    P(pwrite(fd, buffer, 1, -1));
    P(preadv(fd, PIECE(1), 1, 0));
    P(pwritev(fd, PIECE(1), 1, 0));
    LINUX(preadv2(fd, PIECE(1), 1, -1, 0));
    P(pwritev2(fd, PIECE(1), 1, 0, RWF_DSYNC));
    P(lseek(fd, 0, SEEK_SET));
    P(lseek(fd, 0, 77));
}

static void copy(int fd)
{
    int ends[2];
    const int file = make_file("other");
    pipe(ends);
    write(ends[1], "abc", 3);
    P(copy_file_range(fd, NULL, file, NULL, 1, 0));
    P(copy_file_range(file, NULL, fd, NULL, 1, 0));
    P(sendfile(fd, file, NULL, 1));
    P(splice(ends[0], NULL, fd, NULL, 1, SPLICE_F_NONBLOCK));
    P(splice(fd, NULL, file, NULL, 1, SPLICE_F_NONBLOCK));
    P(tee(ends[0], fd, 1, SPLICE_F_NONBLOCK));
    P(vmsplice(fd, PIECE(1), 1, SPLICE_F_NONBLOCK));
}

static void manage(int fd)
{
    P(fsync(fd));
    P(fdatasync(fd));
    P(syncfs(fd));
    P(ftruncate(fd, 10));
    P(ftruncate(fd, -1));
    ERR(posix_fadvise(fd, 0, 0, POSIX_FADV_RANDOM));
    ERR(posix_fadvise(fd, 0, 0, 77));
    P(readahead(fd, 0, 1));
    P(sync_file_range(fd, 0, 1, NO_FLAG));
    P(fstat(fd, &status) ? -1 : (long)(status.st_mode & S_IFMT));
    P(fstatat(fd, "", &status, AT_EMPTY_PATH));
    P(fstatat(fd, "", &status, 0));
    P(fstatat(fd, "absent", &status, 0));
    P(fstatat(fd, "/", &status, 0));
    P(fstatvfs(fd, &(struct statvfs){0}));
    P(fchdir(fd));
    P(mkdirat(fd, "file", 0755));
    P(unlinkat(fd, "absent", 0));
    P(renameat(fd, "absent", AT_FDCWD, "new"));
    P(linkat(AT_FDCWD, "file", fd, "other", 0));
    P(symlinkat("x", fd, "file"));
    P(readlinkat(fd, "file", buffer, 9));
    P(faccessat(fd, "file", R_OK, 0));
    LINUX_OK(RAW(getdents64, fd, buffer, 999));
}

static void control(int fd)
{
    P(fcntl(fd, F_GETFD));
    P(fcntl(fd, F_GETFL) & O_ACCMODE);
    P(!(fcntl(fd, F_GETFL) & O_PATH));
    P(fcntl(fd, F_SETFL, O_NONBLOCK));
    P(fcntl(fd, F_GETPIPE_SZ));
    P(fcntl(fd, 9999));
    P(ioctl(fd, FIOCLEX));
    P(ioctl(fd, FIONBIO, &(int){1}));
    P(listen(fd, 1));
    P(accept(fd, NULL, NULL));
    P(getsockopt(fd, SOL_SOCKET, SO_TYPE, &(int){0}, &(socklen_t){4}));
    P(inotify_rm_watch(fd, 1));
    P(epoll_wait(fd, &(struct epoll_event){0}, 1, 0));
    P(epoll_ctl(epoll_create(1), EPOLL_CTL_ADD, fd, &(struct epoll_event){EPOLLIN}));
    P(events_of(fd));
}

static void probe_kind(const char *name, int fd)
{
    probe_label("%s", name);
    transfer(fd);
    copy(fd);
    manage(fd);
    control(fd);
}

/* For descriptors without an inode of their own, these results depend on the version of Linux. */
static void probe_inode(const char *name, int fd)
{
    probe_kind(name, fd);
    P(read(fd, buffer, 0));
    P(readv(fd, PIECE(1), 0));
    P(writev(fd, PIECE(1), 0));
    P(fallocate(fd, 0, 0, 1));
    P(sync_file_range(fd, 0, 1, SYNC_FILE_RANGE_WRITE));
    P(tcgetattr(fd, &(struct termios){0}));
    OK(unread(fd));
}

static void probe_stream(const char *name, int fd)
{
    probe_inode(name, fd);
    FIXED(EINVAL, fchmod(fd, 0755));
    FIXED(EINVAL, fchown(fd, -1, -1));
    FIXED(EINVAL, fchownat(fd, "", -1, -1, AT_EMPTY_PATH));
    FIXED(EINVAL, futimens(fd, NULL));
}

static void probe_file(const char *name, int fd)
{
    probe_inode(name, fd);
    P(fchmod(fd, 0755));
    P(fchown(fd, -1, -1));
    P(fchownat(fd, "", -1, -1, AT_EMPTY_PATH));
    P(futimens(fd, NULL));
    P(fgetxattr(fd, "user.a", buffer, 9));
    P(flock(fd, LOCK_SH));
    P(fcntl(fd, F_SETLK, &(struct flock){.l_type = F_RDLCK}));
    P(fcntl(fd, F_SETLK, &(struct flock){.l_type = F_WRLCK}));
    P(fcntl(fd, F_GETLK, &(struct flock){.l_type = F_WRLCK}));
    P(fcntl(fd, F_SETLK, &(struct flock){.l_type = 77}));
    P(sendfile(make_file("other"), fd, NULL, 1));
    LINUX(write(fd, bad, 1));
    LINUX(pread(fd, bad, 1, 0));
    LINUX(writev(fd, bad, 1));
}

GROUP(path_kinds)
{
    make_file("file");
    probe_file("closed", CLOSED);
    probe_file("read-only", open("file", O_RDONLY));
    probe_file("write-only", open("file", O_WRONLY));
    probe_file("appending", open("file", O_RDWR | O_APPEND));
    probe_file("O_PATH", open("file", O_PATH));
    probe_file("directory", open(".", O_RDONLY));
    probe_file("O_PATH directory", open(".", O_PATH));
}

/* Container images link their log files to /dev/stderr. */
GROUP(path_link_to_descriptor)
{
    struct stat linked = {0}, file = {0};
    dup2(make_file("file"), STDERR_FILENO);
    P(symlink("/dev/stderr", "log"));
    P(stat("file", &file));
    P(stat("log", &linked));
    P(linked.st_ino == file.st_ino);
    P(access("log", W_OK));
    close(STDERR_FILENO);
    P(stat("log", &linked));
}

GROUP(other_kinds)
{
    int ends[2];
    make_file("file");
    pipe2(ends, O_NONBLOCK);
    probe_stream("pipe's writer", ends[1]);
    probe_stream("pipe's reader", ends[0]);
    socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends);
    probe_stream("socket", ends[0]);
    probe_kind("null", open("/dev/null", O_RDWR));
    probe_kind("zero", open("/dev/zero", O_RDONLY));
    probe_kind("eventfd", eventfd(0, EFD_NONBLOCK));
    probe_kind("epoll", epoll_create(1));
    probe_kind("inotify", inotify_init1(IN_NONBLOCK));
}
