#include "store/format2/slots.h"
#include "store/format2/discards.h"

static uint64_t slot_count(const struct format2 *v2)
{
    return smaller(v2->blocks / TRANSFER_BLOCKS, UINT32_MAX);
}

/* The store fills the disk from both ends, so the search for slots begins in the middle. */
static uint64_t rank_of(const struct format2 *v2, uint64_t slot)
{
    return (slot + slot_count(v2) - slot_count(v2) / 2) % slot_count(v2);
}

static void set_lent(struct format2 *v2, uint64_t slot, bool is_lent)
{
    struct lent_slots *lent = &v2->lent;
    if (slot >= slot_count(v2) || slot_is_lent(v2, slot) == is_lent)
        return;
    if (!lent->pages)
        lent->pages = allocate(v2->bitmap->page_count * sizeof *lent->pages);
    uint8_t **bits = &lent->pages[slot / SLOTS_PER_PAGE];
    if (!*bits)
        *bits = allocate(SLOTS_PER_PAGE / 8);
    slot_set_bit(*bits, slot, is_lent);
    if (!is_lent)
        discards_note(v2, (struct run){slot * TRANSFER_BLOCKS, TRANSFER_BLOCKS});
    lent->blocks = is_lent ? lent->blocks + TRANSFER_BLOCKS : lent->blocks - TRANSFER_BLOCKS;
}

void slots_open(struct format2 *v2)
{
    struct array slots = {0};
    v2->lent.is_incomplete = host_scratch_held(v2->store->fs, v2->store->id, &slots) != E_OK;
    EACH (const uint32_t, slot, slots) {
        set_lent(v2, *slot, true);
    }
    array_free(&slots);
}

void slots_take_back_all(struct format2 *v2)
{
    if (!v2->lent.pages)
        return;
    for (uint64_t page = 0; page < v2->bitmap->page_count; page++) {
        for (uint64_t i = 0; v2->lent.pages[page] && i < SLOTS_PER_PAGE; i++)
            set_lent(v2, page * SLOTS_PER_PAGE + i, false);
        release(v2->lent.pages[page]);
    }
    release(v2->lent.pages);
    v2->lent = (struct lent_slots){0};
    cursors_include(v2, (struct run){0, v2->blocks});
}

bool slot_is_free(struct format2 *v2, uint64_t slot)
{
    const struct page_summary *page = &v2->bitmap->summary[slot / SLOTS_PER_PAGE];
    if (!page->used || page_lacks_run(page))
        return !page->used;
    return run_is_free(v2, slot * TRANSFER_BLOCKS);
}

uint32_t slot_lend(struct format2 *v2)
{
    struct lent_slots *lent = &v2->lent;
    const uint64_t count = slot_count(v2);
    for (uint64_t i = 0; i < count && !lent->lacks_slots && !v2->store->failed; i++) {
        const uint64_t slot = (count / 2 + lent->next_rank + i) % count;
        if (!slot_is_lent(v2, slot) && slot_is_free(v2, slot)) {
            set_lent(v2, slot, true);
            lent->next_rank = rank_of(v2, slot) + 1;
            return (uint32_t)slot;
        }
    }
    lent->lacks_slots = true;
    return 0;
}

void slot_take_back(struct format2 *v2, uint64_t slot)
{
    if (slot >= slot_count(v2))
        return;
    set_lent(v2, slot, false);
    v2->lent.next_rank = smaller(v2->lent.next_rank, rank_of(v2, slot));
    cursors_include(v2, (struct run){slot * TRANSFER_BLOCKS, TRANSFER_BLOCKS});
}

bool slot_is_writable(struct format2 *v2, uint64_t slot)
{
    return slot < slot_count(v2) && slot_is_lent(v2, slot) && slot_is_free(v2, slot);
}
