/* Which listener gets a TCP connection, and which listeners may share a port. */
#include "../sockets/socket.h"

#include <os/capture.h>
#include <string.h>

static struct sock *next_listener(uint16_t port, struct sock *s)
{
    do
        s = ports_next(&tcp_protocol, port, s);
    while (s && s->state != SOCKET_LISTENING);
    return s;
}

/* One session or task has set SO_REUSEPORT on both. Others could take its clients. */
static bool are_partners(const struct sock *a, const struct sock *b)
{
    return a->settings[SOCKET_REUSE_PORT] && b->settings[SOCKET_REUSE_PORT] && a->user == b->user &&
           a->share == b->share;
}

/* The resolver of images listens on loopback. A DNS server may take the node's other addresses beside it. */
static bool surrounds_resolver(const ip_addr_t *ip, const struct sock *other)
{
    return other->local.port == DNS_PORT && ip_addr_isany(ip) && ip_addr_isloopback(&other->tcp->local_ip);
}

bool listeners_exclude(const struct sock *s, const ip_addr_t *ip, uint16_t port)
{
    for (struct sock *other = next_listener(port, NULL); other; other = next_listener(port, other))
        if (ports_overlap(ip, &other->tcp->local_ip) && !are_partners(s, other) && !surrounds_resolver(ip, other))
            return true;
    return false;
}

static bool can_take(const struct sock *listener)
{
    return !listener->input_ended && listener->unaccepted_count < listener->backlog;
}

static bool goes_before(const struct sock *a, const struct sock *b)
{
    if (can_take(a) != can_take(b))
        return can_take(a);
    return a->input_ended != b->input_ended ? b->input_ended : a->turn < b->turn;
}

struct sock *listeners_take_turn(struct sock *found)
{
    static uint64_t turns;
    struct sock *chosen = found;
    for (struct sock *other = NULL;;) {
        other = next_listener(found->local.port, other);
        if (!other)
            break;
        if (are_partners(found, other) && memcmp(&other->local, &found->local, sizeof other->local) == 0 &&
            other->settings[SOCKET_IPV6_ONLY] == found->settings[SOCKET_IPV6_ONLY] && goes_before(other, chosen))
            chosen = other;
    }
    chosen->turn = ++turns;
    return chosen;
}

struct sock *listeners_find(const ip_addr_t *ip, uint16_t port)
{
    struct sock *found = NULL;
    for (struct sock *s = next_listener(port, NULL); s; s = next_listener(port, s))
        if (!s->input_ended && ports_overlap(ip, &s->tcp->local_ip) && (!found || !ip_addr_isany(&s->tcp->local_ip)))
            found = s;
    return found ? listeners_take_turn(found) : NULL;
}

void listeners_follow_moved(const struct operation *op, ip_addr_t *ip)
{
    for (struct sock *s = NULL; IP_IS_V4(ip);) {
        s = next_listener(op->to->port, s);
        if (!s)
            break;
        struct task_mark mark;
        if (s->moved_task && inet_ipv4_of(&s->local) == lwip_ntohl(ip_2_ip4(ip)->addr) &&
            os_capture(op->reply, OP_REPLY_MARK, (uint64_t)&mark, 0, 0, 0).err == E_OK && mark.task == s->moved_task) {
            *ip = s->tcp->local_ip;
            return;
        }
    }
}
