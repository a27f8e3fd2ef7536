/* Who may use a TCP or UDP port. Address and port reuse work only among the sockets of one user, and the ports of
 * Shoal's own servers are the admin role's, also while a server is not running.
 *
 * An NFS server believes the user id in a request from a port below 1024. Any user can serve on such a port, but only
 * the admin role can connect from it, or send an RPC call from it. */
#include "socket.h"

#include <abi/members.h>
#include <abi/roles.h>
#include <string.h>

enum { FILE_SERVER_PORT = 7402, FIRST_UNTRUSTED_PORT = 1024 };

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
    for (struct sock *other = NULL;;) {
        other = ports_next(s->protocol, port, other);
        if (!other)
            break;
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

err_t ports_check(const struct sock *s, const ip_addr_t *ip, uint16_t port)
{
    const bool carries_members =
        s->protocol == &tcp_protocol && port >= MEMBER_FIRST_PORT && port < MEMBER_FIRST_PORT + MEMBER_PORTS;
    if (carries_members || (port && is_another_users(s, ip, port)))
        return E_ADDR_IN_USE;
    return s->user != OWNER_ADMIN && is_reserved(s, ip, port) ? E_ACCESS : E_OK;
}

bool ports_would_vouch(const struct sock *s, uint16_t port)
{
    return port && port < FIRST_UNTRUSTED_PORT && s->user != OWNER_ADMIN;
}

/* RFC 5531. NFS, MOUNT and NLM are among the programs with assigned numbers, and the last two have no fixed port. */
bool ports_is_rpc_call(const void *datagram, uint32_t bytes)
{
    enum { CALL = 0, VERSION = 2, FIRST_PROGRAM = 100000, LAST_PROGRAM = 199999 };
    struct {
        uint32_t id, type, version, program;
    } head;
    if (bytes < sizeof head)
        return false;
    memcpy(&head, datagram, sizeof head);
    const uint32_t program = lwip_ntohl(head.program);
    return lwip_ntohl(head.type) == CALL && lwip_ntohl(head.version) == VERSION && program >= FIRST_PROGRAM &&
           program <= LAST_PROGRAM;
}
