/* Each call on a path with each kind of bad path, and the flags of these calls. */
#include <dirent.h>
#include <sys/inotify.h>
#include <sys/statvfs.h>
#include <sys/time.h>
#include <sys/xattr.h>

#include "file_probes.h"

static void probe_path(const char *name, const char *path)
{
    probe_label("%s", name);
    P(opens(path, O_RDONLY));
    P(opens(path, O_WRONLY | O_CREAT));
    P(opens(path, O_PATH));
    P(stat(path, &status));
    P(lstat(path, &status));
    P(statvfs(path, &(struct statvfs){0}));
    P(access(path, F_OK));
    P(chdir(path));
    P(chroot(path));
    P(chmod(path, 0644));
    P(chown(path, -1, -1));
    P(lchown(path, -1, -1));
    P(utimes(path, NULL));
    P(truncate(path, 0));
    P(truncate(path, -1));
    P(readlink(path, buffer, 9));
    P(mkdir(path, 0755));
    P(mkfifo(path, 0644));
    P(symlink("x", path));
    P(link("file", path));
    P(link(path, "new"));
    P(rename("file", path));
    P(rename(path, "new"));
    P(rmdir(path));
    P(unlink(path));
    P(getxattr(path, "user.a", buffer, 9));
    P(setxattr(path, "user.a", "", 0, 0));
    P(listxattr(path, buffer, 99));
    P(removexattr(path, "user.a"));
    P(inotify_add_watch(inotify_init(), path, IN_OPEN));
}

GROUP(path_errors)
{
    static char long_name[257], long_path[4097];
    make_file("file");
    symlink("loop", "loop");
    probe_path("empty", "");
    probe_path("absent", "absent/x");
    probe_path("below a file", "file/x");
    probe_path("file and slash", "file/");
    probe_path("cycle", "loop/x");
    probe_path("long name", memset(long_name, 'n', sizeof long_name - 1));
    probe_path("long path", memset(long_path, '/', sizeof long_path - 1));
}

#ifndef SDK
GROUP(linux_paths)
{
    struct statx more;
    const int fd = make_file("file"), directory = open(".", O_RDONLY);
    symlink("file", "link");
    P(stat("file", bad));
    P(stat("absent", bad));
    P(RAW(statfs, "file", bad));
    P(RAW(fstatfs, CLOSED, bad));
    P(readlink("link", bad, 9));
    P(RAW(getcwd, bad, 999));
    P(RAW(getcwd, buffer, 0));
    P(RAW(utimes, "file", bad));
    P(RAW(utime, NULL, NULL));
    P(RAW(utimensat, fd, NULL, NULL, AT_SYMLINK_NOFOLLOW));
    P(statx(AT_FDCWD, "file", 0, STATX_SIZE, &more) ? -1 : (long)more.stx_size);
    P(statx(AT_FDCWD, "file", 0, ~0u, &more));
    P(statx(AT_FDCWD, "file", AT_STATX_FORCE_SYNC | AT_STATX_DONT_SYNC, 0, &more));
    P(statx(AT_FDCWD, "file", NO_FLAG, 0, &more));
    P(fchownat(AT_FDCWD, "file", -1, -1, AT_NO_AUTOMOUNT));
    P(RAW(getdents, directory, buffer, 1));
    P(RAW(getdents, directory, buffer, 999));
    P(buffer[18] == '.' && buffer[23] == DT_DIR);
    P(RAW(getdents64, directory, buffer, 999));
    P(RAW(getdents64, CLOSED, bad, 999));
    mkdir("gone", 0755);
    const int gone = open("gone", O_RDONLY);
    rmdir("gone");
    P(RAW(getdents64, gone, buffer, 999));
    sprintf(buffer, "/proc/self/fd/%d", open("file", O_PATH));
    P(read(open(buffer, O_RDONLY), buffer, 99));
    IN_CHILD
    {
        P(fexecve(open(probe_program, O_PATH), (char *[]){"probes", "--exit", "0", NULL}, environ));
    }
    probe_path("inaccessible", bad);
}
#endif

GROUP(path_open)
{
    make_file("file");
    symlink("file", "link");
    symlink("target", "dangling");
    mkfifo("fifo", 0644);
    P(opens("link", O_NOFOLLOW));
    P(opens("link", O_NOFOLLOW | O_DIRECTORY));
    P(opens("dangling", O_CREAT | O_EXCL));
    P(opens("dangling", O_CREAT));
    P(opens(".", O_RDWR));
    P(opens(".", O_CREAT));
    P(opens(".", O_APPEND));
    P(opens(".", O_TMPFILE));
    P(opens("file", O_DIRECTORY));
    P(opens("file", O_EXCL));
    P(opens("fifo", O_WRONLY | O_NONBLOCK));
    P(opens("fifo", O_RDWR | O_TRUNC));
    OK(open("fifo", O_PATH));
    P(opens("fifo", O_WRONLY | O_NONBLOCK));
    P(truncate("fifo", 0));
    P(truncate(".", 0));
    P(readlinkat(open("link", O_PATH | O_NOFOLLOW), "", buffer, 99));
    P(readlinkat(open("file", O_PATH), "", buffer, 99));
    const int kept[] = {O_APPEND, O_NONBLOCK, O_SYNC, O_DSYNC, O_NOATIME, O_CLOEXEC, O_CREAT, O_NOCTTY};
    for (size_t i = 0; i < COUNT_OF(kept); i++)
        P((fcntl(open("file", O_RDWR | kept[i], 0), F_GETFL) & kept[i]) == kept[i]);
    P(opens("file", O_RDONLY | O_TRUNC));
    P(status_of("file").st_size);
    P(write(open("all", O_CREAT | O_WRONLY, 07777), "", 0));
    P(status_of("all").st_mode);
}

GROUP(path_flags)
{
    const int fd = make_file("file");
    symlink("file", "link");
    P(fstatat(AT_FDCWD, "file", &status, NO_FLAG));
    P(fstatat(AT_FDCWD, "", &status, AT_EMPTY_PATH));
    P(faccessat(AT_FDCWD, "file", R_OK, NO_FLAG));
    P(faccessat(fd, "", X_OK, AT_EMPTY_PATH));
    P(faccessat(fd, "", 8, AT_EMPTY_PATH));
    P(faccessat(AT_FDCWD, "link", X_OK, AT_SYMLINK_NOFOLLOW));
    P(fchownat(AT_FDCWD, "file", -1, -1, NO_FLAG));
    P(fchmodat(AT_FDCWD, "file", 0600, AT_SYMLINK_NOFOLLOW));
    P(unlinkat(AT_FDCWD, "file", NO_FLAG));
    P(unlinkat(AT_FDCWD, "file", AT_REMOVEDIR));
    P(linkat(AT_FDCWD, "file", AT_FDCWD, "new", NO_FLAG));
    P(renameat2(AT_FDCWD, "file", AT_FDCWD, "link", RENAME_NOREPLACE));
    P(renameat2(AT_FDCWD, "file", AT_FDCWD, "link", RENAME_NOREPLACE | RENAME_EXCHANGE));
    P(symlink("", "empty"));
    P(symlink(memset(buffer, 'x', 5000), "long"));
    P(readlink("link", buffer, 0));
    P(readlink("link", buffer, 2));
    P(mknod("node", S_IFMT | 0644, 0));
    P(mknod("node", S_IFLNK | 0644, 0));
    P(mknod("node", S_IFDIR | 0644, 0));
    P(mknod("file", S_IFCHR | 0644, 0));
    P(mknod("node", S_IFSOCK | 0644, 0));
    P(opens("node", O_RDONLY));
    P(mknod("plain", 0666, 0) ? -1 : (long)status_of("plain").st_mode);
    P(mkdir("folder", 07777) ? -1 : (long)status_of("folder").st_mode);
    P(fsetxattr(fd, "user.a", "b", 1, XATTR_REPLACE));
    P(fsetxattr(fd, "user.a", "bc", 2, XATTR_CREATE));
    P(fsetxattr(fd, "user.a", "b", 1, 8));
    P(fgetxattr(fd, "user.a", buffer, 1));
    P(fgetxattr(fd, "", buffer, 9));
    P(lsetxattr("link", "user.a", "b", 1, 0));
    P(chmod("file", 06755) || chown("file", -1, -1) ? -1 : (long)status_of("file").st_mode);
}

#define TIMES(...)          ((struct timespec[]){__VA_ARGS__})
#define TOUCHES(path, call) (utimensat(AT_FDCWD, path, TIMES({1, 0}, {1, 0}), 0), call, status_of(path).st_mtime != 1)

GROUP(path_times)
{
    const int fd = make_file("file");
    P(futimens(fd, TIMES({5, 6}, {-7, 8})));
    P(status_of("file").st_atim.tv_nsec);
    P(futimens(fd, TIMES({0, UTIME_NOW}, {0, UTIME_OMIT})));
    P(status_of("file").st_mtime);
    P(futimens(fd, TIMES({0, 1000000000}, {0, 0})));
    P(futimens(fd, TIMES({1l << 40, 0}, {1l << 40, 0})));
    P(status_of("file").st_mtime > 1l << 32);
    P(utimensat(AT_FDCWD, "absent", TIMES({0, UTIME_OMIT}, {0, UTIME_OMIT}), 0));
    P(utimensat(AT_FDCWD, "file", NULL, NO_FLAG));
    P(utimensat(fd, "", NULL, AT_EMPTY_PATH));
    P(utimes("file", (struct timeval[]){{0, 1000000}, {0, 0}}));
    P(TOUCHES("file", write(fd, "x", 1)));
    P(TOUCHES("file", write(fd, "x", 0)));
    P(TOUCHES("file", ftruncate(fd, 3)));
    P(TOUCHES("file", opens("file", O_WRONLY | O_TRUNC)));
    P(TOUCHES("file", opens("file", O_WRONLY | O_TRUNC)));
    P(TOUCHES("file", chmod("file", 0600)));
    P(TOUCHES(".", link("file", "new")));
    P(TOUCHES(".", rename("new", "newer")));
    P(TOUCHES(".", unlink("newer")));
}
