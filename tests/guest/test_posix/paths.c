/* Paths below open directories, long paths, and Linux's extensions for names and locks. */
#include "test.h"

#include <pthread.h>
#include <sys/file.h>
#ifndef RENAME_NOREPLACE
#include <shoal/files.h>
#endif

static void *swap_names(void *finished)
{
    for (int i = 0; i < 20; i++)
        if (rename("a", "t") || rename("b", "a") || rename("t", "b"))
            abort();
    __atomic_store_n((bool *)finished, true, __ATOMIC_RELEASE);
    return NULL;
}

static void renamed_directory(void)
{
    struct stat wanted, seen;
    pthread_t thread;
    bool finished = false;
    int wrong = 0;
    CHECK(mkdir("a", 0755) == 0 && mkdir("b", 0755) == 0 && close(create("a/f", "")) == 0);
    CHECK(close(create("b/f", "")) == 0 && symlink("../b/f", "a/other") == 0);
    const int directory = open("a", O_RDONLY | O_DIRECTORY);
    CHECK(fstatat(directory, "other", &seen, 0) == 0 && stat("b/f", &wanted) == 0 && seen.st_ino == wanted.st_ino);
    CHECK(fstatat(directory, "f", &wanted, 0) == 0 && pthread_create(&thread, NULL, swap_names, &finished) == 0);
    for (; !__atomic_load_n(&finished, __ATOMIC_ACQUIRE); usleep(100))
        if (fstatat(directory, "f", &seen, 0) || seen.st_ino != wanted.st_ino)
            wrong++;
    CHECK(pthread_join(thread, NULL) == 0 && wrong == 0 && close(directory) == 0);
}

static void make_chain(int directory, int links, const char *target)
{
    char name[16], next[16];
    for (int i = 1; i <= links; i++) {
        snprintf(name, sizeof name, "%d", i);
        snprintf(next, sizeof next, "%d", i - 1);
        CHECK(symlinkat(i == 1 ? target : next, directory, name) == 0);
    }
}

/* Each of these calls leaves the directory's server, or has a second path that begins elsewhere. */
static void detours_beside_renames(void)
{
    char outside[1024];
    struct stat s;
    pthread_t thread;
    bool finished = false;
    int wrong = 0;
    CHECK(mkdir("a", 0755) == 0 && mkdir("b", 0755) == 0 && close(create("out", "")) == 0 && realpath("out", outside));
    const int directory = open("a", O_RDONLY | O_DIRECTORY);
    make_chain(directory, 10, outside);
    CHECK(pthread_create(&thread, NULL, swap_names, &finished) == 0);
    for (; !__atomic_load_n(&finished, __ATOMIC_ACQUIRE); usleep(100))
        if (fstatat(directory, "10", &s, 0) || renameat(AT_FDCWD, outside, directory, "in") ||
            fstatat(directory, "in", &s, 0) || renameat(directory, "in", AT_FDCWD, outside))
            wrong++;
    CHECK(pthread_join(thread, NULL) == 0 && wrong == 0 && close(directory) == 0);
}

static void forty_links(void)
{
    struct stat s;
    make_chain(AT_FDCWD, 41, "/dev/../dev/null");
    CHECK(stat("40", &s) == 0 && S_ISCHR(s.st_mode));
    FAILS(stat("41", &s), ELOOP);
}

static void long_paths(void)
{
    enum { DEPTH = 20, NAME_BYTES = 199, END = DEPTH * (NAME_BYTES + 1) };
    static char path[4200], other[4200];
    struct stat s;
    for (char *end = path; end < path + END; end += NAME_BYTES + 1) {
        memset(end, 'd', NAME_BYTES);
        CHECK(mkdir(path, 0755) == 0);
        end[NAME_BYTES] = '/';
    }
    const int deepest = open(path, O_RDONLY | O_DIRECTORY);
    memset(path + END, 'f', 4095 - END);
    memcpy(other, path, END + 1);
    CHECK(close(create(path, "deep")) == 0 && rename(path, other) == 0 && holds(other, "deep"));
    CHECK(fstatat(deepest, "f", &s, 0) == 0 && s.st_size == 4 && unlinkat(deepest, "f", 0) == 0 && close(deepest) == 0);
    CHECK(symlink("/dev/null", other) == 0 && stat(other, &s) == 0 && S_ISCHR(s.st_mode) && unlink(other) == 0);
    path[4095] = 'f';
    FAILS(stat(path, &s), ENAMETOOLONG);
    for (int end = END; end; end -= NAME_BYTES + 1) {
        path[end] = 0;
        CHECK(rmdir(path) == 0);
    }
    memset(path, 0, sizeof path);
}

static void rename_flags(void)
{
    char from[1024], to[1024];
    CHECK(close(create("a", "first")) == 0 && close(create("b", "second")) == 0);
    CHECK(realpath("a", from) && realpath("b", to));
    FAILS(renameat2(AT_FDCWD, from, AT_FDCWD, to, RENAME_NOREPLACE), EEXIST);
    FAILS(renameat2(AT_FDCWD, "a", AT_FDCWD, "b", RENAME_NOREPLACE | RENAME_EXCHANGE), EINVAL);
    CHECK(renameat2(AT_FDCWD, "a", AT_FDCWD, "c", RENAME_NOREPLACE) == 0 && holds("c", "first"));
    if (strncmp(to, "/data/", 6) == 0)
        FAILS(renameat2(AT_FDCWD, "c", AT_FDCWD, to, RENAME_EXCHANGE), EINVAL);
    else
        CHECK(renameat2(AT_FDCWD, "c", AT_FDCWD, to, RENAME_EXCHANGE) == 0 && holds("b", "first") &&
              holds("c", "second"));
}

static void name_only(void)
{
    struct stat s;
    char byte;
    CHECK(symlink("nowhere", "link") == 0);
    const int fd = open("link", O_PATH | O_NOFOLLOW);
    CHECK(fstat(fd, &s) == 0 && S_ISLNK(s.st_mode) && fcntl(fd, F_GETFL) & O_PATH);
    FAILS(read(fd, &byte, 1), EBADF);
    FAILS(open("link", O_PATH), ENOENT);
    CHECK(close(fd) == 0);
}

static void set_id_bits(void)
{
    const gid_t team = geteuid() ? getegid() : 4321;
    struct stat s;
    CHECK(mkdir("team", 0770) == 0 && chown("team", (uid_t)-1, team) == 0 && chmod("team", 02770) == 0);
    CHECK(mkdir("team/d", 0750) == 0 && stat("team/d", &s) == 0 && s.st_gid == team && (s.st_mode & 07777) == 02750);
    CHECK(close(create("team/d/f", "")) == 0 && stat("team/d/f", &s) == 0 && s.st_gid == team);
    CHECK(chmod("team/d/f", 06755) == 0 && chown("team/d/f", (uid_t)-1, team) == 0);
    CHECK(stat("team/d/f", &s) == 0 && (s.st_mode & 07777) == 0755);
}

static void open_file_locks(void)
{
    struct flock lock = {.l_type = F_WRLCK, .l_len = 10};
    const int fd = create("f", ""), other = open("f", O_RDWR);
    CHECK(fcntl(fd, F_OFD_SETLK, &lock) == 0 && fcntl(fd, F_OFD_SETLK, &lock) == 0);
    CHECK(close(open("f", O_RDONLY)) == 0);
    FAILS(fcntl(other, F_OFD_SETLK, &lock), EAGAIN);
    FAILS(fcntl(fd, F_SETLK, &lock), EAGAIN);
    CHECK(fcntl(other, F_OFD_GETLK, &lock) == 0 && lock.l_type == F_WRLCK && lock.l_pid == -1 && lock.l_len == 10);
    FAILS(fcntl(other, F_OFD_SETLK, &lock), EINVAL);
    lock.l_pid = 0;
    CHECK(close(fd) == 0 && fcntl(other, F_OFD_SETLK, &lock) == 0 && close(other) == 0);
}

static void lock_after_close(void)
{
    for (int round = 0; round < 20; round++) {
        const int fd = open("f", O_WRONLY | O_CREAT | O_APPEND, 0644);
        CHECK(flock(fd, LOCK_EX | LOCK_NB) == 0 && write(fd, "x", 1) == 1 && close(fd) == 0);
    }
}

const struct test path_tests[] = {{"renamed_directory", renamed_directory},
                                  {"detours_beside_renames", detours_beside_renames},
                                  {"forty_links", forty_links},
                                  {"long_paths", long_paths},
                                  {"rename_flags", rename_flags},
                                  {"name_only", name_only},
                                  {"set_id_bits", set_id_bits},
                                  {"open_file_locks", open_file_locks},
                                  {"lock_after_close", lock_after_close},
                                  {0}};
