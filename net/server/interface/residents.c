/* A *resident* is a pbuf whose payload is still in the receive ring.
 *   - The server keeps a fixed number of the bytes that it read last. So residents never take space from the driver.
 *   - A resident that is about to leave that range moves to the heap.
 *   - Each resident has that heap memory from the start, so a move cannot fail.
 *   - Headers are always copied. The driver can change a resident's data, but it could have forged that data anyway. */
#include "residents.h"

#include <base/assert.h>
#include <base/ring_in_place.h>
#include <port/heap.h>

#include <string.h>

struct resident {
    struct pbuf_custom custom;     /* first: lwIP gives it back */
    struct resident *next, **link; /* `link` is NULL after the move */
    uint64_t position;             /* of its record */
    uint8_t **follower;
    uint8_t home[];
};

static struct ring_end *ring;
static uint32_t kept_bytes;
static struct resident *oldest, **list_end = &oldest;

static void unlist(struct resident *resident)
{
    *resident->link = resident->next;
    *(resident->next ? &resident->next->link : &list_end) = resident->link;
    resident->link = NULL;
}

static void free_resident(struct pbuf *p)
{
    struct resident *resident = (struct resident *)p;
    if (resident->link)
        unlist(resident);
    heap_free(resident);
}

static void move_oldest(void)
{
    struct resident *resident = oldest;
    struct pbuf *p = &resident->custom.pbuf;
    ASSERT(resident->link == &oldest && (!resident->follower || *resident->follower == p->payload));
    p->payload = memcpy(resident->home, p->payload, p->len);
    if (resident->follower)
        *resident->follower = resident->home;
    unlist(resident);
}

void residents_start(struct ring_end *rx, uint32_t bytes)
{
    ASSERT(!oldest);
    ring = rx;
    kept_bytes = bytes;
    ring_keep(ring, kept_bytes);
}

void residents_end(void)
{
    while (oldest)
        move_oldest();
    kept_bytes = 0;
}

struct pbuf *resident_take(uint32_t offset, uint16_t bytes)
{
    uint8_t *data = kept_bytes ? ring_locate(ring, offset, bytes) : NULL;
    struct resident *resident = data ? heap_allocate(sizeof *resident + bytes) : NULL;
    if (!resident)
        return NULL;
    *resident =
        (struct resident){.custom.custom_free_function = free_resident, .link = list_end, .position = ring->position};
    *list_end = resident;
    list_end = &resident->next;
    struct pbuf *p = pbuf_alloced_custom(PBUF_RAW, bytes, PBUF_REF, &resident->custom, NULL, bytes);
    p->payload = data;
    return p;
}

void residents_pass(struct ring_end *rx, uint32_t record_bytes)
{
    while (oldest && rx->position + ring_record_span(record_bytes) - oldest->position > kept_bytes)
        move_oldest();
    ring_pass(rx, record_bytes, kept_bytes);
}

void resident_follow(struct pbuf *p, uint8_t **copy)
{
    ASSERT(*copy == p->payload);
    if ((p->flags & PBUF_FLAG_IS_CUSTOM) && ((struct pbuf_custom *)p)->custom_free_function == free_resident)
        ((struct resident *)p)->follower = copy;
}
