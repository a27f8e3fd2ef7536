/* The kernel lock's short way: one compare-and-swap when nobody has it and nobody has waited long. See lock.c. */
#pragma once

#include <kernel/debug.h>
#include <kernel/fast.h>
#include <kernel/lock.h>

#include "machine.h"

union lock {
    uint64_t word; /* 0: free, and nobody is in a hurry */
    struct {
        uint32_t held;
        uint32_t urgent; /* index + 1 of a CPU that has waited long, or is first in the queue; 0: none */
    };
};
extern union lock the_kernel_lock;
called_rarely void lock_wait(struct cpu *cpu); /* until it is this CPU's */
called_rarely void lock_await_sections(void);  /* until no CPU is in an unlocked section */
extern struct cpu_marks lock_sharers;          /* the CPUs that have shared it since it was last held */
called_rarely void lock_await_sharers(void);

static inline void lock_take(struct cpu *cpu)
{
    uint64_t is_free = 0;
    const uint64_t taken = 1; /* held, not urgent */
    assert(cpu->lock_depth == LOCK_NONE);
    if (unlikely(!__atomic_compare_exchange_n(&the_kernel_lock.word, &is_free, taken, false, __ATOMIC_SEQ_CST,
                                              __ATOMIC_RELAXED)))
        lock_wait(cpu);
    if (machine_cpu_count > 1)
        lock_await_sections();
    cpu->lock_depth = LOCK_HELD;
    if (unlikely(marks_any(&lock_sharers)))
        lock_await_sharers();
}

static inline void lock_leave(struct cpu *cpu)
{
    const uint32_t mode = cpu->lock_depth;
    cpu->lock_depth = LOCK_NONE;
    if (mode != LOCK_HELD) {
        assert(mode == LOCK_SHARED && !cpu->has_leaf_lock);
        __atomic_store_n(&cpu->unlocked, 0, __ATOMIC_RELEASE);
        return;
    }
    __atomic_store_n(&the_kernel_lock.held, 0, __ATOMIC_RELEASE);
}
