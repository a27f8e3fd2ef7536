/* Whether a write may return before its commit; buffering.c has the rules. */
#pragma once

#include "fs.h"

struct envelope;

struct buffering {
    struct mutex mutex;
    bool is_short;     /* a store has warned, and no reading has shown room since */
    bool is_exhausted; /* every write is committed at once */
    uint64_t part, part_until;
};

/* Blocks, and the caller holds no file's mutex. False: the write must be committed before it returns. */
bool buffering_admit(struct fs *fs, uint64_t bytes);
/* For RPC_LOW_SPACE. Takes the request, and does not block. */
void buffering_serve_warning(struct fs *fs, struct envelope *request);
