/* The unchanged job server of one node in a host process, on a fake kernel, cluster service and process server.
 *
 * A test is a client thread that uses the control library and the generated stubs. /data and /tmp are folders of a
 * temporary directory. */
#pragma once

#include <abi/barriers.h>
#include <abi/roles.h>
#include <control/jobs.h>
#include <errno.h>
#include <idl/cluster.h>
#include <idl/jobs.h>
#include <idl/moves.h>
#include <idl/scheduler.h>
#include <jobs/checkpoint.h>
#include <jobs/history.h>
#include <os/service.h>
#include <os/syscall.h>
#include <sched/sched.h>
#include <test/check.h>
#include <test/fake_kernel.h>

/* Runs a test on a new cluster. REBOOT runs one after a power cut, with the tables and /data of the test before. */
#define TEST(function)   machine_boot(#function, function, true)
#define REBOOT(function) machine_boot(#function, function, false)

#define AWAIT(condition)                                                                                               \
    for (const uint64_t hang_at = os_deadline_ms(600000); !(condition); sleep_ms(50))                                  \
    CHECK(os_deadline_ms(0) < hang_at && "in time: " #condition)

#define ADMIN_CLASSES (CLUSTER_MAY_ALL & ~(uint32_t)CLUSTER_MAY_SERVE)
#define ACCOUNT(n)    (CLUSTER_MAY_READ | CLUSTER_MAY_JOBS | (OWNER_ACCOUNT_FIRST + (n)) << ACCOUNT_SHIFT)

/* ---- boot.c ---- */

extern bool any_failed;

void machine_boot(const char *name, void (*test)(void), bool is_new);
/* Waits for so long, and then for the scheduler's hourly expiry. */
void skip_days(uint32_t days);
/* Changes the date. No time passes. Between tests, it changes the date at which the later ones boot. */
void step_calendar(int32_t days);

/* ---- system.c ---- */

void system_boot(void);
/* Blocks until the server has released the one task with a journal, which is held for this. */
void hold_task(struct task_reach reach);

/* ---- servers.c ---- */

void servers_restart(void);

/* ---- libc.c ---- */

extern struct faults {
    int open_error, read_error, close_error; /* errno values for files in /data; a failed close has stored the data */
    uint64_t space;                          /* bytes that /data still takes */
    bool is_quota;                           /* that limit gives EDQUOT */
    bool unlink_frees;                       /* a removed file adds its size to `space` */
    uint32_t unlink_ms;                      /* that the server needs to remove a file of /data */
    uint32_t allocation;                     /* not 0: the server's allocation with this number, from now on, fails */
    const char *restart;                     /* the server is to exit for this reason, which ends the test */
} faults;

/* Goes before STORE_MOUNT where a path must be absolute. */
#define ABSOLUTE "/proc/self/cwd/"

extern const char *history_days;            /* the setting */
extern uint32_t data_opens;                 /* by the server */
extern size_t largest_allocation;           /* of the server, in bytes */
extern size_t peak_bytes;                   /* of the whole heap, after an allocation of the server */
extern uint64_t data_bytes_read;            /* by the test */
extern uint64_t server_bytes_read;          /* from /data */
extern char being_unlinked[STORE_PATH_MAX]; /* during faults.unlink_ms */

uint32_t count_entries(const char *directory);
void write_file(const char *path, const void *bytes, size_t count);

/* ---- cluster.c ---- */

extern struct cluster {
    uint32_t level;
    uint64_t scheduler_fence, node_fence;
    bool is_drained; /* then jobs stay pending */
    uint32_t keys_max;
    uint32_t unknown_commits; /* the next so many take effect, and return E_UNKNOWN */
    uint32_t key_count, commits;
    struct node_set others;      /* members beside node 1. They are up and registered, and run nothing */
    uint32_t registration_reads; /* of those */
    bool awaits_finalize;
    struct {
        uint32_t waiting, classes;
        uint32_t ends; /* requests to end it, of which the first is lost */
    } old_job;
} *cluster;

void cluster_boot(bool is_new);
/* Another node joins, or boots again. */
void cluster_register(uint32_t node);
handle_t authority_of(uint32_t classes);
void key_put(const char *key, const void *value, uint32_t bytes);
/* The first key with this prefix, or NULL. */
const char *key_find(const char *prefix);

/* ---- node.c: the node server ---- */

extern struct events {
    uint32_t count;
    char last[JOB_TEXT_MAX + 1];
} events;

/* ---- processes.c. The program `task BYTES PAUSE_MS STATUS` prints task_byte()s, with a pause after each write. With
 * the status `never`, it then stays. A health check and any other program just exit. ---- */

extern struct processes {
    uint32_t running, tasks_started, write_errors, fences;
    uint64_t written;      /* by all tasks */
    uint64_t memory_bytes; /* that each uses */
    uint32_t memory_kills; /* among the descendants of each */
    uint32_t other_status; /* of other programs */
    bool ignore_sigterm;
    bool repeat_silently;                   /* a task's later attempts print nothing, and succeed */
    bool stay;                              /* each task behaves as with the status `never` */
    bool leave_files;                       /* each task writes result.RANK in its directory */
    bool have_disk_errors;                  /* in their scratch files */
    uint32_t undos, undo_status, abandoned; /* of watched tasks; the last counts journals */
    uint32_t failing_saves, failing_begins;
    enum barrier fatal_barrier; /* the next mover of a member that arrives there fails, whatever the answer */
    bool has_changes;           /* to /data, so that no undo works after the task has reached outside */
    uint64_t journal;           /* of the latest task */
    char environment[8192];     /* of the latest task, a variable on each line */
} processes;

char task_byte(uint32_t rank, uint64_t offset);

/* ---- client.c: an admin's calls. All block. ---- */

extern struct control admin;

handle_t connect_as(uint32_t classes);
handle_t jobs_endpoint(void);
/* `job_file` has the syntax of one. An input is the host's file `input`, under its own name. */
uint32_t encode(const char *job_file, const char *input, uint8_t spec_out[JOB_SPEC_MAX]);
uint64_t submit_as(uint32_t classes, const char *job_file, const char *input);
uint64_t submit(const char *job_file);
struct job_summary summary(uint64_t job);
struct task_row first_task(uint64_t job);
/* Waits until it has finished in this state. */
struct job_row finish(uint64_t job, enum job_state state);
void stop(uint64_t job);
/* A rank's standard output or error, as `job logs` prints it. The text lasts until the next call. */
err_t read_log(uint64_t job, uint32_t rank, bool errors, const char **text_out);
/* The log is complete, and has exactly this much of the rank's bytes. */
void check_log(uint64_t job, uint32_t rank, size_t bytes);
bool has_note(uint64_t job, const char *text);
