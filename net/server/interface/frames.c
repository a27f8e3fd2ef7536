/* lwIP sees no 802.1Q tags: they are added and removed here. */
#include "frames.h"

#include "../../peer/peer.h"
#include "../server.h"
#include "residents.h"
#include "send_pool.h"

#include <abi/netdev.h>
#include <base/assert.h>

#include <string.h>

enum { ADDRESS_BYTES = 2 * ETH_HWADDR_LEN, VLAN_ID_MASK = 0xfff, MULTICAST_BIT = 1 };
enum { LENT_BYTES_MIN = 4096, HEADERS_MAX = SIZEOF_ETH_HDR + 60 + 60 }; /* IPv4 and TCP with all options */

/* The start of a record, if it has both optional parts: `offloads`, and the last two fields. */
struct record_head {
    struct netdev_frame offloads;
    uint8_t addresses[ADDRESS_BYTES];
    uint16_t type, tag;
};

static uint32_t omitted_bytes(void)
{
    return net.offloads ? 0 : sizeof(struct netdev_frame);
}

/* Segments to the node's own address pass no driver, and so may have no checksum. */
void frames_start(void)
{
    const uint32_t left_out = NETIF_CHECKSUM_CHECK_TCP | (net.offloads ? NETIF_CHECKSUM_GEN_TCP : 0);
    net.netif.chksum_flags = NETIF_CHECKSUM_ENABLE_ALL & ~left_out;
}

static uint32_t read_u16(const uint8_t *at)
{
    return (uint32_t)at[0] << 8 | at[1];
}

/* What the cluster lives by comes in through buffers of its own when the heap is full: its datagrams, ARP and
 * DHCP. lwIP keeps none of those; fragments it does, so they are never among them. */
bool frame_is_vital(const uint8_t *frame, uint32_t bytes)
{
    const uint8_t *ip = frame + SIZEOF_ETH_HDR;
    uint32_t type = read_u16(frame + 12);
    if (type != ETHTYPE_IP || bytes < SIZEOF_ETH_HDR + IP_HLEN + UDP_HLEN)
        return type == ETHTYPE_ARP;
    uint32_t ip_bytes = (uint32_t)(ip[0] & 0x0f) * 4;
    bool fragment = read_u16(ip + 6) & (IP_MF | IP_OFFMASK);
    return !fragment && ip[9] == IP_PROTO_UDP && SIZEOF_ETH_HDR + ip_bytes + UDP_HLEN <= bytes &&
           is_vital_port(read_u16(ip + ip_bytes + 2));
}

bool frame_is_tcp(const uint8_t *frame, uint32_t bytes)
{
    const struct ip_hdr *ipv4 = (const void *)(frame + SIZEOF_ETH_HDR);
    const struct ip6_hdr *ipv6 = (const void *)ipv4;
    const uint32_t type = bytes < SIZEOF_ETH_HDR + IP_HLEN ? 0 : read_u16(frame + ADDRESS_BYTES);
    if (type == ETHTYPE_IP)
        return IPH_PROTO(ipv4) == IP_PROTO_TCP && !(IPH_OFFSET(ipv4) & PP_HTONS(IP_MF | IP_OFFMASK));
    return type == ETHTYPE_IPV6 && IP6H_NEXTH(ipv6) == IP_PROTO_TCP;
}

err_t frame_put(struct ring_end *tx, const struct pbuf *p)
{
    struct record_head head = {.offloads = {frame_is_tcp(p->payload, p->len) ? NETDEV_TCP_SUM : 0, p->tso_mss},
                               .type = PP_HTONS(ETHTYPE_VLAN),
                               .tag = lwip_htons((uint16_t)net.vlan)};
    uint32_t at = sizeof head - omitted_bytes() - (net.vlan ? 0 : SIZEOF_VLAN_HDR);
    ASSERT(p->len >= SIZEOF_ETH_HDR);
    const uint32_t record_bytes = at + p->tot_len - ADDRESS_BYTES;
    const err_t err = ring_reserve(tx, record_bytes);
    if (err != E_OK)
        return err;
    net.sent_frames++;
    net.sent_bytes += p->tot_len;
    struct netdev_pieces pieces;
    const bool in_pool = head.offloads.flags && send_pool_refer(p->next, &pieces);
    head.offloads.flags |= in_pool ? NETDEV_IN_POOL : 0;
    memcpy(head.addresses, p->payload, ADDRESS_BYTES);
    ring_write(tx, 0, (uint8_t *)&head + omitted_bytes(), at);
    for (uint32_t skipped = ADDRESS_BYTES; p; p = in_pool ? NULL : p->next, skipped = 0) {
        ring_write(tx, at, (const uint8_t *)p->payload + skipped, p->len - skipped);
        at += p->len - skipped;
    }
    if (in_pool)
        ring_write(tx, at, &pieces, sizeof pieces);
    ring_commit(tx, record_bytes);
    return E_OK;
}

/* `rest` is the offset in the record of what follows the addresses and the tag. */
static struct pbuf *copy_frame(const struct ring_end *rx, const struct record_head *head, uint32_t rest, uint32_t end)
{
    static uint8_t frame[NETDEV_FRAME_MAX];
    const uint32_t bytes = ADDRESS_BYTES + end - rest;
    if (bytes < SIZEOF_ETH_HDR || bytes > NETDEV_LARGE_FRAME_MAX)
        return NULL;
    struct pbuf *p = pbuf_alloc(PBUF_RAW, (u16_t)bytes, PBUF_RAM);
    if (!p && bytes > sizeof frame)
        return NULL;
    uint8_t *to = p ? p->payload : frame;
    memcpy(to, head->addresses, ADDRESS_BYTES);
    ring_copy(rx, rest, to + ADDRESS_BYTES, bytes - ADDRESS_BYTES);
    return p || !frame_is_vital(frame, bytes) ? p : peer_receive_buffer(frame, bytes);
}

static uint16_t tcp_data_at(const uint8_t frame[HEADERS_MAX])
{
    const uint8_t *ip = frame + SIZEOF_ETH_HDR;
    const uint8_t *tcp =
        ip + (read_u16(frame + ADDRESS_BYTES) == ETHTYPE_IP ? IPH_HL_BYTES((const struct ip_hdr *)ip) : IP6_HLEN);
    return (uint16_t)(tcp - frame + LWIP_MAX(TCPH_HDRLEN_BYTES((const struct tcp_hdr *)tcp), TCP_HLEN));
}

/* A copy of the headers of a large TCP frame, followed by a resident of its data. NULL: the frame has to be copied. */
static struct pbuf *borrow_frame(const struct ring_end *rx, const struct record_head *head, uint32_t rest, uint32_t end)
{
    const uint32_t bytes = ADDRESS_BYTES + end - rest;
    if (bytes < LENT_BYTES_MIN || bytes > NETDEV_LARGE_FRAME_MAX || !(head->offloads.flags & NETDEV_TCP_SUM))
        return NULL;
    struct pbuf *p = copy_frame(rx, head, rest, rest + HEADERS_MAX - ADDRESS_BYTES), *data = NULL;
    if (!p)
        return NULL;
    if (frame_is_tcp(p->payload, p->len)) {
        p->tot_len = p->len = tcp_data_at(p->payload);
        data = resident_take(rest + p->len - ADDRESS_BYTES, (uint16_t)(bytes - p->len));
    }
    if (!data) {
        pbuf_free(p);
        return NULL;
    }
    pbuf_cat(p, data);
    return p;
}

/* Nodes learn each other's MAC addresses from the cluster's frames. With ARP alone, each pair of nodes would broadcast
 * every five minutes. */
static void note_neighbour(const struct pbuf *p)
{
    struct eth_hdr *ethernet = p->payload;
    const struct ip_hdr *ip = (const void *)(ethernet + 1);
    ip4_addr_t from;
    if (ethernet->type != PP_HTONS(ETHTYPE_IP) || !frame_is_vital(p->payload, p->len) ||
        read_u16((const uint8_t *)ip + IPH_HL_BYTES(ip) + 2) != PEER_PORT)
        return;
    ip4_addr_copy(from, ip->src);
    if (ip4_addr_net_eq(&from, netif_ip4_addr(&net.netif), netif_ip4_netmask(&net.netif)) && address_ready() &&
        !ip4_addr_eq(&from, netif_ip4_addr(&net.netif)) && !(ethernet->src.addr[0] & MULTICAST_BIT))
        etharp_heard(&net.netif, &from, &ethernet->src);
}

/* A tag with id 0 carries only a priority, and counts as none. */
bool frame_take(struct ring_end *rx, uint32_t bytes)
{
    struct record_head head = {0};
    const uint32_t head_bytes = sizeof head - omitted_bytes();
    ring_copy(rx, 0, (uint8_t *)&head + omitted_bytes(), LWIP_MIN(bytes, head_bytes));
    const bool tagged = head.type == PP_HTONS(ETHTYPE_VLAN);
    const bool is_ours = (tagged ? lwip_ntohs(head.tag) & VLAN_ID_MASK : 0u) == net.vlan;
    const uint32_t rest = head_bytes - (tagged ? 0 : SIZEOF_VLAN_HDR);
    struct pbuf *p = is_ours ? borrow_frame(rx, &head, rest, bytes) : NULL;
    if (is_ours && !p)
        p = copy_frame(rx, &head, rest, bytes);
    residents_pass(rx, bytes);
    if (!p)
        return !is_ours;
    net.received_frames++;
    net.received_bytes += p->tot_len;
    if (!(head.offloads.flags & NETDEV_TCP_SUM)) {
        net.netif.chksum_flags |= NETIF_CHECKSUM_CHECK_TCP;
        note_neighbour(p);
    }
    if (net.netif.input(p, &net.netif) != ERR_OK)
        pbuf_free(p);
    net.netif.chksum_flags &= ~NETIF_CHECKSUM_CHECK_TCP;
    return true;
}
