/* POSIX processes, signals, terminals, mappings and threads. The same source runs on Linux, as the oracle. */
#pragma once

#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

/* Each case runs in a process of its own, in a scratch directory. */
struct test_case {
    const char *name;
    void (*run)(void);
};
#define CASE(name) {#name, name}
extern const struct test_case process_cases[], signal_cases[], terminal_cases[], memory_cases[], thread_cases[],
    tree_cases[];
extern const struct test_case mapping_cases[], large_cases[], readiness_cases[], race_cases[], busy_pipe_cases[];
extern const struct test_case busy_socket_cases[], busy_event_cases[], direct_read_cases[], fragmented_tmp_cases[];

_Noreturn void check_failed(const char *what, const char *file, int line);
#define CHECK(condition)   ((condition) ? (void)0 : check_failed(#condition, __FILE__, __LINE__))
#define FAILS(call, error) CHECK((long)(call) == -1 && errno == (error))

extern char *self; /* the path of this program */
extern volatile sig_atomic_t seen[NSIG];

void count_signal(int number, int flags); /* in `seen` */
pid_t in_child(void (*run)(void));
int status_of(pid_t pid, int options);
void idle(void);
void write_file(const char *path, const char *text, mode_t mode);
int act(int argc, char **argv); /* `test_process --ROLE` */
int report_leaks(long spawns);
int outlive_names(void);
int converse_until(const char *stop_path);
int read_lines(void);
int store_around(const char *command);
int store_and_die(void);
int store_when_full(const char *command);
