/* The kernel's locks, in the order in which they are taken. Interrupts are off while any is held.
 *
 * 1. The kernel lock. Its one *holder* may read and change everything. Or it has any number of *sharers*. No object is
 *    made or freed while it is shared, and what only holders change stands still. A sharer changes only:
 *      - its own CPU, with its ready queues, its timers, and the threads that run, queue or last ran there;
 *      - what a leaf lock guards;
 *      - single words, with the atomic operations below: empty page-table entries, the clocks of shares, and a
 *        Memory's count of copies.
 *    A sharer that needs more calls kernel_upgrade(). What sharers have put off is done before the next holder starts,
 *    so a holder always finds exact counts and no thread between two CPUs.
 * 2. One leaf lock: that of a futex bucket, of a CPU's mail or of the CMOS ports. Never two, and none across a switch
 *    or an upgrade.
 *
 * The kernel lock stays with the CPU at a switch of threads, so a thread can resume as a holder or as a sharer. */
#pragma once

#include <kernel/arch.h>
#include <kernel/debug.h>

enum { LOCK_NONE, LOCK_HELD, LOCK_SHARED }; /* cpu.lock_depth */

void kernel_share(void); /* until kernel_unlock() */
/* A sharer becomes the holder, and anything may have changed then. A holder stays one. */
void kernel_upgrade(void);

static inline bool kernel_is_shared(void)
{
    return cpu_this()->lock_depth == LOCK_SHARED;
}

/* What a new holder does for the sharers before it. */
void percpu_pages_settle(uint32_t cpu);
void mail_settle(void);

/* For a word that sharers on other CPUs read. They imply no order. */
#define peek(word)           __atomic_load_n(&(word), __ATOMIC_RELAXED)
#define publish(word, value) __atomic_store_n(&(word), value, __ATOMIC_RELAXED)

/* False: the word was not *expected, which now has its value. */
static inline bool word_replace(uint64_t *word, uint64_t *expected, uint64_t value)
{
    return __atomic_compare_exchange_n(word, expected, value, false, __ATOMIC_SEQ_CST, __ATOMIC_RELAXED);
}

struct leaf_lock {
    bool held;
};

static inline void leaf_lock(struct leaf_lock *lock)
{
    struct cpu *cpu = cpu_this();
    ASSERT(cpu->lock_depth != LOCK_NONE && !cpu->has_leaf_lock);
    cpu->has_leaf_lock = true;
    while (peek(lock->held) || __atomic_exchange_n(&lock->held, true, __ATOMIC_ACQUIRE))
        arch_relax();
}

static inline void leaf_unlock(struct leaf_lock *lock)
{
    cpu_this()->has_leaf_lock = false;
    __atomic_store_n(&lock->held, false, __ATOMIC_RELEASE);
}

/* CPUs that sharers mark for the next holder. A mark that is there already costs only a read. */
struct cpu_marks {
    alignas(64) uint64_t words[CPUS_MAX / 64];
};

static inline void marks_add(struct cpu_marks *marks, uint32_t cpu)
{
    if (!(__atomic_load_n(&marks->words[cpu / 64], __ATOMIC_SEQ_CST) >> cpu % 64 & 1))
        __atomic_fetch_or(&marks->words[cpu / 64], 1ull << cpu % 64, __ATOMIC_SEQ_CST);
}

static inline bool marks_any(const struct cpu_marks *marks)
{
    uint64_t any = 0;
    for (uint32_t i = 0; i < CPUS_MAX / 64; i++)
        any |= __atomic_load_n(&marks->words[i], __ATOMIC_SEQ_CST);
    return any != 0;
}

/* Removes the marks, lists their CPUs and returns how many there are. */
static inline uint32_t marks_take(struct cpu_marks *marks, uint8_t cpus[static CPUS_MAX])
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < CPUS_MAX / 64; i++) {
        if (!__atomic_load_n(&marks->words[i], __ATOMIC_SEQ_CST))
            continue;
        for (uint64_t bits = __atomic_exchange_n(&marks->words[i], 0, __ATOMIC_SEQ_CST); bits; bits &= bits - 1)
            cpus[count++] = (uint8_t)(i * 64 + (uint32_t)__builtin_ctzll(bits));
    }
    return count;
}
