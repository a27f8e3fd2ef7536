/* From the NIC to the client's ring.
 *
 * - Frames keep their order. One that is not TCP with correct checksums passes unchanged, for the client to judge.
 * - A segment with data and only the ACK flag opens a record, which stays uncommitted in the ring.
 * - The next frame joins that record if its data follows directly, and its headers are equal but for the lengths,
 *   checksums, IPv4 id and PSH. PSH ends the record.
 * - A TCP frame that is too long for the client is split. A client of version 1 gets no merged frames, and all
 * checksums.
 */
#pragma once

#include "tcp_frame.h"

#include <base/ring.h>

struct arrival {
    uint32_t count; /* parts beyond NETDEV_PARTS_MAX are only counted */
    uint32_t bytes;
    struct netdev_sum sum;
    struct arrival_part {
        const uint8_t *at;
        uint32_t bytes;
    } parts[NETDEV_PARTS_MAX];
};

struct receiver {
    struct ring_end ring;
    bool offloads;                       /* the ring has version 2 or 3 */
    struct netdev_tcp open;              /* `bytes` is 0 if no record is open */
    uint8_t headers[TCP_HEADERS_MAX];    /* of that record, but with the sequence number that follows it */
    uint8_t may_differ[TCP_HEADERS_MAX]; /* a mask over them */
};

static inline void arrival_add(struct arrival *frame, const void *part, uint32_t bytes)
{
    if (frame->count < NETDEV_PARTS_MAX)
        frame->parts[frame->count] = (struct arrival_part){part, bytes};
    frame->count++;
    frame->bytes += bytes;
}

/* True if any frame fits. Otherwise the client signals when it has taken a record. */
bool receiver_has_space(struct receiver *receiver);

/* False if the frame was dropped. */
bool receiver_take(struct receiver *receiver, const struct arrival *frame, uint32_t mtu);

/* Commits the open record. */
void receiver_flush(struct receiver *receiver);
