/* Built with an old and with the present SDK: `dropper FOLDER` drops its ids as gosu does, works in a new directory of
 * that folder, and removes it. `dropper FOLDER --watch` also watches the directory. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

enum { USER = 700, GROUP = 701, EXTRA_GROUP = 702 };

#define CHECK(condition) check(condition, #condition)

static void check(int holds, const char *text)
{
    if (holds)
        return;
    printf("%s: %s\n", text, strerror(errno));
    exit(1);
}

static int is_own(const char *path, mode_t mode)
{
    struct stat status;
    return lstat(path, &status) == 0 && status.st_uid == USER && status.st_gid == GROUP && status.st_mode == mode;
}

static void append(const char *path, const char *text)
{
    const int fd = open(path, O_WRONLY | O_CREAT | O_APPEND, 0640);
    CHECK(fd >= 0 && write(fd, text, strlen(text)) == (ssize_t)strlen(text) && close(fd) == 0);
}

static void create(void)
{
    append("file", "one");
    append("file", "two");
    CHECK(is_own("file", S_IFREG | 0640));
    CHECK(open("file", O_CREAT | O_EXCL, 0600) < 0 && errno == EEXIST);
    CHECK(mkdir("folder", 0700) == 0 && is_own("folder", S_IFDIR | 0700));
    CHECK(mkfifo("pipe", 0600) == 0 && is_own("pipe", S_IFIFO | 0600));
    CHECK(symlink("target", "link") == 0 && is_own("link", S_IFLNK | 0777));
    append("link", "three");
    CHECK(is_own("target", S_IFREG | 0640));
    CHECK(close(open("program", O_CREAT, 04750)) == 0 && is_own("program", S_IFREG | 04750));
}

static void change(void)
{
    char text[8] = "";
    CHECK(rename("file", "folder/moved") == 0 && link("folder/moved", "second") == 0);
    CHECK(chmod("second", 0600) == 0 && utimensat(AT_FDCWD, "second", NULL, 0) == 0);
    CHECK(access("second", R_OK | W_OK) == 0 && access("second", X_OK) < 0);
    CHECK(setxattr("second", "user.a", "b", 1, 0) == 0 && getxattr("second", "user.a", text, sizeof text) == 1);
    CHECK(readlink("link", text, sizeof text) == 6);
    const int fd = open("folder/../second", O_RDONLY);
    CHECK(read(fd, text, sizeof text) == 6 && strcmp(text, "onetwo") == 0);
    CHECK(fchmod(fd, 0400) == 0 && close(fd) == 0 && is_own("folder/moved", S_IFREG | 0400));
}

int main(int argc, char **argv)
{
    static const char *const made[] = {"folder/moved", "folder", "second", "pipe", "link", "target", "program"};
    const int watches = argc > 2, queue = inotify_init1(IN_NONBLOCK);
    char directory[256], events[4096];
    snprintf(directory, sizeof directory, "%s/dropper-XXXXXX", argv[1]);
    umask(022);
    CHECK(setgroups(1, &(gid_t){EXTRA_GROUP}) == 0 && setgid(GROUP) == 0 && setuid(USER) == 0);
    CHECK(mkdtemp(directory) && is_own(directory, S_IFDIR | 0700) && chdir(directory) == 0);
    CHECK(!watches || inotify_add_watch(queue, directory, IN_CREATE) >= 0);
    create();
    CHECK(!watches || read(queue, events, sizeof events) > 0);
    change();
    for (size_t i = 0; i < sizeof made / sizeof *made; i++)
        CHECK(remove(made[i]) == 0);
    CHECK(chdir("/") == 0 && rmdir(directory) == 0);
    puts("done");
    return 0;
}
