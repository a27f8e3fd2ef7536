/* arch's part of the boot, level by level. */
#include <kernel/boot.h>
#include <kernel/bundle.h>
#include <kernel/debug.h>
#include <kernel/init.h>
#include <kernel/mm.h>

#include "../cpu/machine.h"
#include "../cpu/random.h"
#include "../devices/acpi.h"
#include "../devices/uart.h"
#include "../interrupts/apic.h"
#include "../interrupts/ioapic.h"
#include "../interrupts/pic.h"
#include "../interrupts/remap.h"
#include "../memory/paging.h"
#include "../time/clock.h"
#include "../time/rtc.h"

/* This comes first, so that the operator sees a bad line of the configuration too. */
static void choose_serial_port(void)
{
    const char *setting = boot_config_peek("serial_port");
    if (setting)
        uart_use_ports(setting[3] == '1' ? UART_COM1_PORT : UART_COM2_PORT, 115200);
    else if (boot_info_get()->console_port)
        uart_use_ports(boot_info_get()->console_port, 0);
    else if (!uart_answers(UART_COM1_PORT) && !boot_config_peek("agent"))
        uart_use_ports(UART_COM2_PORT, 115200);
}

void arch_early_init(void)
{
    struct machine_cpu *m = machine_this();
    choose_serial_port();
    paging_init();
    stacks_init();
    if (!tables_prepare(m))
        panic("no memory for the first CPU's stacks");
    descriptors_load(m);
    syscall_init();
    fpu_init();
}

/* Where firmware says that the console is, which may be another port than COM1, or memory. */
static void use_console_table(void)
{
    const struct acpi_address *a = &acpi.spcr.uart;
    if (!acpi.has_spcr || config_get("serial_port"))
        return;
    if (a->space == ACPI_IO && a->address <= 0xfff8)
        uart_use_ports((uint16_t)a->address, acpi.spcr.baud);
    else if (a->space == ACPI_MEMORY)
        uart_use_memory(kmap_device(a->address, 8 * acpi.spcr.stride), acpi.spcr.stride);
}

static void arch_init(void)
{
    pic_shut();
    acpi_init();
    use_console_table();
    apic_init(acpi.has_madt ? acpi.madt.apic_address : 0, remap_serves_x2apic());
    machine_this()->apic_id = apic_id();
    clock_init();
    timer_init();
    rtc_init();
    random_init();
    ioapic_init();
}
INIT_HOOK(INIT_ARCH, arch_init);
