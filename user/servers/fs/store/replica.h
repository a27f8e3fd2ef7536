/* The task that serves requests from this node's store. */
#pragma once

#include "fs.h"

/* Above this the transport stops reading. Requests are rejected at twice as much. */
#define INBOX_BYTES_MAX (1u << 20)

/* Takes the request. The disk is not touched before the first one. */
void replica_submit(struct fs *fs, struct envelope *request);
/* Blocks. A request to this node's store. `reply` may be NULL; it gets NULL after an error. */
err_t replica_call(struct fs *fs, struct rpc_header header, struct slice body, struct buffer **reply);
