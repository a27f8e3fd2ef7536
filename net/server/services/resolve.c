/* Names to addresses: dotted quads, this machine, nodes of the cluster, and DNS. Lookups beyond what lwIP has in flight
 * wait in a queue. "No such name" is reported only if a server said so, or if there is no server. */
#include "../server.h"

#include <idl/net.h>
#include <os/hosts.h>
#include <os/syscall.h>
#include <port/heap.h>
#include <port/hooks.h>

#include <string.h>

enum { QUEUE_MS = 30000, ANSWER_NO_NAME = 3, ANSWER_CODE = 15 };

struct question {
    struct question *next;
    bool asked; /* lwIP will call `found`, also if nobody waits any more */
    bool ipv6;
    handle_t reply;
    uint32_t since_ms;
    char name[];
};

static struct question *questions; /* oldest first, so those that were asked lead */
static uint32_t asked_count;
static bool servers_configured;
static bool server_failed; /* in the DNS message that lwIP is processing */

static void answer(struct question *q, err_t err, const ip_addr_t *address)
{
    struct net_resolve_out out = {address ? lwip_ntohl(ip_addr_get_ip4_u32(address)) : 0};
    struct net_resolve_ipv6_out out6 = {.address = address ? (const void *)ip_2_ip6(address)->addr : NULL,
                                        .address_length = 16};
    if (q->reply && q->ipv6)
        net_resolve_ipv6_reply(q->reply, err, &out6);
    else if (q->reply)
        net_resolve_reply(q->reply, err, &out);
    struct question **link = &questions;
    while (*link != q)
        link = &(*link)->next;
    *link = q->next;
    heap_free(q);
}

static void ask_waiting(void *context);

/* lwIP gives no cause. A time-out comes from its timer, and so while no packet is being processed. */
static void found(const char *name, const ip_addr_t *address, void *context)
{
    const err_t refusal = server_failed ? E_AGAIN : E_NOT_FOUND;
    const err_t failure = ip_current_input_netif() ? refusal : E_TIMED_OUT;
    answer(context, address ? E_OK : failure, address);
    asked_count--;
    sys_untimeout(ask_waiting, NULL);
    sys_timeout(0, ask_waiting, NULL); /* lwIP frees its entry after this call */
}

/* False if the question must wait for another to end. */
static bool ask(struct question *q)
{
    ip_addr_t address;
    if (!q->reply || sys_now() - q->since_ms > QUEUE_MS) {
        answer(q, E_TIMED_OUT, NULL);
        return true;
    }
    lwip_err_t err = dns_gethostbyname_addrtype(q->name, &address, found, q,
                                                q->ipv6 ? LWIP_DNS_ADDRTYPE_IPV6 : LWIP_DNS_ADDRTYPE_IPV4);
    if (err == ERR_MEM && asked_count > 0)
        return false;
    q->asked = err == ERR_INPROGRESS;
    if (q->asked)
        asked_count++;
    else if (err == ERR_OK)
        answer(q, E_OK, &address);
    else
        answer(q, err == ERR_MEM ? E_FULL : E_NOT_FOUND, NULL);
    return true;
}

static void ask_waiting(void *context)
{
    for (struct question *q = questions, *next; q; q = next) {
        next = q->next;
        if (!q->asked && !ask(q))
            return;
    }
}

/* Programs may talk to DNS servers too. Their ports have a socket as the callback's argument. */
static bool is_resolver_port(uint16_t port)
{
    const struct udp_pcb *pcb = udp_pcb_of_port(port);
    return pcb && !pcb->recv_arg;
}

/* Notes whether a DNS answer reports a failure. It also turns "no such name" into an empty answer: lwIP takes it for a
 * failure and would wait for the next server, which may be down. */
void resolve_inspect(struct pbuf *packet)
{
    const struct ip_hdr *ip = packet->payload;
    if (asked_count == 0 || packet->len < IP_HLEN || IPH_PROTO(ip) != IP_PROTO_UDP ||
        (IPH_OFFSET(ip) & PP_HTONS(IP_OFFMASK)) || packet->len < IPH_HL_BYTES(ip) + UDP_HLEN + SIZEOF_DNS_HDR)
        return;
    struct udp_hdr *udp = (void *)((uint8_t *)packet->payload + IPH_HL_BYTES(ip));
    struct dns_hdr *dns = (void *)(udp + 1);
    if (udp->src != PP_HTONS(DNS_PORT) || !is_resolver_port(lwip_ntohs(udp->dest)))
        return;
    if ((dns->flags2 & ANSWER_CODE) == ANSWER_NO_NAME) {
        const uint32_t sum = lwip_ntohs(udp->chksum) + ANSWER_NO_NAME;
        dns->flags2 -= ANSWER_NO_NAME;
        udp->chksum = udp->chksum ? lwip_htons((uint16_t)(sum + (sum >> 16))) : 0;
    }
    server_failed = (dns->flags1 & DNS_FLAG1_TRUNC) || (dns->flags2 & ANSWER_CODE);
}

void resolve_dhcp_server(uint8_t index, const ip_addr_t *server)
{
    if (servers_configured)
        return;
    dns_setserver(index, server);
    while (++index < DNS_MAX_SERVERS) /* those of an earlier lease; this lease's others follow */
        dns_setserver(index, NULL);
}

void resolve_start(void)
{
    ip4_addr_t servers[DNS_MAX_SERVERS];
    const uint32_t count = setting_addresses("dns", servers, DNS_MAX_SERVERS);
    for (uint32_t i = 0; i < count; i++)
        dns_setserver((uint8_t)i, &(ip_addr_t)IPADDR4_INIT(servers[i].addr));
    servers_configured = count > 0;
}

static err_t ask_dns(struct request *r, const char *name, bool ipv6)
{
    const size_t name_bytes = strlen(name) + 1;
    if (ip_addr_isany(dns_getserver(0)) || os_host_shorten(name, (char[HOST_NAME_BYTES]){0}))
        return E_NOT_FOUND;
    struct question *q = heap_is_low() && questions ? NULL : heap_allocate(sizeof *q + name_bytes), **end = &questions;
    if (!q)
        return E_FULL;
    *q = (struct question){.ipv6 = ipv6, .reply = request_keep(r), .since_ms = sys_now()};
    memcpy(q->name, name, name_bytes);
    while (*end)
        end = &(*end)->next;
    *end = q;
    ask_waiting(NULL);
    return REPLY_LATER;
}

err_t resolve_ipv6_request(struct request *r, const char *name)
{
    if (members_resolve(r, name, &(uint32_t){0}))
        return E_NOT_FOUND;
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
    char label[HOST_NAME_BYTES];
    (void)os_host_shorten(name, label);
    if (members_resolve(r, label, ipv4_out))
        return E_OK;
    if (!os_node_address(label, &address.addr))
        return ask_dns(r, name, false);
    *ipv4_out = lwip_ntohl(address.addr);
    return E_OK;
}

void resolve_cancelled(void)
{
    for (struct question *q = questions; q; q = q->next) {
        if (!q->reply || reply_wanted(q->reply))
            continue;
        os_handle_close(q->reply);
        q->reply = HANDLE_NONE;
    }
}
