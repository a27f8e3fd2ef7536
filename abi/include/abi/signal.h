/* Signals, thread registers and program replacement: the kernel's part of POSIX processes. */
#pragma once

#include <abi/info.h>
#include <abi/ipc.h>

/* The numbers are newlib's. */
enum {
    SIGNAL_HUP = 1,
    SIGNAL_INT = 2,
    SIGNAL_QUIT = 3,
    SIGNAL_ILL = 4,
    SIGNAL_TRAP = 5,
    SIGNAL_FPE = 8,
    SIGNAL_KILL = 9,
    SIGNAL_BUS = 10,
    SIGNAL_SEGV = 11,
    SIGNAL_ALRM = 14,
    SIGNAL_URG = 16,
    SIGNAL_STOP = 17,
    SIGNAL_TSTP = 18,
    SIGNAL_CONT = 19,
    SIGNAL_CHLD = 20,
    SIGNAL_TTIN = 21,
    SIGNAL_TTOU = 22,
    SIGNAL_XCPU = 24,
    SIGNAL_WINCH = 28,
    SIGNAL_CANCEL = 32,       /* the C library's own, for pthread_cancel */
    SIGNAL_QUEUED_FIRST = 32, /* from here on each sending is delivered, up to SIGNAL_QUEUE_MAX for a process */
    SIGNAL_COUNT = 65
};
#define SIGNAL_BIT(number) (1ull << (number) % 64) /* signal 64 has bit 0 */
#define SIGNAL_QUEUE_MAX   1024u
/* Argument c of PROCESS_SIGNAL and THREAD_SIGNAL: fail with E_EXISTS if this sending is still pending. */
#define SIGNAL_MERGE 1u

/* Of a set that is not empty. */
static inline uint32_t signal_lowest(uint64_t set)
{
    return set > 1 ? (uint32_t)__builtin_ctzll(set & ~1ull) : 64;
}

/* The detail word of a signal: the sender's pid, and a value. The kernel does not interpret it. */
#define SIGNAL_DETAIL(pid, value) ((uint64_t)(uint32_t)(value) << 32 | (uint32_t)(pid))
#define SIGNAL_QUEUED             0x80000000u /* added to the pid by sigqueue */

/* The detail of a signal from the process itself needs no pid, so it has room for a pointer. Bits 0 to 23 continue the
 * value of bits 32 to 63, bits 24 to 29 are a reason, and bit 30 marks this format. */
#define SIGNAL_OWN 0x40000000u
enum {
    SIGNAL_OWN_QUEUE = 1,
    SIGNAL_OWN_TIMER = 2, /* the value is the timer */
    SIGNAL_OWN_MESSAGE = 3,
    SIGNAL_OWN_REASONS = 64
};

static inline uint64_t signal_own_detail(uint32_t reason, uint64_t value)
{
    return SIGNAL_DETAIL(SIGNAL_OWN | reason << 24 | (value >> 32 & 0xffffff), value);
}

static inline bool signal_is_own(uint64_t detail)
{
    return detail & SIGNAL_OWN;
}

static inline uint32_t signal_own_reason(uint64_t detail)
{
    return (detail >> 24) % SIGNAL_OWN_REASONS;
}

/* Extends the sign of the 56 bits. */
static inline uint64_t signal_own_value(uint64_t detail)
{
    return (uint64_t)((int64_t)(detail << 40) >> 8) | detail >> 32;
}

static inline uint32_t signal_of_fault(uint32_t fault_kind)
{
    static const uint8_t numbers[] = {SIGNAL_ILL, SIGNAL_FPE, SIGNAL_TRAP, SIGNAL_BUS, SIGNAL_SEGV, SIGNAL_BUS};
    uint32_t index = fault_kind - FAULT_INSTRUCTION;
    return index < sizeof numbers ? numbers[index] : SIGNAL_SEGV;
}

struct thread_registers {
    uint64_t r15, r14, r13, r12, rbp, rbx, r11, r10, r9, r8, rax, rcx, rdx, rsi, rdi;
    uint64_t rip, rflags, rsp, fs_base;
};

/* Pushed on the thread's stack and passed to the handler entry in rdi. All signals are blocked at that point. */
struct signal_frame {
    struct thread_registers registers;
    uint64_t mask;   /* restored by THREAD_RESUME */
    uint64_t detail; /* the address, for a fault */
    uint32_t number;
    uint32_t fault; /* enum fault_kind; 0: the signal was sent */
};

/* Whether a caught signal cancels the thread's IPC call with E_INTERRUPTED. */
enum signal_interrupt {
    INTERRUPT_NEVER = 0,  /* the handler runs after the call */
    INTERRUPT_PARKED = 1, /* only while the server holds the call without working on it */
    INTERRUPT_ALWAYS = 2  /* for calls that are safe to repeat */
};

/* Shared between a thread and the kernel, in the reserved part of its IPC buffer. */
struct signal_control {
    uint32_t held;      /* not 0: handlers are deferred */
    uint32_t due;       /* kernel: a handler was deferred; THREAD_MASK runs it */
    uint32_t interrupt; /* enum signal_interrupt */
    uint32_t reserved;
    uint64_t stack_low, stack_bytes; /* the alternate stack */
    uint64_t probe_start,
        probe_end; /* after a fault of an instruction in this range, the thread continues at its end */
};
#define SIGNAL_CONTROL_OFFSET 2048u

static inline volatile struct signal_control *signal_control_of(struct ipc_buffer *ipc)
{
    return (volatile struct signal_control *)((uint8_t *)ipc + SIGNAL_CONTROL_OFFSET);
}

/* Argument d of PROCESS_SIGNAL and THREAD_SIGNAL is the *extension* of the detail: 32 more bits, which are the upper
 * half of sigqueue's value. The kernel puts them here when the thread gets the signal. */
struct signal_extensions {
    uint32_t handled; /* of the last signal_frame */
    uint32_t taken;   /* of the last THREAD_TAKE_SIGNAL */
};
#define SIGNAL_EXTENSIONS_OFFSET 2096u

static inline volatile struct signal_extensions *signal_extensions_of(struct ipc_buffer *ipc)
{
    return (volatile struct signal_extensions *)((uint8_t *)ipc + SIGNAL_EXTENSIONS_OFFSET);
}

#define PROCESS_NOTE_WORDS 3

struct process_state {
    uint64_t ignored, caught;
    uint64_t pending;      /* of the process, and of the calling thread if it is one of its own */
    uint32_t stop_signal;  /* 0: not stopped */
    uint32_t stop_changes; /* counts stops and continuations */
    uint64_t alarm_ns, alarm_interval_ns;
    uint64_t note[PROCESS_NOTE_WORDS];
};

struct process_replace {
    uint64_t entry, stack, argument;
    uint64_t keep; /* address of the handles that stay open */
    uint32_t keep_count;
    handle_t image; /* a Process without threads on the same Budget: its mappings and name are taken over */
};
