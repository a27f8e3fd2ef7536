/* This file adds pages to caches, and evicts those that have been unused for longest. abi/pager.h defines a cache
 * and its missing, cached and pinned pages.
 *
 * A *slot* holds the frame, the flags and the age of one page. A *leaf* is an array of up to MEMORY_LEAF_PAGES
 * slots. A page of the machine is *vacant* if the allocator has it at once, without evicting or taking it back from
 * a CPU.
 *
 * Eviction is a clock algorithm with two *hands*, which go round all caches a leaf at a time. Both reset the age of
 * each page that was used since a hand last passed it. The aging hand makes the other pages older. It moves in step
 * with the supply of pages, so an age measures how much was loaded since the last use. The evicting hand frees the
 * oldest pages. It starts before memory runs out, so it has time to pass the young ones. An allocation that finds no
 * page cannot wait for that, and accepts younger pages with each leaf that it passes.
 *
 * 1. Only cached pages are evicted, and a cached page is never dirty. Eviction therefore loses no data.
 * 2. A page is unmapped everywhere before its frame is freed.
 * 3. The frame that the kernel is copying, frame_in_copy, is not evicted, although the copy may fault and allocate.
 * 4. Supplying a page replaces a cached page, but never a pinned one.
 * 5. Each cached page is counted once in its Memory, in cached_pages and in pages_of_age.
 * 6. Any allocation may free cached frames, their page-table entries and empty leaves. A caller must look those up
 *    again after it has allocated. */
#include <kernel/debug.h>
#include <kernel/mm.h>

#include "vm_local.h"

#define GENERATIONS    8u  /* rounds of the aging hand while all cached pages are replaced */
#define HEADROOM_SHARE 64u /* of the cached pages: eviction starts when fewer are vacant */
#define SPARED_LEAVES  32u /* that one allocation may pass */
#define SKIPS_MAX      64u /* of missing leaves and empty caches, in one move */
#define LOOK_EFFORT    12u

struct list caches = LIST_INIT(caches);
uint64_t cached_pages, pages_of_age[SLOT_AGES], frame_in_copy = PAGE_NONE;

static struct hand {
    struct list *cache;
    uint64_t index, end; /* the leaf that it points at */
} aging = {.cache = &caches}, evicting = {.cache = &caches};

#define cache_at(hand) container_of((hand)->cache, struct memory, cache_node)

static bool slot_is_pinned(uint64_t slot)
{
    return slot && !(slot & SLOT_CACHED);
}

uint64_t cache_evict_leaf(struct memory *m, uint64_t index, uint64_t end, uint32_t least_age)
{
    uint64_t stop, *slot = find_slot(m, index, &stop);
    if (!slot)
        return stop;
    stop = smaller(stop, end);
    const uint64_t before = m->cached;
    for (uint64_t i = 0; i < stop - index; i++) {
        if (!(slot[i] & SLOT_CACHED) || age_of(slot[i]) < least_age || frame_of(slot[i]) == frame_in_copy)
            continue;
        ASSERT(!(slot[i] & SLOT_DIRTY));
        if (m->cached == before) /* one flush serves the rest of the leaf */
            memory_hide(m, index + i, stop - index - i);
        frame_release(m, &slot[i]);
    }
    leaf_free_if_empty(m, index);
    sched_spend((uint32_t)((stop - index) * LOOK_EFFORT + (before - m->cached) * FRAME_EFFORT));
    return stop;
}

/* Moves on to the next leaf, and returns its slots. NULL: it has not reached one yet. */
static uint64_t *hand_move(struct hand *h)
{
    uint64_t *slots = NULL;
    for (uint32_t skips = 0; !slots && skips < SKIPS_MAX; skips++) {
        h->index = h->end;
        if (h->cache != &caches && cache_at(h)->cached && h->index < cache_at(h)->pages)
            slots = find_slot(cache_at(h), h->index, &h->end);
        else
            *h = (struct hand){.cache = h->cache->next};
    }
    return slots;
}

/* Moves the hand, and adds `step` to the ages of the unused pages there. Returns how many cached pages it found. */
static uint32_t review_next_leaf(struct hand *h, uint32_t step)
{
    uint64_t *slots = hand_move(h);
    if (!slots)
        return 0;
    const uint64_t pages = h->end - h->index;
    bool accessed[MEMORY_LEAF_PAGES] = {0};
    uint32_t found = 0;
    ASSERT(pages <= MEMORY_LEAF_PAGES && cache_at(h)->cached <= cache_at(h)->resident);
    memory_clear_views(cache_at(h), h->index, pages, accessed);
    for (uint64_t i = 0; i < pages; i++) {
        if (!(slots[i] & SLOT_CACHED))
            continue;
        const uint64_t old = age_of(slots[i]);
        const uint64_t age = accessed[i] || (slots[i] & SLOT_USED) ? 0 : smaller(old + step, SLOT_AGES - 1);
        ASSERT(pages_of_age[old]);
        pages_of_age[old]--;
        pages_of_age[age]++;
        slots[i] = (slots[i] & ~(uint64_t)SLOT_USED) + (age - old) * SLOT_AGE_UNIT;
        found++;
    }
    sched_spend((uint32_t)pages * LOOK_EFFORT);
    return found;
}

/* The age at which the oldest generation begins. */
static uint32_t old_age(void)
{
    uint32_t age = SLOT_AGES;
    for (uint64_t pages = 0; pages * GENERATIONS < cached_pages; age--) {
        ASSERT(age > 0);
        pages += pages_of_age[age - 1];
    }
    return age;
}

/* Evicts old pages from the next leaf; with less `patience` than SPARED_LEAVES also younger ones, and with none, all.
 * If no page is old, as when nothing has been supplied for long, this hand does the aging. */
static void evict_next_leaf(uint32_t patience)
{
    const uint32_t old = old_age(), patient_age = old ? old : 1;
    const uint32_t least_age = (patient_age * patience + SPARED_LEAVES - 1) / SPARED_LEAVES;
    if (review_next_leaf(&evicting, !old))
        cache_evict_leaf(cache_at(&evicting), evicting.index, evicting.end, least_age);
}

bool caches_shrink(void)
{
    const uint64_t before = cached_pages; /* one of them may be frame_in_copy */
    uint32_t patience = SPARED_LEAVES;
    while (cached_pages == before && before > 1) {
        evict_next_leaf(patience);
        if (patience)
            patience--;
    }
    return cached_pages < before;
}

/* Runs before a page is supplied. Each hand moves at most once, and neither does while memory is plentiful. */
static void move_hands(void)
{
    static uint32_t pause; /* pages to be supplied until the aging hand moves again */
    const uint64_t vacant = pages_free() - cached_pages - percpu_pages;
    if (vacant > cached_pages)
        return;
    pause = pause ? pause - 1 : 0;
    if (!pause)
        pause = review_next_leaf(&aging, 1) / GENERATIONS;
    if (vacant < cached_pages / HEADROOM_SHARE)
        evict_next_leaf(SPARED_LEAVES);
}

void cache_unlist(struct memory *m)
{
    ASSERT(!m->cached);
    if (aging.cache == &m->cache_node)
        aging = (struct hand){.cache = m->cache_node.next};
    if (evicting.cache == &m->cache_node)
        evicting = (struct hand){.cache = m->cache_node.next};
    list_remove(&m->cache_node);
}

static void count_cached(struct memory *m, uint64_t *slot)
{
    ASSERT(*slot == frame_of(*slot) + SLOT_RESIDENT);
    *slot |= SLOT_CACHED | SLOT_USED;
    m->cached++;
    cached_pages++;
    pages_of_age[0]++;
}

/* Takes over `phys`. */
static err_t supply_frame(struct memory *m, uint64_t index, uint64_t phys, bool pins)
{
    const bool is_gone = m->object.dead || index >= m->pages;
    move_hands();
    uint64_t *slot = is_gone ? NULL : frame_slot(m, index);
    if (!slot || slot_is_pinned(*slot)) {
        page_free(phys);
        if (is_gone)
            return E_GONE;
        return slot ? E_OK : E_NO_MEMORY;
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

err_t cache_supply(struct memory *m, uint64_t index, uint64_t from, uint64_t bytes, bool pins)
{
    struct new_frames frames;
    err_t err = E_OK;
    for (uint64_t done = 0; err == E_OK && done < bytes; done += frames.count * PAGE_BYTES) {
        err = frames_fill(&frames, from + done, bytes - done);
        for (uint64_t i = 0; i < frames.count; i++) {
            if (err == E_OK)
                err = supply_frame(m, index++, frames.at[i], pins);
            else
                page_free(frames.at[i]);
        }
    }
    return err;
}

/* No page-table entry allows stores to a clean page, so its mappings can stay. */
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
    return !slot || !*slot || (stores && !slot_is_pinned(*slot));
}
