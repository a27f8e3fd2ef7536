/* lwIP sees no 802.1Q tags: they are added and removed here. */
#include "frames.h"

#include "../../peer/peer.h"
#include "../server.h"

#include <abi/netdev.h>
#include <os/log.h>

#include <string.h>

enum { ADDRESS_BYTES = 2 * ETH_HWADDR_LEN, VLAN_ID_MASK = 0xfff };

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
    OS_ASSERT(p->len >= SIZEOF_ETH_HDR);
    const err_t err = ring_reserve(tx, at + p->tot_len - ADDRESS_BYTES);
    if (err != E_OK)
        return err;
    net.sent_frames++;
    net.sent_bytes += p->tot_len;
    memcpy(head.addresses, p->payload, ADDRESS_BYTES);
    ring_write(tx, 0, (uint8_t *)&head + omitted_bytes(), at);
    for (uint32_t skipped = ADDRESS_BYTES; p; p = p->next, skipped = 0) {
        ring_write(tx, at, (const uint8_t *)p->payload + skipped, p->len - skipped);
        at += p->len - skipped;
    }
    ring_commit(tx, at);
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

/* A tag with id 0 carries only a priority, and counts as none. */
bool frame_take(struct ring_end *rx, uint32_t bytes)
{
    struct record_head head = {0};
    const uint32_t head_bytes = sizeof head - omitted_bytes();
    ring_copy(rx, 0, (uint8_t *)&head + omitted_bytes(), LWIP_MIN(bytes, head_bytes));
    const bool tagged = head.type == PP_HTONS(ETHTYPE_VLAN);
    const bool is_ours = (tagged ? lwip_ntohs(head.tag) & VLAN_ID_MASK : 0u) == net.vlan;
    const uint32_t rest = head_bytes - (tagged ? 0 : SIZEOF_VLAN_HDR);
    struct pbuf *p = is_ours ? copy_frame(rx, &head, rest, bytes) : NULL;
    ring_drop(rx, bytes);
    if (!p)
        return !is_ours;
    net.received_frames++;
    net.received_bytes += p->tot_len;
    if (!(head.offloads.flags & NETDEV_TCP_SUM))
        net.netif.chksum_flags |= NETIF_CHECKSUM_CHECK_TCP;
    if (net.netif.input(p, &net.netif) != ERR_OK)
        pbuf_free(p);
    net.netif.chksum_flags &= ~NETIF_CHECKSUM_CHECK_TCP;
    return true;
}
