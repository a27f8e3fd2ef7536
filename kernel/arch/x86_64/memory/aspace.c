/* User address spaces: the lower half of a top-level table. A huge page is an entry of level 1 with PTE_LARGE. The
 * table that it replaces waits in a list, linked through the first entries. */
#include <base/mem.h>
#include <kernel/debug.h>
#include <kernel/fast.h>
#include <kernel/lock.h>
#include <kernel/mm.h>
#include <kernel/sched.h>

#include "../cpu.h"
#include "../cpu/machine.h"
#include "../cpu/protection.h"
#include "flush.h"
#include "isolation.h"
#include "paging.h"
#include "pcid.h"

#define PTE_TABLE (PTE_PRESENT | PTE_WRITE | PTE_USER)

/* For sched_spend(). */
enum { EFFORT_LOOK = 6, EFFORT_WALK = 60, EFFORT_VISIT = 200, EFFORT_HUGE = 3000 };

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
    arch_aspace_claim(as, 0); /* as for every new object */
    tlb_outdate(as);
    as->root_phys = page_alloc_dirty();
    if (as->root_phys == PAGE_NONE)
        return E_NO_MEMORY;
    as->table_pages = arch_aspace_root_pages();
    memset(phys_to_virt(as->root_phys), 0, PAGE_BYTES / 2); /* the upper half is filled next */
    paging_copy_kernel_half(phys_to_virt(as->root_phys));
    return protection.measures & PROTECT_ISOLATION ? add_user_root(as) : E_OK;
}

static uint64_t bits_of_eight(const uint64_t *t)
{
    return t[0] | t[1] | t[2] | t[3] | t[4] | t[5] | t[6] | t[7];
}

static bool table_is_empty(const uint64_t *t)
{
    for (uint32_t i = 0; i < TABLE_ENTRIES; i += 8)
        if (bits_of_eight(&t[i]))
            return false;
    return true;
}

/* False: it has stopped early. */
static bool free_tables(uint64_t *t, int level, uint32_t entries)
{
    for (uint32_t i = 0; i < entries; i++) {
        while (i % 8 == 0 && i < entries && !bits_of_eight(&t[i]))
            i += 8;
        if (i == entries)
            break;
        if (!(t[i] & PTE_PRESENT))
            continue;
        assert(!(t[i] & PTE_LARGE));
        if (level > 1 && !free_tables(table(t[i]), level - 1, TABLE_ENTRIES))
            return false;
        page_free(t[i] & PTE_ADDRESS);
        t[i] = 0;
        if (sched_spend(level > 1 ? EFFORT_HUGE : EFFORT_WALK))
            return false;
    }
    return true;
}

bool arch_aspace_trim(struct arch_aspace *as)
{
    flush_unload(as);
    return !free_tables(phys_to_virt(as->root_phys), 3, TABLE_ENTRIES / 2);
}

void arch_aspace_free(struct arch_aspace *as)
{
    assert(!as->spare_tables);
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
    /* A claim belongs to the process, not to its tables. */
    arch_aspace_claim(a, old_a.claimant);
    arch_aspace_claim(b, old_b.claimant);
}

/* The entry of a small or huge page; NULL if a table on the way is missing. *missing_out: how many are. */
static uint64_t *find_entry(const struct arch_aspace *as, uint64_t address, uint32_t *missing_out)
{
    uint64_t *t = phys_to_virt(as->root_phys);
    *missing_out = 0;
    for (int level = 3; level > 0; level--) {
        uint64_t *e = &t[index_at(address, level)];
        if (level == 1 && (*e & PTE_LARGE))
            return e;
        if (!(*e & PTE_PRESENT)) {
            *missing_out = (uint32_t)level;
            return NULL;
        }
        t = table(*e);
    }
    return &t[index_at(address, 0)];
}

/* The entry of level 1, which must exist. */
static uint64_t *block_entry(const struct arch_aspace *as, uint64_t address)
{
    return &table(table(table(as->root_phys)[index_at(address, 3)])[index_at(address, 2)])[index_at(address, 1)];
}

static uint64_t unlink_table(struct arch_aspace *as, uint64_t *link)
{
    const uint64_t phys = *link & PTE_ADDRESS;
    assert((*link & (PTE_PRESENT | PTE_LARGE)) == PTE_PRESENT);
    *link = 0;
    as->lost_table = true;
    return phys;
}

static void spare_add(struct arch_aspace *as, uint64_t phys)
{
    table(phys)[0] = as->spare_tables;
    as->spare_tables = phys;
}

static uint64_t spare_take(struct arch_aspace *as)
{
    const uint64_t phys = as->spare_tables;
    assert(phys);
    as->spare_tables = table(phys)[0];
    return phys;
}

/* Returns the new entry of `address`. No translation changes, so it needs no flush. */
static uint64_t *split(struct arch_aspace *as, uint64_t *huge, uint64_t address)
{
    const uint64_t phys = spare_take(as), first = *huge & ~PTE_LARGE;
    for (uint32_t i = 0; i < TABLE_ENTRIES; i++)
        table(phys)[i] = first + i * PAGE_BYTES;
    __atomic_store_n(huge, phys | PTE_TABLE, __ATOMIC_RELEASE);
    return &table(phys)[index_at(address, 0)];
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
        return *e & PTE_LARGE ? split(as, e, address) : e;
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
        if (!(*e & PTE_PRESENT)) {
            assert(missing > 0);
            *e = pages[--missing] | PTE_TABLE;
        }
        if (level == 3 && as->user_root_phys)
            table(as->user_root_phys)[index_at(address, level)] = *e;
        t = table(*e);
    }
    return &t[index_at(address, 0)];
}

static uint64_t encode(uint64_t phys, uint32_t flags)
{
    uint64_t marks = (uint64_t)(flags & (PAGE_PRIVATE | PAGE_SAVED)) << PTE_MARK_SHIFT;
    if (flags & PAGE_HUGE)
        marks |= PTE_LARGE;
    if (flags & PAGE_READ)
        return phys | marks | pte_bits(flags) | PTE_USER;
    return marks ? phys | marks : 0;
}

static struct page_entry decode(uint64_t address, uint64_t e)
{
    uint32_t flags = (uint32_t)(e >> PTE_MARK_SHIFT) & (PAGE_PRIVATE | PAGE_SAVED);
    if (e & PTE_LARGE)
        flags |= PAGE_HUGE;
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
    uint64_t *e = page_flags & PAGE_HUGE ? block_entry(as, address) : make_entry(as, address);
    if (!e)
        return E_NO_MEMORY;
    if ((page_flags & PAGE_HUGE) && !(*e & PTE_LARGE))
        spare_add(as, unlink_table(as, e));
    *e = encode(phys, page_flags);
    return E_OK;
}

/* It begins beside `address`, where a block that is still filling has its empty entries. */
bool arch_aspace_block_is(const struct arch_aspace *as, uint64_t address, uint32_t page_flags)
{
    uint32_t missing;
    const uint64_t *e = find_entry(as, address, &missing), wanted = encode(0, page_flags);
    if (!e || (peek(*e) & PTE_LARGE))
        return false;
    const uint32_t index = index_at(address, 0);
    if (!wanted)
        return table_is_empty(e - index);
    for (uint32_t i = 0; i < TABLE_ENTRIES; i++)
        if ((peek((e - index)[(index + i - 1) % TABLE_ENTRIES]) & ~(PTE_ADDRESS | PTE_USED)) != wanted)
            return false;
    return true;
}

/* No thread may store while its pages are copied. One that tries faults, and waits for the kernel lock. */
void arch_aspace_gather(struct arch_aspace *as, uint64_t address, uint64_t phys, uint32_t page_flags)
{
    uint64_t *e = block_entry(as, address);
    const uint64_t old = unlink_table(as, e), *t = table(old);
    flush_user(as, address, HUGE_BYTES);
    for (uint32_t i = 0; i < TABLE_ENTRIES; i++) {
        memcpy(phys_to_virt(phys + i * PAGE_BYTES), table(t[i]), PAGE_BYTES);
        page_free(t[i] & PTE_ADDRESS);
    }
    spare_add(as, old);
    *e = encode(phys, page_flags | PAGE_HUGE);
}

uint64_t arch_aspace_fill(struct arch_aspace *as, uint64_t address, const uint64_t *frames, uint64_t count,
                          uint32_t page_flags)
{
    uint32_t missing;
    uint64_t *e = find_entry(as, address, &missing), bits = encode(0, page_flags), filled = 0;
    assert(e && !(peek(*e) & PTE_LARGE) && index_at(address, 0) + count <= TABLE_ENTRIES);
    for (uint64_t i = 0; i < count; i++)
        if (!peek(e[i]) && frames[i] != PAGE_NONE)
            filled += word_replace(&e[i], &(uint64_t){0}, frames[i] | bits);
    return filled;
}

bool arch_aspace_is_vacant(const struct arch_aspace *as, uint64_t address)
{
    uint32_t missing;
    const uint64_t *e = find_entry(as, address, &missing);
    return e && !peek(*e);
}

struct page_entry arch_aspace_lookup(const struct arch_aspace *as, uint64_t address)
{
    uint32_t missing;
    const uint64_t *e = find_entry(as, address, &missing);
    struct page_entry entry = decode(address, e ? peek(*e) : 0);
    if (entry.flags & PAGE_HUGE)
        entry.phys += address % HUGE_BYTES;
    return entry;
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

always_inline bool visit_entry(uint64_t *e, uint64_t address, page_visitor *visit, void *context)
{
    struct page_entry entry = decode(address, *e);
    const uint32_t before = entry.flags;
    const bool more = visit(&entry, context);
    if (entry.flags != before)
        *e = encode(entry.phys, entry.flags);
    sched_spend(before & PAGE_HUGE ? EFFORT_HUGE : EFFORT_VISIT);
    return more;
}

static void table_free(struct arch_aspace *as, uint64_t phys)
{
    page_free(phys);
    as->table_pages--;
}

uint64_t arch_aspace_visit(struct arch_aspace *as, uint64_t address, uint64_t end, uint32_t way, page_visitor *visit,
                           void *context)
{
    const uint64_t wanted = way & VISIT_PRIVATE ? PTE_PRIVATE : UINT64_MAX;
    for (uint64_t stop; address < end; address = stop) {
        uint64_t *e = find_run(as, address, end, &stop);
        if (e && (*e & PTE_LARGE) && ((way & VISIT_SMALL) || stop - address < HUGE_BYTES))
            e = split(as, e, address);
        if (e && (*e & PTE_LARGE)) {
            const bool more = visit_entry(e, address, visit, context);
            if (!*e)
                table_free(as, spare_take(as));
            if (!more)
                return address;
        } else if (e) {
            for (uint64_t at = address; at < stop; at += PAGE_BYTES, e++) {
                while (at % (8 * PAGE_BYTES) == 0 && at + 8 * PAGE_BYTES < stop && !(bits_of_eight(e) & wanted))
                    at += 8 * PAGE_BYTES, e += 8;
                if ((*e & wanted) && !visit_entry(e, at, visit, context))
                    return at;
            }
            sched_spend((uint32_t)((stop - address) / PAGE_BYTES) * EFFORT_LOOK);
            if ((way & VISIT_PRUNE) && stop % HUGE_BYTES == 0 &&
                (stop - address == HUGE_BYTES || arch_aspace_block_is(as, address, 0)))
                table_free(as, unlink_table(as, block_entry(as, address)));
        }
        if (sched_spend(EFFORT_WALK) && (way & VISIT_PACED))
            return stop;
    }
    return end;
}

void arch_aspace_unmap(struct arch_aspace *as, uint64_t address, uint64_t bytes)
{
    for (uint64_t end = address + bytes, stop; address < end; address = stop)
        for (uint64_t *e = find_run(as, address, end, &stop); e && address < stop && !(*e & PTE_LARGE);
             address += PAGE_BYTES, e++)
            if (!(*e & PTE_PRIVATE))
                *e = 0;
}

/* A dirty mark that another CPU sets meanwhile may be lost, but nothing reads those. */
bool arch_aspace_take_accessed(struct arch_aspace *as, uint64_t address, uint64_t bytes, bool *accessed)
{
    bool has_found = false;
    for (uint64_t at = address, stop; at < address + bytes; at = stop)
        for (uint64_t *e = find_run(as, at, address + bytes, &stop); e && at < stop && !(*e & PTE_LARGE);
             at += PAGE_BYTES, e++)
            if ((*e & (PTE_PRIVATE | PTE_ACCESSED)) == PTE_ACCESSED) {
                *e &= ~PTE_ACCESSED;
                has_found = accessed[(at - address) / PAGE_BYTES] = true;
            }
    return has_found;
}

void arch_aspace_flush(struct arch_aspace *as, uint64_t address, uint64_t bytes)
{
    flush_user(as, address, bytes);
}
