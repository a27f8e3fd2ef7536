#include "spread.h"

#include <base/assert.h>

#include <string.h>

/* The last word of an IPv6 address stands for all of it. */
static uint32_t choose(uint32_t destination, uint16_t from_port, uint16_t to_port, uint32_t links)
{
    const uint64_t odd = 0x9e3779b97f4a7c15;
    ASSERT(links);
    uint64_t hash = ((uint64_t)destination << 32 | (uint32_t)from_port << 16 | to_port) * odd;
    hash = (hash ^ hash >> 32) * odd;
    for (uint32_t skipped = (uint32_t)(hash >> 32) % (uint32_t)__builtin_popcount(links); skipped > 0; skipped--)
        links &= links - 1;
    return (uint32_t)__builtin_ctz(links);
}

uint32_t spread_frame(const struct pbuf *frame, uint32_t links)
{
    const struct eth_hdr *ethernet = frame->payload;
    uint32_t destination = 0, protocol = 0, ports_at = SIZEOF_ETH_HDR;
    uint16_t ports[2] = {0};
    if (ethernet->type == PP_HTONS(ETHTYPE_IP) && frame->len >= SIZEOF_ETH_HDR + IP_HLEN) {
        const struct ip_hdr *ip = (const void *)(ethernet + 1);
        destination = ip->dest.addr;
        protocol = IPH_OFFSET(ip) & PP_HTONS(IP_MF | IP_OFFMASK) ? 0 : IPH_PROTO(ip);
        ports_at += IPH_HL_BYTES(ip);
    } else if (ethernet->type == PP_HTONS(ETHTYPE_IPV6) && frame->len >= SIZEOF_ETH_HDR + IP6_HLEN) {
        const struct ip6_hdr *ip = (const void *)(ethernet + 1);
        destination = ip->dest.addr[3];
        protocol = IP6H_NEXTH(ip);
        ports_at += IP6_HLEN;
    }
    if ((protocol == IP_PROTO_TCP || protocol == IP_PROTO_UDP) && ports_at + sizeof ports <= frame->len)
        memcpy(ports, (const uint8_t *)frame->payload + ports_at, sizeof ports);
    return choose(destination, lwip_ntohs(ports[0]), lwip_ntohs(ports[1]), links);
}

uint32_t spread_connection(const struct tcp_pcb *pcb, uint32_t links)
{
    const ip_addr_t *to = &pcb->remote_ip;
    return choose(IP_IS_V6(to) ? ip_2_ip6(to)->addr[3] : ip_2_ip4(to)->addr, pcb->local_port, pcb->remote_port, links);
}
