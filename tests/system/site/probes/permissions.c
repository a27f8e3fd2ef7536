/* Modes, owners and groups. */
#include "probes.h"

static void new_files(void)
{
    new_file("file", 0666);
    say_file("A new file", "file");
    MUST(open("exclusive", O_WRONLY | O_CREAT | O_EXCL, 06777));
    say_file("A new file with O_EXCL and set-id bits", "exclusive");
    MUST(mkdir("directory", 07777));
    say_file("A new directory", "directory");
    new_file("../project/file", 0666);
    say_file("A new file in a set-group-id directory", "../project/file");
    MUST(mkdir("../project/directory", 0777));
    say_file("A new directory in a set-group-id directory", "../project/directory");
}

static void groups(void)
{
    struct stat other;
    const int fd = new_file("file", 02755);
    say_outcome("chown to a further group", fchown(fd, -1, further_group));
    say_file("The file after that", "file");
    say_outcome("chown to the process's ids", chown("file", geteuid(), getegid()));
    say_file("The file after the second chown", "file");
    MUST(stat("../foreign", &other));
    say_outcome("chown to another user", chown("file", other.st_uid, -1));
    say_outcome("chown to a foreign group", chown("file", -1, other.st_gid));
    say_outcome("chown of a foreign file", chown("../foreign", geteuid(), -1));
    say_outcome("chown of a foreign file that sets no id", chown("../foreign", -1, -1));
    say_file("A colleague's file of the primary group", "../of_primary_group");
    MUST(symlink("file", "link"));
    say_outcome("lchown", lchown("link", -1, further_group));
    say_file("The link after lchown", "link");
}

static void set_ids(void)
{
    const int fd = new_file("file", 0755);
    MUST(fchmod(fd, 06755));
    MUST(write(fd, "x", 1));
    MUST(fsync(fd));
    say_file("A set-id file after a write", "file");
    MUST(fchmod(fd, 06755));
    MUST(ftruncate(fd, 1));
    say_file("A set-id file after ftruncate", "file");
}

static void own_modes(void)
{
    char byte;
    const int fd = new_file("file", 0);
    say_outcome("fsync of a new file with mode 0", fsync(fd));
    say_number("Reading that open file", pread(fd, &byte, 1, 0));
    say_outcome("ftruncate of that open file", ftruncate(fd, 2));
    say_outcome("Opening it again", open("file", O_RDONLY));
    MUST(chmod("file", 0444));
    say_outcome("Opening a read-only file for writing", open("file", O_WRONLY));
    say_outcome("truncate of a read-only file", truncate("file", 0));
    MUST(mkdir("closed", 0700));
    new_file("closed/file", 0644);
    MUST(chmod("closed", 0400));
    say_outcome("A path through a directory without search permission", access("closed/file", F_OK));
    say_outcome("Entering that directory", chdir("closed"));
    MUST(chmod("closed", 0100));
    say_outcome("Opening a directory without read permission", open("closed", O_RDONLY));
    say_outcome("Entering a directory without read permission", chdir("closed"));
}

static void foreign_files(void)
{
    static const char *const names[] = {"foreign", "of_primary_group", "of_further_group", "by_acl", "writable"};
    char what[64], path[64];
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        snprintf(what, sizeof what, "access and open of %s", names[i]);
        snprintf(path, sizeof path, "../%s", names[i]);
        say(what, "%d %d %d %d %d", access(path, R_OK), access(path, W_OK), access(path, X_OK),
            open(path, O_RDONLY) >= 0, open(path, O_WRONLY) >= 0);
    }
    say_outcome("chmod of a foreign file", chmod("../writable", 0600));
    say_outcome("Touching a foreign writable file", utimensat(AT_FDCWD, "../writable", NULL, 0));
    say_outcome("Touching a foreign file", utimensat(AT_FDCWD, "../foreign", NULL, 0));
    say_outcome("Setting a foreign file's times", utimensat(AT_FDCWD, "../writable", (struct timespec[2]){0}, 0));
    say_outcome("O_NOATIME on another user's file", open("../writable", O_RDONLY | O_NOATIME));
    say_outcome("Linking a foreign file", link("../foreign", "link"));
    say_outcome("Linking a foreign writable file", link("../writable", "link"));
    say_outcome("Removing a foreign file from a sticky directory", unlink("../sticky/file"));
    say_outcome("Renaming a foreign file in a sticky directory", rename("../sticky/file", "../sticky/other"));
    say_outcome("Removing a foreign file from a shared directory", unlink("../project/foreign"));
    say_outcome("Creating a file in a foreign directory", creat("../closed/new", 0600));
}

static void say_run(const char *what, char *path)
{
    int status;
    if (!MUST(fork())) {
        execv(path, (char *[]){path, NULL});
        _exit(errno);
    }
    MUST(wait(&status));
    say(what, "%s", status ? strerrorname_np(WEXITSTATUS(status)) : "success");
}

static void programs(void)
{
    say_run("Running a program with mode 711", "../only_executable");
    say_outcome("Reading a program with mode 711", open("../only_executable", O_RDONLY));
    say_run("Running a foreign program with mode 744", "../only_readable");
}

probe *const permission_probes[] = {new_files, groups, set_ids, own_modes, foreign_files, programs, NULL};
