/* What the kernel counts for monitors. Host time is the part of the processor time that a thread spends between a stop
 * of its guest and the next `enter` (abi/guest.h). */
#pragma once

#include <abi/types.h>

struct process_usage {
    uint64_t cpu_ns, host_ns, faults;
    uint64_t resident_bytes, peak_bytes, mapped_bytes; /* 0 unless asked for */
    uint32_t nice;
    uint32_t replaced; /* it has run PROCESS_REPLACE */
    uint32_t threads, runnable;
    uint32_t cpu, reserved; /* where its oldest thread ran last */
};

struct thread_usage {
    uint64_t cpu_ns, host_ns, affinity;
    uint32_t owner; /* its id in struct held_locks */
    uint32_t cpu, runnable, reserved;
};

struct cpu_usage {
    uint64_t idle_ns, host_ns;
    uint32_t runnable, reserved; /* the running thread, and the queued ones of PRIORITY_NORMAL, but for the caller */
};
