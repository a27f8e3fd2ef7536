/* With PCIDs, a CPU keeps the translations of the last TLB_SLOTS address spaces that it has loaded.
 *
 * - Slot n has PCID n + 1, and the kernel's own tables have 0. Under isolation, user mode's tables have a second PCID
 *   for each slot, so that user mode finds no translation that the kernel has used.
 * - An address space gets a new stamp when it is made and at each flush. No stamp is used twice.
 * - A slot holds the stamp for which its translations are right. A CPU that loads an address space and has no slot with
 *   its stamp empties the oldest slot. So a flush need not interrupt the CPUs that run something else.
 * - A CPU that has the address space loaded takes part in every flush, and then copies the new stamp.
 * - A processor marks an entry as accessed, or faults at a store, only if it has no translation that spares it that.
 *   Whoever clears such a bit must flush: no switch of address spaces does it for them.
 *
 * tests/host/tlb checks this file and flush.c against a model of the processor. */
#include "pcid.h"

#include <kernel/fast.h>

#include "../cpu.h"
#include "../cpu/features.h"
#include "../cpu/protection.h"

#define PAGES_ONE_BY_ONE 32u
#define PCID_USER_MODE   0x800u

void tlb_init_cpu(void)
{
    if (features.pcid)
        cr4_write(cr4_read() | CR4_PCIDE);
}

void tlb_outdate(struct arch_aspace *as)
{
    static uint64_t last_stamp;
    as->stamp = ++last_stamp;
}

/* Any change of this bit drops the translations of all PCIDs, and the global ones. */
void tlb_drop_all(void)
{
    const uint64_t cr4 = cr4_read();
    cr4_write(cr4 ^ CR4_PGE);
    cr4_write(cr4);
}

static bool is_isolated(void)
{
    return protection.measures & PROTECT_ISOLATION;
}

/* Loads m->kernel_cr3, and leaves nothing under the PCIDs of its slot. */
static called_rarely void empty_slot(const struct machine_cpu *m)
{
    cr3_write(m->kernel_cr3 & ~CR3_KEEP);
    if (!is_isolated())
        return;
    if (features.invpcid)
        invpcid(INVPCID_CONTEXT, m->user_cr3_bits & CR3_PCID, 0);
    else
        tlb_drop_all();
}

always_inline void use_slot(struct machine_cpu *m, const struct arch_aspace *as, uint64_t slot)
{
    m->kernel_cr3 = as->root_phys | CR3_KEEP | (slot + 1);
    m->user_cr3_bits = PCID_USER_MODE | CR3_KEEP | (slot + 1);
}

static called_rarely void load_into_slot(struct machine_cpu *m)
{
    const struct arch_aspace *as = m->cpu.aspace;
    for (uint64_t slot = 0; slot < TLB_SLOTS; slot++) {
        if (m->slot_stamps[slot] == as->stamp) {
            use_slot(m, as, slot);
            cr3_write(m->kernel_cr3);
            return;
        }
    }
    const uint32_t oldest = m->slots_taken++ % TLB_SLOTS;
    m->slot_stamps[oldest] = as->stamp;
    use_slot(m, as, oldest);
    empty_slot(m);
}

inlined_at_link void tlb_load(struct machine_cpu *m, struct arch_aspace *as)
{
    m->cpu.aspace = as;
    if (unlikely(features.pcid)) {
        load_into_slot(m);
        return;
    }
    m->kernel_cr3 = as->root_phys;
    cr3_write(m->kernel_cr3);
}

static bool is_long(uint64_t bytes)
{
    return bytes / PAGE_BYTES > PAGES_ONE_BY_ONE;
}

static void drop_range(uint64_t address, uint64_t bytes)
{
    if (is_long(bytes)) {
        tlb_drop_all();
        return;
    }
    for (uint64_t at = 0; at < bytes; at += PAGE_BYTES)
        invlpg(address + at);
}

/* INVLPG also forgets where all tables are, but INVPCID only those on the way to its address. */
void tlb_drop_user(uint64_t address, uint64_t bytes, bool lost_table)
{
    struct machine_cpu *m = machine_this();
    if (!features.pcid) {
        drop_range(address, bytes);
        return;
    }
    m->slot_stamps[(m->kernel_cr3 & CR3_PCID) - 1] = m->cpu.aspace->stamp;
    if (is_long(bytes) || (is_isolated() && (lost_table || !features.invpcid))) {
        empty_slot(m);
        return;
    }
    drop_range(address, bytes);
    for (uint64_t at = 0; is_isolated() && at < bytes; at += PAGE_BYTES)
        invpcid(INVPCID_ADDRESS, m->user_cr3_bits & CR3_PCID, address + at);
}

/* INVLPG reaches other PCIDs only for a global page, and under isolation there is none. */
void tlb_drop_kernel(uint64_t address, uint64_t bytes)
{
    if (features.pcid && (is_isolated() || features.invlpg_misses_globals))
        tlb_drop_all();
    else
        drop_range(address, bytes);
}
