/* ARP packets that lwIP does not send by itself. */
#include "arp.h"

#include <string.h>

const struct etharp_hdr *arp_of_frame(const struct pbuf *p)
{
    const struct eth_hdr *ethernet = p->payload;
    if (p->len < SIZEOF_ETH_HDR + SIZEOF_ETHARP_HDR || ethernet->type != PP_HTONS(ETHTYPE_ARP))
        return NULL;
    return (const void *)(ethernet + 1);
}

bool arp_is_foreign_claim(const struct etharp_hdr *arp, ip4_addr_t address)
{
    return memcmp(&arp->sipaddr, &address, sizeof address) == 0 &&
           memcmp(&arp->shwaddr, net.netif.hwaddr, ETH_HWADDR_LEN) != 0;
}

static void send(struct etharp_hdr *arp, ip4_addr_t sender, const struct eth_addr *to)
{
    arp->hwtype = PP_HTONS(1);
    arp->proto = PP_HTONS(ETHTYPE_IP);
    arp->hwlen = ETH_HWADDR_LEN;
    arp->protolen = sizeof sender;
    memcpy(&arp->shwaddr, net.netif.hwaddr, ETH_HWADDR_LEN);
    memcpy(&arp->sipaddr, &sender, sizeof sender);
    struct pbuf *p = pbuf_alloc(PBUF_LINK, sizeof *arp, PBUF_RAM);
    if (!p)
        return;
    pbuf_take(p, arp, sizeof *arp);
    ethernet_output(&net.netif, p, &arp->shwaddr, to, ETHTYPE_ARP);
    pbuf_free(p);
}

static void request(ip4_addr_t sender, ip4_addr_t target)
{
    struct etharp_hdr arp = {.opcode = PP_HTONS(ARP_REQUEST)};
    memcpy(&arp.dipaddr, &target, sizeof target);
    send(&arp, sender, &ethbroadcast);
}

void arp_probe(ip4_addr_t address)
{
    request((ip4_addr_t){0}, address);
}

void arp_announce(ip4_addr_t address)
{
    request(address, address);
}

bool arp_asks_for(const struct etharp_hdr *arp, ip4_addr_t address)
{
    return arp->opcode == PP_HTONS(ARP_REQUEST) && memcmp(&arp->dipaddr, &address, sizeof address) == 0;
}

void arp_answer(const struct etharp_hdr *question, ip4_addr_t address)
{
    struct etharp_hdr arp = {.opcode = PP_HTONS(ARP_REPLY), .dhwaddr = question->shwaddr, .dipaddr = question->sipaddr};
    send(&arp, address, &question->shwaddr);
}
