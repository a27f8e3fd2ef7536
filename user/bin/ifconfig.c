/* ifconfig: this node's network card and address. */
#include <abi/bond_link.h>
#include <abi/cluster_address.h>
#include <arpa/inet.h>
#include <base/mac_text.h>
#include <cli/net.h>
#include <idl/cluster.h>
#include <idl/net.h>
#include <os/log.h>
#include <os/service.h>
#include <os/syscall.h>
#include <shoal/cluster.h>
#include <stdio.h>

#define HOLDER_MS 2000u

static void print_address(const char *label, uint32_t ipv4)
{
    printf("%s %u.%u.%u.%u\n", label, ipv4 >> 24, ipv4 >> 16 & 255, ipv4 >> 8 & 255, ipv4 & 255);
}

static void print_ipv6_addresses(handle_t net)
{
    struct in6_addr addresses[NET_IPV6_ADDRESSES_ADDRESSES_MAX / sizeof(struct in6_addr)];
    char text[INET6_ADDRSTRLEN];
    uint32_t bytes = 0;
    net_ipv6_addresses(net, DEADLINE_NEVER, addresses, sizeof addresses, &bytes);
    for (size_t i = 0; i < bytes / sizeof *addresses; i++)
        printf("ipv6    %s\n", inet_ntop(AF_INET6, &addresses[i], text, sizeof text));
}

static void print_interface(handle_t net)
{
    uint32_t mtu, vlan, dns[NET_INTERFACE_DNS_MAX / sizeof(uint32_t)], bytes;
    if (net_interface(net, DEADLINE_NEVER, &mtu, &vlan, dns, sizeof dns, &bytes) != E_OK)
        return;
    printf("mtu     %u\n", (unsigned)mtu);
    if (vlan)
        printf("vlan    %u\n", (unsigned)vlan);
    for (size_t i = 0; i < bytes / sizeof *dns; i++)
        print_address("dns    ", ntohl(dns[i]));
}

static void print_link(const struct bond_link *link)
{
    printf("link    %s %s: %s\n", link->nic[0] ? link->nic : "-", mac_text(link->mac).text, link->state);
    if (link->partner)
        printf("        partner %s port %u key %u\n", mac_text(link->partner).text, link->partner_port,
               link->partner_key);
    printf("        ");
    if (link->speed_mbps)
        printf("%u Mbit/s; ", (unsigned)link->speed_mbps);
    printf("%llu bytes received, %llu sent; losses: %u\n", (unsigned long long)link->received_bytes,
           (unsigned long long)link->sent_bytes, (unsigned)link->losses);
}

static void print_bond(handle_t net)
{
    struct bond_link links[BOND_LINKS_MAX];
    char mode[NET_BOND_MODE_MAX + 1];
    uint32_t bytes;
    if (net_bond(net, DEADLINE_NEVER, mode, links, sizeof links, &bytes) != E_OK)
        return;
    printf("bond    %s\n", mode);
    for (size_t i = 0; i < bytes / sizeof *links; i++)
        print_link(&links[i]);
}

static void print_cluster_address(handle_t net)
{
    char text[INET_ADDRSTRLEN], election[sizeof CLUSTER_ADDRESS_PREFIX + sizeof text],
        holder[CLUSTER_ELECTED_VALUE_MAX];
    uint32_t ipv4, bytes;
    if (net_cluster_address(net, DEADLINE_NEVER, &ipv4) != E_OK)
        return;
    inet_ntop(AF_INET, &(struct in_addr){htonl(ipv4)}, text, sizeof text);
    snprintf(election, sizeof election, CLUSTER_ADDRESS_PREFIX "%s", text);
    const err_t err = cluster_elected(shoal_cluster(), os_deadline_ms(HOLDER_MS), election, NULL, NULL, NULL, holder,
                                      sizeof holder, &bytes);
    if (err == E_OK)
        printf("cluster %s, %.*s\n", text, (int)bytes, holder);
    else if (err == E_NOT_FOUND)
        printf("cluster %s, not held: `status` shows why\n", text);
    else
        printf("cluster %s, holder unknown: %s\n", text, os_error_text(err));
}

int main(int argc, char **argv)
{
    uint32_t ipv4, netmask, gateway;
    uint64_t mac;
    char text[401];
    if (argc != 1) {
        fprintf(stderr, "usage: ifconfig     shows the address; it is set in shoal.conf (address, gateway, dns, mtu, "
                        "vlan, bond)\n");
        return 2;
    }
    handle_t net = net_service("ifconfig");
    if (!net)
        return 1;
    err_t err = net_status(net, DEADLINE_NEVER, &ipv4, &netmask, &gateway, &mac, text);
    if (err != E_OK) {
        fprintf(stderr, "ifconfig: %s\n", os_error_text(err));
        return 1;
    }
    print_address("address", ipv4);
    print_address("netmask", netmask);
    print_address("gateway", gateway);
    print_ipv6_addresses(net);
    printf("mac     %s\n", mac_text(mac).text);
    printf("state   %s\n", text);
    print_interface(net);
    print_bond(net);
    print_cluster_address(net);
    return 0;
}
