/* The task that serves requests from this node's store. */
#pragma once

#include "fs.h"

/* Above this the transport stops reading. Requests are rejected at twice as much. */
#define INBOX_BYTES_MAX (1u << 20)

/* Takes the request. The disk is not touched before the first one. */
void replica_submit(struct fs *fs, struct envelope *request);
