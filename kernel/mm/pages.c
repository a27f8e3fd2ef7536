/* Physical pages: a set of the free ones, and one of the aligned 2 MiB blocks that are wholly free. Sets rather than
 * linked free pages, so that contiguous runs for devices and the heap come from the same pool, and a page's contents
 * are nobody's bookkeeping. The lowest page of the nearest NUMA node goes first: the early boot needs that, and it
 * leaves the high blocks whole. A large run comes from above 4 GiB if it can, because some devices reach only what lies
 * below. */
#include <base/mem.h>
#include <base/numa.h>
#include <kernel/arch.h>
#include <kernel/bitset.h>
#include <kernel/debug.h>
#include <kernel/init.h>
#include <kernel/mm.h>
#include <kernel/mm_init.h>
#include <kernel/topology.h>

#define BLOCK_WORDS (HUGE_PAGES / 64)
#define GAPS_MAX    64u /* that the search for a run tries before it breaks a whole block */
#define LOW_PAGES   ((1ull << 32) / PAGE_BYTES)
#define LARGE_RUN   (4 * HUGE_PAGES)

static struct bitset free_pages, free_blocks;
static uint64_t page_limit; /* first page number beyond the sets; at the end of a block */
static uint64_t free_count, total_count;

/* Zones divide the pages, at the ends of blocks, into stretches of one NUMA node. */
static struct zone {
    uint64_t first, end, free_count;
    uint32_t node;
} zones[NUMA_RANGES_MAX];
static uint32_t zone_count = 1;
uint32_t pages_preferred_nodes;

static struct zone *zone_of(uint64_t page)
{
    struct zone *z = zones;
    while (page >= z->end)
        z++;
    return z;
}

static void count_free(uint64_t page, int64_t change)
{
    zone_of(page)->free_count += (uint64_t)change;
    free_count += (uint64_t)change;
}

uint32_t page_numa_node(uint64_t phys)
{
    return phys / PAGE_BYTES < page_limit ? zone_of(phys / PAGE_BYTES)->node : NUMA_NODES_MAX;
}

/* Every preferred node counts as nearer than all others. */
static uint32_t distance_to(const struct zone *z)
{
    const uint32_t penalty = pages_preferred_nodes >> z->node & 1 ? 0 : UINT8_MAX + 1;
    return penalty + topology.distances[topology.numa_node_of[cpu_this()->index]][z->node];
}

/* The first free page or block for this CPU, or BITSET_NONE. Near small pages go before a distant block. */
static uint64_t first_free(const struct bitset *set, uint64_t pages_each)
{
    if (zone_count == 1)
        return bitset_first(set);
    const struct zone *best = zones;
    for (const struct zone *z = zones + 1; z < zones + zone_count; z++)
        if (z->free_count && (!best->free_count || distance_to(z) < distance_to(best)))
            best = z;
    const uint64_t found = bitset_next(set, best->first / pages_each);
    return found < best->end / pages_each ? found : BITSET_NONE;
}

static uint64_t blocks_for(uint64_t pages)
{
    return (pages + HUGE_PAGES - 1) / HUGE_PAGES;
}

uint64_t pages_bitmap_bytes(uint64_t pages)
{
    return bitset_bytes(blocks_for(pages) * HUGE_PAGES) + bitset_bytes(blocks_for(pages));
}

void pages_init(void *bitmap, uint64_t pages)
{
    zones[0].end = page_limit = blocks_for(pages) * HUGE_PAGES;
    memset(bitmap, 0, pages_bitmap_bytes(pages));
    bitset_init(&free_pages, bitmap, page_limit);
    bitset_init(&free_blocks, (char *)bitmap + bitset_bytes(page_limit), blocks_for(pages));
}

static void store_word(uint64_t word, uint64_t bits)
{
    const uint64_t *block = &free_pages.words[0][word - word % BLOCK_WORDS];
    const bool was_whole = block[word % BLOCK_WORDS] == UINT64_MAX;
    bitset_store(&free_pages, word, bits);
    if (!was_whole && bits != UINT64_MAX)
        return;
    uint64_t common = UINT64_MAX;
    for (uint32_t i = 0; i < BLOCK_WORDS; i++)
        common &= block[i];
    bitset_put(&free_blocks, word / BLOCK_WORDS, common == UINT64_MAX);
}

/* Makes pages free or used. Returns how many of them were not so before. */
static uint64_t mark(uint64_t first, uint64_t end, bool is_free)
{
    uint64_t changed = 0;
    for (end = end < page_limit ? end : page_limit; first < end; first = (first | 63) + 1) {
        const uint64_t mask = (end - first < 64 ? (1ull << (end - first)) - 1 : UINT64_MAX) << first % 64;
        const uint64_t bits = free_pages.words[0][first / 64], flipped = (is_free ? ~bits : bits) & mask;
        const int count = __builtin_popcountll(flipped);
        changed += (uint64_t)count;
        count_free(first, is_free ? count : -count);
        store_word(first / 64, bits ^ flipped);
    }
    return changed;
}

void pages_add(uint64_t phys, uint64_t bytes)
{
    total_count += mark((phys + PAGE_BYTES - 1) / PAGE_BYTES, (phys + bytes) / PAGE_BYTES, true);
}

void pages_reserve(uint64_t phys, uint64_t bytes)
{
    mark(phys / PAGE_BYTES, (phys + bytes + PAGE_BYTES - 1) / PAGE_BYTES, false);
}

/* What the boot has taken so far counts as part of the first zone. */
void pages_divide(const struct numa_ranges *ranges)
{
    zones[0].node = ranges->at[0].node;
    for (const struct numa_range *r = ranges->at + 1; r < ranges->at + ranges->count; r++) {
        const uint64_t first = r->base / HUGE_BYTES * HUGE_PAGES;
        if (first >= page_limit || r->node == zones[zone_count - 1].node)
            continue;
        zones[zone_count - 1].end = first;
        zones[zone_count++] = (struct zone){.first = first, .end = page_limit, .node = r->node};
    }
    for (struct zone *z = zones + 1; z < zones + zone_count; z++) {
        for (uint64_t word = z->first / 64; word < z->end / 64; word++)
            z->free_count += (uint64_t)__builtin_popcountll(free_pages.words[0][word]);
        zones[0].free_count -= z->free_count;
    }
    pages_free_by_node(topology.total_pages);
    topology.total_pages[zones[0].node] += total_count - free_count;
}

void pages_free_by_node(uint64_t *counts_out)
{
    memset(counts_out, 0, NUMA_NODES_MAX * sizeof *counts_out);
    for (const struct zone *z = zones; z < zones + zone_count; z++)
        counts_out[z->node] += z->free_count;
}

uint64_t page_alloc(void)
{
    uint64_t phys = page_alloc_dirty();
    if (phys != PAGE_NONE)
        memset(phys_to_virt(phys), 0, PAGE_BYTES);
    return phys;
}

uint64_t page_alloc_dirty(void)
{
    if (!free_count && !caches_shrink())
        percpu_pages_give_back();
    const uint64_t page = first_free(&free_pages, 1);
    if (page == BITSET_NONE)
        return PAGE_NONE;
    store_word(page / 64, free_pages.words[0][page / 64] & ~(1ull << page % 64));
    count_free(page, -1);
    return page * PAGE_BYTES;
}

uint32_t page_alloc_batch(struct free_batch *out)
{
    const uint64_t page = first_free(&free_pages, 1);
    if (page == BITSET_NONE)
        return 0;
    *out = (struct free_batch){page / 64, free_pages.words[0][page / 64]};
    return (uint32_t)mark(page, (page | 63) + 1, false);
}

void page_free_batch(const struct free_batch *batch)
{
    assert(!(free_pages.words[0][batch->word] & batch->bits));
    store_word(batch->word, free_pages.words[0][batch->word] | batch->bits);
    count_free(batch->word * 64, __builtin_popcountll(batch->bits));
}

uint64_t page_alloc_huge(void)
{
    for (uint32_t leaves = 0; leaves < 2 && bitset_first(&free_blocks) == BITSET_NONE; leaves++)
        caches_shrink(); /* two that were filled in order cover a block */
    const uint64_t block = first_free(&free_blocks, HUGE_PAGES);
    if (block == BITSET_NONE)
        return PAGE_NONE;
    mark(block * HUGE_PAGES, (block + 1) * HUGE_PAGES, false);
    return block * HUGE_BYTES;
}

/* The first used page from `page` on. It need not look beyond `end`. */
static uint64_t end_of_gap(uint64_t page, uint64_t end)
{
    for (; page < end; page = (page | 63) + 1) {
        const uint64_t used = ~free_pages.words[0][page / 64] >> page % 64;
        if (used)
            return page + (uint64_t)__builtin_ctzll(used);
    }
    return page;
}

/* First fit. Only when no block is whole does it try every gap. */
static uint64_t find_run_from(uint64_t start, uint64_t pages, uint64_t limit)
{
    const uint64_t block = bitset_next(&free_blocks, start / HUGE_PAGES);
    uint64_t first = bitset_next(&free_pages, start);
    for (uint32_t gaps = 1; first != BITSET_NONE && first + pages <= limit; gaps++) {
        uint64_t end = end_of_gap(first, first + pages);
        if (end >= first + pages)
            return first;
        if (gaps == GAPS_MAX && block != BITSET_NONE && block * HUGE_PAGES > end && block * HUGE_PAGES + pages <= limit)
            end = block * HUGE_PAGES;
        first = bitset_next(&free_pages, end);
    }
    return BITSET_NONE;
}

static uint64_t find_run(uint64_t pages, uint64_t limit)
{
    const uint64_t high =
        pages >= LARGE_RUN && limit > LOW_PAGES ? find_run_from(LOW_PAGES, pages, limit) : BITSET_NONE;
    return high != BITSET_NONE ? high : find_run_from(0, pages, limit);
}

uint64_t page_alloc_contiguous(uint64_t pages, uint64_t below)
{
    assert(pages > 0);
    if (pages == 1 && !below)
        return page_alloc();
    const uint64_t limit = below && below / PAGE_BYTES < page_limit ? below / PAGE_BYTES : page_limit;
    uint64_t first;
    do
        first = pages <= free_count ? find_run(pages, limit) : BITSET_NONE;
    while (first == BITSET_NONE && pages <= pages_free() && (percpu_pages_give_back() || caches_shrink()));
    if (first == BITSET_NONE)
        return PAGE_NONE;
    mark(first, first + pages, false);
    memset(phys_to_virt(first * PAGE_BYTES), 0, pages * PAGE_BYTES);
    return first * PAGE_BYTES;
}

void *boot_alloc(uint64_t bytes)
{
    const uint64_t phys = page_alloc_contiguous((bytes + PAGE_BYTES - 1) / PAGE_BYTES, 0);
    if (phys == PAGE_NONE)
        panic("no memory for a kernel table of %lu bytes", bytes);
    return phys_to_virt(phys);
}

void page_free_contiguous(uint64_t phys, uint64_t pages)
{
    const uint64_t freed = mark(phys / PAGE_BYTES, phys / PAGE_BYTES + pages, true);
    assert(phys % PAGE_BYTES == 0 && freed == pages);
}

void page_free(uint64_t phys)
{
    const uint64_t page = phys / PAGE_BYTES;
    assert(phys % PAGE_BYTES == 0 && page < page_limit && !bitset_has(&free_pages, page));
    store_word(page / 64, free_pages.words[0][page / 64] | 1ull << page % 64);
    count_free(page, 1);
}

uint64_t pages_free(void)
{
    return free_count + percpu_pages + cached_pages;
}
uint64_t pages_total(void)
{
    return total_count;
}

uint64_t mm_root_budget_bytes(void)
{
    uint64_t aside = total_count / 32;
    return (free_count > aside ? free_count - aside : 0) * PAGE_BYTES;
}

/* ---- pages with several owners ---- */

#define OWNERS_MAX 0x8000u

static uint16_t *other_owners; /* per page */
uint64_t page_of_zeros;

static void sharing_init(void)
{
    other_owners = boot_alloc(page_limit * sizeof *other_owners);
    page_of_zeros = page_alloc();
    assert(page_of_zeros != PAGE_NONE);
}
INIT_HOOK(INIT_MEMORY, sharing_init);

bool page_share(uint64_t phys)
{
    if (other_owners[phys / PAGE_BYTES] >= OWNERS_MAX)
        return false;
    other_owners[phys / PAGE_BYTES]++;
    return true;
}

bool page_is_shared(uint64_t phys)
{
    return other_owners[phys / PAGE_BYTES];
}

uint64_t page_copy(uint64_t phys)
{
    uint64_t copy = page_alloc_dirty();
    if (copy != PAGE_NONE && copy != phys) /* if that has evicted the original, its contents are still there */
        memcpy(phys_to_virt(copy), phys_to_virt(phys), PAGE_BYTES);
    return copy;
}

uint64_t page_unshare(uint64_t phys)
{
    if (!page_is_shared(phys))
        return phys;
    uint64_t copy = page_copy(phys);
    if (copy != PAGE_NONE)
        page_release(phys);
    return copy;
}

void page_release(uint64_t phys)
{
    if (page_is_shared(phys))
        other_owners[phys / PAGE_BYTES]--;
    else
        page_free(phys);
}

/* A huge page has no count of its own, so that one owner can split it alone. These take four counts at a time. */
#define COUNT_WORDS  (HUGE_PAGES / 4)
#define EACH(number) ((number)*0x0001000100010001ull)

static uint64_t *counts_of(uint64_t phys)
{
    return (uint64_t *)&other_owners[phys / PAGE_BYTES];
}

static uint64_t count_bits(uint64_t phys)
{
    uint64_t bits = 0;
    for (uint32_t i = 0; i < COUNT_WORDS; i++)
        bits |= counts_of(phys)[i];
    return bits;
}

bool huge_is_shared(uint64_t phys)
{
    return count_bits(phys) != 0;
}

bool huge_share(uint64_t phys)
{
    uint64_t *counts = counts_of(phys);
    if (count_bits(phys) & EACH (OWNERS_MAX))
        return false;
    for (uint32_t i = 0; i < COUNT_WORDS; i++)
        counts[i] += EACH (1);
    return true;
}

uint32_t huge_release(uint64_t phys)
{
    if (!huge_is_shared(phys)) {
        page_free_contiguous(phys, HUGE_PAGES);
        return HUGE_PAGES;
    }
    const uint64_t free_before = free_count;
    for (uint64_t *counts = counts_of(phys), *end = counts + COUNT_WORDS; counts < end;
         counts++, phys += 4 * PAGE_BYTES) {
        if (!((*counts - EACH (1)) & EACH (OWNERS_MAX))) /* none of the four is 0 */
            *counts -= EACH (1);
        else
            for (uint32_t i = 0; i < 4; i++)
                page_release(phys + i * PAGE_BYTES);
    }
    return (uint32_t)(free_count - free_before);
}
