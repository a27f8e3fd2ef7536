/* VT-d registers and translation tables. Mappings change only when a driver starts or ends, so every change is followed
 * by a global invalidation. That goes through the queue, the only way that units of version 6 and later have. */
#include "vtd.h"

#include <kernel/debug.h>
#include <kernel/mm.h>

#include "../cpu/machine.h"
#include "../layout.h"
#include "../memory/paging.h"
#include "pci.h"

enum {
    CAPABILITIES = 0x08,
    EXTENDED = 0x10,
    COMMAND = 0x18,
    STATUS = 0x1c,
    ROOT_ADDRESS = 0x20,
    FAULT_STATUS = 0x34,
    FAULT_CONTROL = 0x38,
    FAULT_DATA = 0x3c,
    FAULT_ADDRESS = 0x40,
    PROTECTED_MEMORY = 0x64,
    QUEUE_TAIL = 0x88,
    QUEUE_ADDRESS = 0x90,
    INTERRUPT_TABLE = 0xb8,
    REGISTER_BYTES = 0x5000
};
enum {
    CAP_WRITE_BUFFER = 1 << 4,
    CAP_PROTECTED_MEMORY = 3 << 5,
    CAP_3_LEVELS = 1 << 9,
    CAP_4_LEVELS = 1 << 10,
    EXTENDED_COHERENT = 1,
    EXTENDED_QUEUE = 2,
    EXTENDED_REMAPS = 1 << 3,
    EXTENDED_X2APIC = 1 << 4
};
enum { PRESENT = 1, READ_WRITE = 3, FAULT_OVERFLOW = 1, FAULTS_LOGGED_MAX = 64 };
/* Invalidation descriptors of 16 bytes. All invalidations are global. */
enum {
    INVALIDATE_INTERRUPTS = 4,
    INVALIDATE_CONTEXTS = 1 | 1 << 4,
    INVALIDATE_IOTLB = 2 | 1 << 4,
    DRAIN_DMA = 3 << 6,
    DESCRIPTOR_BYTES = 16
};

#define TRANSLATE           (1u << 31)
#define SET_ROOT            (1u << 30)
#define FLUSH_WRITE_BUFFER  (1u << 27)
#define QUEUED_INVALIDATION (1u << 26)
#define REMAP_INTERRUPTS    (1u << 25)
#define SET_INTERRUPT_TABLE (1u << 24)
#define OLD_INTERRUPTS      (1u << 23) /* those that are not in the remappable format pass */
#define LASTING_COMMANDS    0x96ffffffu
#define TOP_BIT             (1u << 31) /* busy, valid or masked, depending on the register */
#define WAIT_AND_WRITE_ONE  (1ull << 32 | 1 << 5 | 5)
#define WAIT_NS             1000000000u

static volatile uint32_t *reg32(const struct vtd_unit *u, uint64_t offset)
{
    return (volatile uint32_t *)(u->registers + offset);
}

static volatile uint64_t *reg64(const struct vtd_unit *u, uint64_t offset)
{
    return (volatile uint64_t *)(u->registers + offset);
}

static bool wait_for(const volatile uint32_t *word, uint32_t bit, bool set)
{
    for (uint64_t end = time_now_ns() + WAIT_NS; !!(*word & bit) != set; arch_relax())
        if (time_now_ns() > end)
            return false;
    return true;
}

static bool command(const struct vtd_unit *u, uint32_t bit, bool on)
{
    uint32_t lasting = *reg32(u, STATUS) & LASTING_COMMANDS;
    *reg32(u, COMMAND) = on ? lasting | bit : lasting & ~bit;
    return wait_for(reg32(u, STATUS), bit, on && bit != FLUSH_WRITE_BUFFER);
}

static void enqueue(struct vtd_unit *u, uint64_t low, uint64_t high)
{
    uint64_t *descriptor = phys_to_virt(u->queue + u->queue_tail);
    descriptor[0] = low;
    descriptor[1] = high;
    u->queue_tail = (u->queue_tail + DESCRIPTOR_BYTES) % PAGE_BYTES;
}

static bool invalidate(struct vtd_unit *u, uint64_t request)
{
    u->invalidated = 0;
    enqueue(u, request, 0);
    enqueue(u, WAIT_AND_WRITE_ONE, kernel_virt_to_phys((const void *)&u->invalidated));
    __atomic_thread_fence(__ATOMIC_SEQ_CST);
    if ((u->capabilities & CAP_WRITE_BUFFER) && !command(u, FLUSH_WRITE_BUFFER, true))
        return false;
    *reg32(u, QUEUE_TAIL) = u->queue_tail;
    return wait_for(&u->invalidated, 1, true);
}

static void invalidate_or_panic(struct vtd_unit *u, uint64_t request)
{
    if (!invalidate(u, request))
        panic("iommu: the unit at %lx does not answer; `iommu = off` boots without it", u->base);
}

void vtd_flush(struct vtd_unit *u)
{
    invalidate_or_panic(u, INVALIDATE_IOTLB | DRAIN_DMA);
}

void vtd_flush_interrupts(struct vtd_unit *u)
{
    invalidate_or_panic(u, INVALIDATE_INTERRUPTS);
}

static bool start_queue(struct vtd_unit *u)
{
    if (*reg32(u, STATUS) & QUEUED_INVALIDATION)
        return true;
    *reg64(u, QUEUE_TAIL) = 0;
    *reg64(u, QUEUE_ADDRESS) = u->queue;
    return u->queue && command(u, QUEUED_INVALIDATION, true);
}

uint32_t vtd_remapping_support(uint64_t base)
{
    const uint64_t extended = *(volatile uint64_t *)kmap_device(base + EXTENDED, sizeof extended);
    if (extended == UINT64_MAX || !(extended & EXTENDED_QUEUE) || !(extended & EXTENDED_REMAPS))
        return 0;
    return VTD_REMAPS | (extended & EXTENDED_X2APIC ? VTD_REMAPS_X2APIC : 0);
}

bool vtd_remap_interrupts(struct vtd_unit *u, uint64_t table, bool x2apic)
{
    enum { TABLE_X2APIC = 1 << 11, TABLE_256_ENTRIES = 7 };
    *reg64(u, INTERRUPT_TABLE) = table | (x2apic ? TABLE_X2APIC : 0) | TABLE_256_ENTRIES;
    return start_queue(u) && command(u, SET_INTERRUPT_TABLE, true) && invalidate(u, INVALIDATE_INTERRUPTS) &&
           command(u, OLD_INTERRUPTS, false) && command(u, REMAP_INTERRUPTS, true);
}

/* Some units read their tables from memory, past the CPU's caches. */
static void publish(const struct vtd_unit *u, const void *at, size_t bytes)
{
    if (!(u->extended & EXTENDED_COHERENT))
        arch_cache_flush(at, bytes);
}

/* The table that an entry points to, created if the entry is empty. NULL: out of memory. */
static uint64_t *table_at(const struct vtd_unit *u, uint64_t *entry, uint64_t flags)
{
    if (!*entry) {
        uint64_t page = page_alloc();
        if (page == PAGE_NONE)
            return NULL;
        publish(u, phys_to_virt(page), PAGE_BYTES);
        *entry = page | flags;
        publish(u, entry, sizeof *entry);
    }
    return phys_to_virt(*entry & PTE_ADDRESS);
}

static uint32_t table_levels(const struct vtd_unit *u)
{
    if (u->capabilities & CAP_4_LEVELS)
        return 4;
    return u->capabilities & CAP_3_LEVELS ? 3 : 0;
}

void vtd_open(struct vtd_unit *u, uint64_t base)
{
    *u = (struct vtd_unit){.base = base, .registers = kmap_device(base, REGISTER_BYTES)};
    u->capabilities = *reg64(u, CAPABILITIES);
    u->extended = *reg64(u, EXTENDED);
    if (u->capabilities == UINT64_MAX)
        return;
    if (u->capabilities & CAP_PROTECTED_MEMORY)
        *reg32(u, PROTECTED_MEMORY) = 0;
    bool off =
        command(u, TRANSLATE, false) && command(u, REMAP_INTERRUPTS, false) && command(u, QUEUED_INVALIDATION, false);
    if (off && (u->extended & EXTENDED_QUEUE) && table_at(u, &u->queue, 0) && table_at(u, &u->root_table, 0))
        u->levels = table_levels(u);
}

bool vtd_enable(struct vtd_unit *u)
{
    *reg32(u, FAULT_DATA) = VECTOR_IOMMU;
    *reg32(u, FAULT_ADDRESS) = MSI_ADDRESS | (machine_cpus[0].apic_id & 0xff) << 12;
    vtd_log_faults(u); /* a record left from the firmware's time would suppress further interrupts */
    *reg32(u, FAULT_CONTROL) = 0;
    *reg64(u, ROOT_ADDRESS) = u->root_table;
    return start_queue(u) && command(u, SET_ROOT, true) && invalidate(u, INVALIDATE_CONTEXTS) &&
           invalidate(u, INVALIDATE_IOTLB | DRAIN_DMA) && command(u, TRANSLATE, true);
}

struct iommu_domain *vtd_domain_create(struct vtd_unit *u)
{
    if (u->domain_count + 1 >= 16u << 2 * (u->capabilities & 7))
        return NULL;
    struct iommu_domain *domain = kalloc(sizeof *domain);
    if (!domain || !table_at(u, &domain->table, 0))
        panic("iommu: out of memory");
    domain->unit = u;
    domain->id = ++u->domain_count; /* 0 is reserved in caching mode */
    return domain;
}

void vtd_attach(const struct iommu_domain *domain, uint32_t pci_address)
{
    const struct vtd_unit *u = domain->unit;
    size_t bus = pci_address >> 8 & 0xff, function = pci_address & 0xff;
    uint64_t *roots = phys_to_virt(u->root_table), *contexts = table_at(u, &roots[2 * bus], PRESENT);
    if (!contexts)
        panic("iommu: out of memory");
    contexts[2 * function + 1] = domain->id << 8 | (u->levels - 2);
    contexts[2 * function] = domain->table | PRESENT;
    publish(u, &contexts[2 * function], 2 * sizeof *contexts);
}

bool vtd_set_access(const struct iommu_domain *domain, uint64_t phys, uint64_t pages, bool allowed)
{
    const struct vtd_unit *u = domain->unit;
    for (; pages > 0; pages--, phys += PAGE_BYTES) {
        uint64_t *table = phys >> (12 + 9 * u->levels) ? NULL : phys_to_virt(domain->table);
        for (uint32_t level = u->levels - 1; level > 0 && table; level--)
            table = table_at(u, &table[(phys >> (12 + 9 * level)) % TABLE_ENTRIES], READ_WRITE);
        if (!table)
            return false;
        uint64_t *entry = &table[phys / PAGE_BYTES % TABLE_ENTRIES];
        *entry = allowed ? phys | READ_WRITE : 0;
        publish(u, entry, sizeof *entry);
    }
    return true;
}

void vtd_log_faults(const struct vtd_unit *u)
{
    static uint32_t logged;
    uint64_t first = (u->capabilities >> 24 & 0x3ff) * 16, count = (u->capabilities >> 40 & 0xff) + 1;
    for (uint64_t record = first; record < first + 16 * count; record += 16) {
        uint32_t flags = *reg32(u, record + 12), source = *reg32(u, record + 8);
        if (!(flags & TOP_BIT))
            continue;
        klog_error("iommu: blocked a DMA %s at %lx by %02x:%02x.%x (reason %u)", flags >> 30 & 1 ? "read" : "write",
                   *reg64(u, record), source >> 8 & 0xff, source >> 3 & 31, source & 7, flags & 0xff);
        *reg32(u, record + 12) = TOP_BIT;
        if (++logged >= FAULTS_LOGGED_MAX)
            *reg32(u, FAULT_CONTROL) = TOP_BIT;
    }
    *reg32(u, FAULT_STATUS) = FAULT_OVERFLOW;
}
