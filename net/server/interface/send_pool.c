/* The pool consists of equal slots, each of which stands in for a buffer on the heap.
 *   - The buffer stays allocated. So the pool changes no limit or share, and can end with its driver at any time.
 *   - A slot is not used again while a record in the ring refers to it. That record would carry the bytes of one
 *     connection to the peer of another.
 *   - The driver can read and change the pool, so it holds only data that is to pass through the driver. */
#include "send_pool.h"

#include <base/assert.h>
#include <port/heap.h>

#include <string.h>

enum { SLOT_BYTES = 64 * 1024, SLOTS_MAX = 256, HEAP_SHARE = 32 };

struct slot {
    struct slot *next_free;
    uint8_t **buffer, *home; /* `buffer` is NULL in a free slot */
    uint32_t bytes;
    uint64_t needed_until; /* the driver has passed this position of the ring */
};

static struct {
    struct ring_end *ring;
    uint8_t *at;
    uint32_t bytes;
    struct slot *free;
} pool;
static struct slot slots[SLOTS_MAX];

static struct slot *slot_at(const void *data)
{
    const uintptr_t offset = (uintptr_t)data - (uintptr_t)pool.at;
    return offset < pool.bytes ? &slots[offset / SLOT_BYTES] : NULL;
}

uint32_t send_pool_wanted_bytes(void)
{
    return (uint32_t)LWIP_MIN(heap_bytes() / HEAP_SHARE / SLOT_BYTES, SLOTS_MAX) * SLOT_BYTES;
}

void send_pool_start(struct ring_end *tx, uint8_t *at, uint32_t bytes)
{
    ASSERT(!pool.bytes && bytes <= SLOTS_MAX * SLOT_BYTES);
    pool.ring = tx;
    pool.at = at;
    pool.bytes = bytes;
    for (uint32_t n = bytes / SLOT_BYTES; n-- > 0; pool.free = &slots[n])
        slots[n] = (struct slot){.next_free = pool.free};
}

void send_pool_end(void)
{
    for (const struct slot *slot = slots; slot < slots + pool.bytes / SLOT_BYTES; slot++)
        if (slot->buffer)
            *slot->buffer = memcpy(slot->home, *slot->buffer, slot->bytes);
    pool.bytes = 0;
    pool.free = NULL;
}

void send_pool_borrow(uint8_t **buffer, uint32_t bytes)
{
    struct slot *slot = pool.free;
    if (bytes > SLOT_BYTES || !slot || pool.ring->position - ring_used(pool.ring) < slot->needed_until)
        return;
    pool.free = slot->next_free;
    *slot = (struct slot){.buffer = buffer, .home = *buffer, .bytes = bytes};
    *buffer = pool.at + (slot - slots) * SLOT_BYTES;
}

void send_pool_return(const uint8_t *buffer)
{
    struct slot *slot = slot_at(buffer);
    if (!slot)
        return;
    ASSERT(slot->buffer);
    slot->buffer = NULL;
    slot->next_free = pool.free;
    pool.free = slot;
}

bool send_pool_refer(const struct pbuf *data, struct netdev_pieces *pieces_out)
{
    if (!data || data->tot_len < sizeof *pieces_out)
        return false;
    *pieces_out = (struct netdev_pieces){0};
    for (uint32_t n = 0; data; data = data->next, n++) {
        struct slot *slot = slot_at(data->payload);
        if (!slot || n == NETDEV_PIECES)
            return false;
        slot->needed_until = pool.ring->position + 1;
        pieces_out->offsets[n] = (uint32_t)((const uint8_t *)data->payload - pool.at);
        pieces_out->bytes[n] = data->len;
    }
    return true;
}
