/* DHCP's options.
 *
 * A server may split any option into parts, and continue in the fields `file` and `sname` (RFC 3396). lwIP cannot join
 * parts, so it gets a copy of each reply in which its options are whole. The other options take effect when lwIP
 * accepts the reply as a lease, and last until the next lease or the loss of the address. */
#include "../server.h"

#include <base/assert.h>
#include <port/hooks.h>
#include <string.h>

enum { OPTION_DOMAIN = 15, OPTION_SEARCH_LIST = 119, OPTION_ROUTES = 121 };
enum { VALUE_MAX = 4096, LWIP_VALUE_MAX = 4 * LWIP_MAX(LWIP_DHCP_MAX_DNS_SERVERS, LWIP_DHCP_MAX_NTP_SERVERS) };

/* What lwIP reads. Cutting a value to this length also copes with a server that repeats an option. */
static const struct {
    uint8_t code, bytes;
} lwip_options[] = {{DHCP_OPTION_MESSAGE_TYPE, 1},
                    {DHCP_OPTION_SERVER_ID, 4},
                    {DHCP_OPTION_SUBNET_MASK, 4},
                    {DHCP_OPTION_ROUTER, 4},
                    {DHCP_OPTION_LEASE_TIME, 4},
                    {DHCP_OPTION_T1, 4},
                    {DHCP_OPTION_T2, 4},
                    {DHCP_OPTION_DNS_SERVER, LWIP_VALUE_MAX},
                    {DHCP_OPTION_NTP, LWIP_VALUE_MAX}};

static udp_recv_fn lwip_receive;
static struct {
    const struct pbuf *packet; /* NULL unless a reply is being processed */
    uint8_t overload;          /* DHCP_OVERLOAD_*: the fields that hold options too */
    bool is_malformed;
} reply;

/* Copies the parts of an option that lie between two offsets, as far as they fit. Returns their length. */
static size_t read_parts(uint8_t code, uint32_t at, uint32_t end, uint8_t *to, size_t capacity)
{
    size_t used = 0;
    while (at < end) {
        const uint8_t found = pbuf_get_at(reply.packet, (u16_t)at++);
        if (found == DHCP_OPTION_END)
            break;
        const uint8_t bytes = found == DHCP_OPTION_PAD ? 0 : pbuf_get_at(reply.packet, (u16_t)at++);
        if (at + bytes > end)
            reply.is_malformed = true;
        else if (found == code)
            used += pbuf_copy_partial(reply.packet, to + used, (u16_t)LWIP_MIN(bytes, capacity - used), (u16_t)at);
        at += bytes;
    }
    return used;
}

static size_t read_option(uint8_t code, uint8_t *to, size_t capacity)
{
    size_t used = read_parts(code, DHCP_OPTIONS_OFS, reply.packet->tot_len, to, capacity);
    if (reply.overload & DHCP_OVERLOAD_FILE)
        used += read_parts(code, DHCP_FILE_OFS, DHCP_FILE_OFS + DHCP_FILE_LEN, to + used, capacity - used);
    if (reply.overload & DHCP_OVERLOAD_SNAME)
        used += read_parts(code, DHCP_SNAME_OFS, DHCP_SNAME_OFS + DHCP_SNAME_LEN, to + used, capacity - used);
    return used;
}

static void write_lwip_options(uint8_t *to)
{
    for (size_t i = 0; i < LWIP_ARRAYSIZE(lwip_options); i++) {
        to[0] = lwip_options[i].code;
        to[1] = (uint8_t)read_option(to[0], to + 2, lwip_options[i].bytes);
        to += to[1] ? 2 + to[1] : 0;
    }
    *to = DHCP_OPTION_END;
}

static void free_nothing(struct pbuf *p) {}

/* The copy is on the stack, so that a full heap cannot prevent a renewal. */
static void receive(void *context, struct udp_pcb *pcb, struct pbuf *p, const ip_addr_t *from, u16_t port)
{
    uint8_t bytes[DHCP_OPTIONS_OFS + LWIP_ARRAYSIZE(lwip_options) * (2 + LWIP_VALUE_MAX) + 1] = {0};
    struct pbuf_custom copy = {.custom_free_function = free_nothing};
    reply.packet = p;
    reply.overload = DHCP_OVERLOAD_NONE;
    reply.is_malformed = pbuf_copy_partial(p, bytes, DHCP_OPTIONS_OFS, 0) != DHCP_OPTIONS_OFS;
    read_parts(DHCP_OPTION_OVERLOAD, DHCP_OPTIONS_OFS, p->tot_len, &reply.overload, 1);
    write_lwip_options(bytes + DHCP_OPTIONS_OFS);
    if (!reply.is_malformed)
        lwip_receive(context, pcb, pbuf_alloced_custom(PBUF_RAW, sizeof bytes, PBUF_REF, &copy, bytes, sizeof bytes),
                     from, port);
    ASSERT(copy.pbuf.ref == 0);
    reply.packet = NULL;
    pbuf_free(p);
}

void options_dhcp_listen(struct udp_pcb *pcb, udp_recv_fn receiver, void *context)
{
    lwip_receive = receiver;
    udp_recv(pcb, receive, context);
}

void options_dhcp_bind(struct netif *netif, const ip4_addr_t *address, const ip4_addr_t *netmask,
                       const ip4_addr_t *router)
{
    static uint8_t value[VALUE_MAX];
    if (!ip4_addr_isany(address)) {
        ASSERT(reply.packet);
        mtu_from_dhcp(read_option(DHCP_OPTION_MTU, value, 2) == 2 ? (uint32_t)value[0] << 8 | value[1] : 0);
        search_dhcp_domain(value, read_option(OPTION_DOMAIN, value, sizeof value));
        search_dhcp_list(value, read_option(OPTION_SEARCH_LIST, value, sizeof value));
        routes_from_dhcp(value, read_option(OPTION_ROUTES, value, sizeof value));
        router = routes_default(router);
    }
    netif_set_addr(netif, address, netmask, router);
}

/* Servers send only the options that are asked for. lwIP's list of those is the last option of its requests. It is in
 * order of preference, and the routes must precede the router (RFC 3442). */
void options_dhcp_request(struct dhcp_msg *message, uint8_t type, uint16_t *options_bytes)
{
    static const uint8_t wanted[] = {OPTION_ROUTES, DHCP_OPTION_MTU, OPTION_DOMAIN, OPTION_SEARCH_LIST};
    uint8_t *option = message->options, *end = message->options + *options_bytes;
    if (type != DHCP_DISCOVER && type != DHCP_REQUEST)
        return;
    while (option + 2 + option[1] < end)
        option += 2 + option[1];
    ASSERT(option[0] == DHCP_OPTION_PARAMETER_REQUEST_LIST && *options_bytes + sizeof wanted < DHCP_OPTIONS_LEN);
    ASSERT(option[3] == DHCP_OPTION_ROUTER);
    memcpy(end, wanted, sizeof wanted);
    memmove(option + 4, option + 3, option[1] - 1u);
    option[3] = OPTION_ROUTES;
    option[1] += sizeof wanted;
    *options_bytes += sizeof wanted;
    if (type == DHCP_DISCOVER && !address_ready()) { /* they ended with the lease */
        mtu_from_dhcp(0);
        search_dhcp_domain(wanted, 0);
        search_dhcp_list(wanted, 0);
        routes_from_dhcp(wanted, 0);
    }
}
