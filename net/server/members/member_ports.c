/* A member's TCP ports. A socket on the member's own address has its port only within the job. Any other takes the
 * node's port too, unless a restore has found that in use. The member's own listeners go before the node's. */
#include "members.h"

#include "../sockets/ephemeral.h"
#include "../tcp/bindings.h"

#include <base/try.h>

enum { PORT_TRIES = 64 };

/* bindings.c finds the conflicts between two sockets that both have the node's port. */
static bool is_taken(const struct sock *s, const ip_addr_t *ip, uint16_t port, bool lacks_node_port)
{
    const struct member *m = s->in_job->member;
    for (struct member_socket *j = member_next_keyed(m, KEY_PORT, port, NULL); j;
         j = member_next_keyed(m, KEY_PORT, port, j)) {
        const bool both_share = s->settings[SOCKET_REUSE_PORT] && j->sock->settings[SOCKET_REUSE_PORT];
        if ((lacks_node_port || j->lacks_node_port) && !both_share && j->sock->tcp &&
            ports_overlap(ip, &j->sock->tcp->local_ip))
            return true;
    }
    return false;
}

static uint16_t choose_port(const struct sock *s, const ip_addr_t *ip)
{
    for (uint32_t tries = 0; tries < PORT_TRIES; tries++) {
        const uint16_t port = (uint16_t)(EPHEMERAL_FIRST + port_random() % EPHEMERAL_PORTS);
        if (!is_taken(s, ip, port, true))
            return port;
    }
    return 0;
}

err_t member_bind_in_job(struct sock *s, const struct socket_address *address)
{
    ip_addr_t ip;
    TRY(inet_local(s, address, &ip));
    const uint16_t port = address->port ? address->port : choose_port(s, &ip);
    if (!port || is_taken(s, &ip, port, true))
        return E_ADDR_IN_USE;
    s->tcp->local_ip = ip;
    s->bound = s->in_job->lacks_node_port = true;
    s->port_is_unseen = !address->port;
    inet_export(s, &ip, port, &s->local);
    member_set_key(s->in_job, KEY_PORT, port);
    return E_OK;
}

err_t member_bind(struct sock *s, const struct socket_address *address)
{
    const struct socket_address wanted = *address; /* it may be the socket's own */
    ip_addr_t ip;
    TRY(inet_local(s, &wanted, &ip));
    if (member_address_is(s, &ip))
        return member_bind_in_job(s, &wanted);
    if (wanted.port && is_taken(s, &ip, wanted.port, false))
        return E_ADDR_IN_USE;
    for (uint32_t tries = 0; tries < PORT_TRIES; tries++) {
        TRY(tcp_bind_on_node(s, &wanted));
        if (!is_taken(s, &ip, s->local.port, false)) {
            member_set_key(s->in_job, KEY_PORT, s->local.port);
            return E_OK;
        }
        tcp_give_up_port(s);
        s->bound = false;
    }
    return E_ADDR_IN_USE;
}

void member_unbind(struct sock *s)
{
    member_set_key(s->in_job, KEY_NONE, 0);
    s->in_job->lacks_node_port = false;
    if (member_address_is(s, &s->tcp->local_ip))
        s->tcp->local_ip = *IP4_ADDR_ANY;
}

static bool goes_before(const struct sock *a, const struct sock *b)
{
    const bool a_is_any = ip_addr_isany(&a->tcp->local_ip), b_is_any = ip_addr_isany(&b->tcp->local_ip);
    return a_is_any != b_is_any ? b_is_any : a->turn < b->turn;
}

struct sock *member_listener(const struct member *m, const ip_addr_t *ip, uint16_t port)
{
    struct sock *found = NULL;
    for (struct member_socket *j = member_next_keyed(m, KEY_PORT, port, NULL); j;
         j = member_next_keyed(m, KEY_PORT, port, j)) {
        struct sock *s = j->sock;
        if (s->state == SOCKET_LISTENING && !s->input_ended && ports_overlap(ip, &s->tcp->local_ip) &&
            (!found || goes_before(s, found)))
            found = s;
    }
    return found ? listeners_take_turn(found) : NULL;
}
