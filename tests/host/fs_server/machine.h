/* The unchanged request handlers of the file server on node 1 of the simulator's three (tests/sim/fs). A test calls the
 * generated stubs, and each call runs the server in the caller's task. The simulator's helpers reach the other nodes.
 */
#pragma once

#include <abi/capture.h>
#include <abi/roles.h>
#include <idl/file.h>
#include <idl/names.h>
#include <test/check.h>

#define NEVER DEADLINE_NEVER

/* Runs a test in a process of its own, on a new cluster. */
#define TEST(function) machine_boot(#function, function)

/* ---- client.c. Paths begin with /data. ---- */

extern bool any_failed;
extern handle_t data; /* the server, with the rights of `user` */
extern uint32_t user;

void machine_boot(const char *name, void (*test)(void));
void act_as(uint32_t id);
handle_t open_file(const char *path, uint32_t flags);
void write_text(handle_t file, uint64_t offset, const char *text);
/* Opens, writes, commits and closes. */
err_t put(const char *path, uint32_t flags, const char *text);
/* As node 2 reads it. NULL: it does not exist. */
void check_text(const char *path, const char *text);

/* ---- kernel.c ---- */

extern struct task_mark caller_mark; /* of the calls from now on */
extern uint32_t free_pages;          /* for the Memory of mapped files */

void server_start(void);
handle_t server_endpoint(uint32_t id);
handle_t system_handle(void);
uint32_t memories_open(void);
/* A mapping's bytes, and its size. memory_store() marks the pages dirty. */
const char *memory_at(handle_t memory);
uint64_t memory_bytes(handle_t memory);
void memory_store(handle_t memory, uint64_t offset, const char *text);

/* ---- mover.c ---- */

extern void (*before_truncation)(void); /* may be NULL */

/* Takes back the changes of the task in `caller_mark`, as `user`. Returns the reason of a failure, or "". Once in a
 * process. */
const char *undo(void);
