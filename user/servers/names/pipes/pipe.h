/* The bytes between the two ends of a pipe: a ring of pages that are taken as needed and given back when it drains.
 * Who waits for whom is the server's business. Pure. */
#pragma once

#include "memory/pages.h"

#define PIPE_PAGES     16u
#define PIPE_BYTES     (PIPE_PAGES * PAGE_BYTES)
#define PIPE_PAGES_MAX 256u
/* A full pipe can take PIPE_BYTES back from a reader. One more page keeps the first and the last page apart. */
#define PIPE_RING_PAGES       (2 * PIPE_PAGES + 1)
#define PIPE_LARGE_RING_PAGES (PIPE_PAGES_MAX + PIPE_PAGES + 1)

struct pipe {
    uint64_t written, taken; /* since its beginning */
    uint32_t capacity;       /* 0: PIPE_BYTES */
    uint32_t large_ring;     /* the page that replaces `pages` once the capacity has been more than PIPE_BYTES */
    uint32_t pages[PIPE_RING_PAGES];
};

static inline uint32_t pipe_capacity(const struct pipe *p)
{
    return p->capacity ? p->capacity : (uint32_t)PIPE_BYTES;
}
static inline uint32_t pipe_filled(const struct pipe *p)
{
    return (uint32_t)(p->written - p->taken);
}
static inline uint32_t pipe_room(const struct pipe *p)
{
    return pipe_filled(p) < pipe_capacity(p) ? pipe_capacity(p) - pipe_filled(p) : 0;
}

/* Both return how many bytes were moved; less than asked for when the pipe is full (or the pool is), or drained. */
uint32_t pipe_put(struct pipe *p, struct pages *pool, const void *from, uint32_t count);
uint32_t pipe_take(struct pipe *p, struct pages *pool, void *to, uint32_t count);
/* The bytes from `offset` on, up to the end of their page. They stay in the pipe. */
const void *pipe_peek(const struct pipe *p, const struct pages *pool, uint32_t offset, uint32_t *count_out);
/* Undoes the taking of the last `count` bytes. E_RANGE: fewer were taken. E_FULL: there is no room for all of them. */
err_t pipe_untake(struct pipe *p, struct pages *pool, const void *from, uint32_t count);
/* To whole pages, at most PIPE_PAGES_MAX. E_BUSY: it holds more. E_FULL: the pool is used up. */
err_t pipe_resize(struct pipe *p, struct pages *pool, uint32_t capacity);
/* Takes the pages for its whole capacity now. Only pipe_put and pipe_peek may follow until pipe_trim, also if it fails.
 */
bool pipe_reserve(struct pipe *p, struct pages *pool);
/* Gives back those that hold no bytes. */
void pipe_trim(struct pipe *p, struct pages *pool);
/* Gives all its pages back. */
void pipe_clear(struct pipe *p, struct pages *pool);
