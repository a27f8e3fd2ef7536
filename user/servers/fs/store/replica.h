/* The task that serves requests from this node's store. */
#pragma once

#include "quorum/chunk.h"

/* Above this the transport stops reading. Requests are rejected at twice as much. */
static inline size_t inbox_bytes_max(void)
{
    return 2ull * uploads_max() * CHUNK_BYTES;
}

/* Takes the request. The disk is not touched before the first one. */
void replica_submit(struct fs *fs, struct envelope *request);
/* Blocks. A request to this node's store. `reply` may be NULL; it gets NULL after an error. */
err_t replica_call(struct fs *fs, struct rpc_header header, struct slice body, struct buffer **reply);
