/* The fake kernel of the host tests (tests/host/lib/kernel): what a test can do besides system calls.
 *
 * Types, rights, errors and the order of messages are those of the real kernel. The differences:
 * - Servers and clients share one table of handles. Budgets are ignored, and a new object has every right.
 * - Calls are local, and carry no fence.
 * - A closed handle, an operation that the fake lacks, or a deadlock ends the test.
 * - One thread runs at a time, in an order that follows from `seed`. main() is the first thread.
 * - Time is simulated, and passes only while all threads wait. */
#pragma once

#include <abi/capture.h>
#include <os/syscall.h>

#define MS_NS 1000000ull

extern struct fake_kernel {
    uint64_t now_ns, calendar_ns; /* the monotonic clock, and the date at which it was 0 */
    unsigned seed;
    uint32_t level;   /* os_level() */
    bool holds_tasks; /* when they would reach outside */
    bool prints_log;
    /* Optional. Asked before a system call makes a handle. */
    bool (*lacks_memory)(void);
    /* Optional. The control operations that depend on the test's machine. */
    struct sys_result (*control)(handle_t h, uint32_t op, uint64_t a, uint64_t b);
} the_kernel;

/* ---- handles.c ---- */

/* A handle of a fake service's object. `closed` may be NULL. */
handle_t handle_new(enum object_type type, void *data, void (*closed)(void *data));
/* What a fake service would get for this handle in a message. */
handle_t handle_receive(handle_t sent);
void *handle_data(handle_t handle);
uint32_t handle_rights(handle_t handle);
void handle_kill(handle_t handle); /* its object's calls return E_GONE */
uint32_t handles_open(void);       /* without the startup handles */
/* A power cut: all handles end, and nobody is told. */
void handles_forget(void);

/* ---- ipc.c ---- */

extern struct task_mark caller_mark; /* of the calls from now on */

/* The caller of the newest call with a mark ends, unless that call has. */
void marked_caller_end(void);

/* For a server without a thread: the sender of each call or IPC_CLOSED runs `receive_one`. */
void endpoint_serve_inline(handle_t endpoint, void (*receive_one)(void));

/* os_call in steps. ipc_finish() waits, withdraws the call at the deadline, and frees it. */
struct ipc_call *ipc_begin(handle_t endpoint, const struct message *m);
bool ipc_has_ended(const struct ipc_call *call);
/* Lets the thread make other calls once this one is delivered. The answer then has no bytes or handles. */
void ipc_detach(struct ipc_call *call);
err_t ipc_finish(struct ipc_call *call, struct message *answer_out, uint64_t deadline);

/* ---- memory.c ---- */

extern uint32_t free_pages; /* for os_memory_rw */

struct page_fault;
extern err_t (*the_pager)(const struct page_fault *fault);

err_t memory_touch(handle_t memory, uint64_t offset, bool stores); /* the pager's answer, if the page needs one */
void memory_reclaim(handle_t memory);                              /* evicts the cached pages */
char *memory_at(handle_t memory);                                  /* touches all pages; valid until it is resized */
uint64_t memory_bytes(handle_t memory);
/* As through a mapping: the pages become dirty. */
void memory_store(handle_t memory, uint64_t offset, const char *text);
uint32_t memories_open(void);

/* ---- threads.c ---- */

void thread_create(void *(*entry)(void *), void *argument, bool is_servers);
bool thread_is_servers(void);
/* Blocks until wake() names the channel. False: the deadline came first. */
bool wait_on(const void *channel, uint64_t deadline);
void wake(const void *channel);
void sleep_ms(uint64_t ms);
/* The time from which another thread can run. */
uint64_t threads_next_ns(void);

/* ---- libos.c ---- */

/* "KEY=VALUE" strings and a NULL. */
void startup_set_environment(const char *const *variables);
bool has_logged(const char *text); /* among the first lines */
