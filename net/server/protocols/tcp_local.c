/* Connects to a TCP listener of this node, without a handshake.
 *   - The client's pcb never leaves the state CLOSED. It holds the port, and remembers the destination.
 *   - While the listener's queue is full, the client is SOCKET_CONNECTING and among the listener's `awaiting`.
 *   - Once joined, both ends are sockets of tcp_pair.c. */
#include "../members/members.h"
#include "../tcp/bindings.h"

static void fail(struct sock *s, err_t err)
{
    s->protocol->close(s);
    s->error = err;
    s->tcp = NULL;
    tcp_end(s);
}

static void timed_out(struct timer *t)
{
    fail(sock_of_timer(t), E_TIMED_OUT);
}

static err_t join(struct sock *s, struct sock *listener)
{
    const struct tcp_pcb *from = s->tcp;
    struct tcp_pcb *pcb = tcp_new();
    if (!pcb)
        return E_FULL;
    struct sock *accepted = NULL;
    if (binding_accept(pcb, listener->payer, &from->remote_ip, from->remote_port) == E_OK)
        accepted = sock_add_connection(listener);
    if (!accepted) {
        tcp_close(pcb);
        return E_FULL;
    }
    accepted->tcp = pcb;
    accepted->origin = clients_origin(s);
    inet_export(accepted, &from->remote_ip, from->remote_port, &accepted->local);
    inet_export(accepted, &from->local_ip, from->local_port, &accepted->peer);
    inet_export(s, &from->remote_ip, from->remote_port, &s->peer);
    tcp_pair_begin(s, accepted);
    tcp_pair_begin(accepted, s);
    return E_OK;
}

static struct sock *find_listener(const struct sock *s)
{
    const ip_addr_t *ip = &s->tcp->remote_ip;
    struct sock *own = s->in_job ? member_listener(s->in_job->member, ip, s->tcp->remote_port) : NULL;
    return own || member_address_is(s, ip) ? own : listeners_find(ip, s->tcp->remote_port);
}

static void try_listener(struct sock *s)
{
    struct sock *listener = find_listener(s);
    if (listener && listener->unaccepted_count >= listener->backlog) {
        chain_join(&listener->awaiting, &s->in_awaiting);
        return;
    }
    err_t err = E_CONN_REFUSED;
    if (listener)
        err = join(s, listener);
    if (err)
        fail(s, err);
}

void tcp_local_admit(struct sock *listener)
{
    while (listener->input_ended || listener->unaccepted_count < listener->backlog) {
        struct sock *s = CHAIN_TAKE(&listener->awaiting, struct sock, in_awaiting);
        if (!s)
            break;
        try_listener(s);
    }
}

void tcp_local_connect(struct sock *s, const ip_addr_t *ip, uint16_t port)
{
    const uint32_t chosen_ms = s->settings[SOCKET_USER_TIMEOUT_MS];
    s->tcp->remote_ip = *ip;
    s->tcp->remote_port = port;
    tcp_hash(s->tcp); /* no other client may connect these addresses and ports */
    try_listener(s);
    if (s->state != SOCKET_CONNECTING)
        return;
    s->timer.expired = timed_out;
    timer_set(&s->timer, timer_now_us() + 1000ull * (chosen_ms ? LWIP_MIN(chosen_ms, CONNECT_MS) : CONNECT_MS));
}
