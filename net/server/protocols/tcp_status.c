/* What TCP_INFO reports. A connection within the node has no round trip and no congestion window. */
#include "../sockets/socket.h"

static enum socket_tcp_state state_of(const struct sock *s)
{
    if (s->state == SOCKET_LISTENING)
        return SOCKET_TCP_LISTEN;
    if (s->state != SOCKET_CONNECTED)
        return s->state == SOCKET_CONNECTING ? SOCKET_TCP_SYN_SENT : SOCKET_TCP_CLOSED;
    if (s->protocol == &tcp_protocol) {
        static const uint8_t states[TIME_WAIT + 1] = {[FIN_WAIT_1] = SOCKET_TCP_FIN_WAIT_1,
                                                      [FIN_WAIT_2] = SOCKET_TCP_FIN_WAIT_2,
                                                      [CLOSE_WAIT] = SOCKET_TCP_CLOSE_WAIT,
                                                      [LAST_ACK] = SOCKET_TCP_LAST_ACK};
        return states[s->tcp->state] ? states[s->tcp->state] : SOCKET_TCP_ESTABLISHED;
    }
    if (s->protocol == &tcp_detached_protocol && !s->output_ended && !s->input_ended)
        return SOCKET_TCP_ESTABLISHED;
    const struct sock *peer = tcp_pair_peer(s);
    if (s->output_ended)
        return SOCKET_TCP_FIN_WAIT_2;
    return peer && !peer->output_ended ? SOCKET_TCP_ESTABLISHED : SOCKET_TCP_CLOSE_WAIT;
}

struct socket_tcp_status tcp_status(const struct sock *s)
{
    struct socket_tcp_status status = {.state = state_of(s),
                                       .segment_bytes = TCP_USUAL_MSS,
                                       .mtu = net.netif.mtu,
                                       .receive_window = TCP_BASE_WINDOW_BYTES,
                                       .unaccepted = s->unaccepted_count,
                                       .backlog = s->backlog ? s->backlog - 1 : 0};
    if (s->protocol != &tcp_protocol || s->state != SOCKET_CONNECTED)
        return status;
    const struct flow_report flow = flow_report(s->tcp);
    status.segment_bytes = tcp_mss(s->tcp);
    status.receive_window = flow_window(s->tcp);
    status.send_window = s->tcp->snd_wnd;
    status.round_trip_us = flow.round_trip_us;
    status.variation_us = flow.variation_us;
    status.timeout_us = flow.timeout_us;
    status.congestion_window = flow.congestion_window;
    status.threshold = flow.threshold;
    status.in_flight = flow.in_flight;
    status.repeated_segments = flow.repeated_segments;
    return status;
}
