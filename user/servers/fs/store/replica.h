/* The task that serves requests from one store. */
#pragma once

#include "store/chunks.h"
#include "store/store.h"

/* Above this the transport stops reading. Requests are rejected at twice as much. */
static inline size_t inbox_bytes_max(void)
{
    return 2ull * uploads_max() * CHUNK_BYTES;
}

void replica_start(struct drive *drive);
bool replica_is_stalled(const struct drive *drive);
/* Takes the request. The disk is not touched before the first one. */
void replica_submit(struct fs *fs, struct envelope *request);
/* Blocks. A request to a store of this node. `reply` may be NULL; it gets NULL after an error. */
err_t replica_call(struct fs *fs, struct rpc_header header, struct slice body, struct buffer **reply);

/* report.c. The first blocks; the second is for a store whose task waits for its disk. */
struct buffer *report_make(struct store *s, bool is_corrupt, enum report_trailer trailer);
struct buffer *report_stall(const struct store *s, enum report_trailer trailer);
