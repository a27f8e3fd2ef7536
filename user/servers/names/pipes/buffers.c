/* Shares of the pipes' buffers; buffers.h has the rules. */
#include "buffers.h"

#include <base/compare.h>
#include <base/shares.h>

/* Fractions of the pool. */
#define USUAL_PARTS 4u
#define EXTRA_PARTS 12u

void buffers_init(struct pipe_buffers *b, uint32_t pool_pages)
{
    b->usual.capacity = pool_pages / USUAL_PARTS;
    b->extra.capacity = pool_pages / EXTRA_PARTS;
}

static uint32_t usual_of(uint32_t user, uint32_t pages)
{
    return holder_user(user) == OWNER_ADMIN ? 0 : smaller(pages, PIPE_PAGES) - 1;
}

static uint32_t extra_of(uint32_t pages)
{
    return larger(pages, PIPE_PAGES) - PIPE_PAGES;
}

static bool grants(const struct buffer_pages *of, uint32_t user, uint32_t before, uint32_t after)
{
    const struct share_use use = {of->capacity, of->used, of->held[holder_index(user)]};
    return after <= before || share_grants(holder_user(user), use, after - before);
}

bool buffers_grant(const struct pipe_buffers *b, uint32_t user, uint32_t old_pages, uint32_t pages)
{
    return grants(&b->usual, user, usual_of(user, old_pages), usual_of(user, pages)) &&
           grants(&b->extra, user, extra_of(old_pages), extra_of(pages));
}

static void charge(struct buffer_pages *of, uint32_t user, uint32_t before, uint32_t after)
{
    if (after == before) /* `held` takes memory only where it is written */
        return;
    of->used += after - before;
    of->held[holder_index(user)] += after - before;
}

void buffers_charge(struct pipe_buffers *b, uint32_t user, uint32_t old_pages, uint32_t pages)
{
    charge(&b->usual, user, usual_of(user, old_pages), usual_of(user, pages));
    charge(&b->extra, user, extra_of(old_pages), extra_of(pages));
}
