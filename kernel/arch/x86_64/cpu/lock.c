/* The kernel lock. Its waiters form a queue, and each spins on a flag in its own cache line. Only the first one watches
 * the lock. That one says so in the lock's word, which sends newcomers to the end of the queue.
 *
 * A pausable machine has no queue, and whoever comes when the lock is free takes it: handing it on in turn would wait
 * for one certain CPU, and an emulated CPU may just then have lost its own host processor for milliseconds. So that
 * none starves all the same, a CPU that has waited long says so, and for a moment the others let it go first.
 *
 * Who waits answers requests to flush translations, since the holder may be waiting for exactly that.
 *
 * A taker waits for the unlocked sections of the CPUs that are open. A CPU opens when it claims objects, and is closed
 * again when it has passed no message for a while. A closed CPU has an id that no claim names, so its sections end at
 * their first check.
 *
 * A sharer (kernel/lock.h) sets the same flag as a section does, marks its CPU, and then reads the lock. A taker
 * removes the marks and waits for their CPUs, so it reads a flag only for work that has spared the lock. */
#include "lock.h"

#include "../cpu.h"
#include "../memory/flush.h"
#include "features.h"

#define LONG_WAIT_TICKS 5000000u /* a few milliseconds at any speed of the TSC */
#define COURTESY_TICKS  200000u  /* how long others hold back: it may be unable to come */
#define SECTION_LOOKS   2000u    /* at a held lock, before a section gives up and queues for it */
#define SHARER_LOOKS    256u     /* the same for a sharer, which pauses between them */

#define TAKES_PER_REVIEW 64u

union lock the_kernel_lock;
struct cpu_marks lock_sharers;

static struct {
    struct cpu *cpu;
    uint64_t messages; /* that it had passed at the last review */
} open_cpus[CPUS_MAX];
static uint32_t open_count, takes;

static struct waiter {
    _Alignas(64) struct waiter *next;
    bool is_first;
} waiters[CPUS_MAX], *last_waiter;

static void await_turn(struct waiter *w)
{
    *w = (struct waiter){0};
    struct waiter *before = __atomic_exchange_n(&last_waiter, w, __ATOMIC_ACQ_REL);
    if (!before)
        return;
    __atomic_store_n(&before->next, w, __ATOMIC_RELEASE);
    while (!__atomic_load_n(&w->is_first, __ATOMIC_ACQUIRE)) {
        flush_answer();
        arch_relax();
    }
}

/* A successor that is the last waiter already is about to link itself. */
static void end_turn(struct waiter *w)
{
    struct waiter *last = w;
    if (__atomic_compare_exchange_n(&last_waiter, &last, NULL, false, __ATOMIC_ACQ_REL, __ATOMIC_RELAXED))
        return;
    while (!__atomic_load_n(&w->next, __ATOMIC_ACQUIRE))
        arch_relax();
    __atomic_store_n(&w->next->is_first, true, __ATOMIC_RELEASE);
}

static bool try_take(void)
{
    return !__atomic_load_n(&the_kernel_lock.held, __ATOMIC_RELAXED) &&
           !__atomic_exchange_n(&the_kernel_lock.held, 1, __ATOMIC_SEQ_CST);
}

static bool should_hold_back(uint32_t me, uint64_t waited)
{
    uint32_t urgent = __atomic_load_n(&the_kernel_lock.urgent, __ATOMIC_RELAXED);
    return urgent && urgent != me && waited < COURTESY_TICKS;
}

void lock_wait(struct cpu *cpu)
{
    uint32_t me = cpu->index + 1;
    uint64_t start = rdtsc();
    const bool queues = !features.is_pausable;
    flush_wait_begin();
    if (queues)
        await_turn(&waiters[cpu->index]);
    for (;;) {
        uint64_t waited = rdtsc() - start;
        if (!should_hold_back(me, waited) && try_take())
            break;
        if ((queues || waited > LONG_WAIT_TICKS) && !peek(the_kernel_lock.urgent))
            __atomic_store_n(&the_kernel_lock.urgent, me, __ATOMIC_RELAXED); /* two at once: the later one counts */
        flush_answer();
        arch_relax();
    }
    flush_wait_end();
    if (peek(the_kernel_lock.urgent) == me)
        __atomic_store_n(&the_kernel_lock.urgent, 0, __ATOMIC_RELAXED);
    if (queues)
        end_turn(&waiters[cpu->index]);
}

static void close_quiet_cpus(void)
{
    for (uint32_t i = open_count; i-- > 0;) {
        struct cpu *cpu = open_cpus[i].cpu;
        const uint64_t before = open_cpus[i].messages;
        open_cpus[i].messages = cpu->unlocked_calls + cpu->unlocked_replies;
        if (open_cpus[i].messages == before) {
            cpu->section_id = SECTIONS_CLOSED;
            open_cpus[i] = open_cpus[--open_count];
        }
    }
}

static void await_flag(const struct cpu *cpu)
{
    while (__atomic_load_n(&cpu->unlocked, __ATOMIC_SEQ_CST))
        arch_relax();
}

/* A section sets its flag and then reads the lock; a taker sets the lock and then reads the flags. Both stores are
 * locked instructions, so at least one side sees the other. */
void lock_await_sections(void)
{
    for (uint32_t i = 0; i < open_count; i++)
        await_flag(open_cpus[i].cpu);
    if (++takes % TAKES_PER_REVIEW == 0)
        close_quiet_cpus();
}

void arch_unlocked_open(struct cpu *cpu)
{
    _Static_assert(CPUS_MAX <= SECTIONS_CLOSED + 1, "all CPUs but the last have an id");
    if (cpu->index == SECTIONS_CLOSED)
        return;
    cpu->section_id = (uint8_t)cpu->index;
    open_cpus[open_count].cpu = cpu;
    open_cpus[open_count++].messages = UINT64_MAX;
}

always_inline bool try_section(struct cpu *cpu)
{
    bool is_free;
    __asm__ volatile("lock orq $1, %1; cmpl $0, %2"
                     : "=@ccz"(is_free), "+m"(cpu->unlocked)
                     : "m"(the_kernel_lock.held)
                     : "memory");
    return is_free;
}

/* Waits briefly: two CPUs that took the lock whenever they found it held would keep each other on the slow path. */
inlined_at_link bool arch_unlocked_begin(struct cpu *cpu)
{
    if (likely(try_section(cpu)))
        return true;
    __atomic_store_n(&cpu->unlocked, 0, __ATOMIC_RELEASE);
    for (uint32_t i = 0; i < SECTION_LOOKS && __atomic_load_n(&the_kernel_lock.held, __ATOMIC_RELAXED); i++)
        ;
    return try_section(cpu);
}

void lock_await_sharers(void)
{
    static uint8_t cpus[CPUS_MAX];
    const uint32_t count = marks_take(&lock_sharers, cpus);
    for (uint32_t i = 0; i < count; i++)
        await_flag(&machine_cpus[cpus[i]].cpu);
    for (uint32_t i = 0; i < count; i++)
        percpu_pages_settle(cpus[i]);
    mail_settle();
}

always_inline void announce_sharer(struct cpu *cpu)
{
    __atomic_store_n(&cpu->unlocked, 1, __ATOMIC_SEQ_CST);
    marks_add(&lock_sharers, cpu->index);
}

always_inline bool try_share(struct cpu *cpu)
{
    announce_sharer(cpu);
    if (likely(!__atomic_load_n(&the_kernel_lock.held, __ATOMIC_SEQ_CST)))
        return true;
    __atomic_store_n(&cpu->unlocked, 0, __ATOMIC_RELEASE);
    return false;
}

/* If the lock stays busy, it queues as takers do, so that they cannot starve it. */
static called_rarely void wait_to_share(struct cpu *cpu)
{
    for (uint32_t i = 0; i < SHARER_LOOKS; i++) {
        flush_answer();
        arch_relax();
        if (!peek(the_kernel_lock.held) && try_share(cpu))
            return;
    }
    lock_wait(cpu);
    announce_sharer(cpu);
    __atomic_store_n(&the_kernel_lock.held, 0, __ATOMIC_RELEASE);
}

void kernel_share(void)
{
    struct cpu *cpu = cpu_this();
    assert(cpu->lock_depth == LOCK_NONE);
    if (!try_share(cpu))
        wait_to_share(cpu);
    cpu->lock_depth = LOCK_SHARED;
}

void kernel_upgrade(void)
{
    if (kernel_lock_held())
        return;
    kernel_unlock();
    kernel_lock();
}

void kernel_lock(void)
{
    lock_take(cpu_this());
}

void kernel_unlock(void)
{
    lock_leave(cpu_this());
}

bool kernel_lock_held(void)
{
    return cpu_this()->lock_depth == LOCK_HELD;
}
