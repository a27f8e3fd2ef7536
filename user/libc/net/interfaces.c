/* getifaddrs: the loopback interface, and the NIC as the network server describes it. */
#include <idl/net.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <os/syscall.h>
#include <shoal/network.h>
#include <stdlib.h>
#include <string.h>

#include "libc.h"

#define DEFAULT_MTU       1500
#define IPV6_ADDRESSES    (NET_IPV6_ADDRESSES_ADDRESSES_MAX / sizeof(struct in6_addr))
#define IPV6_PREFIX_BYTES 8
#define LOOPBACK_FLAGS    (IFF_UP | IFF_RUNNING | IFF_LOOPBACK)
#define NIC_FLAGS         (IFF_UP | IFF_RUNNING | IFF_BROADCAST)

/* One allocation, which starts with the first entry. */
struct list {
    struct entry {
        struct ifaddrs public;
        union {
            struct sockaddr any;
            struct sockaddr_in ipv4;
            struct sockaddr_in6 ipv6;
        } address, mask, broadcast;
        struct if_data data;
    } entries[5 + IPV6_ADDRESSES];
    size_t count;
};

static struct entry *add(struct list *list, unsigned flags)
{
    struct entry *e = &list->entries[list->count];
    if (list->count++)
        e[-1].public.ifa_next = &e->public;
    e->public =
        (struct ifaddrs){NULL, flags & IFF_LOOPBACK ? "lo" : "eth0", flags, &e->address.any, &e->mask.any, NULL, NULL};
    return e;
}

static void add_link(struct list *list, unsigned flags, uint64_t mac, uint32_t mtu)
{
    struct entry *e = add(list, flags);
    e->public.ifa_addr = e->public.ifa_netmask = NULL;
    e->public.ifa_data = &e->data;
    e->data.ifi_mtu = mtu;
    memcpy(e->data.ifi_address, &mac, sizeof e->data.ifi_address);
}

static struct sockaddr_in ipv4_of(uint32_t address)
{
    return (struct sockaddr_in){sizeof(struct sockaddr_in), AF_INET, .sin_addr = {htonl(address)}};
}

static void add_ipv4(struct list *list, unsigned flags, uint32_t address, uint32_t mask)
{
    struct entry *e = add(list, flags);
    e->address.ipv4 = ipv4_of(address);
    e->mask.ipv4 = ipv4_of(mask);
    e->broadcast.ipv4 = ipv4_of(address | ~mask);
    e->public.ifa_broadaddr = flags & IFF_BROADCAST ? &e->broadcast.any : NULL;
}

static void add_ipv6(struct list *list, unsigned flags, const struct in6_addr *address, size_t prefix_bytes)
{
    struct entry *e = add(list, flags);
    e->address.ipv6 = e->mask.ipv6 = (struct sockaddr_in6){sizeof(struct sockaddr_in6), AF_INET6, .sin6_port = 0};
    e->address.ipv6.sin6_addr = *address;
    e->address.ipv6.sin6_scope_id = IN6_IS_ADDR_LINKLOCAL(address) ? if_nametoindex(e->public.ifa_name) : 0;
    memset(&e->mask.ipv6.sin6_addr, 0xff, prefix_bytes);
}

static err_t add_nic(struct list *list, handle_t net)
{
    struct in6_addr ipv6[IPV6_ADDRESSES];
    char text[NET_STATUS_TEXT_MAX + 1];
    uint32_t address, mask, bytes = 0, mtu = DEFAULT_MTU;
    uint64_t mac;
    err_t err = net_status(net, DEADLINE_NEVER, &address, &mask, NULL, &mac, text);
    if (err || !mac)
        return err;
    uint8_t dns[NET_INTERFACE_DNS_MAX];
    (void)net_interface(net, DEADLINE_NEVER, &mtu, NULL, dns, sizeof dns, NULL);
    add_link(list, NIC_FLAGS, mac, mtu);
    if (address)
        add_ipv4(list, NIC_FLAGS, address, mask);
    err = net_ipv6_addresses(net, DEADLINE_NEVER, ipv6, sizeof ipv6, &bytes);
    for (size_t i = 0; !err && i < bytes / sizeof ipv6[0]; i++)
        add_ipv6(list, NIC_FLAGS, &ipv6[i], IPV6_PREFIX_BYTES);
    return err;
}

int getifaddrs(struct ifaddrs **list_out)
{
    static const struct in6_addr loopback = IN6ADDR_LOOPBACK_INIT;
    struct list *list = calloc(1, sizeof *list);
    handle_t net;
    err_t err = E_NO_MEMORY;
    if (list)
        err = shoal_network(&net);
    if (!err) {
        add_link(list, LOOPBACK_FLAGS, 0, DEFAULT_MTU);
        add_ipv4(list, LOOPBACK_FLAGS, INADDR_LOOPBACK, 0xff000000);
        add_ipv6(list, LOOPBACK_FLAGS, &loopback, sizeof loopback);
        err = add_nic(list, net);
        os_handle_close(net);
    }
    if (err)
        free(list);
    else
        *list_out = &list->entries[0].public;
    return libc_result(err);
}

void freeifaddrs(struct ifaddrs *list)
{
    free(list);
}
