/* Allocates disk space. A chunk takes consecutive blocks within one 64 KiB slot. The table `slots` has a mask of free
 * blocks for each slot that has any, so memory use does not grow with the disk. */
#include "store/format1/format1.h"

#define ALL_FREE       0xffffu
#define MARGIN_BYTES   (24ull * BLOCK_BYTES) /* more than one request can add to the index */
#define INDEX_FRACTION 16u                   /* of the partition is never given to chunks */

uint64_t space_index_start(const struct store *s)
{
    return LOG_OFFSET + s->v1->partition.log_bytes;
}

uint64_t space_index_end(const struct store *s)
{
    return s->bytes - s->v1->totals.slots * CHUNK_BYTES;
}

/* Kept free so that files can be deleted and renamed on a full disk. */
static uint64_t reserve_bytes(const struct store *s)
{
    return 2 * MARGIN_BYTES + s->bytes / 256;
}

static uint64_t pragma_bytes(struct store *s, enum statement statement)
{
    uint64_t pages = 0;
    index_get(s, statement, 0, &pages, sizeof pages);
    return pages * BLOCK_BYTES;
}

uint64_t space_index_used_end(struct store *s)
{
    return space_index_start(s) + pragma_bytes(s, SQL_PAGE_COUNT);
}

static bool gap_is_at_least(struct store *s, uint64_t bytes)
{
    uint64_t limit = space_index_end(s) - space_index_start(s);
    if (s->v1->partition.index_bytes + s->v1->partition.log_bytes + bytes <= limit)
        return true; /* even if the log holds only new pages */
    return pragma_bytes(s, SQL_PAGE_COUNT) + bytes <= limit;
}

bool space_index_has_room(struct store *s, bool use_reserve)
{
    uint64_t needed = use_reserve ? MARGIN_BYTES : reserve_bytes(s);
    return gap_is_at_least(s, needed) || gap_is_at_least(s, needed - smaller(needed, pragma_bytes(s, SQL_FREE_PAGES)));
}

uint64_t space_total(const struct store *s)
{
    uint64_t bytes = s->bytes - space_index_start(s) - s->bytes / INDEX_FRACTION - reserve_bytes(s);
    return bytes - bytes % CHUNK_BYTES;
}

uint64_t space_free(const struct store *s)
{
    uint64_t index_excess = larger(s->v1->partition.index_bytes, s->bytes / INDEX_FRACTION) - s->bytes / INDEX_FRACTION;
    return space_total(s) - smaller(space_total(s), s->v1->totals.used_blocks * BLOCK_BYTES + index_excess);
}

uint64_t space_offset(const struct store *s, uint64_t block)
{
    return s->bytes - (block / SLOT_BLOCKS + 1) * CHUNK_BYTES + block % SLOT_BLOCKS * BLOCK_BYTES;
}

static uint32_t free_mask(struct store *s, uint64_t slot)
{
    uint32_t mask = 0;
    index_get(s, SQL_SLOT_GET, slot, &mask, sizeof mask);
    return mask;
}

static void set_free_mask(struct store *s, uint64_t slot, uint32_t mask)
{
    uint32_t longest_run = 0;
    for (uint32_t rest = mask; rest; rest &= rest >> 1)
        longest_run++;
    index_change(s, mask ? SQL_SLOT_PUT : SQL_SLOT_DELETE, slot, SLICE_OF(mask), longest_run);
}

err_t space_allocate(struct store *s, uint32_t blocks, uint64_t *first)
{
    uint64_t slot;
    uint32_t mask = ALL_FREE, run = (1u << blocks) - 1, shift = 0;
    if (s->v1->freed_blocks) /* after a crash they would still belong to their old chunks */
        format1_sync(s);
    if (!space_index_has_room(s, false))
        return E_FULL;
    if (index_get(s, SQL_SLOT_FIND, blocks, &slot, sizeof slot))
        mask = free_mask(s, slot);
    else if (s->v1->totals.slots * CHUNK_BYTES < space_total(s) && gap_is_at_least(s, reserve_bytes(s) + CHUNK_BYTES))
        slot = s->v1->totals.slots++;
    else
        return E_FULL;
    while (shift < SLOT_BLOCKS && (mask >> shift & run) != run)
        shift++;
    if (s->failed || shift == SLOT_BLOCKS)
        return E_IO;
    set_free_mask(s, slot, mask & ~(run << shift));
    s->v1->totals.used_blocks += blocks;
    *first = slot * SLOT_BLOCKS + shift;
    return E_OK;
}

/* Empty slots next to the gap return to it, a bounded number at a time. */
void space_release(struct store *s, uint64_t first, uint32_t blocks)
{
    uint64_t slot = first / SLOT_BLOCKS;
    set_free_mask(s, slot, free_mask(s, slot) | ((1u << blocks) - 1) << first % SLOT_BLOCKS);
    s->v1->totals.used_blocks -= blocks;
    s->v1->freed_blocks = true;
    for (int i = 0; i < 512 && s->v1->totals.slots && free_mask(s, s->v1->totals.slots - 1) == ALL_FREE; i++)
        set_free_mask(s, --s->v1->totals.slots, 0);
}
