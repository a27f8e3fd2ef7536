#include "pci.h"

#include <base/mem.h>
#include <kernel/arch.h>
#include <kernel/bundle.h>
#include <kernel/debug.h>
#include <kernel/mm.h>

#include "../cpu.h"
#include "acpi.h"
#include "pci_quirks.h"

#define CONFIG_BYTES_OLD 256u
#define CONFIG_BYTES     4096u
#define BUS_BYTES        (1u << 20)
#define CAPABILITIES_MAX 48
#define HEADER_BRIDGE    1
#define CAP_MSIX         0x11

/* The memory-mapped configuration space of a bus; NULL: it has none. An MCFG area is mapped when first used. */
static volatile uint8_t *window(uint32_t address)
{
    static volatile uint8_t *areas[ACPI_ECAMS_MAX];
    uint64_t bus = address >> 8 & 0xff;
    for (uint32_t i = 0; i < acpi.mcfg.count; i++) {
        const struct acpi_ecam *e = &acpi.mcfg.areas[i];
        if (e->segment != address >> 16 || bus < e->first_bus || bus > e->last_bus)
            continue;
        if (!areas[i])
            areas[i] = kmap_device(e->base + (uint64_t)e->first_bus * BUS_BYTES,
                                   (e->last_bus + 1ull - e->first_bus) * BUS_BYTES);
        return areas[i] + (bus - e->first_bus) * BUS_BYTES;
    }
    return NULL;
}

static volatile uint8_t *mapped(uint32_t address, uint32_t offset)
{
    volatile uint8_t *w = window(address);
    return w ? w + ((address & 0xff) << 12) + offset : NULL;
}

/* The old way: an address port and a data port. Kernel lock held, so the pair is not torn. */
static uint16_t select(uint32_t address, uint32_t offset)
{
    port_out32(0xcf8, 0x80000000u | (address & 0xffff) << 8 | (offset & 0xfc));
    return (uint16_t)(0xcfc + (offset & 3));
}

static bool in_reach(uint32_t address, uint32_t offset, uint32_t width)
{
    uint32_t limit = window(address) ? CONFIG_BYTES : address >> 16 ? 0 : CONFIG_BYTES_OLD;
    return (width == 1 || width == 2 || width == 4) && offset % width == 0 && offset < limit;
}

uint32_t pci_read(uint32_t address, uint32_t offset, uint32_t width)
{
    if (!in_reach(address, offset, width))
        return UINT32_MAX;
    volatile uint8_t *m = mapped(address, offset);
    if (m)
        return width == 1 ? *m : width == 2 ? *(volatile uint16_t *)m : *(volatile uint32_t *)m;
    uint16_t port = select(address, offset);
    return width == 1 ? port_in8(port) : width == 2 ? port_in16(port) : port_in32(port);
}

void pci_write(uint32_t address, uint32_t offset, uint32_t width, uint32_t value)
{
    if (!in_reach(address, offset, width))
        return;
    volatile uint8_t *m = mapped(address, offset);
    uint16_t port = m ? 0 : select(address, offset);
    if (width == 1)
        m ? (void)(*m = (uint8_t)value) : port_out8(port, (uint8_t)value);
    else if (width == 2)
        m ? (void)(*(volatile uint16_t *)m = (uint16_t)value) : port_out16(port, (uint16_t)value);
    else
        m ? (void)(*(volatile uint32_t *)m = value) : port_out32(port, value);
}

void pci_change(uint32_t address, uint32_t offset, uint32_t bits, bool set)
{
    uint32_t value = pci_read(address, offset, 2);
    pci_write(address, offset, 2, set ? value | bits : value & ~bits);
}

uint32_t pci_capability(uint32_t address, uint8_t id)
{
    if (!(pci_read(address, PCI_STATUS, 2) & PCI_STATUS_CAPABILITIES))
        return 0;
    uint32_t at = pci_read(address, PCI_CAPABILITIES, 1) & 0xfc;
    for (uint32_t n = 0; at >= 0x40 && n < CAPABILITIES_MAX; n++) {
        if (pci_read(address, at, 1) == id)
            return at;
        at = pci_read(address, at + 1, 1) & 0xfc;
    }
    return 0;
}

void pci_keep_link_active(uint32_t address)
{
    enum { LINK_CONTROL = 0x10, ASPM = 3 };
    uint32_t express = pci_capability(address, PCI_CAP_EXPRESS);
    if (express && (pci_read(address, express + LINK_CONTROL, 2) & ASPM))
        pci_change(address, express + LINK_CONTROL, ASPM, false);
}

/* ---- finding functions ---- */

static uint32_t bridges[256], alias_bridges[256]; /* by bus, for the segment that is being scanned */

static bool is_conventional_bridge(uint32_t address)
{
    enum { EXPRESS_TO_PCI = 7 };
    uint32_t express = pci_capability(address, PCI_CAP_EXPRESS);
    return !express || (pci_read(address, express + 2, 2) >> 4 & 15) == EXPRESS_TO_PCI;
}

static void open_bridge(uint32_t address)
{
    uint32_t bus = address >> 8 & 0xff, secondary = pci_read(address, PCI_SECONDARY_BUS, 1);
    pci_change(address, PCI_COMMAND, PCI_COMMAND_IO | PCI_COMMAND_MEMORY | PCI_COMMAND_MASTER | PCI_COMMAND_NO_INTX,
               true);
    if (secondary <= bus)
        return;
    bridges[secondary] = address;
    alias_bridges[secondary] = !alias_bridges[bus] && is_conventional_bridge(address) ? address : alias_bridges[bus];
}

static bool scan_function(uint32_t address, pci_found *found)
{
    uint32_t vendor = pci_read(address, PCI_VENDOR, 2) & 0xffff;
    if (vendor == 0xffff || vendor == 0)
        return false;
    uint32_t header = pci_read(address, PCI_HEADER, 1) & 0x7f;
    if (header == HEADER_BRIDGE)
        open_bridge(address);
    else if (header == 0)
        found(address, alias_bridges[address >> 8 & 0xff], bridges[address >> 8 & 0xff]);
    return true;
}

/* Only ACPI's bytecode lists the root buses, so every bus number is tried. */
static void scan_buses(uint32_t segment, uint32_t first, uint32_t last, pci_found *found)
{
    memset(bridges, 0, sizeof bridges);
    memset(alias_bridges, 0, sizeof alias_bridges);
    for (uint32_t slot = first * 32; slot < (last + 1) * 32; slot++) {
        uint32_t address = segment << 16 | slot << 3;
        if (!scan_function(address, found) || !(pci_read(address, PCI_HEADER, 1) & 0x80))
            continue;
        for (uint32_t function = 1; function < 8; function++)
            scan_function(address | function, found);
    }
}

void pci_scan(pci_found *found)
{
    scan_buses(0, 0, 255, found); /* by I/O ports where MCFG does not cover it */
    for (const struct acpi_ecam *e = acpi.mcfg.areas; e < acpi.mcfg.areas + acpi.mcfg.count; e++)
        if (e->segment != 0)
            scan_buses(e->segment, e->first_bus, e->last_bus, found);
}

/* ---- describing one ---- */

/* Size of a BAR by the customary way: write ones, read what sticks. Decoding is off meanwhile. */
static uint32_t bar_probe(uint32_t address, uint32_t offset)
{
    uint32_t kept = pci_read(address, offset, 4);
    pci_write(address, offset, 4, UINT32_MAX);
    uint32_t probed = pci_read(address, offset, 4);
    pci_write(address, offset, 4, kept);
    return probed;
}

/* Only BAR 0 is offered as I/O ports: legacy virtio has its registers there. */
static void describe_ports(uint32_t address, struct device *d, uint32_t base)
{
    uint32_t count = (uint16_t) - (bar_probe(address, PCI_BAR0) & ~3u);
    if (base == 0 || base > 0x10000 - count)
        return;
    d->port_base = (uint16_t)base;
    d->info.port_count = count;
}

/* Fills in BAR n; returns how many registers it takes. */
static uint32_t describe_bar(uint32_t address, struct device *d, uint32_t n)
{
    uint32_t offset = PCI_BAR0 + 4 * n, low = pci_read(address, offset, 4);
    if (low & 1) {
        if (n == 0)
            describe_ports(address, d, low & ~3u);
        return 1;
    }
    bool wide = (low >> 1 & 3) == 2 && n + 1 < DEVICE_BARS;
    uint64_t size = bar_probe(address, offset) & ~15u, base = low & ~15u;
    if (wide) {
        size |= (uint64_t)bar_probe(address, offset + 4) << 32;
        base |= (uint64_t)pci_read(address, offset + 4, 4) << 32;
    } else if (size) {
        size |= 0xffffffff00000000ull;
    }
    if (size && base) {
        d->bar_phys[n] = base;
        d->info.bar_bytes[n] = ~size + 1;
    }
    return wide ? 2 : 1;
}

static void describe_msix(uint32_t address, struct device *d)
{
    uint32_t at = pci_capability(address, CAP_MSIX);
    if (!at)
        return;
    uint32_t vectors = (pci_read(address, at + 2, 2) & 0x7ff) + 1, table = pci_read(address, at + 4, 4);
    uint32_t bar = table & 7;
    uint64_t offset = table & ~7u;
    if (bar >= DEVICE_BARS || offset + vectors * 16ull > d->info.bar_bytes[bar])
        return; /* it points outside of its own memory */
    d->msix_table_phys = d->bar_phys[bar] + offset;
    d->msix_table_bytes = vectors * 16ull;
    pci_change(address, at + 2, MSIX_ENABLE, false);
    if (config_restricts("nomsix"))
        return;
    d->msix_capability = at;
    d->info.irqs = vectors;
}

/* MSI-X if the function has it, else MSI, else its pin. */
static void describe_interrupts(uint32_t address, struct device *d)
{
    uint32_t msi = pci_capability(address, PCI_CAP_MSI);
    if (msi)
        pci_change(address, msi + 2, MSI_ENABLE, false);
    d->msi_capability = config_restricts("nomsi") ? 0 : msi;
    d->legacy_line = pci_read(address, PCI_INTERRUPT_PIN, 1) ? pci_read(address, PCI_INTERRUPT_LINE, 1) : 0;
    d->info.irqs = 1;
    describe_msix(address, d);
}

void pci_describe(uint32_t address, struct device *d)
{
    uint32_t command = pci_read(address, PCI_COMMAND, 2);
    d->pci_address = address;
    d->info = (struct device_info){
        .kind = DEVICE_PCI,
        .location = address,
        .vendor = (uint16_t)pci_read(address, PCI_VENDOR, 2),
        .device = (uint16_t)pci_read(address, PCI_DEVICE, 2),
        .subsystem_vendor = (uint16_t)pci_read(address, PCI_SUBSYSTEM_VENDOR, 2),
        .subsystem_device = (uint16_t)pci_read(address, PCI_SUBSYSTEM, 2),
        .class_code = (uint8_t)pci_read(address, PCI_CLASS, 1),
        .subclass = (uint8_t)pci_read(address, PCI_SUBCLASS, 1),
        .interface = (uint8_t)pci_read(address, PCI_INTERFACE, 1),
        .revision = (uint8_t)pci_read(address, PCI_REVISION, 1),
    };
    if (pci_has_false_bars(address))
        return;
    pci_write(address, PCI_COMMAND, 2, command & ~(PCI_COMMAND_IO | PCI_COMMAND_MEMORY | PCI_COMMAND_MASTER));
    for (uint32_t n = 0; n < DEVICE_BARS;)
        n += describe_bar(address, d, n);
    describe_interrupts(address, d);
    pci_write(address, PCI_COMMAND, 2, command & ~PCI_COMMAND_MASTER);
}
