/* What a program provides so that debuggers can examine it. They do so through the process server (idl/tracing.msg). */
#pragma once

#include <abi/ipc.h>
#include <abi/monitor.h>
#include <abi/posix.h>

enum {
#define OP(name, type, number, right, text) OP_##name = number,
#include "../../traced_ops.def"
#undef OP
};

/* The id of a process's first thread is its pid. The ids of the others are at least this. */
#define LATER_THREAD_IDS ((NODES_MAX + 1) * PID_SERIALS)

/* Only a program that keeps this at SHOWN_PROGRAM_VA, in the page of its parts, can be examined. It thereby promises to
 * accept no handle to the cluster service, the supervisor, the System or a Device until its next exec. */
struct shown_program {
    uint64_t id; /* not 0, and another after each exec */
    struct process_span auxiliary;
    uint32_t is_secret; /* only an admin may examine it */
    uint32_t borrows;   /* it is the child of a vfork, so a debugger expects it to share its parent's code */
};
#define SHOWN_PROGRAM_VA (PROCESS_PARTS_VA + 3072)

/* ---- between a host (abi/guest.h) and the kernel ----
 *
 * The host of a traced thread reports to the tracer itself, so the kernel leaves these things to it:
 * - The thread catches every signal but SIGNAL_KILL. THREAD_TAKE_SIGNAL gives SIGNAL_STOP if the set has no other.
 * - Each fault of its guest ends `enter`, even if the signal is blocked.
 * - It keeps running while a signal has stopped its process. Every other reason to freeze applies to it. */

/* In the reserved part of a thread's IPC buffer. PROCESS_CLONE copies it. PROCESS_REPLACE clears it, but leaves a
 * thread summoned if it was traced or summoned. */
struct host_control {
    uint64_t name; /* the address of HOST_NAME_BYTES; 0: the thread answers no summons, and is not traced */
    uint32_t is_traced;
    uint32_t is_summoned; /* interrupts the thread as a caught signal does, until the host clears it */
    /* For the C library: the deadline of its last relative timeout, and unless 0 the one to use instead. */
    uint64_t last_deadline, resumed_deadline;
};
#define HOST_CONTROL_OFFSET 2112u
#define HOST_NAME_BYTES     16u

static inline volatile struct host_control *host_control_of(struct ipc_buffer *ipc)
{
    return (volatile struct host_control *)((uint8_t *)ipc + HOST_CONTROL_OFFSET);
}

static inline bool host_is_traced(struct ipc_buffer *ipc)
{
    return ipc && (host_control_of(ipc)->is_summoned || host_control_of(ipc)->is_traced) && host_control_of(ipc)->name;
}

/* The guest's debug registers, also in that part. `enter` applies them unless `control` is 0, and only to the guest's
 * own instructions. An address that no process can have counts as 0. A hit is a fault with the debug vector. */
struct watchpoints {
    uint64_t addresses[4];
    uint64_t status;  /* the kernel adds the bits in which DR6 differs from WATCH_STATUS_IDLE */
    uint64_t control; /* the WATCH_CONTROL_BITS of DR7 */
};
#define WATCHPOINTS_OFFSET 2560u
#define WATCH_STATUS_IDLE  0xffff0ff0u
#define WATCH_CONTROL_BITS 0xffff00ffu

static inline volatile struct watchpoints *watchpoints_of(struct ipc_buffer *ipc)
{
    return (volatile struct watchpoints *)((uint8_t *)ipc + WATCHPOINTS_OFFSET);
}

enum host_action {
    HOST_FIND,
    HOST_SUMMON, /* sets is_summoned before it reads `name` */
    HOST_REVIEW, /* after the host has cleared is_traced */
    HOST_SIGNAL, /* sends the signal to the thread */
    HOST_STOP    /* stops the process with that stop signal, or with 0 continues it */
};

/* ---- between a host, its tracer and the process server ---- */

/* Settings of a trace. The server only passes on the other bits. */
#define TRACE_ENDS_WITH_TRACER (1u << 20)
#define TRACE_ABANDONED        (1u << 30) /* with TRACE_DETACH: the tracer has not asked for it */
#define TRACE_SEIZED           (1u << 31) /* it begins without a stop, and the tracer can interrupt it */

enum trace_mode {
    TRACE_DETACH,
    TRACE_RUN,
    TRACE_CALLS, /* stop before and after each system call */
    TRACE_STEP,
    TRACE_LISTEN /* stay stopped, and report when the process continues */
};

enum trace_requests { TRACE_WANTS_STOP = 1 /* as for SIGNAL_STOP */, TRACE_WANTS_INTERRUPT = 2 };
enum check_occasion { CHECK_NOW, CHECK_AWAIT_NEWS, CHECK_BEFORE_EXEC, CHECK_AFTER_EXEC };

/* process.collect adds this to the code of a tracing.stop. */
#define CODE_TRACED 0x20000u

/* With this option, process.collect also gives the usage so far of a process that has stopped or continued. Released
 * programs would add that to the usage of their ended children. */
#define WAIT_TELL_RUNNING_USAGE 64u
