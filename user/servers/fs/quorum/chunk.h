/* Immutable, checksummed chunks.
 * uploads_add, chunks_delete and the functions that return an err_t block. */
#pragma once

#include "fs.h"

/* Set in a manifest on the id of a delta, which stands for itself and its base. See files/contents/patch.h. */
#define CHUNK_DELTA (1ull << 63)

#define CACHED_CHUNKS 24u

struct chunks {
    uint32_t stuck_uploads;              /* that have not found a quorum at once */
    struct buffer *cache[CACHED_CHUNKS]; /* most recently used first */
    uint32_t uploading, extra_uploads;   /* in flight; that may be, beyond the least */
    struct array prefetched;             /* struct fanout *, the oldest first */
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
    bool is_impatient; /* on a full disk it does not wait for the reaper */
};

uint64_t delta_base(const struct buffer *delta);
struct slice delta_patches(const struct buffer *delta); /* empty for NULL */

/* Takes the chunk. Blocks only while too many are in flight. */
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
