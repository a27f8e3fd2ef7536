/* hoard KIND MOST: takes up to MOST of a resource, prints how many it got, and keeps them until its input ends. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <pthread.h>
#include <setjmp.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

enum { PAGE = 4096 };

static int new_file(void)
{
    return open("/tmp", O_TMPFILE | O_RDWR, 0600);
}

static long name_count;

static const char *name_of(long number)
{
    static char path[64];
    snprintf(path, sizeof path, "/tmp/hoard-%d-%ld", getpid(), number);
    return path;
}

/* Files without a name would have to stay open, and the share of open files can be the smaller one. */
static bool take_name(void)
{
    if (mknod(name_of(name_count), S_IFREG | 0600, 0) != 0)
        return false;
    name_count++;
    return true;
}

static bool take_open_file(void)
{
    return open("/dev/null", O_RDONLY) >= 0;
}

static bool take_pipe(void)
{
    int ends[2];
    return pipe(ends) == 0 && close(ends[1]) == 0;
}

static bool take_pipe_buffer(void)
{
    int ends[2];
    return pipe(ends) == 0 && fcntl(ends[0], F_GETPIPE_SZ) == 16 * PAGE;
}

static bool take_mapped_file(void)
{
    const int fd = new_file();
    return ftruncate(fd, PAGE) == 0 && mmap(NULL, PAGE, PROT_READ, MAP_SHARED, fd, 0) != MAP_FAILED;
}

static _Atomic long refused_waits;

static void *wait_for_pipe(void *fd)
{
    char byte;
    if (read(*(int *)fd, &byte, 1) < 0)
        refused_waits++;
    return NULL;
}

static void *wait_for_lock(void *fd)
{
    if (fcntl(*(int *)fd, F_SETLKW, &(struct flock){.l_type = F_WRLCK}) < 0)
        refused_waits++;
    return NULL;
}

static bool start_waiter(void *(*wait)(void *fd), int *fd)
{
    pthread_attr_t small;
    pthread_t thread;
    pthread_attr_init(&small);
    pthread_attr_setstacksize(&small, 4 * PAGE);
    return !refused_waits && pthread_create(&thread, &small, wait, fd) == 0;
}

static bool take_pipe_wait(void)
{
    static int ends[2];
    return (ends[0] || pipe(ends) == 0) && start_waiter(wait_for_pipe, ends);
}

/* The lock of the open file keeps that of the process waiting. */
static bool take_lock_wait(void)
{
    static int fd;
    if (!fd) {
        fd = new_file();
        if (fcntl(fd, F_OFD_SETLK, &(struct flock){.l_type = F_WRLCK}) != 0)
            return false;
    }
    return start_waiter(wait_for_lock, &fd);
}

static bool take_terminal(void)
{
    return posix_openpt(O_RDWR | O_NOCTTY) >= 0;
}

static bool take_process(void)
{
    const pid_t child = fork();
    if (child == 0)
        _exit(0);
    return child > 0;
}

static sigjmp_buf no_space;

static void give_up(int number)
{
    siglongjmp(no_space, 1);
}

static bool take_mapped_page(void)
{
    static const size_t bytes = 1ul << 32;
    static volatile char *next;
    if (!next) {
        const int fd = new_file();
        if (ftruncate(fd, bytes) != 0)
            return false;
        next = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
        if (next == MAP_FAILED)
            return false;
        signal(SIGBUS, give_up);
    }
    if (sigsetjmp(no_space, 0))
        return false;
    *next = 1;
    next += PAGE;
    return true;
}

int main(int argc, char **argv)
{
    static const struct {
        const char *kind;
        bool (*take)(void);
    } kinds[] = {{"names", take_name},          {"files", take_open_file},          {"pipes", take_pipe},
                 {"terminals", take_terminal},  {"processes", take_process},        {"mapping", take_mapped_page},
                 {"buffers", take_pipe_buffer}, {"mapped-files", take_mapped_file}, {"pipe-waits", take_pipe_wait},
                 {"lock-waits", take_lock_wait}};
    long count = 0;
    if (argc != 3 || setrlimit(RLIMIT_NOFILE, &(struct rlimit){65536, 65536}) != 0)
        return 2;
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
        while (strcmp(kinds[i].kind, argv[1]) == 0 && count < atol(argv[2]) && kinds[i].take())
            count++;
    printf("%ld\n", count - refused_waits);
    fflush(stdout);
    while (getchar() != EOF)
        continue;
    while (name_count)
        unlink(name_of(--name_count));
    return 0;
}
