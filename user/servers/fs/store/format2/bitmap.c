/* Moves the bitmap between memory and the disk. */
#include "store/format2/bitmap.h"
#include "store/drives.h"

#define RESIDENT_SHARE 64u /* of the server's memory, for pages */
#define RESIDENT_MIN   4u
#define TABLES_SHARE   4u /* at most, for what grows with the disk */

static bool has_summary(const struct format2 *v2)
{
    return v2->super.common.version == FORMAT_WITH_SUMMARY;
}

/* Release 0.4 keeps a whole bitmap in memory, and must be able to mount format 2. */
uint64_t bitmap_capacity(uint32_t version)
{
    const uint64_t bytes = host_memory_bytes() / TABLES_SHARE;
    if (version != FORMAT_WITH_SUMMARY)
        return bytes * 8;
    return bytes / (sizeof(struct page_summary) + sizeof(struct bitmap_page)) * BITS_PER_PAGE;
}

uint64_t bitmap_blocks(const struct format2 *v2)
{
    return COPIES * (v2->bitmap->page_count + (has_summary(v2) ? v2->bitmap->section_count : 0));
}

void bitmap_open(struct format2 *v2)
{
    struct bitmap *b = v2->bitmap = allocate(sizeof *b);
    b->page_count = (v2->blocks + BITS_PER_PAGE - 1) / BITS_PER_PAGE;
    b->section_count = blocks_for(b->page_count * sizeof *b->summary);
    b->summary = allocate(b->section_count * BLOCK_BYTES);
    b->pages = allocate(b->page_count * sizeof *b->pages);
    b->sections = allocate(b->section_count * sizeof *b->sections);
    b->resident_max = larger(drive_memory_bytes(v2->store->drive) / RESIDENT_SHARE / BLOCK_BYTES, RESIDENT_MIN);
}

void bitmap_clear(struct bitmap *b)
{
    for (uint64_t page = 0; page < b->page_count; page++) {
        release(b->pages[page].bits);
        b->pages[page] = (struct bitmap_page){0};
    }
    array_free(&b->resident);
    memset(b->summary, 0, b->section_count * BLOCK_BYTES);
    memset(b->sections, 0, b->section_count * sizeof *b->sections);
}

void bitmap_close(struct format2 *v2)
{
    bitmap_clear(v2->bitmap);
    release(v2->bitmap->summary);
    release(v2->bitmap->pages);
    release(v2->bitmap->sections);
    release(v2->bitmap);
}

static uint64_t checksum_of(const void *block, uint64_t index)
{
    return checksum((struct slice){block, BLOCK_BYTES}, index) | 1;
}

/* ---- pages ---- */

static uint64_t slots_first(const struct format2 *v2, uint32_t slot)
{
    return v2->super.bitmap_first + slot * v2->bitmap->page_count;
}

static bool is_uniform(const struct page_summary *page)
{
    return page->used % BITS_PER_PAGE == 0;
}

static uint64_t page_checksum(struct format2 *v2, uint64_t page)
{
    struct page_summary *summary = &v2->bitmap->summary[page];
    if (!summary->checksum)
        summary->checksum = checksum_of(bitmap_bits(v2, page), page);
    return summary->checksum;
}

static bool read_slot(struct format2 *v2, uint64_t page, uint32_t slot, uint8_t *to)
{
    uint64_t *on_disk = &v2->bitmap->pages[page].on_disk[slot];
    const uint64_t wanted = v2->bitmap->summary[page].checksum;
    if (*on_disk == wanted)
        *on_disk = medium_read(v2->store, slots_first(v2, slot) + page, to, 1) ? 0 : checksum_of(to, page);
    return *on_disk == wanted;
}

static void write_slot(struct format2 *v2, uint64_t page, uint32_t slot)
{
    uint64_t *on_disk = &v2->bitmap->pages[page].on_disk[slot];
    const uint64_t sum = page_checksum(v2, page);
    if (*on_disk == sum)
        return;
    const struct slice bits = {bitmap_bits(v2, page), BLOCK_BYTES};
    *on_disk = medium_write(v2->store, slots_first(v2, slot) + page, bits) ? 0 : sum;
}

static bool is_in_slot(struct format2 *v2, uint64_t page, uint32_t slot)
{
    return page_checksum(v2, page) == v2->bitmap->pages[page].on_disk[slot];
}

/* False if neither slot reads back. */
static bool store_page(struct format2 *v2, uint64_t page)
{
    const uint32_t named = v2->bitmap->summary[page].slot, first = is_in_slot(v2, page, named) ? named : !named;
    uint8_t *read = host_resize(NULL, BLOCK_BYTES);
    bool is_stored = false;
    for (uint32_t i = 0; i < COPIES && !is_stored; i++) {
        write_slot(v2, page, first ^ i);
        is_stored = read_slot(v2, page, first ^ i, read);
    }
    release(read);
    return is_stored;
}

/* A page that cannot be stored stays in memory, outside the list. */
static uint8_t *make_resident(struct format2 *v2, uint64_t page)
{
    struct bitmap *b = v2->bitmap;
    const size_t count = b->resident.bytes / sizeof page;
    if (!count || count < b->resident_max || !v2->super.bitmap_first) {
        array_add(&b->resident, SLICE_OF(page));
    } else {
        uint64_t *oldest = (uint64_t *)b->resident.at + b->hand++ % count;
        if (is_uniform(&b->summary[*oldest]) || store_page(v2, *oldest)) {
            release(b->pages[*oldest].bits);
            b->pages[*oldest].bits = NULL;
        }
        *oldest = page;
    }
    return b->pages[page].bits = host_resize(NULL, BLOCK_BYTES);
}

uint8_t *bitmap_bits(struct format2 *v2, uint64_t page)
{
    const struct bitmap *b = v2->bitmap;
    ASSERT(page < b->page_count);
    if (b->pages[page].bits)
        return b->pages[page].bits;
    uint8_t *bits = make_resident(v2, page);
    if (is_uniform(&b->summary[page]))
        return memset(bits, b->summary[page].used ? 0xff : 0, BLOCK_BYTES);
    if (read_slot(v2, page, 0, bits) || read_slot(v2, page, 1, bits))
        return bits;
    v2->store->has_bad_bitmap |= !v2->store->failed;
    v2->store->failed = true;
    return memset(bits, 0xff, BLOCK_BYTES);
}

/* ---- loading ---- */

typedef void block_reader(struct format2 *v2, uint32_t copy, uint64_t index, const uint8_t *block);

static uint32_t current_copy(const struct format2 *v2)
{
    return v2->super.checkpoint % COPIES;
}

/* Two sets of `count` blocks begin at `first`. What cannot be read is left out. */
static void read_both_copies(struct format2 *v2, uint64_t first, uint64_t count, block_reader *take)
{
    uint8_t *blocks = host_resize(NULL, CHUNK_BYTES);
    for (uint32_t copy = 0; copy < COPIES; copy++) {
        for (uint64_t at = 0; at < count; at += TRANSFER_BLOCKS) {
            const uint64_t part = smaller(count - at, TRANSFER_BLOCKS);
            const err_t err = medium_read(v2->store, first + copy * count + at, blocks, part);
            for (uint64_t i = 0; !err && i < part; i++)
                take(v2, copy, at + i, blocks + i * BLOCK_BYTES);
        }
    }
    release(blocks);
}

static void take_page(struct format2 *v2, uint32_t slot, uint64_t page, const uint8_t *bits)
{
    struct bitmap *b = v2->bitmap;
    const struct slice words = {bits, BLOCK_BYTES};
    b->pages[page].on_disk[slot] = checksum_of(bits, page);
    if (slot != current_copy(v2))
        return;
    b->summary[page] = (struct page_summary){.checksum = b->pages[page].on_disk[slot], .slot = (uint8_t)slot};
    EACH (const uint64_t, word, words) {
        b->summary[page].used += (uint32_t)__builtin_popcountll(*word);
    }
    if (!is_uniform(&b->summary[page]) && b->resident.bytes / sizeof page < b->resident_max)
        memcpy(make_resident(v2, page), bits, BLOCK_BYTES);
}

static void take_section(struct format2 *v2, uint32_t copy, uint64_t index, const uint8_t *block)
{
    struct section *section = &v2->bitmap->sections[index];
    section->on_disk[copy] = checksum_of(block, index);
    if (copy != current_copy(v2))
        return;
    section->checksum = section->on_disk[copy];
    memcpy(v2->bitmap->summary + index * PAGES_PER_SECTION, block, BLOCK_BYTES);
}

static uint64_t whole_checksum(const struct format2 *v2)
{
    const struct bitmap *b = v2->bitmap;
    uint64_t sum = 0;
    for (uint64_t i = 0; i < (has_summary(v2) ? b->section_count : b->page_count); i++)
        sum += has_summary(v2) ? b->sections[i].checksum : b->summary[i].checksum;
    return sum;
}

bool bitmap_load(struct store *s)
{
    struct format2 *v2 = s->v2;
    struct bitmap *b = v2->bitmap;
    if (has_summary(v2))
        read_both_copies(v2, slots_first(v2, COPIES), b->section_count, take_section);
    else
        read_both_copies(v2, slots_first(v2, 0), b->page_count, take_page);
    if (s->has_bad_bitmap || whole_checksum(v2) != v2->super.bitmap_checksum) {
        s->has_bad_bitmap = false;
        return false;
    }
    v2->free_blocks = v2->blocks;
    v2->cursors[HIGHEST_END] = v2->cursors[HIGHEST_RUN_END] = v2->cursors[HIGHEST_HALF_END] = v2->blocks;
    for (uint64_t page = 0; page < b->page_count; page++) {
        const struct page_summary *summary = &b->summary[page];
        v2->free_blocks -= summary->used;
        if (!is_uniform(summary))
            b->pages[page].on_disk[summary->slot % COPIES] = summary->checksum;
    }
    return true;
}

/* ---- saving. If a write fails, the bitmap is rebuilt later. ---- */

static void save_page(struct format2 *v2, uint64_t page)
{
    struct page_summary *summary = &v2->bitmap->summary[page];
    if (is_uniform(summary) || is_in_slot(v2, page, summary->slot))
        return;
    if (v2->bitmap->pages[page].bits)
        store_page(v2, page);
    summary->slot = is_in_slot(v2, page, 1);
}

static void save_section(struct format2 *v2, uint64_t index)
{
    const struct bitmap *b = v2->bitmap;
    struct section *section = &b->sections[index];
    const uint64_t first = index * PAGES_PER_SECTION, copy = current_copy(v2);
    if (!section->checksum) {
        for (uint64_t page = first; page < smaller(first + PAGES_PER_SECTION, b->page_count); page++)
            save_page(v2, page);
        section->checksum = checksum_of(b->summary + first, index);
    }
    if (section->on_disk[copy] == section->checksum)
        return;
    const uint64_t block = slots_first(v2, COPIES) + copy * b->section_count + index;
    const err_t err = medium_write(v2->store, block, (struct slice){b->summary + first, BLOCK_BYTES});
    section->on_disk[copy] = err ? 0 : section->checksum;
}

void bitmap_save(struct store *s)
{
    struct format2 *v2 = s->v2;
    if (has_summary(v2)) {
        for (uint64_t i = 0; i < v2->bitmap->section_count; i++)
            save_section(v2, i);
    } else {
        for (uint64_t page = 0; page < v2->bitmap->page_count; page++) {
            write_slot(v2, page, current_copy(v2));
            v2->bitmap->summary[page].slot = (uint8_t)current_copy(v2);
        }
    }
    v2->super.bitmap_checksum = whole_checksum(v2);
}
