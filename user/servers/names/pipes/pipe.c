#include "pipe.h"

#include <base/compare.h>
#include <string.h>

_Static_assert(PIPE_LARGE_RING_PAGES * sizeof(uint32_t) <= PAGE_BYTES, "a large ring fits a page");

/* The entry for the page of that position. */
static uint32_t *ring_at(const struct pipe *p, const struct pages *pool, uint64_t position)
{
    if (p->large_ring == PAGE_REF_NONE)
        return (uint32_t *)&p->pages[position / PAGE_BYTES % PIPE_RING_PAGES];
    return (uint32_t *)pages_at(pool, p->large_ring) + position / PAGE_BYTES % PIPE_LARGE_RING_PAGES;
}

static void give_page(struct pipe *p, struct pages *pool, uint64_t position)
{
    uint32_t *page = ring_at(p, pool, position);
    if (*page != PAGE_REF_NONE)
        pages_give(pool, *page);
    *page = PAGE_REF_NONE;
}

uint32_t pipe_put(struct pipe *p, struct pages *pool, const void *from, uint32_t count)
{
    uint32_t done = 0;
    while (done < count && pipe_room(p) > 0) {
        uint32_t *page = ring_at(p, pool, p->written);
        uint32_t in_page = (uint32_t)(p->written % PAGE_BYTES);
        if (*page == PAGE_REF_NONE && (*page = pages_take(pool)) == PAGE_REF_NONE)
            break;
        uint32_t part = smaller(smaller(count - done, PAGE_BYTES - in_page), pipe_room(p));
        memcpy((uint8_t *)pages_at(pool, *page) + in_page, (const uint8_t *)from + done, part);
        p->written += part;
        done += part;
    }
    return done;
}

uint32_t pipe_take(struct pipe *p, struct pages *pool, void *to, uint32_t count)
{
    uint32_t done = 0;
    while (done < count && pipe_filled(p) > 0) {
        uint32_t *page = ring_at(p, pool, p->taken);
        uint32_t in_page = (uint32_t)(p->taken % PAGE_BYTES);
        uint32_t part = smaller(smaller(count - done, PAGE_BYTES - in_page), pipe_filled(p));
        memcpy((uint8_t *)to + done, (uint8_t *)pages_at(pool, *page) + in_page, part);
        p->taken += part;
        done += part;
        if (p->taken % PAGE_BYTES == 0) {
            pages_give(pool, *page);
            *page = PAGE_REF_NONE;
        }
    }
    if (pipe_filled(p) == 0)
        give_page(p, pool, p->taken);
    return done;
}

err_t pipe_untake(struct pipe *p, struct pages *pool, const void *from, uint32_t count)
{
    if (count > p->taken)
        return E_RANGE;
    if ((uint64_t)count + pipe_filled(p) > pipe_capacity(p) + PIPE_BYTES)
        return E_FULL;
    while (count > 0) {
        uint32_t *page = ring_at(p, pool, p->taken - 1);
        uint32_t end = (uint32_t)((p->taken - 1) % PAGE_BYTES) + 1, part = count < end ? count : end;
        if (*page == PAGE_REF_NONE && (*page = pages_take(pool)) == PAGE_REF_NONE)
            return E_FULL;
        count -= part;
        memcpy((uint8_t *)pages_at(pool, *page) + end - part, (const uint8_t *)from + count, part);
        p->taken -= part;
    }
    return E_OK;
}

err_t pipe_resize(struct pipe *p, struct pages *pool, uint32_t capacity)
{
    if (pipe_filled(p) > capacity)
        return E_BUSY;
    if (capacity > PIPE_BYTES && p->large_ring == PAGE_REF_NONE) {
        const struct pipe small = *p;
        if ((p->large_ring = pages_take(pool)) == PAGE_REF_NONE)
            return E_FULL;
        for (uint64_t at = p->taken - p->taken % PAGE_BYTES; at < p->written; at += PAGE_BYTES)
            *ring_at(p, pool, at) = *ring_at(&small, pool, at);
        memset(p->pages, 0, sizeof p->pages);
    }
    p->capacity = capacity;
    return E_OK;
}

bool pipe_reserve(struct pipe *p, struct pages *pool)
{
    for (uint64_t at = p->taken - p->taken % PAGE_BYTES; at < p->taken + pipe_capacity(p); at += PAGE_BYTES) {
        uint32_t *page = ring_at(p, pool, at);
        if (*page == PAGE_REF_NONE && (*page = pages_take(pool)) == PAGE_REF_NONE)
            return false;
    }
    return true;
}

void pipe_trim(struct pipe *p, struct pages *pool)
{
    for (uint64_t at = p->taken - p->taken % PAGE_BYTES; at < p->taken + pipe_capacity(p); at += PAGE_BYTES)
        if (at >= p->written || pipe_filled(p) == 0)
            give_page(p, pool, at);
}

void pipe_clear(struct pipe *p, struct pages *pool)
{
    for (uint64_t at = p->taken - p->taken % PAGE_BYTES; at <= p->written; at += PAGE_BYTES)
        give_page(p, pool, at);
    if (p->large_ring != PAGE_REF_NONE)
        pages_give(pool, p->large_ring);
    *p = (struct pipe){.written = p->written, .taken = p->written};
}

const void *pipe_peek(const struct pipe *p, const struct pages *pool, uint32_t offset, uint32_t *count_out)
{
    const uint64_t at = p->taken + offset, in_page = PAGE_BYTES - at % PAGE_BYTES;
    *count_out = (uint32_t)(p->written - at < in_page ? p->written - at : in_page);
    return (const uint8_t *)pages_at(pool, *ring_at(p, pool, at)) + at % PAGE_BYTES;
}
