/* One request at a time, since its maker holds the kernel lock. A CPU answers from the interrupt, or while it spins for
 * the lock with interrupts off, whichever comes first; answering twice is harmless.
 *
 * A CPU that is seen waiting for the lock need not be waited for: it uses nothing that anybody takes away until it has
 * the lock, so it is told to flush then. Otherwise the holder would wait for CPUs that wait for the holder, and where
 * they share the processors of an emulator's host that means a time slice of each. */
#include "flush.h"

#include <kernel/debug.h>
#include <kernel/trace.h>

#include "../cpu.h"
#include "../cpu/machine.h"
#include "../interrupts/apic.h"
#include "paging.h"
#include "pcid.h"

static struct {
    uint64_t address, bytes;
    struct arch_aspace *unload; /* leave these tables instead of flushing */
    bool at_once;               /* some table is no longer in use */
    uint32_t pending;           /* CPUs that have not answered */
} request;

static void unload_here(struct arch_aspace *as)
{
    struct cpu *cpu = cpu_this();
    if (cpu->aspace != as)
        return;
    cr3_write(paging_root());
    cpu->aspace = NULL;
}

/* The idle thread and the kernel's others only pass through the tables of whoever ran before. They leave them when they
 * are asked the first time, and are not asked again: under an emulator each question wakes a whole host thread. */
static bool only_passing(void)
{
    const struct arch_thread *running = machine_this()->running;
    return running && !running->frame;
}

void flush_answer(void)
{
    struct cpu *cpu = cpu_this();
    if (!__atomic_load_n(&machine_this()->flush_asked, __ATOMIC_ACQUIRE))
        return;
    if (request.unload)
        unload_here(request.unload);
    else if (request.address >= USER_END)
        tlb_drop_kernel(request.address, request.bytes);
    else if (only_passing())
        unload_here(cpu->aspace);
    else
        tlb_drop_user(request.address, request.bytes, request.at_once);
    __atomic_store_n(&machine_this()->flush_asked, false, __ATOMIC_RELAXED);
    __atomic_fetch_sub(&request.pending, 1, __ATOMIC_RELEASE);
}

void flush_wait_begin(void)
{
    __atomic_store_n(&machine_this()->waits_for_lock, true, __ATOMIC_SEQ_CST);
}

void flush_wait_end(void)
{
    struct machine_cpu *m = machine_this();
    m->waits_for_lock = false;
    if (m->flush_owed)
        tlb_drop_all();
    m->flush_owed = false;
}

/* A CPU that waits for the kernel lock flushes when it gets it. Tables that are to be freed must be left at once all
 * the same, since a processor walks them speculatively. */
static bool defer(struct machine_cpu *m)
{
    if (request.at_once || !__atomic_load_n(&m->waits_for_lock, __ATOMIC_SEQ_CST))
        return false;
    m->flush_owed = true;
    return true;
}

/* Returns whether it has to answer. */
static bool ask_cpu(struct machine_cpu *m)
{
    if (m == machine_this() || !m->online || defer(m))
        return false;
    __atomic_fetch_add(&request.pending, 1, __ATOMIC_SEQ_CST);
    __atomic_store_n(&m->flush_asked, true, __ATOMIC_SEQ_CST);
    apic_send(m->apic_id, VECTOR_FLUSH);
    return true;
}

/* Visits only the marked CPUs, and forgets those that have moved on. */
static bool ask_users(struct arch_aspace *as)
{
    bool asked = false;
    for (uint32_t i = 0; i * 64 < machine_cpu_count; i++) {
        for (uint64_t bits = as->cpus[i]; bits; bits &= bits - 1) {
            struct machine_cpu *m = &machine_cpus[i * 64 + (uint32_t)__builtin_ctzll(bits)];
            if (m->cpu.aspace == as)
                asked |= ask_cpu(m);
            else if (m->cpu.index != as->claimant)
                as->cpus[i] &= ~(bits & -bits);
        }
    }
    return asked;
}

/* Asks the other CPUs that have `as` loaded, or all if it is NULL. No CPU switches while the kernel lock is held. */
static void ask(struct arch_aspace *as)
{
    assert(kernel_lock_held());
    bool asked = as && ask_users(as);
    for (uint32_t i = 0; !as && i < machine_cpu_count; i++)
        asked |= ask_cpu(&machine_cpus[i]);
    if (!asked)
        return;
    cpu_this()->counters[COUNTER_TLB_SHOOTDOWNS]++;
    trace(TRACE_SHOOTDOWN, request.address, request.bytes);
    while (__atomic_load_n(&request.pending, __ATOMIC_ACQUIRE))
        arch_relax();
}

void flush_user(struct arch_aspace *as, uint64_t address, uint64_t bytes)
{
    request.unload = NULL;
    request.address = address;
    request.bytes = bytes;
    request.at_once = as->lost_table;
    as->lost_table = false;
    tlb_outdate(as);
    if (cpu_this()->aspace == as)
        tlb_drop_user(address, bytes, request.at_once);
    ask(as);
}

void flush_kernel(uint64_t address, uint64_t bytes)
{
    request.unload = NULL;
    request.address = address;
    request.bytes = bytes;
    request.at_once = false;
    tlb_drop_kernel(address, bytes);
    ask(NULL);
}

void flush_unload(struct arch_aspace *as)
{
    request.unload = as;
    request.at_once = true;
    tlb_outdate(as);
    unload_here(as);
    ask(as);
}
