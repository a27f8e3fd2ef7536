/* What the process service tells monitors about the processes of its node. Pids are those that the caller knows. */
#pragma once

#include <abi/startup.h>
#include <abi/usage.h>

/* Of processes that have ended, with the descendants that they waited for. */
struct ended_usage {
    uint64_t cpu_ns, host_ns, faults, peak_bytes;
};

struct shown_ids {
    uint32_t real, effective, saved;
};

struct process_details {
    struct process_usage usage;
    struct ended_usage children;
    uint64_t started_ns; /* on the node's monotonic clock */
    uint64_t pending, ignored, caught;
    uint32_t pid, parent, group, session;
    uint32_t terminal, foreground; /* its number plus 1, or 0; the group that was last put in front */
    uint32_t owner;                /* abi/roles.h */
    struct shown_ids user, user_group;
    uint8_t ended, stopped, is_server, reserved;
    char name[32];
};

struct node_activity {
    uint64_t uptime_ns, switches, interrupts, started;
    uint32_t loads[3]; /* runnable threads over 1, 5 and 15 minutes, times LOAD_ONE */
    uint32_t runnable, threads, last_pid, cpus, reserved;
};
#define LOAD_ONE 65536u

/* Programs use `user_ns`. The rest is the time of servers, and host time. */
struct cpu_times {
    uint64_t user_ns, system_ns, idle_ns;
};

/* A program may say where its parts lie in its memory: with a struct process_parts at PROCESS_PARTS_VA. The process
 * server reads them when a monitor asks. Of any other program it knows only the arguments in its startup block. */
enum process_part {
    PART_ARGUMENTS,
    PART_ENVIRONMENT,
    PART_PROGRAM, /* this path and the next end at a zero byte */
    PART_DIRECTORY,
    PART_LIMITS, /* soft and hard, by the C library's numbers */
    PART_IDS,    /* two struct shown_ids */
    PROCESS_PARTS
};

struct process_parts {
    uint64_t magic;
    struct process_span {
        uint64_t address, bytes;
    } spans[PROCESS_PARTS];
};
#define PROCESS_PARTS_MAGIC 0x7374726170636f72ull
#define PROCESS_PARTS_VA    (STARTUP_VA - 0x8000) /* in the gap above the first stack */

/* None is inherited, and all survive exec. */
enum process_option {
    OPTION_SUBREAPER = 1,     /* not 0: it becomes the parent of its orphaned descendants */
    OPTION_ORPHAN_SIGNAL = 2, /* sent to it when its parent ends; 0: none */
    OPTION_ORPHAN_GROUP = 3   /* not 0: its user's processes in the group that it leads get that signal too */
};
