/* Reading and writing the pages of another process, for checkpoints. A private page that has been read is made
 * read-only and marked PAGE_SAVED. Whatever maps it anew, such as the next store, removes the mark. */
#include <base/try.h>
#include <kernel/capture.h>
#include <kernel/mm.h>

#include "vm_local.h"

#define LOOKED_MAX 16384u /* entries in one hold of the lock */

static_assert(PAGE_BATCH_END == USER_END, "a gap can end there");

struct collector {
    struct page_batch *batch;
    uint64_t covered; /* the end of the last page that was looked at */
    uint32_t count, looked;
    uint64_t frames[PAGE_BATCH_PAGES];
};

static bool is_full(const struct collector *c)
{
    return c->count == PAGE_BATCH_PAGES || c->batch->count == PAGE_BATCH_ENTRIES;
}

static err_t copy_out(const struct collector *c)
{
    err_t err = E_OK;
    for (uint32_t i = 0; i < c->count && err == E_OK; i++)
        err = copy_to_user(c->batch->pages + i * PAGE_BYTES, phys_to_virt(c->frames[i]), PAGE_BYTES);
    return err;
}

static bool visit_capture(struct page_entry *e, void *context)
{
    struct collector *c = context;
    if (is_full(c))
        return false;
    const bool unchanged = c->batch->only_changed != LIST_ALL && (e->flags & PAGE_SAVED);
    c->batch->entries[c->batch->count++] = e->address | (unchanged ? PAGE_UNCHANGED : 0);
    if (!unchanged)
        c->frames[c->count++] = e->phys;
    e->flags = (e->flags & ~(uint32_t)PAGE_WRITE) | PAGE_SAVED;
    return true;
}

static void list_gap(struct collector *c, uint64_t end)
{
    if (c->covered < end) {
        c->batch->entries[c->batch->count++] = c->covered | PAGE_GAP;
        c->batch->entries[c->batch->count++] = end;
    }
    c->covered = end;
}

/* A batch ends before a page, so it never splits a gap. It keeps room for that page and the gap after it. */
static bool visit_changes(struct page_entry *e, void *context)
{
    struct collector *c = context;
    list_gap(c, e->address);
    if (is_full(c) || c->batch->count + 3 > PAGE_BATCH_ENTRIES || c->looked++ == LOOKED_MAX)
        return false;
    c->covered += PAGE_BYTES;
    return (e->flags & PAGE_SAVED) || visit_capture(e, c);
}

err_t vm_capture_pages(struct process *p, struct page_batch *b)
{
    struct collector c = {.batch = b, .covered = b->next};
    const uint64_t start = b->next;
    const bool lists_changes = b->only_changed == LIST_CHANGES;
    if (p->ending || p == thread_current()->process)
        return E_GONE;
    b->next = arch_aspace_visit(&p->aspace, start, smaller(b->end, USER_END), VISIT_PRIVATE | VISIT_SMALL,
                                lists_changes ? visit_changes : visit_capture, &c);
    if (lists_changes)
        list_gap(&c, b->next);
    if (c.count)
        arch_aspace_flush(&p->aspace, start, b->next - start);
    if (b->next == USER_END)
        b->next = b->end;
    return copy_out(&c);
}

err_t memory_capture_pages(struct memory *m, struct page_batch *b)
{
    struct collector c = {.batch = b};
    if (m->page_flags || m->pager)
        return E_NOT_SUPPORTED;
    for (uint32_t looked = 0; b->next < b->end && !is_full(&c) && looked < 16 * MEMORY_LEAF_PAGES; looked++) {
        c.frames[c.count] = memory_resident_frame(m, b->next / PAGE_BYTES);
        if (c.frames[c.count] != PAGE_NONE)
            b->entries[c.count++] = b->next;
        b->count = c.count;
        b->next += PAGE_BYTES;
    }
    return copy_out(&c);
}

err_t vm_restore_page(struct process *p, uint64_t address, uint64_t from)
{
    struct region *r = vm_region(p, address);
    if (!r || !r->private || p->started || p->ending || address % PAGE_BYTES)
        return E_INVALID;
    TRY(entry_fill(r, address, true));
    return copy_from_user(phys_to_virt(arch_aspace_lookup(&p->aspace, address).phys), from, PAGE_BYTES);
}

/* All its entries are then PAGE_OWN, and as a region for reading and writing has them. */
static bool is_donor(struct process *p)
{
    const struct region *r = region_above(p, 0);
    return r && !region_next(r) && r->private && !r->memory && r->flags == (VM_READ | VM_WRITE) && !p->cow_pages;
}

/* The page tables change hands, so only pages with other rights than the donor's are visited. */
err_t vm_adopt_pages(struct process *p, struct process *donor)
{
    const uint64_t bytes = donor->own_pages * PAGE_BYTES + donor->table_bytes;
    if (p == donor || p->table_bytes || donor->lender || !is_donor(donor))
        return E_INVALID;
    const err_t err = budget_transfer(donor->object.budget, p->object.budget, bytes);
    if (err != E_OK)
        return err;
    donor->object.charged -= bytes;
    p->object.charged += bytes;
    p->own_pages = donor->own_pages;
    p->table_bytes = donor->table_bytes;
    donor->own_pages = donor->table_bytes = 0;
    arch_aspace_swap(&p->aspace, &donor->aspace);
    uint64_t covered = 0;
    for (struct region *r = region_above(p, 0); r; r = region_next(r)) {
        if (!r->private)
            continue;
        entries_release_all(p, covered, r->start);
        for (uint64_t at = r->start; r->flags != (VM_READ | VM_WRITE) && at < r->end;)
            at = entries_protect(r, at, r->end);
        covered = r->end;
    }
    entries_release_all(p, covered, USER_END);
    return E_OK;
}
