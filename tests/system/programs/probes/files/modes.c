/* What modes allow to a process that has dropped its ids. */
#include <grp.h>
#include <sys/inotify.h>
#include <sys/time.h>
#include <sys/un.h>
#include <sys/xattr.h>

#include "file_probes.h"

enum { USER = 700, OWN_GROUP = 701, EXTRA_GROUP = 702, OTHER = 703 };

static const struct {
    uid_t user;
    gid_t group;
    mode_t mode;
} cases[] = {{0, 0, 0700},
             {0, 0, 0755},
             {0, 0, 0711},
             {0, 0, 0766},
             {0, 0, 01777},
             {OTHER, OTHER, 02777},
             {USER, OTHER, 0077},
             {USER, OWN_GROUP, 0500},
             {USER, OTHER, 01700},
             {OTHER, OWN_GROUP, 0707},
             {OTHER, EXTRA_GROUP, 0070}};

static void drop_ids(void)
{
    if (setgroups(1, &(gid_t){EXTRA_GROUP}) || setgid(OWN_GROUP) || setuid(USER))
        abort();
}

static int at_socket(int (*call)(int, const struct sockaddr *, socklen_t), const char *path)
{
    struct sockaddr_un name = {.sun_family = AF_UNIX};
    strcpy(name.sun_path, path);
    return call(socket(AF_UNIX, SOCK_DGRAM, 0), (struct sockaddr *)&name, sizeof name);
}

static long owners_of(const char *path)
{
    return status_of(path).st_uid * 1000 + status_of(path).st_gid;
}

static void probe_file(int fd)
{
    P(opens("f", O_RDONLY));
    P(opens("f", O_WRONLY | O_CREAT));
    P(opens("f", O_CREAT | O_EXCL));
    P(opens("f", O_NOATIME));
    P(opens("f", O_PATH));
    P(opens("f", O_DIRECTORY));
    for (int wanted = 1; wanted < 8; wanted *= 2)
        P(access("f", wanted));
    P(execl("x", "x", NULL));
    P(truncate("f", 9));
    P(write(fd, "x", 1));
    P(utimes("f", NULL));
    P(utimes("f", (struct timeval[2]){0}));
    P(futimens(fd, NULL));
    P(setxattr("f", "user.a", "", 0, 0));
    P(getxattr("f", "user.a", NULL, 0));
    P(inotify_add_watch(inotify_init(), "f", IN_OPEN));
    P(at_socket((void *)connect, "s"));
    P(chown("f", OTHER, -1));
    P(chown("f", -1, OTHER));
    P(fchmod(fd, 0600));
    P(chmod("f", 02700) ? -1 : (long)status_of("f").st_mode);
    P(fchown(fd, USER, EXTRA_GROUP));
}

static void probe_directory(int fd)
{
    P(opens("d", O_RDONLY));
    P(opens("d", O_WRONLY));
    P(opens("d", O_TMPFILE | O_RDWR));
    P(stat("d/", &status));
    P(stat("d/..", &status));
    P(stat("d/absent", &status));
    P(stat("link", &status));
    P(fstatat(fd, "file", &status, 0));
    P(readlink("d/file", buffer, 9));
    P(opens("link", O_RDONLY));
    P(opens("dangling", O_CREAT));
    P(mkdir("d/file", 0755));
    OK(open("d/new", O_CREAT, 06755));
    P(mkdir("d/folder", 0755));
    P(symlink("x", "d/symbolic"));
    P(at_socket((void *)bind, "d/socket"));
    const char *const made[] = {"d/new", "d/folder", "d/symbolic", "d/socket"};
    for (size_t i = 0; i < COUNT_OF(made); i++) {
        P(owners_of(made[i]));
        P(status_of(made[i]).st_mode);
    }
    make_file("own");
    P(link("own", "d/second"));
    P(rename("own", "d/file"));
    P(rename("d/sub", "moved"));
    P(rename("d/sub", "d/renamed"));
    P(rmdir("d/renamed"));
    P(unlink("d/absent"));
    P(unlink("d/file"));
    P(unlink("d/new"));
    P(chroot("d"));
    P(chdir("d"));
    P(fchdir(fd));
}

GROUP(path_root_modes)
{
    for (size_t i = 0; i < COUNT_OF(cases); i++)
        IN_CHILD
        {
            const char name[] = {(char)('a' + i), 0}, *const targets[] = {"f", "d", "s", "x"};
            probe_label("%d:%d %o", cases[i].user, cases[i].group, cases[i].mode);
            if (mkdir(name, 0) || chmod(name, 0777) || chdir(name) || mkdir("d", 0755) || mkdir("d/sub", 0755))
                abort();
            const int file = make_file("f"), directory = open("d", O_RDONLY);
            make_file("d/file");
            close(make_file("x"));
            symlink("d/file", "link");
            symlink("d/target", "dangling");
            at_socket((void *)bind, "s");
            for (size_t t = 0; t < COUNT_OF(targets); t++)
                P(chown(targets[t], cases[i].user, cases[i].group) || chmod(targets[t], cases[i].mode));
            drop_ids();
            probe_file(file);
            probe_directory(directory);
        }
}

GROUP(path_root_ids)
{
    make_file("file");
    P(mkdir("own", 0700) || chown("own", USER, -1) || mkdir("closed", 0700));
    P(seteuid(USER));
    P(access("file", W_OK));
    P(access("closed/absent", F_OK));
    P(faccessat(AT_FDCWD, "file", W_OK, AT_EACCESS));
    P(opens("own/file", O_CREAT));
    P(chmod("own", 0600));
    P(stat("own/file", &status));
    P(seteuid(0));
    P(opens("file", O_RDWR));
    LINUX(RAW(setfsuid, USER));
    LINUX(opens("file", O_RDWR));
    LINUX(RAW(setfsuid, 0));
    P(setreuid(USER, 0));
    P(access("file", W_OK));
    P(access("closed/absent", F_OK));
    P(opens("file", O_RDWR));
}

GROUP(path_root_creation_is_one_step)
{
    chmod(".", 0777);
    drop_ids();
    const int queue = inotify_init1(IN_NONBLOCK);
    OK(inotify_add_watch(queue, ".", IN_ATTRIB));
    P(opens("file", O_WRONLY | O_CREAT));
    P(mkdir("folder", 0700) || symlink("file", "link") || mkfifo("pipe", 0600));
    P(read(queue, buffer, 256));
    P(owners_of("pipe"));
}

GROUP(path_root_another_process_closes_a_directory)
{
    P(mkdir("own", 0700) || chown("own", USER, -1));
    drop_ids();
    P(stat("own/absent", &status));
    if (!fork())
        _exit(chmod("own", 0));
    wait(NULL);
    P(stat("own/absent", &status));
}

/* Shoal sends a server only the first 255 groups and the last. */
GROUP(path_root_many_groups)
{
    gid_t groups[300];
    const gid_t owners[] = {1000, 1001, 1560, 1598, 1600};
    for (size_t i = 0; i < COUNT_OF(groups); i++)
        groups[i] = 1000 + 2 * (gid_t)i;
    for (size_t i = 0; i < COUNT_OF(owners); i++) {
        sprintf(buffer, "%zu", i);
        close(make_file(buffer));
        P(chown(buffer, OTHER, owners[i]) || chmod(buffer, 0040));
    }
    P(setgroups(COUNT_OF(groups), groups) || setgid(OWN_GROUP) || setuid(USER));
    for (size_t i = 0; i < COUNT_OF(owners); i++) {
        sprintf(buffer, "%zu", i);
        P(opens(buffer, O_RDONLY));
    }
}

GROUP(path_root_racing_creators)
{
    int failures = 0, other_failures;
    chmod(".", 0777);
    drop_ids();
    const pid_t other = fork();
    for (int i = 0; i < 20; i++) {
        sprintf(buffer, "%d", i);
        mkdir(buffer, 0700);
        failures -= opens(strcat(buffer, "/file"), O_RDWR | O_CREAT);
    }
    if (!other)
        _exit(failures);
    wait(&other_failures);
    P(failures + other_failures);
}
