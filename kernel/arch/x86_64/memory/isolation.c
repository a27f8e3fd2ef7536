/* Page-table isolation, against Meltdown.
 *
 * - Each address space has two top-level tables, which share every table of the user half. User mode runs on
 *   user_root_phys. Its kernel half shows only what the processor and the entry code use before they have switched to
 *   root_phys: that code, the IDT, machine_cpus, and the top page of each IST stack. Keep secrets out of those.
 * - Kernel stacks are hidden too. So a trap from user mode lands on the CPU's entry_stack, through a second TSS, and
 *   trap_entry.S moves the frame to the thread's stack.
 * - No page is global. The two tables have different PCIDs (pcid.c), or else each switch between them drops all
 *   translations. */
#include "isolation.h"

#include <base/mem.h>
#include <kernel/mm.h>

#include "../cpu.h"
#include "../layout.h"
#include "paging.h"

extern char entry_text_start[], entry_text_end[]; /* linker.ld */

static uint64_t visible_root_phys;

static bool show(const void *start, size_t bytes)
{
    const uint64_t end = (uint64_t)start + bytes;
    for (uint64_t page = (uint64_t)start & ~(PAGE_BYTES - 1); page < end; page += PAGE_BYTES)
        if (!paging_share_page(visible_root_phys, page))
            return false;
    return true;
}

bool isolation_init(void)
{
    visible_root_phys = page_alloc();
    return visible_root_phys != PAGE_NONE && show(entry_text_start, (size_t)(entry_text_end - entry_text_start)) &&
           show(tables_idt(), PAGE_BYTES);
}

bool isolation_prepare(struct machine_cpu *m)
{
    for (uint32_t i = 0; i < IST_COUNT; i++)
        if (!show((char *)m->ist_stacks[i] + KERNEL_STACK_BYTES - PAGE_BYTES, PAGE_BYTES))
            return false;
    return show(m, sizeof *m);
}

void isolation_init_cpu(struct machine_cpu *m)
{
    m->entry_tss = m->tss;
    m->entry_tss.rsp[0] = m->entry_sp = (uint64_t)(m->entry_stack + ENTRY_STACK_WORDS);
    tables_load_tss(m, &m->entry_tss);
    cr4_write(cr4_read() & ~CR4_PGE);
    syscall_use_isolation();
}

void isolation_copy_kernel_half(uint64_t *root)
{
    const uint64_t *visible = phys_to_virt(visible_root_phys);
    memcpy(root + TABLE_ENTRIES / 2, visible + TABLE_ENTRIES / 2, PAGE_BYTES / 2);
}
