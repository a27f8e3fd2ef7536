/* identity STOP [PATH...]: makes files of every kind in /tmp, /dev/shm and its scratch directory, and checks in rounds
 * that they and the PATHs keep their numbers, link counts and times, until the file STOP exists. Then it finishes the
 * listings that it has half read. It prints "ready", and "intact" at the end. It runs as a job, and also on Linux. */
#define _GNU_SOURCE
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define CHECK(condition)                                                                                               \
    ((condition) ? (void)0 : (printf("line %d: %s (%s, errno %d)\n", __LINE__, #condition, subject, errno), exit(1)))

enum { NAMES = 60, PLACES = 5, WATCHED_MAX = 512, PATH_BYTES = 400 };

struct watched {
    char path[PATH_BYTES]; /* only a description if `fd` is open */
    int fd;
    struct stat status;
};

struct place {
    char path[100];
    DIR *half_read;
    ino_t order[NAMES + 8];
    size_t count;
};

static struct watched watched[WATCHED_MAX];
static size_t watched_count;
static const char *subject = "";
static char prefix[32]; /* of its names, since other tasks use /tmp too */

static void watch(const char *path, int fd)
{
    CHECK(watched_count < WATCHED_MAX);
    snprintf(watched[watched_count].path, PATH_BYTES, "%s", path);
    watched[watched_count++].fd = fd;
}

static void watch_open(const char *what, int fd)
{
    subject = what;
    CHECK(fd >= 0);
    watch(what, fd);
}

static struct stat status_of(const struct watched *w)
{
    struct stat status;
    subject = w->path;
    CHECK((w->fd < 0 ? lstat(w->path, &status) : fstat(w->fd, &status)) == 0);
    return status;
}

static bool is_same_time(struct timespec a, struct timespec b)
{
    return a.tv_sec == b.tv_sec && a.tv_nsec == b.tv_nsec;
}

static void check_watched(void)
{
    for (const struct watched *w = watched; w < watched + watched_count; w++) {
        const struct stat now = status_of(w), was = w->status;
        CHECK(now.st_dev == was.st_dev && now.st_ino == was.st_ino);
        CHECK(now.st_nlink == was.st_nlink && now.st_mode == was.st_mode && now.st_uid == was.st_uid);
        CHECK(is_same_time(now.st_mtim, was.st_mtim));
        CHECK(is_same_time(now.st_ctim, was.st_ctim));
        CHECK(is_same_time(now.st_atim, was.st_atim));
    }
}

/* ---- making ---- */

static const char *path_in(const struct place *p, const char *name)
{
    static char paths[2][PATH_BYTES];
    static unsigned turn;
    char *path = paths[turn++ % 2];
    snprintf(path, PATH_BYTES, "%s/%s%s", p->path, prefix, name);
    return subject = path;
}

/* The names are long, so that a listing takes several answers. */
static const char *numbered(const struct place *p, int number)
{
    char name[201];
    snprintf(name, sizeof name, "%0200d", number);
    return path_in(p, name);
}

static int create(const char *path)
{
    const int fd = open(path, O_RDWR | O_CREAT | O_TRUNC, 0640);
    CHECK(fd >= 0 && write(fd, path, 8) == 8);
    return fd;
}

static void make_socket_name(const char *path)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    const int fd = socket(AF_UNIX, SOCK_STREAM, 0);
    CHECK(strlen(path) < sizeof address.sun_path);
    strcpy(address.sun_path, path);
    CHECK(bind(fd, (const struct sockaddr *)&address, sizeof address) == 0);
    watch_open("a Unix socket", fd);
    watch(path, -1);
}

static void fill(const struct place *p)
{
    for (int i = 0; i < NAMES; i++) {
        if (i % 4 == 3)
            CHECK(link(numbered(p, i - 1), numbered(p, i)) == 0);
        else if (i % 4 == 1)
            CHECK(mkdir(numbered(p, i), 0750) == 0);
        else
            CHECK(close(create(numbered(p, i))) == 0);
    }
    for (int i = 0; i < NAMES; i++) { /* so that the order of the names is not that of their creation */
        if (i % 7 == 0)
            CHECK(rename(numbered(p, i), numbered(p, NAMES + i)) == 0);
        watch(numbered(p, i % 7 ? i : NAMES + i), -1);
    }
    CHECK(symlink("nowhere", path_in(p, "link")) == 0 && mkfifo(path_in(p, "pipe"), 0600) == 0);
    watch(path_in(p, "link"), -1);
    watch_open("a named pipe", open(path_in(p, "pipe"), O_RDWR));
    watch(path_in(p, "pipe"), -1);
    make_socket_name(path_in(p, "socket"));
    watch_open("a removed file", create(path_in(p, "removed")));
    CHECK(unlink(path_in(p, "removed")) == 0);
    const int mapped = create(path_in(p, "mapped"));
    char *view = mmap(NULL, 8, PROT_READ | PROT_WRITE, MAP_SHARED, mapped, 0);
    CHECK(view != MAP_FAILED);
    *view = 1;
    watch_open("a mapped file", mapped);
    watch(path_in(p, "mapped"), -1);
}

static void make_nameless(void)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    int ends[2], pair[2];
    CHECK(pipe(ends) == 0 && socketpair(AF_UNIX, SOCK_STREAM, 0, pair) == 0);
    for (int i = 0; i < 2; i++) {
        watch_open("a pipe", ends[i]);
        watch_open("a pair of sockets", pair[i]);
    }
    const int listener = socket(AF_INET, SOCK_STREAM, 0), client = socket(AF_INET, SOCK_STREAM, 0);
    CHECK(bind(listener, (const struct sockaddr *)&address, sizeof address) == 0 && listen(listener, 1) == 0);
    CHECK(getsockname(listener, (struct sockaddr *)&address, &(socklen_t){sizeof address}) == 0);
    CHECK(connect(client, (const struct sockaddr *)&address, sizeof address) == 0);
    watch_open("a TCP client", client);
    watch_open("a TCP server", accept(listener, NULL, NULL));
    CHECK(close(listener) == 0); /* another task could have its port */
    watch_open("a UDP socket", socket(AF_INET, SOCK_DGRAM, 0));
    watch_open("an eventfd", eventfd(0, 0));
    watch_open("a memfd", memfd_create("identity", 0));
}

/* Closes it. */
static void check_new(int fd)
{
    struct stat status;
    CHECK(fstat(fd, &status) == 0 && close(fd) == 0);
    for (const struct watched *w = watched; w < watched + watched_count; w++)
        CHECK(status.st_dev != w->status.st_dev || status.st_ino != w->status.st_ino);
}

static void check_new_files(const char *directory)
{
    char path[PATH_BYTES];
    int ends[2];
    snprintf(path, sizeof path, "%s/new", directory);
    subject = "a new file";
    for (int i = 0; i < 20; i++) {
        check_new(create(path));
        CHECK(unlink(path) == 0 && mkdir(path, 0700) == 0);
        check_new(open(path, O_RDONLY));
        CHECK(rmdir(path) == 0 && pipe(ends) == 0 && close(ends[1]) == 0);
        check_new(ends[0]);
        check_new(socket(AF_UNIX, SOCK_STREAM, 0));
    }
}

/* ---- listing ---- */

/* The inode number of its next name, or of the input; 0 at the end. */
static ino_t next_own(DIR *directory)
{
    const struct dirent *e = readdir(directory);
    while (e && strncmp(e->d_name, prefix, strlen(prefix)) != 0 && strcmp(e->d_name, "identity-input") != 0)
        e = readdir(directory);
    return e ? e->d_ino : 0;
}

static DIR *open_listing(const struct place *p)
{
    DIR *directory = opendir(subject = p->path);
    CHECK(directory);
    return directory;
}

static void check_listing(const struct place *p, DIR *directory, size_t first, size_t end)
{
    subject = p->path;
    for (size_t i = first; i < end; i++)
        CHECK(next_own(directory) == p->order[i]);
    CHECK(end < p->count || (!next_own(directory) && closedir(directory) == 0));
}

static void begin_listing(struct place *p)
{
    DIR *directory = open_listing(p);
    for (ino_t inode = next_own(directory); inode; inode = next_own(directory)) {
        CHECK(p->count < sizeof p->order / sizeof *p->order);
        p->order[p->count++] = inode;
    }
    CHECK(p->count > NAMES && closedir(directory) == 0);
    p->half_read = open_listing(p);
    check_listing(p, p->half_read, 0, p->count / 2);
}

int main(int argc, char **argv)
{
    static struct place places[PLACES] = {{.path = "/tmp"}, {.path = "/dev/shm"}};
    char spare[100];
    const char *scratch = getenv("SHOAL_SCRATCH");
    CHECK(argc >= 2 && scratch && chmod(scratch, 0710) == 0);
    snprintf(prefix, sizeof prefix, "identity.%s.", getenv("SHOAL_JOB"));
    snprintf(places[2].path, sizeof places->path, "%s", scratch);
    snprintf(places[3].path, sizeof places->path, "%s/below", scratch);
    snprintf(places[4].path, sizeof places->path, "/tmp/below.%s", prefix);
    snprintf(spare, sizeof spare, "/tmp/spare.%s", prefix);
    CHECK(mkdir(places[3].path, 0700) == 0 && mkdir(places[4].path, 0700) == 0 && mkdir(spare, 0700) == 0);
    for (int i = 2; i < PLACES; i++)
        watch(places[i].path, -1);
    for (int i = 0; i < PLACES; i++)
        fill(&places[i]);
    make_nameless();
    for (int i = 2; i < argc; i++)
        watch(argv[i], -1);
    for (int i = 0; i < PLACES; i++)
        begin_listing(&places[i]);
    for (struct watched *w = watched; w < watched + watched_count; w++)
        w->status = status_of(w);
    CHECK(puts("ready") >= 0 && fflush(stdout) == 0);

    for (bool is_last = false; !is_last; usleep(500000)) {
        is_last = access(argv[1], F_OK) == 0;
        check_watched();
        check_new_files(spare);
    }
    for (const struct place *p = places; p < places + PLACES; p++) {
        check_listing(p, p->half_read, p->count / 2, p->count);
        check_listing(p, open_listing(p), 0, p->count);
    }
    for (const struct watched *w = watched; w < watched + watched_count; w++)
        if (w->fd < 0 && strstr(w->path, prefix))
            (void)remove(w->path);
    puts("intact");
    return 0;
}
