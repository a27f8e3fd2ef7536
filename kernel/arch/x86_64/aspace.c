/* User address spaces: the lower half of a top-level table. 4 KiB pages only. */
#include <base/mem.h>
#include <kernel/debug.h>
#include <kernel/mm.h>

#include "cpu.h"
#include "flush.h"
#include "isolation.h"
#include "machine.h"
#include "paging.h"
#include "protection.h"

static uint32_t index_at(uint64_t address, int level)
{
    return address >> (12 + 9 * level) & (TABLE_ENTRIES - 1);
}
static uint64_t *table(uint64_t entry)
{
    return phys_to_virt(entry & PTE_ADDRESS);
}

uint32_t arch_aspace_root_pages(void)
{
    return protection.measures & PROTECT_ISOLATION ? 2 : 1;
}

static err_t add_user_root(struct arch_aspace *as)
{
    as->user_root_phys = page_alloc();
    if (as->user_root_phys == PAGE_NONE) {
        page_free(as->root_phys);
        memset(as, 0, sizeof *as);
        return E_NO_MEMORY;
    }
    isolation_copy_kernel_half(phys_to_virt(as->user_root_phys));
    return E_OK;
}

err_t arch_aspace_init(struct arch_aspace *as, uint64_t domain)
{
    *as = (struct arch_aspace){.domain = domain};
    as->root_phys = page_alloc_dirty();
    if (as->root_phys == PAGE_NONE)
        return E_NO_MEMORY;
    as->table_pages = arch_aspace_root_pages();
    memset(phys_to_virt(as->root_phys), 0, PAGE_BYTES / 2); /* the upper half is filled next */
    paging_copy_kernel_half(phys_to_virt(as->root_phys));
    return protection.measures & PROTECT_ISOLATION ? add_user_root(as) : E_OK;
}

static bool eight_empty(const uint64_t *t)
{
    return !(t[0] | t[1] | t[2] | t[3] | t[4] | t[5] | t[6] | t[7]);
}

static void free_tables(uint64_t *t, int level, uint32_t entries)
{
    for (uint32_t i = 0; i < entries; i++) {
        while (i % 8 == 0 && i < entries && eight_empty(&t[i]))
            i += 8;
        if (i == entries)
            break;
        if (!(t[i] & PTE_PRESENT))
            continue;
        if (level > 1)
            free_tables(table(t[i]), level - 1, TABLE_ENTRIES);
        page_free(t[i] & PTE_ADDRESS);
    }
}

void arch_aspace_free(struct arch_aspace *as)
{
    if (!as->root_phys)
        return;
    flush_unload(as);
    free_tables(phys_to_virt(as->root_phys), 3, TABLE_ENTRIES / 2);
    page_free(as->root_phys);
    if (as->user_root_phys)
        page_free(as->user_root_phys);
    memset(as, 0, sizeof *as);
}

void arch_aspace_swap(struct arch_aspace *a, struct arch_aspace *b)
{
    const struct arch_aspace old_a = *a, old_b = *b;
    *a = old_b;
    *b = old_a;
    a->domain = old_a.domain;
    b->domain = old_b.domain;
}

/* The entry at the lowest level; NULL if a table on the way is missing. *missing_out: how many are. */
static uint64_t *find_entry(const struct arch_aspace *as, uint64_t address, uint32_t *missing_out)
{
    uint64_t *t = phys_to_virt(as->root_phys);
    for (int level = 3; level > 0; level--) {
        uint64_t e = t[index_at(address, level)];
        *missing_out = (uint32_t)level;
        if (!(e & PTE_PRESENT))
            return NULL;
        t = table(e);
    }
    *missing_out = 0;
    return &t[index_at(address, 0)];
}

uint32_t arch_aspace_tables_needed(const struct arch_aspace *as, uint64_t address)
{
    uint32_t missing;
    find_entry(as, address, &missing);
    return missing;
}

/* Either all tables on the way are made or none is. */
static uint64_t *make_entry(struct arch_aspace *as, uint64_t address)
{
    uint64_t pages[3], *t = phys_to_virt(as->root_phys);
    uint32_t missing;
    uint64_t *e = find_entry(as, address, &missing);
    if (e)
        return e;
    for (uint32_t i = 0; i < missing; i++) {
        pages[i] = page_alloc();
        if (pages[i] != PAGE_NONE)
            continue;
        while (i > 0)
            page_free(pages[--i]);
        return NULL;
    }
    as->table_pages += missing;
    for (int level = 3; level > 0; level--) {
        e = &t[index_at(address, level)];
        if (!(*e & PTE_PRESENT))
            *e = pages[--missing] | PTE_PRESENT | PTE_WRITE | PTE_USER;
        if (level == 3 && as->user_root_phys)
            table(as->user_root_phys)[index_at(address, level)] = *e;
        t = table(*e);
    }
    return &t[index_at(address, 0)];
}

static uint64_t encode(uint64_t phys, uint32_t flags)
{
    uint64_t marks = (uint64_t)(flags & (PAGE_PRIVATE | PAGE_SAVED)) << PTE_MARK_SHIFT;
    if (flags & PAGE_READ)
        return phys | marks | pte_bits(flags) | PTE_USER;
    return marks ? phys | marks : 0;
}

static struct page_entry decode(uint64_t address, uint64_t e)
{
    uint32_t flags = (uint32_t)(e >> PTE_MARK_SHIFT) & (PAGE_PRIVATE | PAGE_SAVED);
    if (e & PTE_PRESENT)
        flags |= PAGE_READ | (e & PTE_WRITE ? PAGE_WRITE : 0) | (e & PTE_NX ? 0 : PAGE_EXEC) |
                 (e & PTE_PCD   ? PAGE_DEVICE
                  : e & PTE_PWT ? PAGE_COMBINE
                                : 0);
    return (struct page_entry){address, e & PTE_ADDRESS, flags};
}

err_t arch_aspace_map(struct arch_aspace *as, uint64_t address, uint64_t phys, uint32_t page_flags)
{
    assert(address < USER_END && address % PAGE_BYTES == 0 && phys % PAGE_BYTES == 0);
    uint64_t *e = make_entry(as, address);
    if (!e)
        return E_NO_MEMORY;
    *e = encode(phys, page_flags);
    return E_OK;
}

void arch_aspace_fill(struct arch_aspace *as, uint64_t address, const uint64_t *frames, uint64_t count,
                      uint32_t page_flags)
{
    uint64_t *e = make_entry(as, address), bits = encode(0, page_flags);
    assert(e && index_at(address, 0) + count <= TABLE_ENTRIES);
    for (uint64_t i = 0; i < count; i++)
        if (!e[i] && frames[i] != PAGE_NONE)
            e[i] = frames[i] | bits;
}

struct page_entry arch_aspace_lookup(const struct arch_aspace *as, uint64_t address)
{
    uint32_t missing;
    const uint64_t *e = find_entry(as, address, &missing);
    return decode(address, e ? *e : 0);
}

/* The entries from `address` to *stop_out, which lie in one table; NULL where whole tables are missing. */
static uint64_t *find_run(const struct arch_aspace *as, uint64_t address, uint64_t end, uint64_t *stop_out)
{
    uint32_t missing;
    uint64_t *e = find_entry(as, address, &missing);
    uint64_t span = PAGE_BYTES << (9 * (missing ? missing : 1)); /* what one table shows, or would show */
    uint64_t stop = (address & ~(span - 1)) + span;
    assert(end <= USER_END);
    *stop_out = stop < end ? stop : end;
    return e;
}

uint64_t arch_aspace_visit(struct arch_aspace *as, uint64_t address, uint64_t end, bool only_private,
                           page_visitor *visit, void *context)
{
    uint64_t wanted = only_private ? PTE_PRIVATE : UINT64_MAX;
    for (uint64_t stop; address < end; address = stop) {
        for (uint64_t *e = find_run(as, address, end, &stop); e && address < stop; address += PAGE_BYTES, e++) {
            if (!(*e & wanted))
                continue;
            struct page_entry entry = decode(address, *e);
            uint32_t before = entry.flags;
            bool more = visit(&entry, context);
            if (entry.flags != before)
                *e = encode(entry.phys, entry.flags);
            if (!more)
                return address;
        }
    }
    return end;
}

void arch_aspace_unmap(struct arch_aspace *as, uint64_t address, uint64_t bytes)
{
    for (uint64_t end = address + bytes, stop; address < end; address = stop)
        for (uint64_t *e = find_run(as, address, end, &stop); e && address < stop; address += PAGE_BYTES, e++)
            if (!(*e & PTE_PRIVATE))
                *e = 0;
}

void arch_aspace_flush(struct arch_aspace *as, uint64_t address, uint64_t bytes)
{
    flush_user(as, address, bytes);
}
