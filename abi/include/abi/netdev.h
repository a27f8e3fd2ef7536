/* Rings between a network driver and the network server; see abi/idl/netdev.msg. Records are whole Ethernet frames
 * without checksum. Lossy by nature: a full ring drops. */
#pragma once

#include <abi/ring.h>

#define NETDEV_RING_BYTES (256u * 1024u)
#define NETDEV_FRAME_MAX  1514u
#define NETDEV_BIT_DATA   1ull
#define NETDEV_BIT_LINK   2ull

/* NETDEV_FRAME_MAX is the limit until netdev.configure sets another. */
#define NETDEV_MTU_DEFAULT      1500u
#define NETDEV_MTU_MAX          9000u
#define NETDEV_FRAME_BYTES(mtu) ((mtu) + 18u) /* with the Ethernet header and a VLAN tag */

/* Version 2 adds offloads. A driver that lacks it refuses to attach, with E_INVALID.
 *   - Each record starts with a struct netdev_frame, and may then hold up to NETDEV_LARGE_FRAME_MAX bytes of TCP.
 *   - Both rings have the capacity that their headers say, a power of two of at least NETDEV_RING_BYTES.
 *   - A driver leaves frames in the NIC while the ring is full. */
#define NETDEV_VERSION_OFFLOADS 2u
#define NETDEV_LARGE_FRAME_MAX  65520u

/* The frame is a whole TCP packet over IPv4 or IPv6, with or without a VLAN tag, and its TCP checksum field means
 * nothing. The driver computes the sum of a frame that it sends, and has verified that of a frame that it delivers. The
 * IP header is correct for the frame as it is. To the driver, it has no options or extension headers. */
#define NETDEV_TCP_SUM 1u

struct netdev_frame {
    uint16_t flags;
    /* To the driver, with NETDEV_TCP_SUM: send segments with this much data each, and with consecutive IPv4 ids. Only
     * the last has FIN and PSH. 0: send one frame. */
    uint16_t segment_bytes;
};

/* Version 3 adds the pool to version 2. It is all of the Memory that follows the rings. The two rings may differ in
 * capacity. */
#define NETDEV_VERSION_POOL 3u

/* To the driver, with NETDEV_TCP_SUM: the TCP data is in the pool, and stays there until the record is removed. The
 * record still has the frame's full length, but only a struct netdev_pieces follows the TCP header. */
#define NETDEV_IN_POOL 2u
#define NETDEV_PIECES  4u

/* The ranges of the pool that make up the data, in order. An unused one is empty. */
struct netdev_pieces {
    uint32_t offsets[NETDEV_PIECES], bytes[NETDEV_PIECES];
};

struct netdev_shared {
    uint32_t version; /* 1, NETDEV_VERSION_OFFLOADS or NETDEV_VERSION_POOL */
    uint32_t link_up;
    uint64_t rx_dropped, tx_dropped;
    uint8_t reserved[40];
    struct ring_header rx, tx; /* followed by the bytes of rx, then of tx */
};
_Static_assert(sizeof(struct netdev_shared) == 64 + 512, "netdev_shared");
