/* The checks of paths through /proc, and of chroot. They work in $TMPDIR. */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <fcntl.h>
#include <ftw.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "checks.h"

static char folder[1024];

/* The last four results are valid. */
static char *format(const char *pattern, ...)
{
    static char texts[4][1200];
    static unsigned next;
    char *text = texts[next++ % 4];
    va_list arguments;
    va_start(arguments, pattern);
    vsnprintf(text, sizeof *texts, pattern, arguments);
    va_end(arguments);
    return text;
}

static const char *text_at(int directory, const char *path)
{
    static char text[1 << 16];
    size_t used = 0;
    const int fd = openat(directory, path, O_RDONLY);
    for (;;) {
        const ssize_t bytes = read(fd, text + used, sizeof text - 1 - used);
        if (bytes <= 0)
            break;
        used += (size_t)bytes;
    }
    text[used] = 0;
    close(fd);
    return text;
}

static bool holds(const char *path, const char *text)
{
    return strcmp(text_at(AT_FDCWD, path), text) == 0;
}

static bool leads_to(const char *link, const char *expected)
{
    char target[1200] = "";
    return readlink(link, target, sizeof target - 1) > 0 && strcmp(target, expected) == 0;
}

static int put(const char *path, const char *text)
{
    const int fd = open(path, O_RDWR | O_CREAT | O_TRUNC, 0644);
    return fd >= 0 && write(fd, text, strlen(text)) == (ssize_t)strlen(text) ? fd : -1;
}

static int remove_entry(const char *path, const struct stat *status, int kind, struct FTW *position)
{
    return remove(path);
}

static void remove_folder(void)
{
    nftw(folder, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
}

static void enter_folder(void)
{
    if (chdir(mkdtemp(format("%s/proc-XXXXXX", getenv("TMPDIR") ? getenv("TMPDIR") : "/tmp"))) ||
        !getcwd(folder, sizeof folder))
        abort();
    atexit(remove_folder);
}

static void spellings(void)
{
    static const char *const paths[] = {"//proc/sys/kernel/ostype",
                                        "/tmp/../proc/./sys//kernel/ostype",
                                        "/sys/../proc/self/task/../../sys/kernel/ostype",
                                        "/proc/self/root/proc/sys/kernel/ostype",
                                        "/proc/self/cwd/link/kernel/ostype",
                                        "link/../sys/kernel/ostype"};
    struct stat by_name, by_descriptor;
    enter_folder();
    CHECK(symlink("/proc/sys", "link") == 0 && symlink("/proc/self/cwd/loop", "loop") == 0);
    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++)
        check(holds(paths[i], "Linux\n"), paths[i], __FILE_NAME__, __LINE__);
    CHECK(!strcmp(text_at(open("/", O_RDONLY), "proc/sys/kernel/ostype"), "Linux\n"));
    CHECK(fstat(open(paths[1], O_RDONLY), &by_descriptor) == 0 && stat(paths[0], &by_name) == 0 &&
          by_name.st_ino == by_descriptor.st_ino);
    FAILS(open("loop", O_RDONLY), ELOOP);
    FAILS(open("/proc/uptime/", O_RDONLY), ENOTDIR);
    FAILS(open("/proc/missing/../uptime", O_RDONLY), ENOENT);
    FAILS(open("/proc/self/fd/01", O_RDONLY), ENOENT);
    FAILS(mkdir("/proc/sys", 0777), EEXIST);
    CHECK(mkdir("/proc/self/cwd/made", 0777) == 0 && rename("/proc/self/cwd/made", "moved") == 0);
    CHECK(chdir("link/kernel") == 0 && holds("ostype", "Linux\n") && leads_to("/proc/self/cwd", "/proc/sys/kernel"));
    CHECK(fchdir(open("../../self", O_RDONLY)) == 0 && leads_to("cwd", format("/proc/%d", getpid())));
    const pid_t child = fork();
    if (child == 0)
        _exit(execl("exe", "calls", "--exists", "fd/1", NULL));
    CHECK(status_of(child) == 0 && chdir("../..") == 0 && leads_to("proc/self/cwd", "/"));
}

static void reopening(void)
{
    char link[32], got[4] = "";
    int ends[2];
    enter_folder();
    const int fd = put("file", "0123456789");
    sprintf(link, "/proc/self/fd/%d", fd);
    CHECK(rename("file", "other") == 0 && leads_to(link, format("%s/other", folder)));
    CHECK(holds(link, "0123456789") && lseek(fd, 0, SEEK_CUR) == 10);
    FAILS(write(open(link, O_RDONLY), "x", 1), EBADF);
    FAILS(open(format("%s/", link), O_RDONLY), ENOTDIR);
    FAILS(open(link, O_RDONLY | O_NOFOLLOW), ELOOP);
    CHECK(dup2(fd, 0) == 0 && holds("/dev/stdin", "0123456789") && holds("/dev/stdin", "0123456789"));
    CHECK(chmod(link, 0700) == 0 && access("other", X_OK) == 0);
    CHECK(holds(format("/proc/self/fd/%d/other", open(".", O_RDONLY)), "0123456789"));
    CHECK(unlink("other") == 0 && holds(link, "0123456789"));
    CHECK(open(link, O_WRONLY | O_TRUNC) >= 0 && lseek(fd, 0, SEEK_END) == 0);
    CHECK(pipe(ends) == 0 && symlink(format("/proc/self/fd/%d", ends[1]), "log") == 0);
    CHECK(write(open("log", O_WRONLY | O_CREAT | O_APPEND, 0666), "abc", 3) == 3 && read(ends[0], got, 3) == 3);
    FAILS(read(open(format("/dev/fd/%d", ends[0]), O_RDONLY | O_NONBLOCK), got, 1), EAGAIN);
}

static void foreign_files(void)
{
    struct stat own, seen;
    int status;
    enter_folder();
    CHECK(mkdir("inner", 0777) == 0 && dup2(put("inner/file", "text"), 700) == 700 && fstat(700, &own) == 0);
    CHECK(mmap(NULL, 4, PROT_READ, MAP_PRIVATE, 700, 0) != MAP_FAILED);
    const pid_t child = fork();
    if (child == 0)
        _exit(chdir("inner") || raise(SIGSTOP));
    CHECK(close(700) == 0 && waitpid(child, &status, WUNTRACED) == child && WIFSTOPPED(status));
    CHECK(strstr(text_at(AT_FDCWD, format("/proc/%d/maps", child)), format("%s/inner/file\n", folder)) != NULL);
    CHECK(rename("inner", "moved") == 0 && leads_to(format("/proc/%d/cwd", child), format("%s/moved", folder)));
    CHECK(leads_to(format("/proc/%d/fd/700", child), format("%s/moved/file", folder)));
    CHECK(stat(format("/proc/%d/fd/700", child), &seen) == 0 && seen.st_ino == own.st_ino && seen.st_dev == own.st_dev);
    CHECK(holds(format("/proc/%d/fd/700", child), "text") && holds(format("/proc/%d/cwd/file", child), "text"));
    CHECK(!strncmp(text_at(AT_FDCWD, format("/proc/%d/fdinfo/700", child)), "pos:\t4\nflags:\t0100002\n", 22));
    FAILS(stat(format("/proc/%d/fd/699", child), &seen), ENOENT);
    CHECK(kill(child, SIGKILL) == 0 && status_of(child) == SIGKILL);
}

/* The lookups and the many reads let the child keep the position in its own memory. */
static void check_foreign_position(const char *path, int reads, int bytes)
{
    static char data[8192];
    struct stat seen;
    int status;
    const int fd = open(path, O_RDONLY); /* the child's gets the same number */
    CHECK(close(fd) == 0);
    const pid_t child = fork();
    if (child == 0) {
        for (int i = 0; i < 20; i++)
            CHECK(stat(path, &seen) == 0);
        CHECK(open(path, O_RDONLY) == fd);
        for (int i = 0; i < reads; i++)
            CHECK(read(fd, data, (size_t)bytes) == bytes);
        _exit(failures || raise(SIGSTOP));
    }
    CHECK(waitpid(child, &status, WUNTRACED) == child && WIFSTOPPED(status));
    CHECK(atoi(text_at(AT_FDCWD, format("/proc/%d/fdinfo/%d", child, fd)) + strlen("pos:")) == reads * bytes);
    CHECK(kill(child, SIGKILL) == 0 && status_of(child) == SIGKILL);
}

static void foreign_positions(void)
{
    static const char zeros[65536];
    enter_folder();
    const int large = put("large", "");
    for (int i = 0; i < 8; i++)
        CHECK(write(large, zeros, sizeof zeros) == sizeof zeros);
    check_foreign_position("large", 40, 8000);
    if (access("/etc/passwd", R_OK) == 0) /* in an image, the child needs no handle for it */
        check_foreign_position("/etc/passwd", 3, 5);
}

/* The offset in `file` of the mapping that starts there, or -1. */
static long mapped_offset(const char *at)
{
    char path[1024] = "";
    unsigned long offset;
    const char *line = strstr(text_at(AT_FDCWD, "/proc/self/maps"), format("\n%08lx-", (long)at));
    return line && sscanf(line, "%*s %*s %lx %*s %*s %1023s", &offset, path) == 2 &&
                   !strcmp(path, format("%s/file", folder))
               ? (long)offset
               : -1;
}

static void mapped_names(void)
{
    enum { PAGE = 4096 };
    enter_folder();
    const int fd = put("file", "x");
    CHECK(ftruncate(fd, 6 * PAGE) == 0);
    char *at = mmap(NULL, 5 * PAGE, PROT_READ, MAP_PRIVATE, fd, PAGE);
    CHECK(close(fd) == 0 && munmap(at + PAGE, PAGE) == 0);
    CHECK(mapped_offset(at) == PAGE && mapped_offset(at + 2 * PAGE) == 3 * PAGE);
    CHECK(mmap(at, 3 * PAGE, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED, -1, 0) == at);
    CHECK(mapped_offset(at) == -1 && mapped_offset(at + 3 * PAGE) == 4 * PAGE);
    CHECK(mremap(at + 4 * PAGE, PAGE, PAGE, MREMAP_MAYMOVE | MREMAP_FIXED, at) == at && mapped_offset(at) == 5 * PAGE);
    CHECK(strstr(text_at(AT_FDCWD, "/proc/self/smaps"), "/file\nSize:                  4 kB\n") != NULL);
}

static void *rest(void *unused)
{
    pause();
    return NULL;
}

static void writable_files(void)
{
    char name[16] = "";
    pthread_t thread;
    CHECK(pthread_create(&thread, NULL, rest, NULL) == 0 && pthread_setname_np(thread, "worker") == 0);
    CHECK(pthread_getname_np(thread, name, sizeof name) == 0 && !strcmp(name, "worker"));
    CHECK(put("/proc/self/comm", "a name that is too long") >= 0 && holds("/proc/self/comm", "a name that is \n"));
    CHECK(put("/proc/self/oom_score_adj", "1000\n") >= 0 && holds("/proc/self/oom_score_adj", "1000\n"));
    FAILS(put("/proc/self/oom_score_adj", "1001"), EINVAL);
    FAILS(write(open("/proc/self/comm", O_RDONLY), "x", 1), EBADF);
}

static int count_lines_with(const char *path, const char *text)
{
    char line[512];
    int count = 0;
    for (FILE *file = fopen(path, "r"); file && fgets(line, sizeof line, file);)
        if (strstr(line, text) != NULL)
            count++;
    return count;
}

static void socket_tables(void)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const struct sockaddr_un path = {AF_UNIX, "socket"};
    const int tcp = socket(AF_INET, SOCK_STREAM, 0), local = socket(AF_UNIX, SOCK_STREAM, 0);
    struct stat status;
    enter_folder();
    CHECK(bind(tcp, (void *)&address, sizeof address) == 0 && listen(dup(tcp), 1) == 0 &&
          getsockname(tcp, (void *)&address, &(socklen_t){sizeof address}) == 0);
    CHECK(count_lines_with("/proc/net/tcp", format(" 0100007F:%04X 00000000:0000 0A ", ntohs(address.sin_port))) == 1);
    CHECK(bind(local, (void *)&path, sizeof path) == 0 && listen(local, 1) == 0 && fstat(local, &status) == 0);
    CHECK(count_lines_with("/proc/net/unix", format(" 00010000 0001 01 %5lu socket\n", status.st_ino)) == 1);
}

/* `outside` is the directory that has the root. */
static void check_root(int outside)
{
    char path[64];
    CHECK(holds("/file", "inside") && holds("/../../file", "inside") && holds("/sub/absolute", "inside"));
    CHECK(holds("file", "outside") && !getcwd(path, sizeof path));
    FAILS(access("/proc/self", F_OK), ENOENT);
    FAILS(execl("/bin/sh", "sh", "-c", "exit 1", NULL), ENOENT);
    CHECK(chdir("/sub") == 0 && renameat(outside, "jail", outside, "renamed") == 0);
    CHECK(getcwd(path, sizeof path) && !strcmp(path, "/sub") && holds("../../file", "inside") && holds("up", "inside"));
    CHECK(put("/new", "x") >= 0 && rename("/new", "new") == 0 && faccessat(outside, "renamed/sub/new", F_OK, 0) == 0);
}

static void changed_root(void)
{
    enter_folder();
    CHECK(mkdir("jail", 0777) == 0 && mkdir("jail/sub", 0777) == 0 && put("jail/file", "inside") >= 0);
    CHECK(put("file", "outside") >= 0 && symlink("/file", "jail/sub/absolute") == 0 &&
          symlink("../../file", "jail/sub/up") == 0);
    FAILS(chroot("file"), ENOTDIR);
    const int outside = open(".", O_RDONLY), program = open("/proc/self/exe", O_RDONLY);
    const pid_t child = fork();
    if (child == 0) {
        if (chroot("jail"))
            _exit(errno != EPERM || (geteuid() == 0 && access("/svc", F_OK) == 0)); /* Linux needs a capability */
        check_root(outside);
        if (!failures && !getauxval(AT_BASE)) /* the root has no interpreter */
            CHECK(!syscall(SYS_execveat, program, "", (char *[]){"calls", "--exists", "/../sub/up", NULL}, NULL,
                           AT_EMPTY_PATH));
        _exit(failures);
    }
    CHECK(status_of(child) == 0);
}

int hold_root(const char *stop)
{
    CHECK(mkdir("/data/jail", 0777) == 0 && chroot("/data/jail") == 0 && mkdir("/data", 0777) == 0 && chdir("/") == 0);
    CHECK(close(put("/file", "inside")) == 0 && write(1, "ready\n", 6) == 6);
    while (access(stop, F_OK))
        usleep(50000);
    CHECK(holds("/../file", "inside"));
    return failures;
}

const struct test proc_tests[] = {TEST(spellings),         TEST(reopening),    TEST(foreign_files),
                                  TEST(foreign_positions), TEST(mapped_names), TEST(writable_files),
                                  TEST(socket_tables),     TEST(changed_root), {0}};
