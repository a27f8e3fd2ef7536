/* A path that delays, loses, reorders and doubles packets. */
#include "machine.h"

#include <abi/netdev.h>
#include <base/assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>
#include <unistd.h>

enum { DELIVERED_AT_ONCE = 8, MERGED_AT_ONCE = 3, HEADERS_BYTES = IPV4_BYTES + TCP_BYTES };

struct packet {
    TAILQ_ENTRY(packet) link;
    uint64_t due_ns;
    uint32_t bytes;
    uint8_t data[];
};

struct path path;
static TAILQ_HEAD(packets, packet) packets = TAILQ_HEAD_INITIALIZER(packets);

static bool happens(uint32_t in_a_thousand)
{
    return (uint32_t)rand_r(&path.seed) % 1000 < in_a_thousand;
}

static void enqueue(const uint8_t *data, uint32_t bytes)
{
    struct packet *p = malloc(sizeof *p + bytes), *before = TAILQ_LAST(&packets, packets);
    const uint32_t late_ms = happens(path.late) ? 1 + rand_r(&path.seed) % (path.delay_ms + 1) : 0;
    *p = (struct packet){.due_ns = os_deadline_ms(path.delay_ms + late_ms), .bytes = bytes};
    memcpy(p->data, data, bytes);
    while (before && before->due_ns > p->due_ns)
        before = TAILQ_PREV(before, packets, link);
    if (before)
        TAILQ_INSERT_AFTER(&packets, before, p, link);
    else
        TAILQ_INSERT_HEAD(&packets, p, link);
}

void path_send(uint8_t *packet, uint32_t bytes)
{
    static uint32_t count;
    if (path.passes && !path.passes(packet, bytes))
        return;
    if ((path.loses_every && ++count % path.loses_every == 0) || happens(path.lost))
        return;
    enqueue(packet, bytes);
    if (happens(path.doubled))
        enqueue(packet, bytes);
}

uint64_t path_next_ns(void)
{
    return TAILQ_EMPTY(&packets) ? UINT64_MAX : TAILQ_FIRST(&packets)->due_ns;
}

static bool continues(const uint8_t *packet, uint32_t bytes, const struct packet *p)
{
    const uint8_t *a = packet + IPV4_BYTES, *b = p->data + IPV4_BYTES;
    const uint32_t end = get_big_endian(a + TCP_SEQUENCE, 4) + bytes - HEADERS_BYTES;
    return a[TCP_LENGTH] >> 4 == TCP_BYTES / 4 && a[TCP_FLAGS] == FLAG_ACK && bytes > HEADERS_BYTES &&
           p->bytes > HEADERS_BYTES && bytes + p->bytes <= NETDEV_LARGE_FRAME_MAX && memcmp(a, b, TCP_SEQUENCE) == 0 &&
           end == get_big_endian(b + TCP_SEQUENCE, 4) && memcmp(a + TCP_ACKNOWLEDGED, b + TCP_ACKNOWLEDGED, 8) == 0;
}

/* Also takes the packets that continue `first` from the path. */
static void deliver_merged(const struct packet *first)
{
    static uint8_t packet[NETDEV_LARGE_FRAME_MAX];
    uint32_t bytes = first->bytes;
    memcpy(packet, first->data, bytes);
    for (struct packet *p = TAILQ_NEXT(first, link), *next; p && p->due_ns <= the_kernel.now_ns; p = next) {
        if (!continues(packet, bytes, p))
            break;
        memcpy(packet + bytes, p->data + HEADERS_BYTES, p->bytes - HEADERS_BYTES);
        bytes += p->bytes - HEADERS_BYTES;
        next = TAILQ_NEXT(p, link);
        TAILQ_REMOVE(&packets, p, link);
        free(p);
    }
    nic_receive_merged(packet, bytes);
}

bool path_deliver(void)
{
    uint32_t count = 0;
    for (struct packet *p = TAILQ_FIRST(&packets), *next; p && p->due_ns <= the_kernel.now_ns; p = next) {
        if (count++ == (path.merges ? MERGED_AT_ONCE : DELIVERED_AT_ONCE))
            break;
        if (path.tunnel && get_big_endian(p->data + IPV4_TO, 4) == OTHER_IPV4)
            ASSERT(write(path.tunnel, p->data, p->bytes) == p->bytes);
        else if (path.merges && p->data[IPV4_PROTOCOL] == PROTOCOL_TCP)
            deliver_merged(p);
        else
            nic_receive_packet(p->data, p->bytes);
        next = TAILQ_NEXT(p, link);
        TAILQ_REMOVE(&packets, p, link);
        free(p);
    }
    return count > 0;
}
