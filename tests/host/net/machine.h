/* The unchanged network server and lwIP in a host process, on a fake kernel and a fake NIC.
 *
 * The test is the client and calls the generated stubs. A call returns when the server is idle again.
 * Time is simulated, and passes only while a call waits or in machine_run. */
#pragma once

#include <abi/socket.h>
#include <base/ring.h>
#include <idl/file.h>
#include <idl/net.h>
#include <idl/socket.h>
#include <os/memory.h>
#include <os/service.h>
#include <test/fake_kernel.h>

/* ---- machine.c ---- */

/* As a deadline: a call that has to wait stays with the server, and the stub returns E_TIMED_OUT. */
#define IN_BACKGROUND 1u

/* Returns the server's endpoint. `settings` are "KEY=VALUE" strings and a NULL. Once in a process. */
handle_t machine_start(const char *const *settings);
extern uint64_t machine_budget_bytes; /* set it before the start */
void machine_run(uint64_t ms);
/* The result of the latest call that stayed in the background; E_AGAIN while it waits. */
err_t machine_background_result(void);
void machine_cancel_calls(void);
/* Returns the bits that were signalled, and clears them. */
uint64_t machine_take_bits(handle_t notification);
/* The rings that the server shares with the kernel's cluster service. */
struct peer_shared *machine_peer_rings(void);

/* ---- process.c ---- */

extern handle_t process_endpoint;

/* The server believes that a signal with this bit wakes a thread. */
#define AWAITED_BIT (1ull << 20)

uint32_t process_heap_blocks(void);
extern size_t process_refused_bytes; /* the heap has no blocks of this size or more; 0: no limit */

/* What the kernel says of any lock. */
extern struct lock_state {
    err_t err;
    uint64_t until_ns;
} the_lock;

/* ---- clock.c ---- */

extern uint64_t hardware_clock_lead_s; /* over the monotonic clock */

/* ---- nic.c: addresses are in host byte order ---- */

#define OWN_IPV4   0x0a000001u
#define OTHER_IPV4 0x0a000002u
#define FRAME_MAX  9100u

enum { ETHERNET_BYTES = 14, IPV4_BYTES = 20, IPV6_BYTES = 40, UDP_BYTES = 8 };
enum { IPV4_TOTAL_BYTES = 2, IPV4_FRAGMENT = 6, IPV4_PROTOCOL = 9, IPV4_CHECKSUM = 10, IPV4_FROM = 12, IPV4_TO = 16 };
enum { TCP_TO_PORT = 2, TCP_SEQUENCE = 4, TCP_ACKNOWLEDGED = 8, TCP_LENGTH = 12, TCP_FLAGS = 13, TCP_BYTES = 20 };
enum { FLAG_FIN = 1, FLAG_SYN = 2, FLAG_PUSH = 8, FLAG_ACK = 16 };
enum { TYPE_IPV4 = 0x0800, TYPE_ARP = 0x0806, TYPE_IPV6 = 0x86dd, TYPE_SLOW = 0x8809 };
enum { PROTOCOL_ICMP = 1, PROTOCOL_TCP = 6, PROTOCOL_UDP = 17, PROTOCOL_ICMPV6 = 58 };

struct datagram {
    uint32_t from, to;
    uint16_t from_port, to_port;
    uint32_t bytes;
    uint8_t data[FRAME_MAX];
};

enum { CARDS_MAX = 4 };

/* Card N has the MAC address 02:00:00:00:0N:01. */
struct card {
    bool is_stalled;    /* it sends nothing */
    bool has_ended;     /* the driver, until the server attaches to its successor */
    bool is_missing;    /* the driver does not start */
    bool has_no_link;   /* see nic_set_link */
    bool is_cut;        /* it has a carrier, but its frames are lost */
    bool cannot_accept; /* frames for other addresses */
    bool accepts_all;
    uint32_t mbps, mtu_max; /* mtu_max 0: any */
    uint32_t frames;        /* sent, without those of LACP */
};

extern struct nic {
    struct card cards[CARDS_MAX];
    uint32_t further_cards;
    uint32_t input_card; /* on which frames arrive: the one that has sent last, as behind a switch */
    void (*sees)(uint32_t card, const uint8_t *frame, uint32_t bytes); /* optional; each frame that is sent */
    bool mirrors;          /* an IPv4 packet for OTHER_IPV4 comes back, as if that host had sent it */
    bool lacks_offloads;   /* a driver of release 0.4 */
    bool lacks_pool;       /* a driver of release 0.5 */
    uint64_t pool_bytes;   /* that it has sent from the pool */
    uint32_t credit_bytes; /* that a stalled card sends nevertheless */
    uint64_t waited_ns;    /* for missing drivers */
    uint32_t patience_ms;  /* of those */
    uint32_t attachments;
    uint32_t datagrams; /* UDP datagrams sent, of which `last` is the latest */
    struct datagram last;
    uint32_t arp_requests; /* for other hosts */
    uint32_t arp_target;   /* of the latest request for another host */
    uint32_t watched;      /* an address that no host has, unless claims_watched is set */
    bool claims_watched;
    uint32_t watched_probes, watched_announcements, watched_replies; /* ARP packets that the server sent for it */
    uint32_t watched_packets;                                        /* with it as their source */
} nic;

/* Takes what the server has sent, and answers ARP requests. False if there was nothing. */
bool nic_transmit(void);
uint64_t mac_of(uint32_t card); /* first byte lowest */
void nic_set_link(uint32_t card, bool up);
void nic_erase_ring(void); /* the frames that the server has received */
/* These queue a frame for the server. All but the first three add headers and checksums. */
void nic_receive(const void *frame, uint32_t bytes);
void nic_receive_packet(const uint8_t *ipv4, uint32_t bytes);
void nic_receive_merged(const uint8_t *ipv4, uint32_t bytes); /* TCP whose checksums the driver has verified */
void nic_receive_arp_reply(uint32_t ipv4);
void nic_receive_arp_request(uint32_t ipv4);
void nic_receive_ipv4(uint32_t from, uint32_t to, uint8_t protocol, uint16_t fragment, const void *data,
                      uint32_t bytes);
void nic_receive_ipv6(uint8_t protocol, const void *data, uint32_t bytes);
void nic_receive_udp(const struct datagram *d);
/* These answer nic.last. */
void nic_answer(const void *data, uint32_t bytes);
void nic_answer_icmp(uint8_t type, uint8_t code);

/* ---- path.c: the way of IPv4 packets to and from OTHER_IPV4 ---- */

extern struct path {
    uint32_t delay_ms;            /* each way */
    uint32_t loses_every;         /* 0: none */
    uint32_t lost, late, doubled; /* random packets in a thousand */
    unsigned seed;
    bool merges;                                     /* adjacent TCP segments, as a driver does */
    bool (*passes)(uint8_t *packet, uint32_t bytes); /* optional; it may change the packet */
    int tunnel;                                      /* a TUN device behind which that host is, or 0 */
} path;

void path_send(uint8_t *packet, uint32_t bytes);
bool path_deliver(void); /* false if nothing was due */
uint64_t path_next_ns(void);

static inline uint32_t get_big_endian(const uint8_t *at, uint32_t bytes)
{
    uint32_t value = 0;
    while (bytes--)
        value = value << 8 | *at++;
    return value;
}

static inline void put_big_endian(uint8_t *at, uint64_t value, uint32_t bytes)
{
    for (uint32_t i = 0; i < bytes; i++)
        at[i] = (uint8_t)(value >> 8 * (bytes - 1 - i));
}

static inline struct socket_address ipv4_address(uint32_t ipv4, uint16_t port)
{
    struct socket_address address = {.family = SOCKET_IPV4, .port = port};
    put_big_endian(address.ip, ipv4, 4);
    return address;
}
