/* Immutable, checksummed chunks.
 * uploads_add, chunks_delete and the functions that return an err_t block. */
#pragma once

#include "fs.h"

#include <base/list.h>

/* Set in a manifest on the id of a delta, which stands for itself and its base. See files/contents/patch.h. */
#define CHUNK_DELTA (1ull << 63)

#define CACHED_CHUNKS 24u

struct chunks {
    uint32_t stuck_uploads;              /* that have not found a quorum at once */
    struct buffer *cache[CACHED_CHUNKS]; /* most recently used first */
    struct list window;                  /* the uploads of all tasks that have not landed, the oldest first */
    uint32_t uploading, unsent;          /* in the window; those at its end */
    uint32_t extra_uploads;              /* that it may have, beyond the least */
    uint64_t waited_at;                  /* when a task last ended a wait for an upload */
    uint32_t fetching;
    struct event fetched;
    struct array prefetched; /* struct fanout *, the oldest first */
    uint32_t prefetches;
};

static inline uint64_t chunk_id(uint64_t reference)
{
    return reference & ~CHUNK_DELTA;
}

/* Chunks on their way to their replicas. */
struct uploads {
    struct upload *first;
    err_t err;         /* the first failure */
    bool is_impatient; /* it waits neither for a burst, nor on a full disk for the reaper */
};

uint64_t delta_base(const struct buffer *delta);
struct slice delta_patches(const struct buffer *delta); /* empty for NULL */

/* Takes an id for a new chunk. It passes over a few whose replicas are mostly silent. */
uint64_t chunk_choose_id(struct fs *fs);
/* Takes the chunk. It may stay here until uploads_wait. Blocks while the window is full. */
void uploads_add(struct fs *fs, struct uploads *uploads, struct buffer *chunk);
/* Returns once all are durable on a quorum. */
err_t uploads_wait(struct fs *fs, struct uploads *uploads);

/* Rewrites any bad copy that it meets. E_CORRUPT: no replica has a good copy. E_NOT_FOUND: a quorum lacks the chunk,
 * so it was probably deleted. */
err_t chunk_fetch(struct fs *fs, uint64_t id, struct buffer **chunk);
err_t chunk_read(struct fs *fs, uint64_t id, struct buffer **chunk); /* the same, through the cache */
/* The same without rewriting, which would bring back a copy that another server has just deleted. */
err_t chunk_fetch_garbage(struct fs *fs, uint64_t id, struct buffer **chunk);
/* The base of a reference with CHUNK_DELTA; 0 for any other. */
err_t chunk_base(struct fs *fs, uint64_t reference, uint64_t *base);
bool chunk_prefetch(struct fs *fs, uint64_t id); /* for a later chunk_read; does not block. False: too many wait */
/* Also deletes the bases of references with CHUNK_DELTA. Best effort: garbage collection finds what this misses. */
void chunks_delete(struct fs *fs, struct slice ids);
