/* Socket options: defaults, ranges and which sockets have them. */
#include "socket.h"

enum scope { ANY_SOCKET, IP_SOCKET, IPV6_SOCKET, TCP_SOCKET, UNIX_SOCKET };

static const struct rule {
    enum scope scope;
    uint32_t initial, least, most;
    bool clamped; /* a value out of range is adjusted instead of rejected */
} rules[SOCKET_SETTINGS] = {
    [SOCKET_NO_DELAY] = {TCP_SOCKET, 0, 0, 1, true},
    [SOCKET_LATE_ACK] = {TCP_SOCKET, 0, 0, 1, true},
    [SOCKET_KEEP_ALIVE] = {ANY_SOCKET, 0, 0, 1, true},
    [SOCKET_REUSE_ADDRESS] = {ANY_SOCKET, 0, 0, 1, true},
    [SOCKET_BROADCAST] = {ANY_SOCKET, 0, 0, 1, true},
    [SOCKET_RECEIVE_MS] = {ANY_SOCKET, 0, 0, 1000000000, true},
    [SOCKET_SEND_MS] = {ANY_SOCKET, 0, 0, 1000000000, true},
    [SOCKET_RECEIVE_BYTES] = {ANY_SOCKET, 192 * 1024, 4096, 1024 * 1024, true},
    [SOCKET_SEND_BYTES] = {ANY_SOCKET, TCP_BASE_SEND_BYTES, 4 * TCP_USUAL_MSS, TCP_BASE_SEND_BYTES, true},
    [SOCKET_LINGER] = {ANY_SOCKET, 0, 0, INT32_MAX, true},
    [SOCKET_KEEP_IDLE_S] = {TCP_SOCKET, 7200, 1, 32767, false},
    [SOCKET_KEEP_INTERVAL_S] = {TCP_SOCKET, 75, 1, 32767, false},
    [SOCKET_KEEP_COUNT] = {TCP_SOCKET, 9, 1, 127, false},
    [SOCKET_HOPS] = {IP_SOCKET, 64, 1, 255, false},
    [SOCKET_TRAFFIC_CLASS] = {IP_SOCKET, 0, 0, 255, false},
    [SOCKET_REPORT_ERRORS] = {IP_SOCKET, 0, 0, 1, true},
    [SOCKET_REUSE_PORT] = {ANY_SOCKET, 0, 0, 1, true},
    [SOCKET_REPORT_LOCAL] = {IP_SOCKET, 0, 0, 1, true},
    [SOCKET_REPORT_HOPS] = {IP_SOCKET, 0, 0, 1, true},
    [SOCKET_REPORT_CLASS] = {IP_SOCKET, 0, 0, 1, true},
    [SOCKET_USER_TIMEOUT_MS] = {TCP_SOCKET, 0, 0, INT32_MAX, false},
    [SOCKET_DEFER_ACCEPT_S] = {TCP_SOCKET, 0, 0, INT32_MAX, true},
    [SOCKET_PASS_SENDER] = {UNIX_SOCKET, 0, 0, 1, true},
    [SOCKET_IPV6_ONLY] = {IPV6_SOCKET, 0, 0, 1, true},
};

void settings_init(struct sock *s)
{
    for (uint32_t i = 0; i < SOCKET_SETTINGS; i++)
        s->settings[i] = rules[i].initial;
}

static bool applies(const struct sock *s, uint32_t which)
{
    if (which == 0 || which >= SOCKET_SETTINGS)
        return false;
    const bool in_scope[] = {[ANY_SOCKET] = true,
                             [IP_SOCKET] = s->family != SOCKET_UNIX,
                             [IPV6_SOCKET] = s->family == SOCKET_IPV6,
                             [TCP_SOCKET] = sock_is_tcp(s),
                             [UNIX_SOCKET] = s->family == SOCKET_UNIX};
    return in_scope[rules[which].scope];
}

err_t settings_set(struct sock *s, uint32_t which, uint32_t value)
{
    if (!applies(s, which))
        return E_NOT_SUPPORTED;
    const struct rule *rule = &rules[which];
    uint32_t adjusted = LWIP_MIN(LWIP_MAX(value, rule->least), rule->most);
    if ((adjusted != value && !rule->clamped) || (which == SOCKET_IPV6_ONLY && s->bound))
        return E_INVALID;
    s->settings[which] = adjusted;
    if (s->protocol->configure)
        s->protocol->configure(s);
    return E_OK;
}

static bool peer_is_own(const struct sock *s)
{
    const struct sock *peer = tcp_pair_peer(s);
    return peer && peer->user == s->user;
}

err_t settings_get(struct sock *s, uint32_t which, uint32_t *value_out)
{
    const bool tcp = sock_is_tcp(s);
    if (which == SOCKET_ERROR)
        *value_out = sock_take_error(s);
    else if (which == SOCKET_TYPE)
        *value_out = s->type;
    else if (which == SOCKET_FAMILY)
        *value_out = s->family;
    else if (which == SOCKET_PROTOCOL && tcp)
        *value_out = IP_PROTO_TCP;
    else if (which == SOCKET_PROTOCOL)
        *value_out = s->protocol == &udp_protocol ? IP_PROTO_UDP : 0;
    else if (which == SOCKET_IS_LISTENING)
        *value_out = s->state == SOCKET_LISTENING;
    else if (which == SOCKET_UNREAD_BYTES)
        *value_out = s->type == SOCKET_DATAGRAM ? input_span(s, 0) : s->input_bytes;
    else if (which == SOCKET_SEGMENT_BYTES && tcp)
        *value_out = s->state == SOCKET_CONNECTED && s->protocol == &tcp_protocol ? tcp_mss(s->tcp) : TCP_USUAL_MSS;
    else if (which == SOCKET_RECEIVE_BYTES && tcp)
        *value_out =
            s->state == SOCKET_CONNECTED && s->protocol == &tcp_protocol ? flow_window(s->tcp) : TCP_BASE_WINDOW_BYTES;
    else if (which == SOCKET_PEER_IS_OWN && tcp)
        *value_out = peer_is_own(s);
    else if (applies(s, which))
        *value_out = s->settings[which];
    else
        return E_NOT_SUPPORTED;
    return E_OK;
}
