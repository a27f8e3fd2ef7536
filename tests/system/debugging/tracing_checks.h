/* Between the files of one program, which checks what the manual pages say about examining a process. It passes on
 * Linux too. Each test runs in a process of its own, and ends at its first failure. */
#pragma once

#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/ptrace.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

#define CHECK(condition)      ((condition) ? (void)0 : failed(#condition, __FILE_NAME__, __LINE__))
#define FAILS(call, expected) CHECK((call) == -1 && errno == (expected))
#define NOBODY                1234

/* A table of these ends with {0}. */
struct test {
    const char *name;
    void (*run)(void);
};
extern const struct test memory_tests[], maps_tests[], ptrace_tests[], watch_tests[];
int kill_debuggers(void);

_Noreturn void failed(const char *text, const char *file, int line);
/* A child that runs `prepare`, and then `body`. Returns between the two. Either may be NULL; the default body waits. */
pid_t start(void (*prepare)(void), void (*body)(void));
int status_of(pid_t id);
int open_proc(pid_t id, const char *name, int flags);
bool status_has(pid_t id, const char *format, ...) __attribute__((format(printf, 2, 3)));
ssize_t read_from(pid_t pid, const volatile void *address, void *to, size_t bytes);
ssize_t write_to(pid_t pid, const volatile void *address, const void *from, size_t bytes);
void drop_ids(void); /* if this is root */
