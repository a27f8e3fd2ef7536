/* What a tracer's runtime and its tracee's agree on. One may come from a checkpoint of another release, so a record can
 * only grow at its end. */
#pragma once

#include "../signals/frames.h"
#include "peek.h"

enum ptrace_event {
    EVENT_FORK = 1,
    EVENT_VFORK = 2,
    EVENT_CLONE = 3,
    EVENT_EXEC = 4,
    EVENT_VFORK_DONE = 5,
    EVENT_EXIT = 6,
    EVENT_STOP = 128
};

/* Linux's options are the settings of a trace. */
#define OPTION_MARKS_CALLS 1u
#define OPTION_FOR(event)  (1u << (event))
#define OPTIONS_KNOWN      (0xffu | TRACE_ENDS_WITH_TRACER)

/* Linux's user_regs_struct. */
struct user_registers {
    uint64_t r15, r14, r13, r12, rbp, rbx, r11, r10, r9, r8, rax, rcx, rdx, rsi, rdi;
    int64_t call; /* orig_rax; -1 outside a system call */
    uint64_t rip, cs, rflags, rsp, ss, fs_base, gs_base, ds, es, fs, gs;
};

enum call_phase { PHASE_NONE, PHASE_ENTRY, PHASE_EXIT };

/* On the runtime's stack while a thread is stopped. */
struct stop_record {
    alignas(64) struct vectors vectors;
    uint32_t vectors_end; /* vectors_save() may write it */
    uint32_t phase;
    struct user_registers registers;
    struct linux_siginfo info; /* its number is 0 if the stop has none */
    uint64_t message, mask;    /* the mask has Linux's numbers */
    uint64_t watchpoints;      /* the address of the thread's struct watchpoints; 0 up to release 0.6 */
};

/* The fields of the debug register DR7 for one of its four addresses. */
enum watch_kind { WATCH_EXECUTE, WATCH_WRITE, WATCH_PORT, WATCH_ACCESS };
#define WATCH_IS_ENABLED(control, slot)  ((control) >> 2 * (slot) & 3)
#define WATCH_KIND(control, slot)        ((control) >> (16 + 4 * (slot)) & 3)
#define WATCH_LENGTH_CODE(control, slot) ((control) >> (18 + 4 * (slot)) & 3)
