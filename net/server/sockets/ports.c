/* Who may use a TCP or UDP port. Address and port reuse work only among the sockets of one user, and the ports of
 * Shoal's own servers are the admin role's, also while a server is not running. */
#include "socket.h"

#include <abi/roles.h>

enum { FILE_SERVER_PORT = 7402 };

bool ports_overlap(const ip_addr_t *a, const ip_addr_t *b)
{
    return a->type == b->type ? ip_addr_isany(a) || ip_addr_isany(b) || ip_addr_cmp(a, b)
                              : IP_IS_ANY_TYPE_VAL(*a) || IP_IS_ANY_TYPE_VAL(*b);
}

struct sock *ports_next(const struct protocol *protocol, uint16_t port, struct sock *after)
{
    do
        after = sock_next_named(port, after);
    while (after && after->protocol != protocol);
    return after;
}

static bool is_another_users(const struct sock *s, const ip_addr_t *ip, uint16_t port)
{
    for (struct sock *other = NULL; (other = ports_next(s->protocol, port, other));) {
        const ip_addr_t *offered = s->protocol == &udp_protocol ? &other->udp->local_ip : &other->tcp->local_ip;
        if (other->user != s->user && ports_overlap(ip, offered))
            return true;
    }
    return false;
}

/* Programs in images send their DNS queries to loopback. */
static bool is_reserved(const struct sock *s, const ip_addr_t *ip, uint16_t port)
{
    if (port == DNS_PORT)
        return ip_addr_isany(ip) || ip_addr_isloopback(ip);
    return s->protocol == &tcp_protocol && (is_login_port(port) || port == FILE_SERVER_PORT);
}

static enum counted kind_of_port(const struct sock *s)
{
    return s->type == SOCKET_STREAM ? COUNTED_TCP_PORTS : COUNTED_UDP_PORTS;
}

bool ports_claim_ephemeral(struct sock *s)
{
    if (!s->has_ephemeral_port)
        s->has_ephemeral_port = share_take(s->payer, kind_of_port(s));
    return s->has_ephemeral_port || s->user == OWNER_ADMIN; /* a socket may count longer than it has its port */
}

void ports_release(struct sock *s)
{
    share_give(s->payer, kind_of_port(s), s->has_ephemeral_port);
    s->has_ephemeral_port = false;
}

err_t ports_check(const struct sock *s, const ip_addr_t *ip, uint16_t port)
{
    if (port && is_another_users(s, ip, port))
        return E_ADDR_IN_USE;
    return s->user != OWNER_ADMIN && is_reserved(s, ip, port) ? E_ACCESS : E_OK;
}
