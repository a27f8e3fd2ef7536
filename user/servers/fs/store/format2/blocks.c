/* This file allocates and frees the blocks of a store, and writes new data to them.
 *
 * A *run* is a range of adjacent blocks, and an *extent* is a run that one transfer can hold. To *claim* a run is to
 * mark it as used in the bitmap. A *released* run is no longer needed by the newest records, but the last checkpoint
 * or the log may still need it. The *cursors* bound the search for free blocks (format2.h).
 *
 * 1. The allocator takes only blocks that are free in the bitmap and are not lent to a scratch file (slots.h).
 * 2. A released run stays in use until blocks_free_released, which the next checkpoint calls.
 * 3. Data of more than half a transfer takes an aligned run if one is free. All other data takes any free blocks, so
 *    fragmentation makes no space unusable. The pages of a run are released one by one, which leaves holes. So pages
 *    take a run only while few blocks are free between that run and their end of the disk. Otherwise they take half
 *    a run on the same condition, since most other holes are single blocks and cost a transfer each.
 * 4. A block that cannot be written, or does not read back, stays in use, and its data goes elsewhere. A released
 *    run that is known to be unreadable also stays in use.
 * 5. The caller has made sure that there is space (records.c). If blocks or attempts still run out, the store fails. */
#include "store/format2/discards.h"
#include "store/format2/slots.h"

#define WRITE_ATTEMPTS  8u
#define MOVE_ATTEMPTS   32u
#define UNREADABLE_MAX  1024u
#define HOLES_SHARE     4u                        /* of the free blocks, at each end of the disk */
#define COUNTED_MAX     (8192ull * BITS_PER_PAGE) /* to count the holes among more blocks costs more than a run saves */
#define HALF_RUN        (TRANSFER_BLOCKS / 2)
#define SEARCHED_MAX    BITS_PER_PAGE /* blocks at each end, for half a run */
#define UNREADABLE_FILL 0xdb

static uint8_t *byte_of(struct format2 *v2, uint64_t block)
{
    ASSERT(block < v2->blocks);
    return bitmap_bits(v2, block / BITS_PER_PAGE) + block % BITS_PER_PAGE / 8;
}

static struct page_summary *summary_to_change(const struct format2 *v2, uint64_t block)
{
    v2->bitmap->sections[block / BITS_PER_PAGE / PAGES_PER_SECTION].checksum = 0;
    return &v2->bitmap->summary[block / BITS_PER_PAGE];
}

bool block_is_used(struct format2 *v2, uint64_t block)
{
    return *byte_of(v2, block) >> block % 8 & 1;
}

static void set_in_use(struct format2 *v2, uint64_t block, bool used)
{
    if (block_is_used(v2, block) == used)
        return;
    *byte_of(v2, block) ^= (uint8_t)(1u << block % 8);
    struct page_summary *page = summary_to_change(v2, block);
    page->checksum = 0;
    page->lacks_run &= used;
    page->used += used ? 1 : -1u;
    v2->free_blocks += used ? -1ull : 1;
}

void blocks_claim(struct format2 *v2, struct run run)
{
    for (uint64_t i = 0; i < run.count; i++)
        set_in_use(v2, run.first + i, true);
}

void bitmap_reset(struct format2 *v2)
{
    bitmap_clear(v2->bitmap);
    v2->free_blocks = v2->blocks;
    v2->cursors[LOWEST_BLOCK] = v2->cursors[LOWEST_RUN] = v2->cursors[LOWEST_HALF] = 0;
    v2->cursors[HIGHEST_END] = v2->cursors[HIGHEST_RUN_END] = v2->cursors[HIGHEST_HALF_END] = v2->blocks;
    blocks_claim(v2, (struct run){0, SUPERBLOCKS});
    blocks_claim(v2, (struct run){v2->super.third_superblock, 1});
    for (uint32_t copy = 0; copy < COPIES; copy++)
        blocks_claim(v2, (struct run){v2->super.log_first[copy], v2->super.log_blocks});
    EACH (const struct run, run, v2->unreadable) {
        blocks_claim(v2, *run);
    }
    if (v2->super.bitmap_first)
        blocks_claim(v2, (struct run){v2->super.bitmap_first, bitmap_blocks(v2)});
}

static bool is_unreadable(const struct format2 *v2, struct run run)
{
    EACH (const struct run, bad, v2->unreadable) {
        if (bad->first < run.first + run.count && run.first < bad->first + bad->count)
            return true;
    }
    return false;
}

void blocks_release(struct format2 *v2, struct run run)
{
    array_add(&v2->released, SLICE_OF(run));
    v2->released_blocks += run.count;
    v2->releases_bad_run |= is_unreadable(v2, run);
}

void cursors_include(struct format2 *v2, struct run run)
{
    v2->cursors[LOWEST_BLOCK] = smaller(v2->cursors[LOWEST_BLOCK], run.first);
    v2->cursors[LOWEST_RUN] = smaller(v2->cursors[LOWEST_RUN], run.first - run.first % TRANSFER_BLOCKS);
    v2->cursors[HIGHEST_END] = larger(v2->cursors[HIGHEST_END], run.first + run.count);
    v2->cursors[HIGHEST_RUN_END] =
        larger(v2->cursors[HIGHEST_RUN_END], smaller(run.first + run.count + TRANSFER_BLOCKS - 1, v2->blocks));
    v2->cursors[LOWEST_HALF] = 0;
    v2->cursors[HIGHEST_HALF_END] = v2->blocks;
    v2->lent.lacks_slots = false;
}

void blocks_free_released(struct format2 *v2)
{
    EACH (const struct run, run, v2->released) {
        if (is_unreadable(v2, *run))
            continue;
        for (uint64_t i = 0; i < run->count; i++)
            set_in_use(v2, run->first + i, false);
        cursors_include(v2, *run);
        discards_note(v2, *run);
    }
    array_free(&v2->released);
    v2->released_blocks = 0;
    v2->releases_bad_run = false;
}

uint64_t blocks_find_run(struct format2 *v2, uint64_t count)
{
    for (uint64_t block = 0, length = 0; block < v2->blocks; block++) {
        length = block_is_used(v2, block) ? 0 : length + 1;
        if (length == count)
            return block + 1 - count;
    }
    return 0;
}

static bool is_avoided(const struct format2 *v2, uint64_t block)
{
    return slot_is_lent(v2, block / TRANSFER_BLOCKS);
}

bool run_is_free(struct format2 *v2, uint64_t first)
{
    static_assert(TRANSFER_BLOCKS == 16, "a run is two bytes of the bitmap");
    const uint8_t *bytes = byte_of(v2, first);
    return !bytes[0] && !bytes[1];
}

static uint64_t next_free_run(struct format2 *v2)
{
    for (uint64_t *at = &v2->cursors[LOWEST_RUN]; *at + TRANSFER_BLOCKS <= v2->blocks && !v2->store->failed;) {
        const struct page_summary *page = &v2->bitmap->summary[*at / BITS_PER_PAGE];
        if (page_lacks_run(page)) {
            *at += BITS_PER_PAGE - *at % BITS_PER_PAGE;
            continue;
        }
        if (!is_avoided(v2, *at) && run_is_free(v2, *at))
            return *at;
        *at += TRANSFER_BLOCKS;
        if (*at % BITS_PER_PAGE == 0 && !(v2->lent.pages && v2->lent.pages[*at / BITS_PER_PAGE - 1]))
            summary_to_change(v2, *at - 1)->lacks_run = true;
    }
    return 0;
}

/* 0: none. */
static uint64_t last_free_run(struct format2 *v2)
{
    uint64_t *end = &v2->cursors[HIGHEST_RUN_END];
    for (*end -= *end % TRANSFER_BLOCKS; *end && !v2->store->failed;) {
        const uint64_t first = *end - TRANSFER_BLOCKS;
        if (page_lacks_run(&v2->bitmap->summary[first / BITS_PER_PAGE])) {
            *end = first - first % BITS_PER_PAGE;
            continue;
        }
        if (!is_avoided(v2, first) && run_is_free(v2, first))
            return first;
        *end = first;
        if (first % BITS_PER_PAGE == 0 && !(v2->lent.pages && v2->lent.pages[first / BITS_PER_PAGE]))
            summary_to_change(v2, first)->lacks_run = true;
    }
    return 0;
}

/* The length of an aligned run of used or lent blocks around this one. 0: it is free, or the store has failed. */
static uint64_t used_around(struct format2 *v2, uint64_t block)
{
    if (v2->store->failed)
        return 0;
    if (v2->bitmap->summary[block / BITS_PER_PAGE].used == BITS_PER_PAGE)
        return BITS_PER_PAGE;
    if (is_avoided(v2, block))
        return TRANSFER_BLOCKS;
    return *byte_of(v2, block) == 0xff ? 8 : block_is_used(v2, block);
}

static uint64_t lowest_free_block(struct format2 *v2)
{
    uint64_t *low = &v2->cursors[LOWEST_BLOCK];
    for (uint64_t used = used_around(v2, *low); used; used = used_around(v2, *low))
        *low += used - *low % used;
    return *low;
}

static uint64_t highest_free_block(struct format2 *v2)
{
    uint64_t *end = &v2->cursors[HIGHEST_END];
    for (uint64_t used = used_around(v2, *end - 1); used; used = used_around(v2, *end - 1))
        *end = (*end - 1) / used * used;
    return *end - 1;
}

/* Whether few blocks are free between two blocks, to within a word of the bitmap. */
static bool has_few_holes(struct format2 *v2, uint64_t first, uint64_t end)
{
    enum { WORD_BITS = 64 };
    const uint64_t most = v2->free_blocks / HOLES_SHARE;
    uint64_t holes = 0;
    if (end <= first + most || end > first + COUNTED_MAX)
        return end <= first + most;
    for (uint64_t at = first - first % WORD_BITS; at + WORD_BITS <= end && holes <= most && !v2->store->failed;) {
        if (at % BITS_PER_PAGE == 0 && at + BITS_PER_PAGE <= end) {
            holes += BITS_PER_PAGE - v2->bitmap->summary[at / BITS_PER_PAGE].used;
            at += BITS_PER_PAGE;
        } else {
            uint64_t word;
            memcpy(&word, byte_of(v2, at), sizeof word);
            holes += (uint64_t)__builtin_popcountll(~word);
            at += WORD_BITS;
        }
    }
    return holes <= most;
}

/* The start of the highest free blocks, of which it counts at most `wanted`. */
static uint64_t highest_free_extent(struct format2 *v2, uint64_t wanted)
{
    uint64_t first = highest_free_block(v2);
    for (; wanted > 1 && !used_around(v2, first - 1) && !v2->store->failed; wanted--)
        first--;
    return first;
}

/* 0: there is none that rule 3 allows. */
static uint64_t choose_run(struct format2 *v2, enum placing placing)
{
    if (placing == PLACE_BODY)
        return next_free_run(v2);
    if (placing == PLACE_LOW_RUN) {
        const uint64_t run = next_free_run(v2);
        return run && has_few_holes(v2, lowest_free_block(v2), run) ? run : 0;
    }
    if (placing != PLACE_HIGH_RUN)
        return 0;
    const uint64_t run = last_free_run(v2);
    const bool is_far = run > v2->cursors[LOWEST_RUN] + v2->free_blocks / HOLES_SHARE; /* from the first copies */
    return is_far && has_few_holes(v2, run + TRANSFER_BLOCKS, highest_free_block(v2) + 1) ? run : 0;
}

static bool half_run_is_free(struct format2 *v2, uint64_t first)
{
    ASSERT(first % HALF_RUN == 0);
    return !is_avoided(v2, first) && !*byte_of(v2, first);
}

/* 0: there is none that rule 3 allows. */
static uint64_t low_half_run(struct format2 *v2)
{
    const uint64_t low = lowest_free_block(v2), end = smaller(low + SEARCHED_MAX, v2->blocks);
    uint64_t *at = &v2->cursors[LOWEST_HALF];
    for (*at = larger(*at, low - low % HALF_RUN); *at + HALF_RUN <= end && !v2->store->failed; *at += HALF_RUN) {
        if (half_run_is_free(v2, *at))
            return has_few_holes(v2, low, *at) ? *at : 0;
    }
    return 0;
}

static uint64_t high_half_run(struct format2 *v2)
{
    const uint64_t high = highest_free_block(v2) + 1, first = high - smaller(high, SEARCHED_MAX);
    uint64_t *end = &v2->cursors[HIGHEST_HALF_END];
    for (*end = smaller(*end, high) / HALF_RUN * HALF_RUN; *end > first && !v2->store->failed; *end -= HALF_RUN) {
        if (half_run_is_free(v2, *end - HALF_RUN))
            return has_few_holes(v2, *end, high) ? *end - HALF_RUN : 0;
    }
    return 0;
}

/* Where an extent begins. */
static uint64_t choose_block(struct format2 *v2, uint64_t wanted, enum placing placing)
{
    uint64_t run = 0;
    if (wanted > HALF_RUN)
        run = choose_run(v2, placing);
    if (!run && wanted > HALF_RUN / 2 && placing == PLACE_LOW_RUN)
        run = low_half_run(v2);
    if (!run && wanted > HALF_RUN / 2 && placing == PLACE_HIGH_RUN)
        run = high_half_run(v2);
    if (run)
        return run;
    if (placing == PLACE_HIGH || placing == PLACE_HIGH_RUN)
        return highest_free_extent(v2, wanted);
    return lowest_free_block(v2);
}

static struct extent allocate_extent(struct format2 *v2, uint64_t wanted, enum placing placing)
{
    ASSERT(blocks_available(v2));
    struct extent extent = {choose_block(v2, wanted, placing), 0};
    for (uint64_t at = extent.first;
         extent.count < wanted && at < v2->blocks && !block_is_used(v2, at) && !is_avoided(v2, at);
         at++, extent.count++)
        set_in_use(v2, at, true);
    ASSERT(extent.count || v2->store->failed);
    return extent;
}

/* Blocks that cannot be written stay in use, and belong to nothing. */
size_t blocks_write_new(struct store *s, struct slice bytes, enum placing placing, struct extent *extents)
{
    size_t count = 0;
    ASSERT(blocks_for(bytes.bytes) <= EXTENTS_MAX);
    for (uint32_t failures = 0; bytes.bytes && !s->failed;) {
        if (!blocks_available(s->v2) || failures == WRITE_ATTEMPTS) {
            s->failed = true;
            break;
        }
        struct extent extent = allocate_extent(s->v2, smaller(blocks_for(bytes.bytes), TRANSFER_BLOCKS), placing);
        struct slice part = {bytes.at, smaller(bytes.bytes, (uint64_t)extent.count * BLOCK_BYTES)};
        if (medium_write(s, extent.first, part) == E_OK) {
            extents[count++] = extent;
            bytes = slice_from(bytes, part.bytes);
        } else {
            failures++;
        }
    }
    return s->failed ? 0 : count;
}

err_t blocks_read_extent(struct store *s, struct extent extent, void *to)
{
    struct run run = {extent.first, extent.count};
    err_t err = medium_read(s, run.first, to, run.count);
    if (err == E_CORRUPT && !is_unreadable(s->v2, run) && s->v2->unreadable.bytes < UNREADABLE_MAX * sizeof run)
        array_add(&s->v2->unreadable, SLICE_OF(run));
    return err;
}

/* Blocks that cannot be read are filled with a pattern. Zeros are common in files, and would pass for a good read. */
err_t blocks_read_run(struct store *s, struct run run, uint8_t *to)
{
    err_t err = E_OK;
    if (run.count > 1 && medium_read(s, run.first, to, run.count) == E_OK)
        return E_OK;
    for (uint64_t i = 0; i < run.count; i++) {
        if (blocks_read_extent(s, (struct extent){run.first + i, 1}, to + i * BLOCK_BYTES) != E_OK) {
            memset(to + i * BLOCK_BYTES, UNREADABLE_FILL, BLOCK_BYTES);
            err = E_CORRUPT;
        }
    }
    return err;
}

/* A block that does not read back is replaced; it stays in use and belongs to nothing. */
static void write_verified(struct store *s, struct slice bytes, enum placing placing, uint64_t *blocks,
                           uint32_t attempts)
{
    struct extent extents[EXTENTS_MAX];
    s->failed |= !attempts;
    size_t count = blocks_write_new(s, bytes, placing, extents);
    for (size_t i = 0; i < count; i++) {
        struct run run = {extents[i].first, extents[i].count};
        struct buffer *read = buffer_new(run.count * BLOCK_BYTES);
        blocks_read_run(s, run, read->data);
        for (uint64_t at = 0; at < run.count; at++, blocks++) {
            struct slice part = {bytes.at, smaller(bytes.bytes, BLOCK_BYTES)};
            *blocks = run.first + at;
            if (memcmp(read->data + at * BLOCK_BYTES, part.at, part.bytes) != 0)
                write_verified(s, part, placing, blocks, attempts - 1);
            bytes = slice_from(bytes, part.bytes);
        }
        buffer_drop(read);
    }
}

void blocks_write_verified(struct store *s, struct slice bytes, enum placing placing, uint64_t *blocks)
{
    write_verified(s, bytes, placing, blocks, MOVE_ATTEMPTS);
}
