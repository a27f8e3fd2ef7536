#include "packets.h"

#include <base/assert.h>
#include <os/pipe_ring.h>
#include <string.h>

uint32_t packets_span(const struct packets *all)
{
    if (!all->count)
        return UINT32_MAX;
    return all->list->offset ? all->list->offset : all->list->bytes;
}

void packets_add(struct packets *all, const struct pipe *p, uint32_t count)
{
    ASSERT(all->count < PACKETS_MAX && count && count <= PIPE_ATOMIC_BYTES && count <= pipe_filled(p));
    all->list[all->count++] = (struct pipe_packet){pipe_filled(p) - count, count};
}

uint32_t packets_take(struct packets *all, struct pipe *p, struct pages *pool, void *to, uint32_t count,
                      bool keeps_rest)
{
    static uint8_t discarded[PIPE_ATOMIC_BYTES];
    const uint32_t span = packets_span(all), taken = pipe_take(p, pool, to, count < span ? count : span);
    uint32_t removed = taken;
    all->took_packet = taken && all->count && !all->list->offset;
    if (all->took_packet) {
        removed += keeps_rest ? 0 : pipe_take(p, pool, discarded, span - taken);
        all->list[0] = (struct pipe_packet){removed, span - removed};
        if (removed == span)
            memmove(all->list, all->list + 1, --all->count * sizeof *all->list);
    }
    for (uint32_t i = 0; i < all->count; i++)
        all->list[i].offset -= removed;
    return taken;
}

err_t packets_untake(struct packets *all, struct pipe *p, struct pages *pool, const void *from, uint32_t count)
{
    const uint32_t before = pipe_filled(p);
    err_t err = E_FULL;
    if (all->count < PACKETS_MAX)
        err = pipe_untake(p, pool, from, count);
    const uint32_t added = pipe_filled(p) - before;
    for (uint32_t i = 0; i < all->count; i++)
        all->list[i].offset += added;
    if (all->took_packet && added && added <= PIPE_ATOMIC_BYTES) {
        memmove(all->list + 1, all->list, all->count++ * sizeof *all->list);
        all->list[0] = (struct pipe_packet){0, added};
    }
    return err;
}

err_t packets_load(struct packets *all, const struct pipe *p, const struct pipe_packet *list, uint32_t count)
{
    uint64_t end = 0;
    for (const struct pipe_packet *packet = list; packet < list + count; packet++) {
        if (packet->offset < end || !packet->bytes || packet->bytes > PIPE_ATOMIC_BYTES)
            return E_BAD_MESSAGE;
        end = (uint64_t)packet->offset + packet->bytes;
    }
    if (count > PACKETS_MAX || end > pipe_filled(p))
        return E_BAD_MESSAGE;
    memcpy(all->list, list, count * sizeof *list);
    all->count = count;
    return E_OK;
}
