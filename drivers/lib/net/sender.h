/* From the client's ring to the NIC. What the NIC cannot do of checksums and segmentation is done here.
 *
 * A record stays in the ring until its last segment is sent. The client can still write to it, so its length,
 * headers and pieces are read once. */
#pragma once

#include "tcp_frame.h"

#include <base/ring.h>

struct sender {
    struct ring_end ring;
    struct netdev_hardware *hardware;
    uint64_t *dropped;
    const uint8_t *pool;
    uint64_t pool_bytes;
    bool offloads;         /* the ring has version 2 or 3 */
    uint32_t record_bytes; /* of the open record; 0: none */
    bool is_tcp, in_pool;
    struct netdev_pieces pieces;
    struct netdev_tcp tcp;
    uint32_t data_sent;
    uint8_t headers[TCP_HEADERS_MAX];
};

/* Returns when the ring is empty and the client will signal, or the NIC is full and will interrupt. */
void sender_run(struct sender *sender, uint32_t mtu);
