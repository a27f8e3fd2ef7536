/* Names to addresses: dotted quads, this machine, nodes of the cluster, and DNS where DHCP named a server. */
#include "server.h"

#include <abi/cluster.h>
#include <idl/cluster.h>
#include <idl/net.h>
#include <os/startup.h>
#include <os/syscall.h>

#include <string.h>

enum { ASKING_MAX = 8 };

static struct question {
    bool open; /* until DNS has called `found`, also if nobody waits any more */
    bool ipv6;
    handle_t reply;
} asking[ASKING_MAX];

static void found(const char *name, const ip_addr_t *address, void *context)
{
    struct question *q = context;
    struct net_resolve_out out = {address ? lwip_ntohl(ip_addr_get_ip4_u32(address)) : 0};
    struct net_resolve_ipv6_out out6 = {.address = address ? (const void *)ip_2_ip6(address)->addr : NULL,
                                        .address_length = 16};
    if (q->reply && q->ipv6)
        net_resolve_ipv6_reply(q->reply, address ? E_OK : E_NOT_FOUND, &out6);
    else if (q->reply)
        net_resolve_reply(q->reply, address ? E_OK : E_NOT_FOUND, &out);
    *q = (struct question){0};
}

static bool node_named(const char *name, uint32_t *ipv4_out)
{
    static struct cluster_node rows[3900 / sizeof(struct cluster_node)];
    handle_t cluster = os_startup_handle(STARTUP_CLUSTER);
    uint32_t position = 0, next, bytes;
    while (cluster && cluster_nodes(cluster, DEADLINE_NEVER, position, &next, rows, sizeof rows, &bytes) == E_OK &&
           bytes >= sizeof rows[0] && next > position) {
        for (uint32_t i = 0; i < bytes / sizeof rows[0]; i++) {
            if (strncmp(rows[i].name, name, sizeof rows[i].name) != 0 || rows[i].ipv4 == 0)
                continue;
            *ipv4_out = lwip_ntohl(rows[i].ipv4);
            return true;
        }
        position = next;
    }
    return false;
}

static struct question *free_place(void)
{
    for (uint32_t i = 0; i < ASKING_MAX; i++)
        if (!asking[i].open)
            return &asking[i];
    return NULL;
}

static err_t ask_dns(struct request *r, const char *name, bool ipv6)
{
    struct question *place = free_place();
    ip_addr_t address;
    if (!place)
        return E_FULL;
    if (ip_addr_isany(dns_getserver(0)))
        return E_NOT_FOUND;
    *place = (struct question){true, ipv6, request_keep(r)};
    lwip_err_t err = dns_gethostbyname_addrtype(name, &address, found, place,
                                                ipv6 ? LWIP_DNS_ADDRTYPE_IPV6 : LWIP_DNS_ADDRTYPE_IPV4);
    if (err != ERR_INPROGRESS)
        found(name, err == ERR_OK ? &address : NULL, place);
    return REPLY_LATER;
}

err_t resolve_ipv6_request(struct request *r, const char *name)
{
    return ask_dns(r, name, true);
}

err_t resolve_request(struct request *r, const char *name, uint32_t *ipv4_out)
{
    ip4_addr_t address;
    if (ip4addr_aton(name, &address)) {
        *ipv4_out = lwip_ntohl(address.addr);
        return E_OK;
    }
    if (strcmp(name, "localhost") == 0) {
        *ipv4_out = 0x7f000001;
        return E_OK;
    }
    return node_named(name, ipv4_out) ? E_OK : ask_dns(r, name, false);
}

void resolve_cancelled(void)
{
    for (uint32_t i = 0; i < ASKING_MAX; i++) {
        if (!asking[i].reply || reply_wanted(asking[i].reply))
            continue;
        os_handle_close(asking[i].reply);
        asking[i].reply = HANDLE_NONE;
    }
}
