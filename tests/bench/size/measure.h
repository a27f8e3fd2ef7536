/* For the Linux programs that `make bench-size` runs. Each end mark has one line `COUNT OPERATIONS NAME`. */
#pragma once

#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "marks.h"

#define PAGE 4096l
#define MIB  (1l << 20)

#define MUST(condition) ((condition) ? (void)0 : err(1, "line %d: %s", __LINE__, #condition))

/* Runs the statement, which may use `i`, so many times. */
#define COUNT(name, rounds, statement)                                                                                 \
    do {                                                                                                               \
        measure_begin();                                                                                               \
        for (long i = 0; i < (rounds); i++)                                                                            \
            statement;                                                                                                 \
        measure_end(name, rounds);                                                                                     \
    } while (0)

static inline void measure_begin(void)
{
    MARK(MARK_BEGIN);
}

static inline void measure_end(const char *name, long operations)
{
    MARK(MARK_END);
    dprintf(STDOUT_FILENO, "COUNT %ld %s\n", operations, name);
    usleep(50000); /* keeps the console's work out of the next measure */
}

static inline void *map(long bytes, int flags)
{
    void *at = mmap(NULL, bytes, PROT_READ | PROT_WRITE, flags | MAP_ANONYMOUS, -1, 0);
    MUST(at != MAP_FAILED);
    return at;
}

static inline void touch(volatile char *at, long bytes)
{
    for (long i = 0; i < bytes; i += PAGE)
        at[i] = 1;
}
