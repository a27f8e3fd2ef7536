/* Which blocks are in use. A page is one block of the bitmap. Only some pages are in memory.
 *
 *     | a slot for each page | a second slot for each page | summary | second summary |
 *
 * 1. The bitmap is only a cache of the trees. Nothing is read from it without a checksum, and after a mismatch it is
 *    rebuilt. If a store finds one while it is mounted, it fails, and the next mount rebuilds.
 * 2. In format 2 there is no summary. Checkpoints fill the two sets of slots alternately, and a mount reads all.
 * 3. In format 3 the summary has each page's slot, checksum and count. Checkpoints write the two summaries alternately,
 *    and a mount reads only those. A page that is empty or full needs no slot.
 * 4. A changed page goes to the slot that the last checkpoint does not name, so a power cut costs no rebuild.
 * 5. A page leaves memory only if it has been read from a slot. */
#pragma once

#include "store/format2/format2.h"

#define BITS_PER_PAGE (8ull * BLOCK_BYTES)

/* An entry of the summary. */
struct page_summary {
    uint64_t checksum; /* 0: changed since it was computed */
    uint32_t used;
    uint8_t slot;
    uint8_t lacks_run; /* known to have no aligned run of TRANSFER_BLOCKS */
    uint16_t reserved;
};

static inline bool page_lacks_run(const struct page_summary *page)
{
    return page->lacks_run || page->used + TRANSFER_BLOCKS > BITS_PER_PAGE;
}

#define PAGES_PER_SECTION (BLOCK_BYTES / sizeof(struct page_summary))

struct bitmap_page {
    uint8_t *bits;            /* 1: in use. NULL: not in memory */
    uint64_t on_disk[COPIES]; /* checksums; 0: not known */
};

/* One block of the summary. */
struct section {
    uint64_t checksum; /* 0: one of its pages has changed */
    uint64_t on_disk[COPIES];
};

struct bitmap {
    uint64_t page_count, section_count;
    struct page_summary *summary;
    struct bitmap_page *pages;
    struct section *sections;
    struct array resident; /* the numbers of the pages in memory */
    size_t resident_max, hand;
};

/* Blocks. The bits are valid until the next call. They are all set if the store fails. */
uint8_t *bitmap_bits(struct format2 *v2, uint64_t page);
void bitmap_clear(struct bitmap *b);
