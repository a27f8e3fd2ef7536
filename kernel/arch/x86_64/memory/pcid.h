/* One CPU's TLB: loading page tables, and dropping translations. pcid.c has the rules. Interrupts are off. */
#pragma once

#include "../cpu/machine.h"

/* On the kernel's own tables, once `features` and `protection` are final. */
void tlb_init_cpu(void);
void tlb_load(struct machine_cpu *m, struct arch_aspace *as);
/* No CPU will use what it has kept of `as`, unless it has `as` loaded now. Kernel lock held. */
void tlb_outdate(struct arch_aspace *as);

/* A range of the address space that is loaded. `lost_table`: a table is no longer part of it. */
void tlb_drop_user(uint64_t address, uint64_t bytes, bool lost_table);
void tlb_drop_kernel(uint64_t address, uint64_t bytes);
void tlb_drop_all(void);
