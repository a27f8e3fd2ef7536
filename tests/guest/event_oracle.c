/* event_oracle DIRECTORY SEED CALLS: makes seeded calls in a new directory, and prints each with its inotify events.
 * It builds on Linux too, whose output is the expected one. */
#define _GNU_SOURCE
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

enum call {
    WATCH,
    UNWATCH,
    WRITE,
    EMPTY,
    READ,
    UNLINK,
    MKDIR,
    RMDIR,
    RENAME,
    LINK,
    SYMLINK,
    FIFO,
    CHMOD,
    TOUCH,
    CALLS
};

static int queue, closes, last_watch;
static uint64_t state;

static uint32_t below(uint32_t limit)
{
    state = state * 6364136223846793005u + 1442695040888963407u;
    return (uint32_t)(state >> 33) % limit;
}

static const char *any_path(void)
{
    static const char *const paths[] = {"a", "b", "sixteen-bytes-xx", "d/a", "d/b", "a/a"};
    return paths[below(sizeof paths / sizeof *paths)];
}

static int watch(const char *path)
{
    static const uint32_t flags[] = {0, 0, 0, IN_MASK_ADD, IN_MASK_CREATE, IN_ONLYDIR, IN_ONESHOT};
    const uint32_t mask = below(3) ? IN_ALL_EVENTS : 1 + below(IN_ALL_EVENTS);
    const int number = inotify_add_watch(queue, path, mask | flags[below(7)] | IN_DONT_FOLLOW);
    if (number > last_watch)
        last_watch = number;
    return number;
}

/* A server learns of a close a little later. A file's own watch is the last to be told. */
static void close_and_wait(int fd, const char *path)
{
    struct inotify_event events[2];
    if (inotify_add_watch(closes, path, IN_CLOSE | IN_ONESHOT) < 0 || close(fd) ||
        read(closes, events, sizeof events) != sizeof events)
        err(1, "waiting for a close");
}

static int use(const char *path, int flags)
{
    char byte = 0;
    const int fd = open(path, flags, 0644);
    if (fd < 0)
        return -1;
    int result = (int)(flags ? write(fd, "a", 1) + write(fd, "b", 1) : read(fd, &byte, 1));
    if (!below(3))
        result += fchmod(fd, 0600);
    if (flags && !below(3))
        result += ftruncate(fd, 0);
    close_and_wait(fd, path);
    return result;
}

/* In /data, the use of a file is reported for each of its names. */
static int make_call(enum call call, const char *path, const char *other)
{
    struct stat s = {.st_mode = S_IFREG};
    (void)lstat(path, &s);
    const bool is_plain = S_ISREG(s.st_mode) && s.st_nlink <= 1, has_one_name = is_plain || S_ISDIR(s.st_mode);
    switch (call) {
    case WATCH:
        return watch(path);
    case UNWATCH:
        if (below(3))
            return watch(path);
        return inotify_rm_watch(queue, last_watch + 1 - (last_watch > 2));
    case WRITE:
    case EMPTY:
        if (!is_plain)
            return unlink(path);
        return use(path, O_WRONLY | O_CREAT | (call == EMPTY ? O_TRUNC : O_APPEND));
    case READ:
        return is_plain ? use(path, O_RDONLY) : 0;
    case UNLINK:
        return unlink(path);
    case MKDIR:
        return mkdir(path, 0755);
    case RMDIR:
        return rmdir(path);
    case RENAME:
        return rename(path, other);
    case LINK:
        return linkat(AT_FDCWD, path, AT_FDCWD, other, 0);
    case SYMLINK:
        return symlink("nowhere", path);
    case FIFO:
        return mkfifo(path, 0600);
    case CHMOD:
        return has_one_name ? chmod(path, 0700) : 0;
    default:
        if (!has_one_name)
            return 0;
        return utimensat(AT_FDCWD, path, (struct timespec[]){{1, below(2) ? UTIME_OMIT : 0}, {2, 0}}, 0);
    }
}

/* A layer reports the end of a replaced file before the rename, so a rename's events are grouped by watch. */
static void print_events(bool by_watch)
{
    static _Alignas(8) char bytes[4096];
    static uint32_t last_cookie, cookies;
    const int ready = poll(&(struct pollfd){.fd = queue, .events = POLLIN}, 1, 0);
    int pending;
    if (ioctl(queue, FIONREAD, &pending) || ready != (pending > 0) ||
        read(queue, bytes, sizeof bytes) != (pending ? pending : -1))
        errx(1, "poll, FIONREAD and read disagree");
    for (int number = 0; number <= (by_watch ? last_watch : 0); number++) {
        for (const char *at = bytes; at < bytes + pending;) {
            const struct inotify_event *e = (const void *)at;
            at += sizeof *e + e->len;
            if (by_watch && e->wd != number)
                continue;
            if (e->cookie && e->cookie != last_cookie)
                cookies++;
            if (e->cookie)
                last_cookie = e->cookie;
            printf(" [%d %x %u %u %s]", e->wd, e->mask, e->cookie ? cookies : 0, e->len, e->len ? e->name : "");
        }
    }
    putchar('\n');
}

int main(int argc, char **argv)
{
    static const char *const names[CALLS] = {"watch", "unwatch", "write", "empty",   "read", "unlink", "mkdir",
                                             "rmdir", "rename",  "link",  "symlink", "fifo", "chmod",  "touch"};
    if (argc != 4)
        errx(2, "usage: event_oracle DIRECTORY SEED CALLS");
    queue = inotify_init1(IN_NONBLOCK);
    closes = inotify_init();
    if (queue < 0)
        err(1, "inotify_init1");
    if (mkdir(argv[1], 0755) || chdir(argv[1]) || mkdir("d", 0755) || inotify_add_watch(queue, ".", IN_ALL_EVENTS) < 0)
        err(1, "%s", argv[1]);
    last_watch = inotify_add_watch(queue, "d", IN_ALL_EVENTS);
    if (last_watch < 0)
        err(1, "%s", argv[1]);
    state = strtoull(argv[2], NULL, 10);
    for (long left = strtol(argv[3], NULL, 10); left > 0; left--) {
        const enum call call = below(CALLS);
        const char *path = any_path(), *other = any_path();
        const int result = make_call(call, path, other);
        printf("%s %s %s = %d", names[call], path, other, result < 0 && call <= UNWATCH ? -errno : result);
        print_events(call == RENAME);
    }
    return 0;
}
