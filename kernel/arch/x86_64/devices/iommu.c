/* Assigns PCI functions to remapping units and domains, as the DMAR table says, and tracks what each may reach. */
#include "iommu.h"

#include <base/mem.h>
#include <kernel/bundle.h>
#include <kernel/debug.h>
#include <kernel/mm.h>

#include "acpi.h"
#include "pci.h"
#include "pci_quirks.h"
#include "vtd.h"

enum { RESERVED_PAGES_MAX = 1 << 20, VENDOR_VIRTIO = 0x1af4 };

struct dma_range {
    struct dma_range *next;
    uint64_t phys, pages;
};

static struct vtd_unit units[ACPI_UNITS_MAX];
static uint32_t unit_count;
static bool all_confined;

struct vtd_unit *iommu_unit_at(uint64_t base)
{
    for (uint32_t i = 0; i < unit_count; i++)
        if (units[i].base == base)
            return &units[i];
    if (unit_count == ACPI_UNITS_MAX || base == 0)
        return NULL;
    vtd_open(&units[unit_count], base);
    return &units[unit_count++];
}

static bool in_scope(const struct acpi_dmar_scope *scope, uint32_t address)
{
    uint32_t named = 0, bus = scope->bus, own_bus = address >> 8 & 0xff;
    if (scope->segment != address >> 16)
        return false;
    for (size_t i = 0; i < scope->steps; i++) {
        named =
            (uint32_t)scope->segment << 16 | bus << 8 | (scope->path[2 * i] & 31u) << 3 | (scope->path[2 * i + 1] & 7u);
        bus = pci_read(named, PCI_SECONDARY_BUS, 1) & 0xff;
    }
    /* Some tables list a bridge as an endpoint, so the header decides. */
    bool bridge = (pci_read(named, PCI_HEADER, 1) & 0x7f) == 1 && bus != 0;
    return scope->all_others || named == address ||
           (bridge && own_bus >= bus && own_bus <= pci_read(named, PCI_SUBORDINATE_BUS, 1));
}

/* Functions behind one conventional bridge cannot be told apart, so they share a domain. So do a function 1
 * and the function 0 that uses its id. */
static struct iommu_domain *domain_for(struct vtd_unit *unit, const struct device *d)
{
    for (uint32_t i = 0; d->alias_bridge && i < device_count(); i++)
        if (device_get(i)->alias_bridge == d->alias_bridge && device_get(i)->domain)
            return device_get(i)->domain;
    for (uint32_t i = 0; d->pci_address % 8 == 1 && i < device_count(); i++)
        if (device_get(i)->pci_address == d->pci_address - 1 && pci_uses_function_1(d->pci_address - 1))
            return device_get(i)->domain ? device_get(i)->domain : vtd_domain_create(unit);
    return vtd_domain_create(unit);
}

static void attach(struct vtd_unit *unit, struct device *d)
{
    static struct vtd_unit unusable;
    static struct iommu_domain untranslated = {.unit = &unusable};
    d->domain = unit->levels ? domain_for(unit, d) : NULL;
    if (!d->domain || d->domain == &untranslated) {
        unit->levels = 0;          /* it would block this function, so it stays off */
        d->domain = &untranslated; /* keeps the catch-all unit from claiming it */
        return;
    }
    vtd_attach(d->domain, d->pci_address);
    if (pci_uses_function_1(d->pci_address))
        vtd_attach(d->domain, (d->pci_address & ~7u) | 1);
    if (d->alias_bridge) {
        vtd_attach(d->domain, d->alias_bridge);
        vtd_attach(d->domain, pci_read(d->alias_bridge, PCI_SECONDARY_BUS, 1) << 8);
    }
}

static void keep_reachable(const struct acpi_dmar_scope *scope, const struct iommu_domain *domain)
{
    uint64_t pages = (scope->last - scope->base) / PAGE_BYTES + 1;
    if (domain->unit->levels &&
        (pages > RESERVED_PAGES_MAX || !vtd_set_access(domain, scope->base & ~(PAGE_BYTES - 1), pages, true)))
        domain->unit->levels = 0;
}

/* The table lists units first, a segment's catch-all unit last among them, and then reserved memory. */
static void take_scope(const struct acpi_dmar_scope *scope)
{
    struct vtd_unit *unit = scope->reserved_memory ? NULL : iommu_unit_at(scope->base);
    for (uint32_t i = 0; i < device_count(); i++) {
        struct device *d = device_get(i);
        if (unit && !d->domain && in_scope(scope, d->pci_address))
            attach(unit, d);
        else if (scope->reserved_memory && d->domain && in_scope(scope, d->pci_address))
            keep_reachable(scope, d->domain);
    }
}

/* A virtio device ignores the IOMMU unless it offers feature 33, VIRTIO_F_ACCESS_PLATFORM. */
static bool bypasses(const struct device *d)
{
    enum { CAP_VENDOR = 9, COMMON_CONFIGURATION = 1, CAPABILITIES_MAX = 48 };
    uint32_t address = d->pci_address;
    if (d->info.vendor != VENDOR_VIRTIO)
        return false;
    uint32_t at = pci_capability(address, CAP_VENDOR);
    for (uint32_t n = 0; at && n < CAPABILITIES_MAX; n++, at = pci_read(address, at + 1, 1) & 0xfc) {
        uint32_t bar = pci_read(address, at + 4, 1), offset = pci_read(address, at + 8, 4);
        if (pci_read(address, at, 1) != CAP_VENDOR || pci_read(address, at + 3, 1) != COMMON_CONFIGURATION ||
            bar >= DEVICE_BARS || offset + 8ull > d->info.bar_bytes[bar])
            continue;
        volatile uint32_t *common = kmap_device(d->bar_phys[bar] + offset, 8);
        pci_change(address, PCI_COMMAND, PCI_COMMAND_MEMORY, true);
        common[0] = 1; /* selects features 32 to 63 */
        return !(common[1] & 2);
    }
    return true;
}

bool iommu_wanted(void)
{
    const char *setting = config_get("iommu");
    return !setting || strcmp(setting, "off") != 0;
}

void iommu_init(void)
{
    if (!acpi.dmar)
        return;
    bool sound = acpi_dmar_walk(acpi.dmar, acpi_table_length(acpi.dmar), take_scope) == E_OK;
    for (struct vtd_unit *unit = units; unit < units + unit_count; unit++)
        if (unit->levels && !(sound && iommu_wanted() && vtd_enable(unit)))
            unit->levels = 0;
    uint32_t confined = 0;
    for (uint32_t i = 0; i < device_count(); i++) {
        struct device *d = device_get(i);
        if (d->domain && !d->domain->unit->levels)
            d->domain = NULL;
        if (d->domain && !bypasses(d))
            confined++;
    }
    all_confined = confined == device_count();
    klog_event(LOG_EVENT_NONE, sound ? LOG_SEVERITY_INFO : LOG_SEVERITY_ERROR,
               "iommu: VT-d confines %u of %u PCI functions%s", confined, device_count(),
               sound ? "" : "; the DMAR table is damaged");
}

bool device_dma_protected(void)
{
    return all_confined;
}

err_t device_dma_allow(struct device *d, uint64_t phys, uint64_t pages)
{
    if (!d->domain)
        return E_OK;
    struct dma_range *range = kalloc(sizeof *range);
    if (!range)
        return E_NO_MEMORY;
    if (!vtd_set_access(d->domain, phys, pages, false)) { /* creates the tables, so that the next call cannot fail */
        kfree(range, sizeof *range);
        return E_NO_MEMORY;
    }
    vtd_set_access(d->domain, phys, pages, true);
    vtd_flush(d->domain->unit);
    *range = (struct dma_range){d->dma_ranges, phys, pages};
    d->dma_ranges = range;
    return E_OK;
}

void iommu_revoke(struct device *d)
{
    if (!d->dma_ranges)
        return;
    while (d->dma_ranges) {
        struct dma_range *range = d->dma_ranges;
        d->dma_ranges = range->next;
        vtd_set_access(d->domain, range->phys, range->pages, false);
        kfree(range, sizeof *range);
    }
    vtd_flush(d->domain->unit);
}

void iommu_interrupt(void)
{
    for (const struct vtd_unit *unit = units; unit < units + unit_count; unit++)
        if (unit->levels)
            vtd_log_faults(unit);
}
