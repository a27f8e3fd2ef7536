/* The pages of caches; abi/pager.h has the rules. When the page allocator runs out, a hand goes round all caches and
 * evicts a leaf at a time. So any allocation may free cached frames, their page-table entries and empty leaves. */
#include <kernel/mm.h>

#include "vm_local.h"

struct list caches = LIST_INIT(caches);
uint64_t cached_pages, frame_in_copy = PAGE_NONE;

static bool slot_is_pinned(uint64_t slot)
{
    return slot && !(slot & SLOT_CACHED);
}

uint64_t cache_evict_leaf(struct memory *m, uint64_t index, uint64_t end)
{
    uint64_t stop, *slot = find_slot(m, index, &stop);
    if (!slot)
        return stop;
    stop = smaller(stop, end);
    memory_hide(m, index, stop - index);
    for (uint64_t i = 0; i < stop - index; i++)
        if ((slot[i] & SLOT_CACHED) && frame_of(slot[i]) != frame_in_copy)
            frame_release(m, &slot[i]);
    leaf_free_if_empty(m, index);
    sched_spend((uint32_t)(stop - index) * FRAME_EFFORT);
    return stop;
}

bool caches_shrink(void)
{
    const uint64_t before = cached_pages;
    while (cached_pages == before && before > 1) { /* one may be frame_in_copy */
        struct memory *m = container_of(caches.next, struct memory, cache_node);
        m->hand = m->cached && m->hand < m->pages ? cache_evict_leaf(m, m->hand, m->pages) : 0;
        if (!m->hand)
            list_append(&caches, list_pop(&caches));
    }
    return cached_pages < before;
}

static void count_cached(struct memory *m, uint64_t *slot)
{
    *slot |= SLOT_CACHED;
    m->cached++;
    cached_pages++;
}

err_t cache_supply(struct memory *m, uint64_t index, uint64_t from, uint64_t bytes, bool pins)
{
    const uint64_t phys = bytes < PAGE_BYTES ? page_alloc() : page_alloc_dirty();
    if (phys == PAGE_NONE)
        return E_NO_MEMORY;
    err_t err = copy_from_user(phys_to_virt(phys), from, smaller(bytes, PAGE_BYTES));
    uint64_t *slot = err == E_OK ? frame_slot(m, index) : NULL;
    if (!slot || slot_is_pinned(*slot)) {
        page_free(phys);
        return !slot && err == E_OK ? E_NO_MEMORY : err;
    }
    if (*slot)
        memory_hide(m, index, 1);
    frame_release(m, slot);
    if (pins)
        return frame_install(m, slot, phys) ? E_OK : E_NO_MEMORY;
    *slot = phys + SLOT_RESIDENT;
    m->resident++;
    count_cached(m, slot);
    return E_OK;
}

/* No entry allows stores to a page that is not dirty. */
err_t cache_unpin(struct memory *m, uint64_t index)
{
    uint64_t end, *slot = m->pager && index < m->pages ? find_slot(m, index, &end) : NULL;
    if (!slot || !slot_is_pinned(*slot))
        return E_NOT_FOUND;
    if (*slot & SLOT_DIRTY)
        return E_BUSY;
    object_uncharge(&m->object, PAGE_BYTES);
    count_cached(m, slot);
    return E_OK;
}

bool cache_misses(const struct memory *m, uint64_t index, bool stores)
{
    if (!m->pager || m->object.dead || index >= m->pages)
        return false;
    uint64_t end, *slot = find_slot(m, index, &end);
    return !slot || !(stores ? slot_is_pinned(*slot) : *slot);
}
