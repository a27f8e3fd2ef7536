/* The contents of /proc and /sys. They know nothing of how a path is resolved: proc.c does that. */
#pragma once

#include <sys/resource.h>

#include "../files/files.h"

#define NS_PER_TICK (NS_PER_S / TICKS_PER_S)

/* In the path of a file, a % stands for a pid, and a # for a thread, a descriptor, a CPU, a cache or a NUMA node. 0:
 * the path has none. */
struct proc_subject {
    pid_t pid;
    int number, outer; /* the last #, and the one before it */
};

/* Returns 0 or an errno value. */
typedef int process_writer(FILE *to, const struct proc_subject *subject);
typedef void part_writer(FILE *to, const struct proc_subject *subject, int part);

/* It has one of `text`, `write`, `of_process` and `of_part`. */
struct proc_file {
    const char *path;
    const char *text;
    void (*write)(FILE *to, int number);
    process_writer *of_process;
    part_writer *of_part;
    int part;
    bool is_link;
    bool is_private; /* only the process itself can read it */
};

/* ---- proc_files.c ---- */

extern const struct proc_file proc_files[]; /* grouped by directory; ends with {0} */
/* The lowest number from `least` on that the % or # at the end of `pattern` stands for, or -1. */
int proc_next_number(const char *pattern, size_t length, pid_t pid, int outer, int least);

/* ---- proc_process.c ---- */

int proc_next_process(int least); /* 0 begins a new list */
int proc_next_thread(pid_t pid, int least);
int proc_next_descriptor(int least);
size_t proc_count_processes(void);
int process_limits(pid_t pid, struct rlimit limits[RLIM_NLIMITS]); /* returns 0 or an errno value */
process_writer write_arguments, write_auxiliary, write_descriptor, write_directory, write_environment, write_limits,
    write_mappings, write_name, write_pages, write_program, write_stat, write_status;

/* ---- system.c ---- */

struct linux_limit {
    int native;
    const char *name, *unit;
};
extern const struct linux_limit linux_limits[RLIM_NLIMITS]; /* by Linux's numbers */
struct node_activity activity_now(void);
