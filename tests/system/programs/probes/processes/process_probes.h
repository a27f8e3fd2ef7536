/* What the probes of processes share. They may run as root on the host, so they signal and change only their own
 * processes, remove their IPC objects, and never set the clock or a name of the machine. */
#pragma once

#include <fcntl.h>
#include <grp.h>
#include <limits.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>
#ifndef SDK
#include <linux/capability.h>
#include <linux/securebits.h>
int capget(cap_user_header_t header, cap_user_data_t sets);
int capset(cap_user_header_t header, cap_user_data_t sets);
#endif

#include "probe.h"

#define PAGE             4096l
#define RW               (PROT_READ | PROT_WRITE)
#define ZEROS            (MAP_PRIVATE | MAP_ANONYMOUS)
#define NO_PID           9999999 /* above Linux's highest */
#define SPAN(s, ns)      (&(struct timespec){s, ns})
#define LIMIT(soft, max) (&(struct rlimit){soft, max})
#define BIT(n)           (1u << (n))
enum { ALICE = 61001, BOB, CAROL };

/* Runs a block for each value, which labels its probes. */
#define EACH(name, ...)                                                                                                \
    for (long all[] = {__VA_ARGS__}, i = 0, name;                                                                      \
         i < sizeof all / sizeof *all ? (name = all[i], probe_label(#name " %ld", i), 1) : (probe_label("%s", ""), 0); \
         i++)
/* Runs a block in a child, and waits for it. */
#define IN_CHILD for (pid_t child_ = fork(); !child_ || (P(outcome(child_)), 0); _exit(0))
/* A child that exits with the value of an expression. */
#define START(...)           (fork() ?: (_exit((__VA_ARGS__)), 0))
#define DIES_OF(number, ...) (outcome(START(setrlimit(RLIMIT_CORE, LIMIT(0, 0)), __VA_ARGS__, 0)) == -(number))

int outcome(pid_t child); /* its exit status, or its negated signal */
void become(uid_t id);    /* if the process is root */
pid_t sleeper(uid_t id);  /* a child that has become `id`, unless that is 0, and pauses */
void finish(pid_t child);
pid_t sleeping_thread(void);
char *pages(long count, int protection);
sigset_t *only(int number);
void interrupt_often(void); /* with a handler that has SA_RESTART */
int after_exec(const char *question);
int set_capabilities(uint32_t effective, uint32_t permitted, uint32_t inheritable);
struct __user_cap_data_struct capabilities(void);
