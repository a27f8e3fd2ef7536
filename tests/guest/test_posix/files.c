/* Names, links and attributes. */
#include "test.h"

#include <dirent.h>
#include <sys/statvfs.h>
#include <utime.h>

static void attributes(void)
{
    struct stat s;
    struct statvfs space;
    int fd = create("f", "text");
    CHECK(fstat(fd, &s) == 0 && s.st_mode == (S_IFREG | 0644) && s.st_nlink == 1);
    FAILS(access("f", X_OK), EACCES);
    FAILS(access("f", 64), EINVAL);
    CHECK(chmod("f", 0751) == 0 && utime("f", &(struct utimbuf){500, 1000}) == 0 && access("f", X_OK) == 0);
    CHECK(stat("f", &s) == 0 && (s.st_mode & 0777) == 0751 && s.st_atime == 500 && s.st_mtime == 1000 &&
          s.st_ctime > 1000);
    CHECK(futimens(fd, (struct timespec[]){{0, UTIME_OMIT}, {-5, 7}}) == 0 && fchmod(fd, 0600) == 0);
    CHECK(fstat(fd, &s) == 0 && s.st_atime == 500 && s.st_mtime == -5 && s.st_mtim.tv_nsec == 7 &&
          (s.st_mode & 0777) == 0600);
    FAILS(futimens(fd, ((struct timespec[]){{0, 1000000000}, {0, 0}})), EINVAL);
    CHECK(fchown(fd, getuid(), (gid_t)-1) == 0 && fsync(fd) == 0);
    CHECK(fstatvfs(fd, &space) == 0 && space.f_bavail > 0 && space.f_blocks >= space.f_bavail &&
          !(space.f_flag & ST_RDONLY));
    FAILS(statvfs("missing", &space), ENOENT);
    FAILS(chmod("missing", 0), ENOENT);
    close(fd);
}

static void hard_links(void)
{
    struct stat a, b;
    close(create("a", "one"));
    CHECK(link("a", "b") == 0 && stat("a", &a) == 0 && stat("b", &b) == 0 && a.st_ino == b.st_ino && b.st_nlink == 2);
    FAILS(link("a", "b"), EEXIST);
    CHECK(rename("a", "b") == 0 && holds("a", "one"));
    close(create("b", "two"));
    CHECK(holds("a", "two") && unlink("a") == 0 && holds("b", "two") && stat("b", &b) == 0 && b.st_nlink == 1);
    CHECK(mkdir("d", 0777) == 0);
    FAILS(link("d", "e"), EPERM);
}

static void symbolic_links(void)
{
    struct stat s;
    char text[8];
    CHECK(mkdir("d", 0777) == 0 && mkdir("d/e/", 0777) == 0 && symlink("d/e", "l") == 0);
    close(create("l/../f", "beside"));
    CHECK(holds("d/f", "beside"));
    CHECK(lstat("l", &s) == 0 && S_ISLNK(s.st_mode) && s.st_size == 3 && stat("l", &s) == 0 && S_ISDIR(s.st_mode));
    CHECK(readlink("l", text, 2) == 2 && memcmp(text, "d/", 2) == 0);
    FAILS(readlink("d", text, sizeof text), EINVAL);
    FAILS(open("l", O_RDONLY | O_NOFOLLOW), ELOOP);
    CHECK(symlink("loop", "loop") == 0 && symlink("l/new", "dangling") == 0 && symlink("/dev/null", "null") == 0);
    FAILS(stat("loop", &s), ELOOP);
    FAILS(stat("dangling", &s), ENOENT);
    FAILS(open("dangling", O_WRONLY | O_CREAT | O_EXCL, 0666), EEXIST);
    close(create("dangling", "made"));
    CHECK(holds("d/e/new", "made") && chmod("dangling", 0700) == 0 && access("d/e/new", X_OK) == 0);
    char *resolved = realpath("l/../../null", NULL);
    CHECK(resolved && strcmp(resolved, "/dev/null") == 0);
    free(resolved);
}

static void path_errors(void)
{
    struct stat s;
    char long_name[300] = "";
    close(create("f", ""));
    FAILS(stat("f/", &s), ENOTDIR);
    FAILS(stat("f/../f", &s), ENOTDIR);
    FAILS(stat("missing/../f", &s), ENOENT);
    FAILS(unlink("f/"), ENOTDIR);
    FAILS(rename("f", "g/"), ENOTDIR);
    FAILS(open("g/", O_WRONLY | O_CREAT, 0666), EISDIR);
    FAILS(open("f", O_RDONLY | O_DIRECTORY), ENOTDIR);
    FAILS(open("/no/such/directory", O_WRONLY | O_CREAT, 0666), ENOENT);
    FAILS(mkdir("/bin/sh/below", 0777), ENOTDIR);
    FAILS(rmdir("."), EINVAL);
    FAILS(chdir("f"), ENOTDIR);
    FAILS(stat("", &s), ENOENT);
    FAILS(mkdir(memset(long_name, 'x', 256), 0777), ENAMETOOLONG);
}

static void directories(void)
{
    struct stat s;
    CHECK(mkdir("d", 0777) == 0);
    int directory = open("d", O_RDONLY | O_DIRECTORY), count = 0;
    int fd = openat(directory, "f", O_WRONLY | O_CREAT, 0600);
    CHECK(renameat(directory, "f", directory, "g") == 0 && fstatat(directory, "g", &s, 0) == 0);
    FAILS(openat(fd, "x", O_RDONLY), ENOTDIR);
    FAILS(openat(200, "x", O_RDONLY), EBADF);
    FAILS(unlinkat(directory, "g", 0x4000), EINVAL);
    CHECK(close(fd) == 0 && fchdir(directory) == 0 && holds("g", "") && chdir("..") == 0);
    DIR *list = fdopendir(directory);
    CHECK(readdir(list) != NULL);
    long second = telldir(list);
    for (int pass = 0; pass < 2; pass++, seekdir(list, second))
        while (readdir(list))
            count++;
    CHECK(count == 4 && closedir(list) == 0);
}

/* The working directory is a directory, not a name: after a log rotation, files still go into it. */
static void working_directory(void)
{
    char before[1024], after[1024];
    CHECK(getcwd(before, sizeof before) && mkdir("logs", 0755) == 0 && mkdir("logs/current", 0755) == 0);
    CHECK(chdir("logs/current") == 0 && rename("../current", "../old") == 0 && mkdir("../current", 0755) == 0);
    CHECK(close(create("result", "kept")) == 0 && holds("../old/result", "kept"));
    CHECK(rename("../../logs", "../../archive") == 0 && holds("result", "kept"));
    CHECK(getcwd(after, sizeof after) && strcmp(after + strlen(before), "/archive/old") == 0);
    CHECK(system("mv ../old ../older && exec test -f result") == 0);
    CHECK(unlink("result") == 0 && rmdir("../older") == 0);
    FAILS(creat("late", 0644), ENOENT);
    CHECK(!getcwd(after, sizeof after) && errno == ENOENT);
    CHECK(chdir("..") == 0 && chdir("..") == 0);
}

const struct test file_tests[] = {{"attributes", attributes},
                                  {"hard_links", hard_links},
                                  {"symbolic_links", symbolic_links},
                                  {"path_errors", path_errors},
                                  {"directories", directories},
                                  {"working_directory", working_directory},
                                  {0}};
