/* Memory of the tables: blocks are laid one behind the other into chunks. What is given back leaves a hole, and when
 * the holes are a fifth of all, arena_compact() moves what lives out of the emptiest chunks and frees these. So memory
 * follows what is live, whatever sizes came and went. */
#pragma once

#include <tables/tables.h>

#define ARENA_LARGEST     8192u /* bytes of a block */
#define ARENA_SLACK_BYTES (3 * TABLES_CHUNK_BYTES)

struct arena_chunk {
    struct arena_chunk *next;
    uint32_t begin, used, live; /* offsets of the first block and behind the last; bytes in blocks that live */
    uint32_t reserved[3];
};

struct arena {
    struct tables_memory memory;
    struct arena_chunk *first;         /* it holds what the caller keeps, and is never given back */
    struct arena_chunk *filled, *free; /* `filled` has the first, and `current` at its head */
    struct arena_chunk *searched;      /* in `filled`: the search for a chunk to empty goes on after it */
    uint64_t live, in_use, taken;      /* bytes: in blocks, in chunks that have any, in all chunks */
};

/* Somebody points to the block that was at `from` and is at `to` now; `from` can still be read. */
typedef void arena_moved(void *context, void *referrer, void *from, void *to);

/* Takes the first chunk and keeps `keep` zeroed bytes of it for the caller. NULL: no memory. */
void *arena_init(struct arena *arena, const struct tables_memory *memory, size_t keep);
/* All blocks are void; the chunks stay. */
void arena_reset(struct arena *arena);
/* Returns all chunks. `arena` must not lie in one of them. */
void arena_close(struct arena *arena);
/* Not zeroed, aligned to 16; NULL: no memory. bytes <= ARENA_LARGEST. `referrer` is told to arena_moved, not NULL. */
void *arena_take(struct arena *arena, size_t bytes, void *referrer);
void arena_refer(void *block, void *referrer); /* another from now on */
void arena_give(struct arena *arena, void *block);
/* Between two applies, when nobody holds pointers to blocks but their referrers. */
void arena_compact(struct arena *arena, arena_moved *moved, void *context);
