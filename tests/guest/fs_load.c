/* File system workloads for tests and benchmarks. Plain POSIX, so that it also runs on the Linux peer.
 *
 *     fs_load write|read FILE MIB          a checked pattern; prints "MODE COUNT MICROSECONDS"
 *     fs_load create|stat DIRECTORY COUNT [PROCESSES]  files of 1,000 bytes
 *     fs_load stream|verify DIRECTORY COUNT  files of varying size; `stream` prints each number once it is closed
 *     fs_load ranks DIRECTORY KIB PROCESSES  each writes its own file in pieces of 4 KiB, and all begin together
 *     fs_load count FILE TIMES             increments a number under flock
 */
#include <err.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define WORDS 8192u

static void transfer(const char *path, uint64_t bytes, int writes)
{
    static uint64_t block[WORDS];
    int fd = open(path, writes ? O_WRONLY | O_CREAT | O_TRUNC : O_RDONLY, 0644);
    for (uint64_t left = bytes, part; left; left -= part) {
        part = left < sizeof block ? left : sizeof block;
        for (size_t i = 0; writes && i < part / 8; i++)
            block[i] = left + i;
        if (fd < 0 || (writes ? write(fd, block, part) : read(fd, block, part)) != (ssize_t)part)
            err(1, "%s", path);
        for (size_t i = 0; !writes && i < part / 8; i++)
            if (block[i] != left + i)
                errx(1, "%s: wrong data", path);
    }
    if ((writes && fsync(fd)) || close(fd))
        err(1, "%s", path);
}

static void increment(const char *path)
{
    char text[24] = "";
    int fd = open(path, O_RDWR | O_CREAT, 0644);
    if (fd < 0 || flock(fd, LOCK_EX) || read(fd, text, sizeof text - 1) < 0)
        err(1, "%s", path);
    int length = snprintf(text, sizeof text, "%ld\n", strtol(text, NULL, 10) + 1);
    if (pwrite(fd, text, (size_t)length, 0) != length || close(fd))
        err(1, "%s", path);
}

static void step(const char *mode, const char *path, unsigned long number)
{
    char name[1024];
    struct stat status;
    snprintf(name, sizeof name, "%s/file%lu", path, number);
    if (!strcmp(mode, "create"))
        transfer(name, 1000, 1);
    else if (!strcmp(mode, "stream") || !strcmp(mode, "verify"))
        transfer(name, 8 * (1 + number * 7919 % 20000), !strcmp(mode, "stream"));
    else if (!strcmp(mode, "count"))
        increment(path);
    else if (stat(name, &status) || status.st_size != 1000)
        err(1, "%s", name);
    if (!strcmp(mode, "stream"))
        dprintf(STDOUT_FILENO, "closed %lu\n", number);
}

static void steps(const char *mode, const char *path, unsigned long count, unsigned long processes)
{
    unsigned long own = processes - 1;
    pid_t child = 1;
    while (own > 0) {
        child = fork();
        if (child <= 0)
            break;
        own--;
    }
    if (child < 0)
        err(1, "fork");
    for (unsigned long number = own; number < count; number += processes)
        step(mode, path, number);
    if (child == 0)
        exit(0);
    for (int status; wait(&status) > 0;)
        if (status)
            exit(1);
}

/* A rank ends its part of `opened` once it has its file, and begins when all have. */
static void run_rank(const char *path, unsigned long rank, unsigned long kib, const int opened[2])
{
    static char piece[4096] = "x", name[1024];
    snprintf(name, sizeof name, "%s/file%lu", path, rank);
    int fd = open(name, O_WRONLY | O_CREAT, 0644);
    if (fd < 0 || close(opened[1]) || read(opened[0], piece, 1))
        err(1, "%s", name);
    for (unsigned long done = 0; done < kib; done += sizeof piece / 1024)
        if (write(fd, piece, sizeof piece) != sizeof piece)
            err(1, "%s", name);
    if (close(fd))
        err(1, "%s", name);
    exit(0);
}

static void run_ranks(const char *path, unsigned long kib, unsigned long processes)
{
    int opened[2];
    if (pipe(opened))
        err(1, "pipe");
    for (unsigned long rank = 0; rank < processes; rank++) {
        const pid_t child = fork();
        if (child < 0)
            err(1, "fork");
        if (child == 0)
            run_rank(path, rank, kib, opened);
    }
    close(opened[1]);
    for (int status; wait(&status) > 0;)
        if (status)
            exit(1);
}

static long microseconds(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

int main(int argc, char **argv)
{
    if (argc != 4 && argc != 5)
        errx(2, "usage: fs_load MODE PATH COUNT [PROCESSES]");
    unsigned long count = strtoul(argv[3], NULL, 10);
    long started = microseconds();
    if (!strcmp(argv[1], "write") || !strcmp(argv[1], "read"))
        transfer(argv[2], (uint64_t)count << 20, !strcmp(argv[1], "write"));
    else if (!strcmp(argv[1], "ranks") && argc == 5)
        run_ranks(argv[2], count, strtoul(argv[4], NULL, 10));
    else
        steps(argv[1], argv[2], count, argc == 5 ? strtoul(argv[4], NULL, 10) : 1);
    printf("%s %lu %ld\n", argv[1], count, microseconds() - started);
    return 0;
}
