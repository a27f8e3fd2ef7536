/* The machine's devices: PCI endpoints, serial ports that answer, the PS/2 controller, the framebuffer. */
#include <base/mem.h>
#include <kernel/arch.h>
#include <kernel/bundle.h>
#include <kernel/console.h>
#include <kernel/debug.h>
#include <kernel/device.h>
#include <kernel/init.h>
#include <kernel/mm.h>
#include <kernel/trace.h>

#include "../cpu.h"
#include "../interrupts/apic.h"
#include "../interrupts/remap.h"
#include "acpi.h"
#include "iommu.h"
#include "pci.h"
#include "power_button.h"
#include "uart.h"

#define UART_PORTS   8
#define CLASS_BRIDGE 6
#define PS2_PORT     0x60
#define PS2_STATUS   4

static struct device *devices[DEVICES_MAX];
static uint32_t count, left_out;

uint32_t device_count(void)
{
    return count;
}

struct device *device_get(uint32_t n)
{
    assert(n < count);
    return devices[n];
}

static struct device *add(void)
{
    assert(count < DEVICES_MAX);
    devices[count] = kalloc(sizeof(struct device));
    if (!devices[count])
        panic("no memory for the list of devices");
    return devices[count++];
}

/* Firmware's drivers may have left DMA running: it stops before memory is used for anything else. */
static void add_pci(uint32_t address, uint32_t alias_bridge, uint32_t bridge)
{
    pci_write(address, PCI_COMMAND, 2, (pci_read(address, PCI_COMMAND, 2) & ~PCI_COMMAND_MASTER) | PCI_COMMAND_NO_INTX);
    if (pci_read(address, PCI_CLASS, 1) == CLASS_BRIDGE)
        return;
    if (count == PCI_DEVICES_MAX) {
        left_out++;
        return;
    }
    struct device *d = add();
    pci_describe(address, d);
    pci_remember(d);
    pci_reset_prepare(d, bridge);
    d->alias_bridge = alias_bridge;
}

static struct device *add_serial(uint32_t number, uint16_t port)
{
    struct device *d = add();
    d->info =
        (struct device_info){.kind = DEVICE_SERIAL_PORTS, .location = number, .irqs = 1, .port_count = UART_PORTS};
    d->port_base = port;
    d->legacy_line = port == UART_COM1_PORT ? 4 : port == UART_COM2_PORT ? 3 : acpi.spcr.isa_line;
    return d;
}

/* The firmware's console is port 1, which gets the shell. If that is COM2, COM1 becomes port 2. */
static void add_serial_ports(void)
{
    uint16_t console = 0;
    if (uart_console(&console))
        add_serial(1, console)->is_console_uart = true;
    uint16_t other = console == UART_COM2_PORT ? UART_COM1_PORT : UART_COM2_PORT;
    if (uart_answers(other))
        add_serial(2, other);
}

static void add_ps2(void)
{
    if (port_in8(PS2_PORT + PS2_STATUS) == 0xff)
        return;
    struct device *d = add();
    d->info = (struct device_info){.kind = DEVICE_PS2, .irqs = 1, .port_count = PS2_STATUS + 1};
    d->port_base = PS2_PORT;
    d->legacy_line = 1;
}

static void add_framebuffer(const struct boot_info *info)
{
    struct device *d = info->framebuffer.base ? add() : NULL;
    if (!d)
        return;
    d->info = (struct device_info){.kind = DEVICE_FRAMEBUFFER,
                                   .width = info->framebuffer.width,
                                   .height = info->framebuffer.height,
                                   .stride_bytes = info->framebuffer.stride_bytes,
                                   .format = info->framebuffer.format};
    d->bar_phys[0] = info->framebuffer.base & ~(PAGE_BYTES - 1);
    d->info.bar_bytes[0] = ((uint64_t)info->framebuffer.stride_bytes * info->framebuffer.height +
                            (info->framebuffer.base % PAGE_BYTES) + PAGE_BYTES - 1) &
                           ~(PAGE_BYTES - 1);
}

static void devices_init(void)
{
    pci_scan(add_pci);
    iommu_init();
    remap_init();
    power_button_init();
    add_serial_ports();
    add_ps2();
    add_framebuffer(boot_info_get());
    const uint64_t rsdp = boot_info_get()->acpi_rsdp;
    if (strcmp(config_get("watchdog") ?: "off", "off") != 0) /* no other driver needs so much authority */
        add()->info = (struct device_info){
            .kind = DEVICE_PLATFORM, .location = rsdp >> 32 ? 0 : (uint32_t)rsdp, .port_count = UINT16_MAX + 1};
    klog("devices: %u found", count);
    if (left_out)
        klog_warning("devices: the device table is full; %u devices are ignored", left_out);
}
INIT_HOOK(INIT_DEVICES, devices_init);

uint32_t device_config_read(const struct device *d, uint32_t offset, uint32_t width)
{
    return d->info.kind == DEVICE_PCI ? pci_read(d->pci_address, offset, width) : UINT32_MAX;
}

/* A process that drives a console device has it to itself. */
static void tell_console(const struct device *d, bool taken)
{
    if (d->info.kind == DEVICE_SERIAL_PORTS)
        console_serial_taken(d->info.location, taken);
    if (d->info.kind == DEVICE_FRAMEBUFFER)
        console_screen_taken(taken);
}

void device_decode_memory(struct device *d)
{
    if (d->info.kind != DEVICE_PCI)
        return;
    pci_note_use(d);
    pci_change(d->pci_address, PCI_COMMAND, PCI_COMMAND_MEMORY | (d->info.port_count ? PCI_COMMAND_IO : 0), true);
}

void device_enable(struct device *d, bool on)
{
    const uint32_t bits = PCI_COMMAND_IO | PCI_COMMAND_MEMORY | PCI_COMMAND_MASTER;
    tell_console(d, on);
    if (d->info.kind != DEVICE_PCI)
        return;
    if (on) {
        pci_note_use(d);
        pci_keep_link_active(d->pci_address);
    }
    pci_change(d->pci_address, PCI_COMMAND, bits, on);
}

void device_quiet(struct device *d)
{
    trace(TRACE_DEVICE_QUIET, d->info.location, 0);
    irq_quiet_device(d);
    tell_console(d, false);
    if (d->info.kind != DEVICE_PCI)
        return;
    pci_write(d->pci_address, PCI_COMMAND, 2,
              (pci_read(d->pci_address, PCI_COMMAND, 2) & ~PCI_COMMAND_MASTER) | PCI_COMMAND_NO_INTX);
    iommu_revoke(d);
    pci_reset_begin(d);
}

static bool port_good(const struct device *d, uint32_t offset, uint32_t width)
{
    if (d->info.kind == DEVICE_PS2) /* the ports in between belong to the chipset */
        return width == 1 && (offset == 0 || offset == PS2_STATUS);
    return (width == 1 || width == 2 || width == 4) && d->info.port_count >= width &&
           offset <= d->info.port_count - width;
}

uint32_t device_port_read(const struct device *d, uint32_t offset, uint32_t width)
{
    uint16_t port = (uint16_t)(d->port_base + offset);
    if (!port_good(d, offset, width))
        return UINT32_MAX;
    if (d->is_console_uart)
        return uart_console_read(offset);
    return width == 1 ? port_in8(port) : width == 2 ? port_in16(port) : port_in32(port);
}

void device_port_write(const struct device *d, uint32_t offset, uint32_t width, uint32_t value)
{
    uint16_t port = (uint16_t)(d->port_base + offset);
    if (!port_good(d, offset, width))
        return;
    if (d->is_console_uart)
        uart_console_write(offset, (uint8_t)value);
    else if (width == 1)
        port_out8(port, (uint8_t)value);
    else if (width == 2)
        port_out16(port, (uint16_t)value);
    else
        port_out32(port, value);
}
