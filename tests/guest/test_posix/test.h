/* Checks of POSIX behaviour that pass unchanged on Linux, which is the oracle. Each runs in an empty directory. */
#pragma once

#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define CHECK(condition)   check(condition, #condition, __FILE__, __LINE__)
#define FAILS(call, error) CHECK((errno = 0, (call) == -1 && errno == (error)))

struct test {
    const char *name;
    void (*run)(void);
};

/* Each ends with an empty entry. */
extern const struct test file_tests[], stream_tests[], lock_tests[], text_tests[], argument_tests[], library_tests[],
    runtime_tests[], thread_tests[], stdio_tests[], path_tests[];

void check(bool good, const char *text, const char *file, int line);
/* Creates a file with this text and leaves it open for reading and writing. */
int create(const char *path, const char *text);
bool holds(const char *path, const char *text);
/* Waits for the child. Returns its exit status, or -1. */
int status_of(pid_t child);
