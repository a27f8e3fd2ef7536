/* Each account's share (<base/shares.h>) of the memory that pipes may fill. Pure.
 *
 * A pipe counts with its capacity, for the user who made it. Its first page is free, so that a new pipe whose buffer is
 * refused still works. Two amounts are shared:
 *
 *   - the *usual* pages, up to PIPE_PAGES for each pipe. Only the pipes of accounts count, because the servers make
 *     pipes for everybody;
 *   - the *extra* pages beyond those, which a program has to ask for. */
#pragma once

#include "holders.h"
#include "pipe.h"

struct pipe_buffers {
    struct buffer_pages {
        uint32_t capacity, used;
        uint32_t held[HOLDERS];
    } usual, extra;
};

/* `b` begins as zeros. */
void buffers_init(struct pipe_buffers *b, uint32_t pool_pages);
/* For a pipe whose capacity changes from `old_pages` to `pages`. */
bool buffers_grant(const struct pipe_buffers *b, uint32_t user, uint32_t old_pages, uint32_t pages);
void buffers_charge(struct pipe_buffers *b, uint32_t user, uint32_t old_pages, uint32_t pages);
