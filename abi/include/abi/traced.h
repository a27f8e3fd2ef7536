/* What a program provides so that debuggers can examine it. They do so through the process server (idl/tracing.msg). */
#pragma once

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
