/* Running foreign code. The `enter` system call loads a register set, and returns when that code (the guest) makes a
 * system call, faults, or is due a caught signal. The kernel executes none of the guest's system calls.
 *
 * `enter` has no arguments and returns an enum guest_stop. It keeps only rsp and the thread pointer. Floating-point and
 * vector registers are shared between the guest and its host. E_BAD_POINTER: rip, rsp or fs_base is no user address. */
#pragma once

#include <abi/signal.h>

enum guest_stop {
    GUEST_CALL = 1,   /* rip is behind the instruction */
    GUEST_SIGNAL = 2, /* signal_control.due is set; `enter` returns this until the host clears it */
    GUEST_FAULT = 3   /* only if the fault's signal is caught and not blocked; otherwise the process ends */
};

/* In the reserved part of a thread's IPC buffer. */
struct guest_state {
    struct thread_registers registers;
    uint64_t fault_address, fault_error, fault_vector; /* as the processor reported the last fault */
    uint32_t fault_kind;                               /* enum fault_kind */
};
#define GUEST_STATE_OFFSET 2304u

static inline struct guest_state *guest_state_of(struct ipc_buffer *ipc)
{
    return (struct guest_state *)((uint8_t *)ipc + GUEST_STATE_OFFSET);
}

/* What clock(CLOCK_ID_COURSE, ptr) fills in. For `span_ticks` of the TSC from `ticks` on, the monotonic time is
 * ns + elapsed, where elapsed is (elapsed ticks * ns_per_tick >> 32). The real time is that plus realtime_offset_ns
 * and (elapsed * realtime_rate >> 32). */
struct clock_course {
    uint64_t ticks, span_ticks, ns, ns_per_tick;
    uint64_t realtime_offset_ns;
    int64_t realtime_rate;
};
