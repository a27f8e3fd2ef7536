/* The first C code, on the boot stack with the doors' page tables. */
#include <base/mem.h>
#include <kernel/boot.h>
#include <kernel/console.h>
#include <kernel/debug.h>

#include "../cpu/features.h"
#include "../cpu/machine.h"
#include "../cpu/random.h"
#include "../layout.h"
#include "../memory/paging.h"
#include "pvh.h"
#include "relocate.h"

/* Called by entry.S. door: 3 = PVH (info is hvm_start_info), 0 = boot_info says it. */
_Noreturn void arch_start(uint64_t info_phys, uint32_t door, uint64_t phys_base);

uint64_t __stack_chk_guard __attribute__((used)); /* the compiler's stack protector reads it */

/* At the final address, on an empty stack. */
static _Noreturn void start_moved(void)
{
    machine_init_boot_cpu(); /* again, since it stores addresses */
    kernel_main();
}

void arch_start(uint64_t info_phys, uint32_t door, uint64_t phys_base)
{
    static uint64_t secrets[2];
    kernel_phys_base = phys_base;
    machine_init_boot_cpu();
    arch_uart_init();
    features_init();
    if (door == 3)
        pvh_take(info_phys);
    else
        boot_info_take(phys_to_virt(info_phys));
    random_early(secrets, sizeof secrets);
    __stack_chk_guard = secrets[0] & ~0xffull; /* the zero byte ends a runaway string */
    const char *kaslr = boot_config_peek("kaslr");
    if (!kaslr || strcmp(kaslr, "off") != 0)
        relocate_image(secrets[1]);
    memset(secrets, 0, sizeof secrets);
    __asm__ volatile("movq $boot_stack_top, %%rsp; xorl %%ebp, %%ebp; movq %0, %%rax; call *%%rax" ::"i"(start_moved)
                     : "rax", "memory");
    __builtin_unreachable();
}
