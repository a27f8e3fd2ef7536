/* hog files|pipes|sockets|terminals|processes: takes all that it can get in two processes, says so, and keeps it.
 * hog cpu SECONDS [NICE]: computes, and prints the percentage of a CPU that it got.
 * hog memory MIB SECONDS: touches that much and keeps it.
 * hog brim fork|map: takes all memory without a page fault, then forks or maps until that fails, with status 7. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

static double seconds_of(clockid_t clock)
{
    struct timespec t;
    clock_gettime(clock, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static int compute(long seconds, long nice_value)
{
    if (nice((int)nice_value) < 0)
        return 1;
    const double begin = seconds_of(CLOCK_MONOTONIC), used = seconds_of(CLOCK_THREAD_CPUTIME_ID);
    while (seconds_of(CLOCK_MONOTONIC) - begin < (double)seconds)
        for (volatile int i = 0; i < 10000; i++)
            continue;
    printf("%.0f\n", 100 * (seconds_of(CLOCK_THREAD_CPUTIME_ID) - used) / (seconds_of(CLOCK_MONOTONIC) - begin));
    return 0;
}

static int occupy(long mib, long seconds)
{
    static volatile char *memory;
    memory = malloc((size_t)mib << 20);
    for (long at = 0; memory && at < mib << 20; at += 4096)
        memory[at] = 1;
    puts("full");
    fflush(stdout);
    return !memory || sleep((unsigned)seconds);
}

static int take_one(const char *what)
{
    int ends[2];
    if (strcmp(what, "files") == 0)
        return open("/dev/null", O_RDONLY);
    if (strcmp(what, "pipes") == 0)
        return pipe(ends);
    if (strcmp(what, "sockets") == 0)
        return socket(AF_INET, SOCK_STREAM, 0);
    if (strcmp(what, "terminals") == 0)
        return posix_openpt(O_RDWR | O_NOCTTY);
    pid_t child = fork();
    if (child == 0) {
        for (;;)
            pause();
    }
    return child;
}

static _Noreturn void leak(const char *what)
{
    int turn[2];
    char byte;
    if (pipe(turn))
        exit(1);
    const pid_t second = fork();
    if (second < 0 || (second == 0 && read(turn[0], &byte, 1) != 1))
        exit(1);
    while (take_one(what) >= 0)
        continue;
    if (second ? write(turn[1], "", 1) != 1 : write(STDOUT_FILENO, "full\n", 5) != 5)
        exit(1);
    for (;;)
        pause();
}

static int from_the_brim(const char *what)
{
    const size_t page = 4096, bytes = 1u << 30;
    char *memory = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    for (int is_full = 0; memory != MAP_FAILED; is_full = 1) { /* the first turn brings in the code and the stack */
        if (strcmp(what, "map") == 0) {
            if (mmap(NULL, page, PROT_READ, MAP_SHARED | MAP_ANONYMOUS, -1, 0) == MAP_FAILED)
                return 7;
        } else if (take_one("processes") < 0) {
            return 7;
        }
        for (size_t at = 0; !is_full && at < bytes && mlock(memory + at, page) == 0; at += page)
            continue;
    }
    return 1;
}

int main(int argc, char **argv)
{
    const long first = argc > 2 ? strtol(argv[2], NULL, 10) : 0, second = argc > 3 ? strtol(argv[3], NULL, 10) : 0;
    if (argc < 2)
        return 2;
    if (strcmp(argv[1], "cpu") == 0)
        return compute(first, second);
    if (strcmp(argv[1], "memory") == 0)
        return occupy(first, second);
    if (strcmp(argv[1], "brim") == 0 && argc > 2)
        return from_the_brim(argv[2]);
    leak(argv[1]);
}
