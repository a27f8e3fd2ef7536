/* UDP sockets. */
#include "../interface/floating.h"
#include "../members/members.h"
#include "../sockets/ephemeral.h"

#include <string.h>

static struct ephemeral_ports ephemeral; /* those of sockets, each of which counts one in its share */

/* Of the datagram that lwIP is delivering. */
static struct socket_details details_of_input(const struct sock *s)
{
    struct socket_address local;
    struct socket_details details = {.given = (s->settings[SOCKET_REPORT_LOCAL] ? SOCKET_DETAIL_LOCAL : 0) |
                                              (s->settings[SOCKET_REPORT_HOPS] ? SOCKET_DETAIL_HOPS : 0) |
                                              (s->settings[SOCKET_REPORT_CLASS] ? SOCKET_DETAIL_CLASS : 0)};
    if (!details.given)
        return details;
    details.hops = ip_current_is_v6() ? IP6H_HOPLIM(ip6_current_header()) : IPH_TTL(ip4_current_header());
    details.traffic_class = ip_current_is_v6() ? IP6H_TC(ip6_current_header()) : IPH_TOS(ip4_current_header());
    details.interface = netif_get_index(ip_current_input_netif());
    inet_export(s, ip_current_dest_addr(), 0, &local);
    memcpy(details.local_ip, local.ip, sizeof local.ip);
    return details;
}

/* The socket of this node that has sent the datagram which lwIP is delivering, or NULL. */
static const struct sock *sender_of(const ip_addr_t *from, u16_t port)
{
    if (!clients_is_local(from, ip_current_dest_addr()))
        return NULL;
    for (struct sock *s = NULL; (s = ports_next(&udp_protocol, port, s));)
        if (ports_overlap(from, &s->udp->local_ip))
            return s;
    return NULL;
}

static void received(void *context, struct udp_pcb *pcb, struct pbuf *p, const ip_addr_t *from, u16_t port)
{
    struct sock *s = context;
    struct chunk *chunk = input_space(s) > 0 ? input_reserve(s, p->tot_len, true) : NULL;
    if (chunk) {
        inet_export(s, from, port, chunk->from);
        chunk->from->details = details_of_input(s);
        chunk->origin = clients_origin(sender_of(from, port));
        input_commit(s, chunk, pbuf_copy_partial(p, chunk->data, p->tot_len, 0));
    }
    pbuf_free(p);
}

static void configure(struct sock *s)
{
    inet_configure(s, (struct ip_pcb *)s->udp);
}

static err_t open_socket(struct sock *s)
{
    s->udp = icmp_errors_start() == E_OK ? udp_new() : NULL;
    if (!s->udp)
        return E_FULL;
    udp_recv(s->udp, received, s);
    configure(s);
    return E_OK;
}

static void close_socket(struct sock *s)
{
    for (struct socket_report report; icmp_errors_take(s, &report) == E_OK;)
        continue;
    if (s->udp)
        udp_remove(s->udp);
    if (!s->is_named || !is_ephemeral(s->local.port))
        return;
    sock_unname(s);
    share_give(s->payer, COUNTED_UDP_PORTS, 1);
    ephemeral_mark(&ephemeral, s->local.port, ports_next(&udp_protocol, s->local.port, NULL) != NULL);
}

const struct udp_pcb *udp_pcb_of_port(uint16_t port)
{
    const struct udp_pcb *pcb = UDP_PCBS(port);
    while (pcb && pcb->local_port != port)
        pcb = pcb->next;
    return pcb;
}

/* It skips the few ports of lwIP's own clients, such as the resolver. 0: all are in use. */
static uint16_t unused_port(void)
{
    const uint16_t first = ephemeral_offer(&ephemeral);
    uint16_t port = first;
    while (port && udp_pcb_of_port(port)) {
        port = ephemeral_offer(&ephemeral);
        if (port == first)
            return 0;
    }
    return port;
}

static err_t take_port(struct sock *s, const ip_addr_t *ip, uint16_t port)
{
    if (!port)
        port = unused_port();
    if (!port || (is_ephemeral(port) && !share_take(s->payer, COUNTED_UDP_PORTS)))
        return E_ADDR_IN_USE;
    const err_t err = port_error(udp_bind(s->udp, ip, port));
    if (err == E_OK)
        ephemeral_mark(&ephemeral, port, true);
    else if (is_ephemeral(port))
        share_give(s->payer, COUNTED_UDP_PORTS, 1);
    return err;
}

static err_t bind_socket(struct sock *s, const struct socket_address *address)
{
    ip_addr_t ip;
    err_t err = is_vital_port(address->port) ? E_ADDR_IN_USE : inet_local(s, address, &ip);
    if (err == E_OK)
        err = ports_check(s, &ip, address->port);
    if (err == E_OK)
        err = take_port(s, &ip, address->port);
    if (err != E_OK)
        return err;
    s->bound = true;
    inet_export(s, &ip, s->udp->local_port, &s->local);
    sock_name(s, s->local.port);
    return E_OK;
}

/* Checks a destination, and gives the socket a port if it has none. */
static err_t prepare(struct sock *s, const struct socket_address *to, ip_addr_t *ip_out)
{
    err_t err = inet_destination(s, to, ip_out);
    if (err == E_OK && ip_addr_isbroadcast(ip_out, &net.netif) && !s->settings[SOCKET_BROADCAST])
        return E_ACCESS;
    if (err == E_OK && s->in_job && member_range_has(s, ip_out))
        return E_UNREACHABLE;
    return err == E_OK && !s->bound ? bind_socket(s, &s->local) : err;
}

static err_t connect_socket(struct sock *s, struct operation *op)
{
    ip_addr_t ip;
    const ip_addr_t *source = &s->udp->local_ip;
    if (op->to->family == SOCKET_UNSPECIFIED) {
        udp_disconnect(s->udp);
        s->state = SOCKET_NEW;
        inet_export(s, source, s->udp->local_port, &s->local);
        return E_OK;
    }
    err_t err = prepare(s, op->to, &ip);
    if (err != E_OK)
        return err;
    struct netif *route = ip_route(source, &ip);
    if (route && ip_addr_isany(source))
        source = ip_netif_get_local_ip(route, &ip);
    err = route && source ? port_error(udp_connect(s->udp, &ip, op->to->port)) : E_UNREACHABLE;
    if (err != E_OK)
        return err;
    s->state = SOCKET_CONNECTED;
    ip_addr_t shown = *source;
    if (s->in_job && ip_addr_eq(source, netif_ip_addr4(&net.netif))) /* programs find their address in this way */
        shown = member_ip(s->in_job->member, s->in_job->member->identity.rank);
    inet_export(s, &shown, s->udp->local_port, &s->local);
    inet_export(s, &ip, op->to->port, &s->peer);
    return E_OK;
}

/* A reply to a broadcast or multicast names that address as its source, and gets the usual one. */
static err_t send_from(struct sock *s, struct pbuf *p, const ip_addr_t *ip, const struct socket_address *to)
{
    struct socket_address local = {.family = s->family};
    ip_addr_t source = {0};
    if (!(to->details.given & SOCKET_DETAIL_LOCAL))
        return port_error(udp_sendto(s->udp, p, ip, to->port));
    memcpy(local.ip, to->details.local_ip, sizeof local.ip);
    const err_t err = inet_local(s, &local, &source);
    if (ip_addr_isany_val(source) || ip_addr_ismulticast(&source) || ip_addr_isbroadcast(&source, &net.netif))
        return port_error(udp_sendto(s->udp, p, ip, to->port));
    const bool is_own = !err || floating_is_held(&source);
    struct netif *route = !is_own || source.type != ip->type ? NULL : ip_route(&source, ip);
    if (!route)
        return E_UNREACHABLE;
    const err_t refusal = ports_overlap(&source, &s->udp->local_ip) ? E_OK : ports_check(s, &source, s->local.port);
    return refusal ? refusal : port_error(udp_sendto_if_src(s->udp, p, ip, to->port, route, &source));
}

static err_t send_with_details(struct sock *s, struct pbuf *p, const ip_addr_t *ip, const struct socket_address *to)
{
    if (to->details.given & SOCKET_DETAIL_HOPS)
        s->udp->ttl = to->details.hops;
    if (to->details.given & SOCKET_DETAIL_CLASS)
        s->udp->tos = to->details.traffic_class;
    const err_t err = send_from(s, p, ip, to);
    configure(s);
    return err;
}

static err_t send_datagram(struct sock *s, struct operation *op, uint32_t *sent_out)
{
    const struct socket_address *to = op->to ? op->to : &s->peer;
    ip_addr_t ip;
    err_t err = prepare(s, to, &ip);
    if (err != E_OK)
        return err;
    if (to->port == 0)
        return E_INVALID;
    if (to->port == PEER_PORT)
        return E_UNREACHABLE; /* reserved for the cluster */
    if (op->bytes + UDP_HLEN + (IP_IS_V6_VAL(ip) ? IP6_HLEN + IP6_FRAG_HLEN : IP_HLEN) > UINT16_MAX)
        return E_TOO_LONG;
    struct pbuf *p = pbuf_alloc(PBUF_TRANSPORT, (u16_t)op->bytes, PBUF_RAM);
    if (!p)
        return E_FULL;
    err = operation_data(op, p->payload, op->bytes);
    if (err == E_OK && ports_would_vouch(s, s->udp->local_port) && ports_is_rpc_call(p->payload, op->bytes))
        err = E_ACCESS;
    if (err == E_OK)
        err = send_with_details(s, p, &ip, to);
    pbuf_free(p);
    *sent_out = op->bytes;
    return err;
}

static bool writable(struct sock *s)
{
    return true;
}

const struct protocol udp_protocol = {.open = open_socket,
                                      .close = close_socket,
                                      .bind = bind_socket,
                                      .connect = connect_socket,
                                      .send = send_datagram,
                                      .writable = writable,
                                      .configure = configure};
