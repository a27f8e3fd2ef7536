/* ICMP errors about UDP datagrams, which lwIP ignores. As on Linux, a connected socket learns that its peer's port is
 * closed, and a socket with SOCKET_REPORT_ERRORS gets every error, in a queue. */
#include "../sockets/socket.h"

#include <string.h>

#define REPORTS_MAX 16u /* of one socket */
#define ICMP_BYTES  8u

enum { V4_UNREACHABLE = 3, V4_PORT = 3, V4_TIME_EXCEEDED = 11, V6_UNREACHABLE = 1, V6_PORT = 4, V6_TIME_EXCEEDED = 3 };

struct report {
    struct report *next;
    struct socket_report content;
};

/* What an ICMP message says about the datagram that it quotes. */
struct quote {
    uint8_t type, code;
    ip_addr_t destination;
    struct udp_hdr udp;
    uint16_t data_at;
};

/* `at` is where the ICMP message begins. False: it is no error about a UDP datagram. */
static bool read_quote(const struct pbuf *p, uint16_t at, bool v6, struct quote *q)
{
    enum { V4_PROTOCOL = 9, V4_DESTINATION = 16, V6_PROTOCOL = 6, V6_DESTINATION = 24 };
    uint8_t head[ICMP_BYTES + IP6_HLEN] = {0};
    const uint8_t *ip = head + ICMP_BYTES;
    pbuf_copy_partial(p, head, sizeof head, at);
    *q = (struct quote){.type = head[0], .code = head[1]};
    const bool is_other_type = v6 ? q->type != V6_UNREACHABLE && q->type != V6_TIME_EXCEEDED
                                  : q->type != V4_UNREACHABLE && q->type != V4_TIME_EXCEEDED;
    if (is_other_type)
        return false;
    IP_SET_TYPE_VAL(q->destination, v6 ? IPADDR_TYPE_V6 : IPADDR_TYPE_V4);
    memcpy(&q->destination.u_addr, ip + (v6 ? V6_DESTINATION : V4_DESTINATION), v6 ? 16 : 4);
    at += ICMP_BYTES + (v6 ? IP6_HLEN : (ip[0] & 15) * 4);
    q->data_at = at + UDP_HLEN;
    return ip[v6 ? V6_PROTOCOL : V4_PROTOCOL] == IP_PROTO_UDP &&
           pbuf_copy_partial(p, &q->udp, UDP_HLEN, at) == UDP_HLEN;
}

static bool enqueue(struct sock *s, const struct socket_report *content)
{
    struct report **end = &s->reports;
    uint32_t count = 0;
    for (; *end; end = &(*end)->next)
        count++;
    if (count == REPORTS_MAX)
        return false;
    *end = heap_allocate(sizeof **end);
    if (!*end)
        return false;
    **end = (struct report){NULL, *content};
    return true;
}

static void tell(struct sock *s, const struct pbuf *p, const struct quote *q, const ip_addr_t *from)
{
    const bool v6 = IP_IS_V6(from);
    const bool refused = q->type == (v6 ? V6_UNREACHABLE : V4_UNREACHABLE) && q->code == (v6 ? V6_PORT : V4_PORT);
    struct socket_report report = {
        .error = refused ? E_CONN_REFUSED : E_UNREACHABLE, .type = q->type, .code = q->code, .is_ipv6 = v6};
    inet_export(s, &q->destination, lwip_ntohs(q->udp.dest), &report.destination);
    inet_export(s, from, 0, &report.offender);
    report.bytes = pbuf_copy_partial(p, report.data, sizeof report.data, q->data_at);
    const bool connected = s->state == SOCKET_CONNECTED;
    if (connected &&
        (s->peer.port != report.destination.port || memcmp(s->peer.ip, report.destination.ip, sizeof s->peer.ip) != 0))
        return;
    if (s->settings[SOCKET_REPORT_ERRORS] ? !enqueue(s, &report) : !connected || !refused)
        return;
    s->error = report.error;
    s->edges |= SOCKET_POLL_ERROR;
    sock_touch(s);
}

static u8_t received(void *context, struct raw_pcb *pcb, struct pbuf *p, const ip_addr_t *from)
{
    struct quote q;
    if (!read_quote(p, ip_current_header_tot_len(), IP_IS_V6(from), &q))
        return 0;
    for (struct sock *s = NULL;;) {
        s = ports_next(&udp_protocol, lwip_ntohs(q.udp.src), s);
        if (!s)
            break;
        if (s->family == SOCKET_IPV6 || !IP_IS_V6(from))
            tell(s, p, &q, from);
    }
    return 0;
}

err_t icmp_errors_start(void)
{
    static struct raw_pcb *v4, *v6;
    if (!v4)
        v4 = raw_new_ip_type(IPADDR_TYPE_V4, IP_PROTO_ICMP);
    if (!v6)
        v6 = raw_new_ip_type(IPADDR_TYPE_V6, IP6_NEXTH_ICMP6);
    if (!v4 || !v6)
        return E_FULL;
    raw_recv(v4, received, NULL);
    raw_recv(v6, received, NULL);
    return E_OK;
}

err_t icmp_errors_take(struct sock *s, struct socket_report *report_out)
{
    struct report *first = s->reports;
    if (!first)
        return E_AGAIN;
    *report_out = first->content;
    s->reports = first->next;
    s->error = s->reports ? s->reports->content.error : E_OK;
    heap_free(first);
    return E_OK;
}
