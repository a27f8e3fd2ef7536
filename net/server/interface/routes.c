/* The next hop of IPv4 packets, with DHCP's classless routes (option 121, RFC 3442).
 *
 * The longest matching prefix wins. Among equal ones the link's own networks go first, and then the order of the list
 * counts. A router of 0.0.0.0 means that the network is on the link. Every router is taken to be on the link, also if
 * it is outside the subnet. A packet that matches nothing goes to the gateway.
 *
 * A default route in option 121 replaces the router of option 3. If the list has none, the node keeps that router,
 * although RFC 3442 says to ignore it. Release 0.5 used it, and an upgrade must not make a node unreachable. */
#include "floating.h"

#include <os/log.h>
#include <string.h>

enum { ROUTES_MAX = 256, ADDRESS_BITS = 32, LINK_LOCAL_BITS = 16, NO_MATCH = -1 };

static struct route {
    ip4_addr_t network, mask, router;
    int bits;
} routes[ROUTES_MAX];
static size_t route_count;

/* Returns the length of the list's first entry, or 0 if it is malformed. */
static size_t parse_route(const uint8_t *data, size_t bytes, struct route *r)
{
    const size_t network_bytes = (data[0] + 7u) / 8, length = 1 + network_bytes + sizeof r->router;
    if (data[0] > ADDRESS_BITS || length > bytes)
        return 0;
    *r = (struct route){.bits = data[0], .mask = {lwip_htonl(data[0] ? UINT32_MAX << (ADDRESS_BITS - data[0]) : 0)}};
    memcpy(&r->network, data + 1, network_bytes);
    memcpy(&r->router, data + 1 + network_bytes, sizeof r->router);
    r->network.addr &= r->mask.addr;
    return length;
}

static void log_route(const struct route *r)
{
    char network[IP4ADDR_STRLEN_MAX], router[IP4ADDR_STRLEN_MAX];
    os_log("net: route to %s/%d via %s", ip4addr_ntoa_r(&r->network, network, sizeof network), r->bits,
           r->router.addr ? ip4addr_ntoa_r(&r->router, router, sizeof router) : "the link");
}

void routes_from_dhcp(const uint8_t *data, size_t bytes)
{
    size_t count = 0, at = 0;
    struct route r;
    for (size_t length; at < bytes && count < ROUTES_MAX; at += length) {
        length = parse_route(data + at, bytes - at, &r);
        if (!length)
            break;
        if (count >= route_count || memcmp(&routes[count], &r, sizeof r) != 0)
            log_route(&r);
        routes[count++] = r;
    }
    route_count = count;
    if (at < bytes)
        os_log_warning("net: DHCP's route %u %s; it and later ones are ignored", (unsigned)count + 1,
                       count == ROUTES_MAX ? "exceeds the limit" : "is malformed");
}

const ip4_addr_t *routes_default(const ip4_addr_t *otherwise)
{
    for (const struct route *r = routes; r < routes + route_count; r++)
        if (r->bits == 0)
            return &r->router;
    return otherwise;
}

static int bits_on_link(const struct netif *netif, const ip4_addr_t *to)
{
    if (ip4_addr_ismulticast(to) || ip4_addr_isbroadcast(to, netif))
        return ADDRESS_BITS;
    if (ip4_addr_net_eq(to, netif_ip4_addr(netif), netif_ip4_netmask(netif)))
        return __builtin_popcount(netif_ip4_netmask(netif)->addr);
    return ip4_addr_islinklocal(to) ? LINK_LOCAL_BITS : NO_MATCH;
}

/* NULL: there is no route. */
static const ip4_addr_t *next_hop(struct netif *netif, const ip4_addr_t *to)
{
    int best = bits_on_link(netif, to);
    const ip4_addr_t *hop = best == NO_MATCH ? netif_ip4_gw(netif) : to;
    for (const struct route *r = routes; r < routes + route_count; r++) {
        if (r->bits <= best || !ip4_addr_net_eq(to, &r->network, &r->mask))
            continue;
        best = r->bits;
        hop = r->router.addr ? &r->router : to;
    }
    return best == NO_MATCH && !hop->addr ? NULL : hop;
}

lwip_err_t routes_output(struct netif *netif, struct pbuf *packet, const ip4_addr_t *to)
{
    if (floating_is_held(&(ip_addr_t)IPADDR4_INIT(to->addr)))
        return netif_loop_output(netif, packet);
    const ip4_addr_t *hop = next_hop(netif, to);
    if (!hop)
        return ERR_RTE;
    return etharp_output(netif, packet, hop);
}

bool routes_lack_neighbour(const ip4_addr_t *to)
{
    const ip4_addr_t *hop = next_hop(&net.netif, to), *found;
    struct eth_addr *mac;
    return !hop || etharp_find_addr(&net.netif, hop, &mac, &found) < 0;
}
