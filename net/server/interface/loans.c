/* A loan is a pbuf whose payload is in the receive ring.
 *   - The server keeps a fixed number of the bytes that it read last. So loans never take space from the driver.
 *   - A loan that is about to leave that range moves to the heap.
 *   - Each loan has that heap memory from the start, so a move cannot fail.
 *   - Headers are never lent. The driver can change a loan's data, but it could have forged that data anyway. */
#include "loans.h"

#include <base/assert.h>
#include <base/ring_in_place.h>
#include <port/heap.h>

#include <string.h>

struct loan {
    struct pbuf_custom custom; /* first: lwIP gives it back */
    struct loan *next, **link; /* `link` is NULL after the move */
    uint64_t position;         /* of its record */
    uint8_t **follower;
    uint8_t home[];
};

static struct ring_end *ring;
static uint32_t kept_bytes;
static struct loan *oldest, **list_end = &oldest;

static void unlist(struct loan *loan)
{
    *loan->link = loan->next;
    *(loan->next ? &loan->next->link : &list_end) = loan->link;
    loan->link = NULL;
}

static void free_loan(struct pbuf *p)
{
    struct loan *loan = (struct loan *)p;
    if (loan->link)
        unlist(loan);
    heap_free(loan);
}

static void move_oldest(void)
{
    struct loan *loan = oldest;
    struct pbuf *p = &loan->custom.pbuf;
    ASSERT(loan->link == &oldest && (!loan->follower || *loan->follower == p->payload));
    p->payload = memcpy(loan->home, p->payload, p->len);
    if (loan->follower)
        *loan->follower = loan->home;
    unlist(loan);
}

void loans_start(struct ring_end *rx, uint32_t bytes)
{
    ASSERT(!oldest);
    ring = rx;
    kept_bytes = bytes;
    ring_keep(ring, kept_bytes);
}

void loans_end(void)
{
    while (oldest)
        move_oldest();
}

struct pbuf *loan_take(uint32_t offset, uint16_t bytes)
{
    uint8_t *data = ring_locate(ring, offset, bytes);
    struct loan *loan = data && kept_bytes ? heap_allocate(sizeof *loan + bytes) : NULL;
    if (!loan)
        return NULL;
    *loan = (struct loan){.custom.custom_free_function = free_loan, .link = list_end, .position = ring->position};
    *list_end = loan;
    list_end = &loan->next;
    struct pbuf *p = pbuf_alloced_custom(PBUF_RAW, bytes, PBUF_REF, &loan->custom, NULL, bytes);
    p->payload = data;
    return p;
}

void loans_pass(uint32_t record_bytes)
{
    while (oldest && ring->position + ring_record_span(record_bytes) - oldest->position > kept_bytes)
        move_oldest();
    ring_pass(ring, record_bytes, kept_bytes);
}

void loan_follow(struct pbuf *p, uint8_t **copy)
{
    ASSERT(*copy == p->payload);
    if ((p->flags & PBUF_FLAG_IS_CUSTOM) && ((struct pbuf_custom *)p)->custom_free_function == free_loan)
        ((struct loan *)p)->follower = copy;
}
