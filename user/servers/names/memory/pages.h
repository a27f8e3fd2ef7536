/* A pool of 4 KiB pages that files and pipes in memory are made of. Memory is committed in chunks before it is used: a
 * full pool or a full machine is a clean E_FULL, never a fault. Pure. */
#pragma once

#include <abi/types.h>

#define PAGE_REF_NONE  0u /* page number 0 is never given out */
#define CHUNK_PAGES    64u
#define CHUNK_BYTES    (CHUNK_PAGES * PAGE_BYTES)
#define POOL_BYTES_MAX (8ull << 40)

struct pages {
    uint8_t *base;
    uint32_t limit; /* pages at base, page 0 included */
    uint32_t used;
    /* Optional, set after pages_init: back a chunk with memory, and return that memory. */
    bool (*commit)(void *chunk);
    void (*release)(void *chunk);
    uint32_t kept_chunks; /* the first chunks: always committed, and only pages_take uses them */
    uint32_t spare;       /* an empty chunk that is still committed */
    uint32_t search_from; /* chunks below it are full or kept */
    uint32_t gaps;        /* the partly used chunk that serves since a commit has failed */
    uint64_t *taken;      /* a word for each chunk */
};

#define POOL_STORAGE_BYTES(bytes) (((bytes) / CHUNK_BYTES + 1) * sizeof(uint64_t))

/* `storage` is POOL_STORAGE_BYTES(bytes) zeroed bytes. */
void pages_init(struct pages *pool, void *base, uint64_t bytes, void *storage);
/* A zeroed page, or PAGE_REF_NONE when the pool is used up. */
uint32_t pages_take(struct pages *pool);
/* The same, but so that `reserve` pages stay for others. */
uint32_t pages_take_leaving(struct pages *pool, uint32_t reserve);
/* As that, but the page keeps its old contents. The caller overwrites all of it at once. */
uint32_t pages_take_dirty(struct pages *pool, uint32_t reserve);
void pages_give(struct pages *pool, uint32_t page);

static inline void *pages_at(const struct pages *pool, uint32_t page)
{
    return pool->base + (uint64_t)page * PAGE_BYTES;
}
static inline uint32_t pages_left(const struct pages *pool)
{
    return pool->limit - 1 - pool->used;
}
