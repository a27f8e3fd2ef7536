/* Between calls.c, processes.c, proc.c and mappings.c, which are one program. */
#pragma once

#include <errno.h>
#include <signal.h>
#include <stdbool.h>
#include <sys/types.h>

#define CHECK(condition) check(condition, #condition, __FILE_NAME__, __LINE__)
#define FAILS(call, expected)                                                                                          \
    check((call) == -1 && errno == (expected), #call " fails with " #expected, __FILE_NAME__, __LINE__)
#define WAIT_MS 60000

/* Each runs in a process of its own. A table of them ends with {0}. */
struct test {
    const char *name;
    void (*run)(void);
};
#define TEST(function) {#function, function}
extern const struct test process_tests[], proc_tests[], mapping_tests[];
/* Prints "ready", and holds objects of a kind until the file `argument` exists. */
int hold_objects(const char *kind, const char *argument);
int hold_root(const char *stop);

extern int failures;
extern char *own_path;
void check(bool good, const char *text, const char *file, int line);
int status_of(pid_t child);
void await_file(const char *path, int pidfd);
/* A program that is linked with extensions.c runs only these. */
extern const struct test extension_tests[] __attribute__((weak));
/* These need a prepared cluster, and run only if they are named. */
extern const struct test staged_tests[] __attribute__((weak));
