/* On real hardware, a processor in x2APIC mode may get device interrupts only through remapping. Remapping also keeps
 * a device from sending an exception's vector, an NMI or an INIT.
 *
 * - All units share one table of 256 entries, indexed by vector. The sender of an interrupt is not checked, so a device
 *   can still raise another device's vector.
 * - Either every unit remaps or none does, since the format of a message does not depend on its unit. */
#include "remap.h"

#include <kernel/arch.h>
#include <kernel/debug.h>
#include <kernel/mm.h>

#include "../devices/acpi.h"
#include "../devices/iommu.h"
#include "../devices/pci.h"
#include "../devices/vtd.h"
#include "apic.h"

#define ENTRY_PRESENT       1ull
#define ENTRY_LEVEL         (1ull << 4)
#define ENTRY_VECTOR_SHIFT  16
#define ENTRY_X2APIC_SHIFT  32
#define ENTRY_XAPIC_SHIFT   40
#define MESSAGE_REMAPPED    (1u << 4)
#define MESSAGE_INDEX_SHIFT 5
#define PIN_REMAPPED        (1u << 16)
#define PIN_INDEX_SHIFT     17

static struct acpi_dmar_units dmar; /* count 0: no remapping */
static bool extended;               /* entries hold 32-bit ids */
static uint64_t table_phys;         /* 0: off */

bool remap_serves_x2apic(void)
{
    uint32_t support = VTD_REMAPS | VTD_REMAPS_X2APIC;
    if (!acpi.dmar || !iommu_wanted() || acpi_dmar_units(acpi.dmar, acpi_table_length(acpi.dmar), &dmar) != E_OK)
        support = 0;
    for (uint32_t i = 0; support && i < dmar.count; i++)
        support &= vtd_remapping_support(dmar.bases[i]);
    if (!(support & VTD_REMAPS) || !dmar.remaps_interrupts || dmar.ioapics < acpi.madt.ioapic_count)
        dmar.count = 0;
    extended = dmar.count && (support & VTD_REMAPS_X2APIC);
    return extended && !dmar.avoid_x2apic;
}

void remap_init(void)
{
    if (!dmar.count)
        return;
    extended = extended && apic_is_x2();
    table_phys = page_alloc();
    if (table_phys == PAGE_NONE)
        panic("iommu: out of memory");
    arch_cache_flush(phys_to_virt(table_phys), PAGE_BYTES);
    for (uint32_t i = 0; i < dmar.count; i++)
        if (!vtd_remap_interrupts(iommu_unit_at(dmar.bases[i]), table_phys, extended))
            panic("iommu: the unit at %lx does not remap interrupts; `iommu = off` boots without it", dmar.bases[i]);
    klog("iommu: interrupts are remapped, to %s ids", extended ? "x2APIC" : "xAPIC");
}

static bool set_entry(uint32_t vector, uint32_t apic_id, bool level)
{
    if (!table_phys)
        return false;
    ASSERT(vector < 256); /* the size of the table */
    volatile uint64_t *entry = (uint64_t *)phys_to_virt(table_phys) + 2 * (size_t)vector;
    *entry = ENTRY_PRESENT | (level ? ENTRY_LEVEL : 0) | (uint64_t)vector << ENTRY_VECTOR_SHIFT |
             (uint64_t)apic_id << (extended ? ENTRY_X2APIC_SHIFT : ENTRY_XAPIC_SHIFT);
    arch_cache_flush((const void *)entry, sizeof *entry);
    for (uint32_t i = 0; i < dmar.count; i++)
        vtd_flush_interrupts(iommu_unit_at(dmar.bases[i]));
    return true;
}

void remap_message(uint32_t vector, uint32_t apic_id, uint32_t *address)
{
    if (set_entry(vector, apic_id, false))
        *address = MSI_ADDRESS | MESSAGE_REMAPPED | vector << MESSAGE_INDEX_SHIFT;
}

void remap_pin(uint32_t vector, uint32_t apic_id, bool level, uint32_t *entry_high)
{
    if (set_entry(vector, apic_id, level))
        *entry_high = PIN_REMAPPED | vector << PIN_INDEX_SHIFT;
}
