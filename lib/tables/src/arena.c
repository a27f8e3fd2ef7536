#include "arena.h"

#include <string.h>

#include <base/assert.h>

#define SEARCH_CHUNKS 32u

struct block {
    void *referrer; /* NULL: given back */
    uint32_t bytes; /* with this head */
    uint32_t offset;
};
_Static_assert(sizeof(struct block) == 16 && sizeof(struct arena_chunk) % 16 == 0, "blocks are aligned to 16");

static struct block *head_of(void *block)
{
    return (struct block *)block - 1;
}

static struct block *block_at(struct arena_chunk *chunk, uint32_t offset)
{
    return (struct block *)(void *)((uint8_t *)chunk + offset);
}

static struct arena_chunk *chunk_of(struct block *b)
{
    return (struct arena_chunk *)(void *)((uint8_t *)b - b->offset);
}

static struct arena_chunk *pop(struct arena_chunk **list)
{
    struct arena_chunk *chunk = *list;
    if (chunk)
        *list = chunk->next;
    return chunk;
}

static void push(struct arena_chunk **list, struct arena_chunk *chunk)
{
    chunk->next = *list;
    *list = chunk;
}

static void make_free(struct arena *arena, struct arena_chunk *chunk)
{
    chunk->used = chunk->begin;
    chunk->live = 0;
    arena->in_use -= TABLES_CHUNK_BYTES;
    push(&arena->free, chunk);
}

/* The chunk that is filled from now on. */
static bool begin_chunk(struct arena *arena)
{
    struct arena_chunk *chunk = pop(&arena->free);
    if (!chunk) {
        chunk = arena->memory.chunk(arena->memory.context);
        if (!chunk)
            return false;
        *chunk = (struct arena_chunk){.begin = sizeof(*chunk), .used = sizeof(*chunk)};
        arena->taken += TABLES_CHUNK_BYTES;
    }
    arena->in_use += TABLES_CHUNK_BYTES;
    push(&arena->filled, chunk);
    return true;
}

void *arena_init(struct arena *arena, const struct tables_memory *memory, size_t keep)
{
    memset(arena, 0, sizeof(*arena));
    arena->memory = *memory;
    ASSERT(keep % 16 == 0 && keep < TABLES_CHUNK_BYTES - sizeof(struct arena_chunk) - ARENA_LARGEST);
    if (!begin_chunk(arena))
        return NULL;
    arena->first = arena->filled;
    arena->first->begin += (uint32_t)keep;
    arena->first->used = arena->first->begin;
    return memset(arena->first + 1, 0, keep);
}

void arena_reset(struct arena *arena)
{
    while (arena->filled)
        make_free(arena, pop(&arena->filled));
    arena->live = 0;
    arena->searched = NULL;
}

void arena_close(struct arena *arena)
{
    arena_reset(arena);
    while (arena->free)
        arena->memory.back(arena->memory.context, pop(&arena->free));
}

void *arena_take(struct arena *arena, size_t bytes, void *referrer)
{
    uint32_t whole = (uint32_t)(sizeof(struct block) + bytes + 15) & ~15u;
    ASSERT(bytes <= ARENA_LARGEST && referrer);
    struct arena_chunk *chunk = arena->filled;
    if (!chunk || TABLES_CHUNK_BYTES - chunk->used < whole) {
        if (!begin_chunk(arena))
            return NULL;
        chunk = arena->filled;
    }
    struct block *b = block_at(chunk, chunk->used);
    *b = (struct block){referrer, whole, chunk->used};
    chunk->used += whole;
    chunk->live += whole;
    arena->live += whole;
    return b + 1;
}

void arena_refer(void *block, void *referrer)
{
    head_of(block)->referrer = referrer;
}

void arena_give(struct arena *arena, void *block)
{
    struct block *b = head_of(block);
    ASSERT(b->referrer);
    b->referrer = NULL;
    chunk_of(b)->live -= b->bytes;
    arena->live -= b->bytes;
}

/* ---- compacting ---- */

static bool too_much(const struct arena *arena)
{
    return arena->in_use > arena->live + arena->live / 4 + ARENA_SLACK_BYTES;
}

static uint32_t room_in(const struct arena_chunk *chunk)
{
    return TABLES_CHUNK_BYTES - chunk->begin - chunk->live;
}

/* The emptiest of the next few chunks, or of more until one is worth emptying; never the one being filled. Each that
 * was emptied into others has made one that is full, so compacting comes to an end. */
static struct arena_chunk **emptiest(struct arena *arena)
{
    struct arena_chunk *before = arena->searched ? arena->searched : arena->filled, *best = arena->filled;
    for (uint64_t seen = 0; seen < arena->in_use / TABLES_CHUNK_BYTES; seen++, before = before->next) {
        if (!before->next)
            before = arena->filled;
        if (room_in(before->next) > room_in(best->next))
            best = before;
        if (seen >= SEARCH_CHUNKS && room_in(best->next) >= TABLES_CHUNK_BYTES / 5)
            break;
    }
    arena->searched = best;
    return &best->next;
}

/* False: no memory to move it to; what was moved is, and the rest stays. */
static bool empty_chunk(struct arena *arena, struct arena_chunk *chunk, arena_moved *moved, void *context)
{
    struct block *b;
    for (uint32_t at = chunk->begin; at < chunk->used && chunk->live; at += b->bytes) {
        b = block_at(chunk, at);
        if (!b->referrer)
            continue;
        void *to = arena_take(arena, b->bytes - sizeof(*b), b->referrer);
        if (!to)
            return false;
        memcpy(to, b + 1, b->bytes - sizeof(*b));
        moved(context, b->referrer, b + 1, to);
        arena_give(arena, b + 1);
    }
    return true;
}

/* One free chunk is kept for what comes next. */
static void give_back(struct arena *arena)
{
    while (arena->memory.back && arena->taken > arena->in_use + TABLES_CHUNK_BYTES) {
        struct arena_chunk **at = &arena->free;
        ASSERT(*at && (*at)->next); /* more than one is taken and not in use */
        if (*at == arena->first)
            at = &(*at)->next;
        struct arena_chunk *chunk = pop(at);
        arena->taken -= TABLES_CHUNK_BYTES;
        arena->memory.back(arena->memory.context, chunk);
    }
}

void arena_compact(struct arena *arena, arena_moved *moved, void *context)
{
    while (too_much(arena)) {
        struct arena_chunk **at = emptiest(arena), *chunk = *at;
        ASSERT(chunk); /* too much is more than the one that is being filled */
        *at = chunk->next;
        if (!empty_chunk(arena, chunk, moved, context)) {
            push(&arena->filled->next, chunk);
            break;
        }
        make_free(arena, chunk);
    }
    give_back(arena);
}
