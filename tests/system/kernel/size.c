/* size CASE [FOLDER [SECONDS]]: asks for what a program on a large server may ask for, and fails if it gets less.
 * With SECONDS, it keeps what it has got for that long. */
#define _GNU_SOURCE
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/shm.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define PAGE 4096l
#define MIB  (1l << 20)
#define GIB  (1l << 30)
#define BOTH (PROT_READ | PROT_WRITE)

#define MUST(condition) ((condition) ? (void)0 : err(1, "line %d: %s", __LINE__, #condition))

static int file;
static unsigned hold_seconds;

static char *map(long bytes, int flags, int fd, long offset)
{
    char *at = mmap(NULL, bytes, BOTH, flags | (fd < 0 ? MAP_ANONYMOUS : 0), fd, offset);
    MUST(at != MAP_FAILED);
    return at;
}

/* ---- many things ---- */

static _Noreturn void *rest(void *unused)
{
    for (;;)
        pause();
}

static bool one_thread(void)
{
    pthread_t thread;
    pthread_attr_t small;
    pthread_attr_init(&small);
    pthread_attr_setstacksize(&small, 65536);
    return !(errno = pthread_create(&thread, &small, rest, NULL));
}

static bool one_socket(void)
{
    return socket(AF_INET, SOCK_STREAM, 0) >= 0;
}

static bool one_pipe(void)
{
    return !pipe((int[2]){0});
}

static bool one_file(void)
{
    return open("size.file", O_RDONLY) >= 0;
}

/* The memory limit can refuse a call or kill the child, depending on which of its pages is the first too many. */
static void await_report(pid_t child, const int done[2])
{
    int status;
    MUST(!close(done[1]));
    if (read(done[0], &(char){0}, 1) != 1) {
        MUST(waitpid(child, &status, 0) == child && WIFSIGNALED(status));
        errx(128 + WTERMSIG(status), "a child was killed");
    }
    MUST(!close(done[0]));
}

/* Each of the processes makes `each` things and keeps them. */
static void gather(bool (*make)(void), int processes, long each)
{
    volatile long *total = (long *)map(PAGE, MAP_SHARED, -1, 0), *error = total + 1;
    pid_t children[processes];
    int done[2], started = 0;
    while (started < processes && !*error) {
        MUST(!pipe(done));
        MUST((children[started] = fork()) >= 0);
        if (!children[started++]) {
            for (long i = 0; i < each; i++) {
                *error = make() ? 0 : errno;
                if (*error)
                    break;
                ++*total;
            }
            MUST(write(done[1], "", 1) == 1);
            rest(NULL);
        }
        await_report(children[started - 1], done);
    }
    dprintf(STDOUT_FILENO, "%ld of %ld: %s\n", *total, processes * each, strerror(*error));
    sleep(hold_seconds);
    while (started)
        MUST(!kill(children[--started], SIGKILL) && wait(NULL) > 0);
    exit(*total != processes * each);
}

/* ---- large things ---- */

static void use_both_ends(volatile char *at, long bytes)
{
    at[0] = 1;
    at[bytes - 1] = 2;
    MUST(at[0] == 1 && at[bytes / 2] == 0 && at[bytes - 1] == 2);
}

/* The file moves into a Memory when it is mapped, and into another when it changes under a private mapping. */
static void long_file(void)
{
    const long far = 3072 * GIB;
    char byte;
    struct stat status;
    MUST(pwrite(file, "a", 1, 5 * GIB) == 1 && pwrite(file, "b", 1, far) == 1);
    const char *before = map(PAGE, MAP_PRIVATE, file, far);
    MUST(pwrite(file, "c", 1, far) == 1 && *before == 'b');
    char *shared = map(PAGE, MAP_SHARED, file, far);
    MUST(*shared == 'c' && pread(file, &byte, 1, 5 * GIB) == 1 && byte == 'a');
    MUST(!ftruncate(file, 5 * GIB + 1) && !ftruncate(file, far + 1) && *shared == 0);
    MUST(pread(file, &byte, 1, 5 * GIB) == 1 && byte == 'a');
    MUST(!fstat(file, &status) && status.st_blocks * 512 < MIB);
}

static void segment(void)
{
    const int id = shmget(IPC_PRIVATE, 20 * GIB, 0600);
    char *at = shmat(id, NULL, 0);
    MUST(id >= 0 && at != (void *)-1);
    use_both_ends(at, 20 * GIB);
    MUST(!shmctl(id, IPC_RMID, NULL));
}

static void map_far(void)
{
    char byte;
    MUST(!ftruncate(file, 20 * GIB));
    char *at = map(MIB, MAP_SHARED, file, 19 * GIB);
    use_both_ends(at, MIB);
    MUST(!msync(at, MIB, MS_SYNC) && pread(file, &byte, 1, 19 * GIB + MIB - 1) == 1 && byte == 2);
}

static bool is(const char *name, char **words)
{
    return !strcmp(words[1], name);
}

int main(int count, char **words)
{
    struct rlimit limit;
    MUST(count > 1 && !chdir(count > 2 ? words[2] : "/tmp"));
    hold_seconds = count > 3 ? atoi(words[3]) : 0;
    MUST((file = open("size.file", O_RDWR | O_CREAT | O_TRUNC, 0600)) >= 0);
    MUST(!getrlimit(RLIMIT_NOFILE, &limit));
    MUST(!setrlimit(RLIMIT_NOFILE, &(struct rlimit){limit.rlim_max, limit.rlim_max}));
    if (is("threads", words))
        gather(one_thread, 10, 1000);
    else if (is("own-threads", words))
        gather(one_thread, 1, 10000);
    else if (is("descriptors", words))
        gather(one_socket, 1, 30000);
    else if (is("pipes", words))
        gather(one_pipe, 16, 600);
    else if (is("files", words))
        gather(one_file, 32, 600);
    else if (is("some-files", words))
        gather(one_file, 8, 600);
    else if (is("long-file", words))
        long_file();
    else if (is("shared", words))
        use_both_ends(map(32 * GIB, MAP_SHARED, -1, 0), 32 * GIB);
    else if (is("private", words))
        use_both_ends(map(32 * GIB, MAP_PRIVATE, -1, 0), 32 * GIB);
    else if (is("segment", words))
        segment();
    else if (is("map-far", words))
        map_far();
    else
        errx(2, "unknown case");
    return unlink("size.file");
}
