/* The unchanged request handlers of the file server on one node of the simulator's three (tests/sim/fs). A test calls
 * the generated stubs, and each call runs the server in the caller's task. The simulator's helpers reach the other
 * nodes.
 */
#pragma once

#include <abi/capture.h>
#include <abi/roles.h>
#include <idl/file.h>
#include <idl/names.h>
#include <test/check.h>
#include <test/fake_kernel.h>

#define NEVER DEADLINE_NEVER

/* Runs a test in a process of its own, on a new cluster. */
#define TEST(function) (printf("run %s\n", #function), machine_boot(#function, function, 1))
#define TASK           (1u << 20) /* rank 0 of job 1 */

/* ---- client.c. Paths begin with /data. ---- */

extern bool any_failed;
extern handle_t data; /* the server, with the rights of `user` */
extern uint32_t user;

bool machine_boot(const char *name, void (*test)(void), uint64_t seed); /* true: it has passed */
void act_as(uint32_t id);
handle_t open_file(const char *path, uint32_t flags);
void write_text(handle_t file, uint64_t offset, const char *text);
/* Opens, writes, commits and closes. */
err_t put(const char *path, uint32_t flags, const char *text);
/* As node 2 reads it. NULL: it does not exist. */
void check_text(const char *path, const char *text);

/* ---- server.c ---- */

extern uint32_t calls_without_worker; /* that found all busy, and would have waited in the kernel */

extern void (*before_serving)(void); /* may be NULL. A worker has received a call, and may block here */

void server_start(uint32_t node); /* all handles end */
void server_restart(void);        /* on node 1. Memories stay, and so do the old server's handles to them */
void clear_section(char *start, const char *end);
handle_t server_endpoint(uint32_t id);
handle_t system_handle(void);

/* ---- supervisor.c ---- */

extern uint32_t kept_max;
uint32_t kept_count(void);
void supervisor_boot(void);

/* ---- mover.c ---- */

struct undo_options {
    uint64_t checkpoint, next; /* the number of the task's next journal */
    bool is_always, is_never;  /* --undo */
    bool has_reached_outside, is_of_0_3;
    uint32_t members, rank; /* of a job that shares its journal */
};

/* Of the mover that was started last. */
extern struct undo {
    bool has_ended, has_given_up;
    char reason[256], log[1024];
} undo;

extern void (*after_check)(void); /* may be NULL */

/* What a mover can do for TASK and `user`, on the server's node. An attempt has the number of its allocation. */
void mover_creates(void);
void mover_undoes(void);
void mover_undoes_attempt(void); /* of a watched task */
void mover_begins(void);
void mover_start(void (*what)(void), struct undo_options options);
void mover_kill(void);         /* after its present call. Its files stay open */
const char *mover_await(void); /* returns the reason of a failure, or "" */
