/* What the page tables of a process hold. An entry is one of three things:
 *   - A view of a Memory's page, or of the zero page. It can be dropped at any time, and returns at the next fault.
 *   - PAGE_OWN: a private page. The entry is its only record, and the process pays for it.
 *   - PAGE_COW: a private page that PROCESS_CLONE gave to several processes. It is never writable. Their common Budget
 *     `cow_payer` pays for it once, so every limit above them counts each physical page exactly once.
 * Pages may be freed before the flush, because nobody can allocate them until the kernel lock is released. */
#include <kernel/mm.h>
#include <kernel/sched.h>

#include "vm_local.h"

#define AROUND_PAGES 16u /* resident pages of a file that one fault maps */

/* The flags of an entry of `r` that is of `kind` (PAGE_OWN, PAGE_COW or 0). */
static uint32_t entry_flags(const struct region *r, uint32_t kind, bool writable)
{
    if (!r->flags)
        return kind;
    return kind | PAGE_READ | (r->memory ? r->memory->page_flags : 0) | (r->flags & VM_EXEC ? PAGE_EXEC : 0) |
           (writable && (r->flags & VM_WRITE) ? PAGE_WRITE : 0);
}

static err_t make_tables(struct process *p, uint64_t page)
{
    uint64_t bytes = arch_aspace_tables_needed(&p->aspace, page) * PAGE_BYTES;
    if (bytes && object_charge(&p->object, bytes) != E_OK)
        return E_NO_MEMORY;
    if (bytes && arch_aspace_map(&p->aspace, page, 0, 0) != E_OK) {
        object_uncharge(&p->object, bytes);
        return E_NO_MEMORY;
    }
    p->table_bytes += bytes;
    return E_OK;
}

/* ---- who pays for private pages ---- */

static void count_own(struct process *p, int64_t pages)
{
    p->own_pages += (uint64_t)pages;
    p->object.charged += (uint64_t)pages * PAGE_BYTES;
}

/* Passes the charge for `pages` from the process to its cow_payer, or back if negative. No limit lies between them. */
static void pass_charge(struct process *p, int64_t pages)
{
    count_own(p, -pages);
    p->cow_pages += (uint64_t)pages;
    p->cow_payer->cow_bytes += (uint64_t)pages * PAGE_BYTES;
    for (struct budget *b = p->object.budget; b != p->cow_payer; b = b->parent)
        b->used -= (uint64_t)pages * PAGE_BYTES;
}

/* A new private page with the contents of `phys`, charged to `p`; PAGE_NONE when out. */
static uint64_t own_copy(struct process *p, uint64_t phys)
{
    if (budget_charge(p->object.budget, PAGE_BYTES) != E_OK)
        return PAGE_NONE;
    uint64_t copy = phys == page_of_zeros ? page_alloc() : page_copy(phys);
    if (copy == PAGE_NONE)
        budget_uncharge(p->object.budget, PAGE_BYTES);
    else
        count_own(p, 1);
    return copy;
}

static void release(struct process *p, const struct page_entry *e)
{
    if ((e->flags & PAGE_COW) && page_is_shared(e->phys)) {
        p->cow_pages--;
    } else {
        if (e->flags & PAGE_COW)
            pass_charge(p, -1);
        count_own(p, -1);
        budget_uncharge(p->object.budget, PAGE_BYTES);
    }
    page_release(e->phys);
}

/* ---- faults ---- */

static uint64_t index_of(const struct region *r, uint64_t page)
{
    return (r->offset + (page - r->start)) / PAGE_BYTES;
}

static err_t find_view(const struct region *r, uint64_t page, bool stores, uint64_t *phys_out)
{
    struct memory *m = r->memory;
    *phys_out = page_of_zeros;
    if (!m)
        return E_OK;
    if (index_of(r, page) - m->hole_first < m->hole_pages)
        return E_BAD_POINTER;
    err_t err = memory_frame(m, index_of(r, page), phys_out);
    if (!(m->flags & MEMORY_FILE))
        return err;
    if (err == E_OK && stores)
        memory_mark_dirty(m, index_of(r, page));
    return err == E_OK ? E_OK : E_RANGE; /* a full file system is no reason to end another program */
}

static void map_around(const struct region *r, uint64_t page)
{
    uint64_t frames[AROUND_PAGES], window = page & ~(AROUND_PAGES * PAGE_BYTES - 1), start = larger(window, r->start);
    uint64_t count = (smaller(window + AROUND_PAGES * PAGE_BYTES, r->end) - start) / PAGE_BYTES;
    for (uint64_t i = 0; i < count; i++)
        frames[i] = memory_resident_frame(r->memory, index_of(r, start) + i);
    arch_aspace_fill(&r->process->aspace, start, frames, count, entry_flags(r, 0, false));
}

static err_t make_own(struct process *p, struct page_entry *e)
{
    if ((e->flags & PAGE_COW) && !page_is_shared(e->phys)) {
        pass_charge(p, -1);
        return E_OK;
    }
    uint64_t copy = own_copy(p, e->phys);
    if (copy == PAGE_NONE)
        return E_NO_MEMORY;
    if (e->flags) /* no thread may go on reading the old page once another can write the new one */
        entries_release(p, e->address, e->address + PAGE_BYTES, 1);
    e->phys = copy;
    return E_OK;
}

err_t entry_fill(struct region *r, uint64_t page, bool write)
{
    struct process *p = r->process;
    const struct memory *m = r->memory;
    struct page_entry e = arch_aspace_lookup(&p->aspace, page);
    uint32_t kind = e.flags & PAGE_PRIVATE;
    err_t err = e.flags ? E_OK : make_tables(p, page);
    if (err == E_OK && !kind)
        err = find_view(r, page, write && !r->private, &e.phys);
    if (err == E_OK && write && r->private && kind != PAGE_OWN) {
        err = make_own(p, &e);
        kind = PAGE_OWN;
    }
    if (err != E_OK)
        return err;
    bool writable = r->private ? kind == PAGE_OWN : write || !(m->flags & MEMORY_FILE);
    arch_aspace_map(&p->aspace, page, e.phys, entry_flags(r, kind, writable));
    if (!write && !kind && m && (m->borrowed ? !m->page_flags : m->flags & MEMORY_SHARED))
        map_around(r, page);
    return E_OK;
}

err_t vm_fault(uint64_t address, bool write, bool exec)
{
    struct process *p = thread_current() ? thread_current()->process : NULL;
    struct region *r = p ? vm_region(p, address) : NULL;
    if (!r || !(r->flags & (exec ? VM_EXEC : write ? VM_WRITE : VM_READ)))
        return E_BAD_POINTER;
    budget_exhausted = &root_budget; /* if it is the machine that has no page */
    return entry_fill(r, address & ~(PAGE_BYTES - 1), write);
}

uint64_t vm_readable_frame(struct process *p, uint64_t page)
{
    struct region *r = p->ending || !p->started ? NULL : vm_region(p, page);
    if (!r || !(r->flags & VM_READ) || (r->memory && r->memory->page_flags)) /* a device */
        return PAGE_NONE;
    if (!arch_aspace_lookup(&p->aspace, page).flags && entry_fill(r, page, false) != E_OK)
        return PAGE_NONE;
    return arch_aspace_lookup(&p->aspace, page).phys;
}

/* ---- whole ranges ---- */

struct walk {
    struct process *process;
    uint64_t number; /* what the visitor counts or adds */
};

static bool visit_release(struct page_entry *e, void *context)
{
    struct walk *w = context;
    if (w->number-- == 0)
        return false;
    release(w->process, e);
    e->flags = 0;
    return true;
}

uint64_t entries_release(struct process *p, uint64_t start, uint64_t end, uint64_t limit)
{
    if (p->own_pages || p->cow_pages)
        end = arch_aspace_visit(&p->aspace, start, end, true, visit_release, &(struct walk){p, limit});
    if (!p->ending || p->live_threads) { /* otherwise nothing uses its page tables again */
        arch_aspace_unmap(&p->aspace, start, end - start);
        arch_aspace_flush(&p->aspace, start, end - start);
    }
    return end;
}

static bool visit_protect(struct page_entry *e, void *region)
{
    e->flags = entry_flags(region, e->flags & PAGE_PRIVATE, e->flags & (PAGE_OWN | PAGE_WRITE));
    return true;
}

void entries_protect(struct region *r)
{
    arch_aspace_visit(&r->process->aspace, r->start, r->end, false, visit_protect, r);
    arch_aspace_flush(&r->process->aspace, r->start, r->end - r->start);
}

static bool visit_prepare_move(struct page_entry *e, void *context)
{
    const struct walk *w = context;
    return make_tables(w->process, e->address + w->number) == E_OK;
}

static bool visit_move(struct page_entry *e, void *context)
{
    const struct walk *w = context;
    arch_aspace_map(&w->process->aspace, e->address + w->number, e->phys, e->flags & ~(uint32_t)PAGE_SAVED);
    e->flags = 0;
    return true;
}

err_t entries_move(struct region *r, uint64_t to)
{
    struct walk w = {r->process, to - r->start};
    if (arch_aspace_visit(&w.process->aspace, r->start, r->end, true, visit_prepare_move, &w) != r->end)
        return E_NO_MEMORY;
    arch_aspace_visit(&w.process->aspace, r->start, r->end, true, visit_move, &w);
    entries_release(w.process, r->start, r->end, UINT64_MAX);
    return E_OK;
}

static bool visit_inherit(struct page_entry *e, void *context)
{
    struct process *child = context;
    struct page_entry given = *e;
    if (make_tables(child, e->address) != E_OK)
        return false;
    if (child->cow_payer && page_share(e->phys)) {
        if (e->flags & PAGE_OWN)
            pass_charge(thread_current()->process, 1);
        given.flags = e->flags = (e->flags & ~(uint32_t)(PAGE_OWN | PAGE_WRITE)) | PAGE_COW;
        child->cow_pages++;
    } else {
        given.phys = own_copy(child, e->phys);
        given.flags = (e->flags & ~(uint32_t)PAGE_COW) | PAGE_OWN;
    }
    return given.phys != PAGE_NONE && arch_aspace_map(&child->aspace, e->address, given.phys, given.flags) == E_OK;
}

err_t entries_inherit(struct region *r, struct process *child)
{
    uint64_t reached = arch_aspace_visit(&r->process->aspace, r->start, r->end, true, visit_inherit, child);
    return reached == r->end ? E_OK : E_NO_MEMORY;
}
