/* A gratuitous ARP request, an unsolicited neighbour advertisement for each IPv6 address, and MLD reports. The cluster
 * address needs nothing of its own, since it has the same MAC address. */
#include "announcement.h"

#include "arp.h"

#include <base/time_units.h>
#include <lwip/prot/icmp6.h>
#include <lwip/prot/nd6.h>
#include <port/timer.h>

#include <string.h>

enum { ROUNDS = 3, PAUSE_MS = 400, ND_HOPS = 255 };

static uint32_t rounds_left;

static void advertise(const ip6_addr_t *address)
{
    struct {
        struct na_header header;
        struct lladdr_option option;
    } message = {{.type = ICMP6_TYPE_NA, .flags = ND6_FLAG_OVERRIDE}, {ND6_OPTION_TYPE_TARGET_LLADDR, 1, {0}}};
    ip6_addr_t all_nodes;
    struct pbuf *p = pbuf_alloc(PBUF_IP, sizeof message, PBUF_RAM);
    if (!p)
        return;
    ip6_addr_set_allnodes_linklocal(&all_nodes);
    ip6_addr_assign_zone(&all_nodes, IP6_MULTICAST, &net.netif);
    ip6_addr_copy_to_packed(message.header.target_address, *address);
    memcpy(message.option.addr, net.netif.hwaddr, ETH_HWADDR_LEN);
    struct na_header *header = memcpy(p->payload, &message, sizeof message);
    header->chksum = ip6_chksum_pseudo(p, IP6_NEXTH_ICMP6, p->len, address, &all_nodes);
    ip6_output_if(p, address, &all_nodes, ND_HOPS, 0, IP6_NEXTH_ICMP6, &net.netif);
    pbuf_free(p);
}

static void announce(struct timer *t)
{
    if (address_ready())
        arp_announce(*netif_ip4_addr(&net.netif));
    for (int i = 0; i < LWIP_IPV6_NUM_ADDRESSES; i++)
        if (ip6_addr_isvalid(netif_ip6_addr_state(&net.netif, i)))
            advertise(netif_ip6_addr(&net.netif, i));
    mld6_report_groups(&net.netif);
    if (--rounds_left > 0)
        timer_set(t, timer_now_us() + PAUSE_MS * US_PER_MS);
}

void announcement_start(void)
{
    static struct timer timer = {.expired = announce};
    rounds_left = ROUNDS;
    timer_set(&timer, timer_now_us());
}
