/* A network card: the library keeps the rings of abi/netdev.h with the client; the hardware's callbacks move frames. */
#pragma once

#include <abi/netdev.h>
#include <driver/driver.h>

#define NETDEV_BIT_RESUME (1ull << 56) /* for `interrupt`: receive the frames that were left in the NIC */
#define NETDEV_PARTS_MAX  64u

/* A driver takes no further frame while its NIC has this much to send: 2 ms at 1 Gbit/s. */
#define NETDEV_QUEUED_BYTES_MAX (256u * 1024u)

/* The layout of a frame with TCP. */
struct netdev_tcp {
    uint32_t ip_at, tcp_at, data_at, bytes;
    uint32_t segment_bytes; /* of data; 0: no segmentation */
    bool is_ipv6;
};

/* What `send_tcp` can do. */
struct netdev_offloads {
    bool checksum;
    uint32_t tso_bytes; /* the longest frame that it segments, or 0 */
};

/* What the NIC says about a received TCP or UDP checksum. A partial one comes from the same host: the field at `start +
 * offset` has the pseudo-header's sum, and the bytes from `start` on are still to be added. */
struct netdev_sum {
    enum { NETDEV_SUM_UNKNOWN, NETDEV_SUM_VERIFIED, NETDEV_SUM_PARTIAL } state;
    uint16_t start, offset;
};

struct netdev_source;

struct netdev_hardware {
    void *context;
    uint64_t mac;     /* first byte of the address lowest */
    uint32_t mtu;     /* the device's default */
    uint32_t mtu_max; /* what `configure` accepts, at most NETDEV_MTU_MAX; 0 means `mtu` */
    bool link_up;
    /* Room for a frame of NETDEV_FRAME_BYTES(the configured MTU, at first `mtu`) that the card will send, or NULL: none
     * free now. */
    void *(*send_room)(void *context);
    /* The frame of `bytes` bytes lies in the room last given: send it. */
    void (*send)(void *context, uint32_t bytes);
    /* All frames of one go were given. */
    void (*send_end)(void *context);
    /* Interrupts `bits` came: netdev_received for each frame, netdev_carrier on a change. */
    void (*interrupt)(void *context, uint64_t bits);
    /* Optional. Prepares for frames of that MTU, which is never below the lesser of 1500 and `mtu_max`, and lets that
     * VLAN id (0: none) pass. Tags stay in the frames. It may be called again with the same values. */
    err_t (*configure)(void *context, uint32_t mtu, uint32_t vlan);
    /* Optional, and needed for a bond. Turns the filter on unicast addresses off. It succeeds at most once. */
    err_t (*accept_all)(void *context);
    /* Optional. The link's speed in Mbit/s, or 0. */
    uint32_t (*speed_mbps)(void *context);
    /* Optional. Sends a frame, which netdev_copy reads, with offloads. Its TCP checksum field has the pseudo-header's
     * sum. E_FULL: like NULL from send_room. E_NOT_SUPPORTED: the library takes that offload over. */
    err_t (*send_tcp)(void *context, const struct netdev_tcp *tcp, const struct netdev_source *source);
    struct netdev_offloads offloads[2]; /* for IPv4 and IPv6 */
};

void netdev_copy(const struct netdev_source *source, uint32_t offset, void *to, uint32_t bytes);

/* False: the client is behind. Leave further frames in the NIC until NETDEV_BIT_RESUME. */
bool netdev_can_receive(void);
/* Optional, before netdev_received. */
void netdev_received_sum(struct netdev_sum sum);
/* A frame arrived; false: it was dropped, nobody takes it. */
bool netdev_received(const void *frame, uint32_t bytes);
/* A frame in several buffers: this for each but the last, which goes to netdev_received. All are read only then. */
void netdev_received_part(const void *part, uint32_t bytes);
/* In place of netdev_received: the frame is damaged. */
void netdev_received_bad(void);
void netdev_carrier(bool up);

/* Serves the card for ever; returns only an error. */
err_t netdev_run(struct driver *driver, struct netdev_hardware *hardware);
