/* Device interrupt lines: a line is fed by an MSI-X entry, by MSI, by an ISA line or by a PCI pin. Messages are spread
 * over the CPUs, a device to each. Where only ACPI's bytecode knows the route of a pin, a timer stands in for it. */
#include <kernel/arch.h>
#include <kernel/debug.h>
#include <kernel/mm.h>
#include <kernel/timer.h>

#include "../cpu/machine.h"
#include "../devices/pci.h"
#include "apic.h"
#include "ioapic.h"
#include "remap.h"

#define MSIX_FUNCTION_MASK 0x4000u
#define MSIX_ENTRY_MASKED  1u
#define MSI_VECTORS        0x70u
#define POLL_NS            1000000u
#define UNCLAIMED_MAX      1000u

enum source { SOURCE_MSIX, SOURCE_MSI, SOURCE_ISA, SOURCE_PIN, SOURCE_TIMER };

/* An MSI-X table entry. */
struct msix_entry {
    uint32_t address, address_high, data, control;
};

static struct line {
    struct device *device; /* NULL: free */
    enum source source;
    volatile struct msix_entry *msix;
    uint32_t n;      /* of the device's interrupts */
    bool level;      /* masked while it is being served */
    bool unanswered; /* it has interrupted, and was not acknowledged since */
    bool masked;
} lines[IRQ_LINES_MAX];

static struct timer poll_timer;
static uint32_t unclaimed; /* pin interrupts in a row that no function admitted to */

static volatile struct msix_entry *msix_table(struct device *d)
{
    if (!d->msix_table)
        d->msix_table = kmap_device(d->msix_table_phys, d->msix_table_bytes);
    return d->msix_table;
}

static void msix_turn_on(struct device *d)
{
    uint32_t control = pci_read(d->pci_address, d->msix_capability + 2, 2);
    if ((control & (MSIX_ENABLE | MSIX_FUNCTION_MASK)) == MSIX_ENABLE)
        return;
    pci_write(d->pci_address, d->msix_capability + 2, 2, control | MSIX_ENABLE | MSIX_FUNCTION_MASK);
    volatile struct msix_entry *table = msix_table(d);
    for (uint32_t i = 0; i < d->info.irqs; i++)
        table[i].control = MSIX_ENTRY_MASKED;
    pci_write(d->pci_address, d->msix_capability + 2, 2, (control | MSIX_ENABLE) & ~MSIX_FUNCTION_MASK);
}

static void poll_lines(struct timer *t)
{
    for (uint32_t i = 0; i < IRQ_LINES_MAX; i++)
        if (lines[i].device && lines[i].source == SOURCE_TIMER && !lines[i].masked)
            irq_interrupt(i);
}

static void set_masked(struct line *l, bool masked)
{
    const struct device *d = l->device;
    l->masked = masked;
    if (l->source == SOURCE_MSIX)
        l->msix->control = masked ? MSIX_ENTRY_MASKED : 0;
    else if (l->source == SOURCE_MSI)
        pci_change(d->pci_address, d->msi_capability + 2, MSI_ENABLE, !masked);
    else if (l->source == SOURCE_PIN)
        pci_change(d->pci_address, PCI_COMMAND, PCI_COMMAND_NO_INTX, masked);
    else if (l->source == SOURCE_ISA)
        ioapic_mask_isa(d->legacy_line, masked);
    else if (!masked && !poll_timer.armed)
        timer_arm(&poll_timer, time_now_ns() + POLL_NS, poll_lines);
}

/* 0: no CPU has an id of 8 bits. */
static uint32_t message_address(const struct device *d, uint32_t vector)
{
    uint32_t place = 0;
    while (device_get(place) != d)
        place++;
    for (uint32_t i = 0; i < machine_cpu_count; i++) {
        uint32_t target = machine_cpus[(place + i) % machine_cpu_count].apic_id;
        uint32_t address = MSI_ADDRESS | target << 12;
        if (target >= 255)
            continue;
        remap_message(vector, target, &address);
        return address;
    }
    return 0;
}

static void route_msix(struct line *l, uint32_t address, uint32_t vector)
{
    msix_turn_on(l->device);
    l->source = SOURCE_MSIX;
    l->msix = msix_table(l->device) + l->n;
    set_masked(l, true);
    l->msix->address = address;
    l->msix->address_high = 0;
    l->msix->data = vector;
}

static void route_msi(struct line *l, uint32_t address, uint32_t vector)
{
    uint32_t function = l->device->pci_address, at = l->device->msi_capability;
    uint32_t control = pci_read(function, at + 2, 2), data = at + (control & MSI_64_BIT ? 12 : 8);
    l->source = SOURCE_MSI;
    pci_change(function, at + 2, MSI_ENABLE | MSI_VECTORS, false);
    pci_write(function, at + 4, 4, address);
    if (control & MSI_64_BIT)
        pci_write(function, at + 8, 4, 0);
    pci_write(function, data, 2, vector);
    if (control & MSI_MASKABLE)
        pci_write(function, data + 4, 4, 0);
}

static void route_timer(struct line *l)
{
    l->source = SOURCE_TIMER;
    l->level = true;
    klog_warning("devices: no interrupt route for the device at %x; it is polled every millisecond",
                 l->device->info.location);
}

/* Pins are shared, so the controller's line stays open and each function is masked in its command register. */
static bool route_pin(struct line *l)
{
    const struct device *d = l->device;
    pci_change(d->pci_address, PCI_COMMAND, PCI_COMMAND_NO_INTX, true); /* a reset of the chip may have cleared it */
    bool maskable = pci_read(d->pci_address, PCI_COMMAND, 2) & PCI_COMMAND_NO_INTX;
    if (!maskable || unclaimed >= UNCLAIMED_MAX || !ioapic_carries_pci(d->legacy_line) ||
        !ioapic_route_isa(d->legacy_line, VECTOR_PCI_PINS, machine_cpus[0].apic_id, &l->level))
        return false;
    l->source = SOURCE_PIN;
    ioapic_mask_isa(d->legacy_line, false);
    return true;
}

static void route_pci(struct line *l, enum irq_kind kind, uint32_t vector)
{
    uint32_t address = message_address(l->device, vector);
    device_decode_memory(l->device); /* the MSI-X table lies in a BAR */
    if (kind > IRQ_KIND_MSIX && l->device->msix_capability)
        pci_change(l->device->pci_address, l->device->msix_capability + 2, MSIX_ENABLE, false);
    if (address && l->device->msix_capability && kind <= IRQ_KIND_MSIX)
        route_msix(l, address, vector);
    else if (address && l->device->msi_capability && kind <= IRQ_KIND_MSI)
        route_msi(l, address, vector);
    else if (!route_pin(l))
        route_timer(l);
}

static bool is_routed(const struct device *d, uint32_t n)
{
    for (uint32_t i = 0; i < IRQ_LINES_MAX; i++)
        if (lines[i].device == d && lines[i].n == n)
            return true;
    return false;
}

err_t device_irq_route(struct device *d, uint32_t n, enum irq_kind kind, uint32_t *line_out)
{
    uint32_t line = 0;
    if (n >= d->info.irqs || (n > 0 && kind > IRQ_KIND_MSIX))
        return E_RANGE;
    if ((kind == IRQ_KIND_MSIX && !d->msix_capability) || (kind == IRQ_KIND_MSI && !d->msi_capability))
        return E_NOT_SUPPORTED;
    if (is_routed(d, n))
        return E_BUSY;
    while (line < IRQ_LINES_MAX && lines[line].device)
        line++;
    if (line == IRQ_LINES_MAX)
        return E_FULL;
    struct line *l = &lines[line];
    *l = (struct line){.device = d, .source = SOURCE_ISA, .n = n, .masked = true};
    if (d->info.kind == DEVICE_PCI)
        route_pci(l, kind, VECTOR_DEVICES + line);
    else if (!d->legacy_line ||
             !ioapic_route_isa(d->legacy_line, VECTOR_DEVICES + line, machine_cpus[0].apic_id, &l->level))
        route_timer(l);
    *line_out = line;
    return E_OK;
}

void irq_line_open(uint32_t line)
{
    assert(line < IRQ_LINES_MAX && lines[line].device);
    struct line *l = &lines[line];
    l->unanswered = false;
    if (l->masked)
        set_masked(l, false);
}

void irq_line_release(uint32_t line)
{
    assert(line < IRQ_LINES_MAX && lines[line].device);
    set_masked(&lines[line], true);
    lines[line] = (struct line){0};
}

/* A level line stays up until it is served. A message of MSI-X comes once: only a device that sends another before the
 * first is acknowledged is kept quiet until then, since each write to its table is slow. An edge that comes while its
 * line is masked is lost for good, so edge lines are left open. */
void irq_interrupt(uint32_t line)
{
    struct line *l = &lines[line];
    if (!l->device)
        return; /* it was on its way when the line was released */
    if (l->level || (l->msix && l->unanswered))
        set_masked(l, true);
    l->unanswered = true;
    irq_deliver(line);
}

/* A device without a driver holds a line down. */
static void abandon_pins(void)
{
    for (uint32_t isa = 0; isa < 16; isa++)
        if (ioapic_carries_pci(isa))
            ioapic_mask_isa(isa, true);
    for (struct line *l = lines; l < lines + IRQ_LINES_MAX; l++)
        if (l->device && l->source == SOURCE_PIN)
            route_timer(l);
    poll_lines(&poll_timer);
}

void irq_pins_interrupt(void)
{
    unclaimed++;
    for (uint32_t i = 0; i < IRQ_LINES_MAX; i++) {
        const struct line *l = &lines[i];
        if (l->source != SOURCE_PIN || l->masked ||
            !(pci_read(l->device->pci_address, PCI_STATUS, 2) & PCI_STATUS_INTERRUPT))
            continue;
        unclaimed = 0;
        irq_interrupt(i);
    }
    if (unclaimed == UNCLAIMED_MAX)
        abandon_pins();
}

/* MSI-X is masked but stays enabled, since the device still runs and may have an interrupt queued. QEMU 7.2's e1000e
 * aborts if its throttling timer then finds MSI-X off. */
void irq_quiet_device(const struct device *d)
{
    if (d->msix_capability)
        pci_change(d->pci_address, d->msix_capability + 2, MSIX_FUNCTION_MASK, true);
    for (uint32_t i = 0; i < IRQ_LINES_MAX; i++) {
        if (lines[i].device != d)
            continue;
        if (lines[i].msix)
            lines[i].masked = true; /* the whole table is before the function is unmasked again */
        else
            set_masked(&lines[i], true);
    }
}
