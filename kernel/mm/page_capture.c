/* Reading and writing the pages of another process, for checkpoints. A private page that has been read is made
 * read-only and marked PAGE_SAVED. Whatever maps it anew, such as the next store, removes the mark. */
#include <kernel/capture.h>
#include <kernel/mm.h>

#include "vm_local.h"

struct collector {
    struct page_batch *batch;
    uint32_t count;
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
    const bool unchanged = c->batch->only_changed && (e->flags & PAGE_SAVED);
    c->batch->entries[c->batch->count++] = e->address | (unchanged ? PAGE_UNCHANGED : 0);
    if (!unchanged)
        c->frames[c->count++] = e->phys;
    e->flags = (e->flags & ~(uint32_t)PAGE_WRITE) | PAGE_SAVED;
    return true;
}

err_t vm_capture_pages(struct process *p, struct page_batch *b)
{
    struct collector c = {.batch = b};
    const uint64_t start = b->next;
    if (p->ending || p == thread_current()->process)
        return E_GONE;
    b->next = arch_aspace_visit(&p->aspace, start, smaller(b->end, USER_END), true, visit_capture, &c);
    if (c.count)
        arch_aspace_flush(&p->aspace, start, b->next - start);
    b->next = b->next == USER_END ? b->end : b->next;
    return copy_out(&c);
}

err_t memory_capture_pages(struct memory *m, struct page_batch *b)
{
    struct collector c = {.batch = b};
    if (m->page_flags)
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
    err_t err = entry_fill(r, address, true);
    return err ? err : copy_from_user(phys_to_virt(arch_aspace_lookup(&p->aspace, address).phys), from, PAGE_BYTES);
}
