#include "pages.h"

#include <base/assert.h>
#include <string.h>

#define NO_CHUNK UINT32_MAX

static uint32_t chunk_count(const struct pages *pool)
{
    return (pool->limit + CHUNK_PAGES - 1) / CHUNK_PAGES;
}

void pages_init(struct pages *pool, void *base, uint64_t bytes, void *storage)
{
    ASSERT(bytes >= 2 * PAGE_BYTES && bytes <= POOL_BYTES_MAX);
    *pool = (struct pages){
        .base = base, .limit = (uint32_t)(bytes / PAGE_BYTES), .spare = NO_CHUNK, .gaps = NO_CHUNK, .taken = storage};
    pool->taken[0] = 1; /* PAGE_REF_NONE */
}

static bool make_usable(struct pages *pool, uint32_t chunk)
{
    if (!pool->commit || chunk < pool->kept_chunks || pool->taken[chunk])
        return true;
    if (chunk != pool->spare)
        return pool->commit(pages_at(pool, chunk * CHUNK_PAGES));
    pool->spare = NO_CHUNK;
    return true;
}

/* The lowest free page of chunks first..end-1. Taking low pages first lets high chunks drain. */
static uint32_t take_between(struct pages *pool, uint32_t first, uint32_t end)
{
    uint32_t chunk = first;
    while (chunk < end && pool->taken[chunk] == UINT64_MAX)
        chunk++;
    if (chunk == end)
        return PAGE_REF_NONE;
    uint32_t page = chunk * CHUNK_PAGES + (uint32_t)__builtin_ctzll(~pool->taken[chunk]);
    if (page >= pool->limit || !make_usable(pool, chunk))
        return PAGE_REF_NONE;
    pool->taken[chunk] |= 1ull << page % CHUNK_PAGES;
    pool->used++;
    return page;
}

static bool has_gaps(const struct pages *pool, uint32_t chunk)
{
    return chunk >= pool->kept_chunks && pool->taken[chunk] && pool->taken[chunk] != UINT64_MAX;
}

/* The lowest free page could not be committed, but chunks above it may have free ones. */
static uint32_t take_from_gaps(struct pages *pool)
{
    const uint32_t count = chunk_count(pool), first = pool->gaps == NO_CHUNK ? 0 : pool->gaps;
    for (uint32_t i = 0; i < count; i++) {
        pool->gaps = (first + i) % count;
        if (has_gaps(pool, pool->gaps))
            return take_between(pool, pool->gaps, pool->gaps + 1);
    }
    pool->gaps = NO_CHUNK;
    return PAGE_REF_NONE;
}

static uint32_t clear(const struct pages *pool, uint32_t page)
{
    if (page != PAGE_REF_NONE)
        memset(pages_at(pool, page), 0, PAGE_BYTES);
    return page;
}

uint32_t pages_take(struct pages *pool)
{
    uint32_t page = take_between(pool, 0, pool->kept_chunks);
    return page != PAGE_REF_NONE ? clear(pool, page) : pages_take_leaving(pool, 0);
}

uint32_t pages_take_leaving(struct pages *pool, uint32_t reserve)
{
    return clear(pool, pages_take_dirty(pool, reserve));
}

uint32_t pages_take_dirty(struct pages *pool, uint32_t reserve)
{
    if (pages_left(pool) <= reserve)
        return PAGE_REF_NONE;
    if (pool->gaps != NO_CHUNK && has_gaps(pool, pool->gaps))
        return take_from_gaps(pool);
    uint32_t first = pool->search_from > pool->kept_chunks ? pool->search_from : pool->kept_chunks;
    uint32_t page = take_between(pool, first, chunk_count(pool));
    if (page == PAGE_REF_NONE)
        return pool->commit ? take_from_gaps(pool) : PAGE_REF_NONE;
    pool->search_from = page / CHUNK_PAGES;
    pool->gaps = NO_CHUNK;
    return page;
}

/* The lowest empty chunk stays committed, so that one page coming and going costs no system calls. */
static void chunk_emptied(struct pages *pool, uint32_t chunk)
{
    uint32_t surplus = chunk > pool->spare ? chunk : pool->spare;
    pool->spare = chunk < pool->spare ? chunk : pool->spare;
    if (surplus != NO_CHUNK)
        pool->release(pages_at(pool, surplus * CHUNK_PAGES));
}

void pages_give(struct pages *pool, uint32_t page)
{
    uint32_t chunk = page / CHUNK_PAGES;
    uint64_t bit = 1ull << page % CHUNK_PAGES;
    ASSERT(page != PAGE_REF_NONE && page < pool->limit && (pool->taken[chunk] & bit));
    pool->taken[chunk] &= ~bit;
    pool->used--;
    if (chunk < pool->kept_chunks)
        return;
    if (chunk < pool->search_from)
        pool->search_from = chunk;
    if (pool->release && !pool->taken[chunk])
        chunk_emptied(pool, chunk);
}
