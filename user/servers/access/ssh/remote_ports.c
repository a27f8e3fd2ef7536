/* The ports on which a client has asked this node to listen: `ssh -R` (RFC 4254 7.1). The rules are sshd's defaults.
 *
 *   - A port is on loopback only. The addresses 127.0.0.1 and ::1 stand for themselves, and any other for both.
 *   - Port 0 asks for a free one. Ports below 1024 are the admin role's.
 *   - A cancellation names the address as the request did, and the port that it got. Open connections continue.
 *
 * Unlike in sshd, a request fails unless it gets all its addresses: `localhost` would lead to somebody else's program.
 * This process has the client's user id by now, so the network server applies that user's rules and limits. */
#include "ssh.h"

#include <abi/file.h>
#include <arpa/inet.h>
#include <errno.h>
#include <libssh/server.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { PORTS_MAX = 64, FIRST_UNPRIVILEGED = 1024, BACKLOG = 128, FREE_PORT_TRIES = 8 };
enum { IPV4, IPV6, FAMILIES };

union address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

static struct remote_port {
    struct remote_port *next;
    ssh_session session;
    char address[REMOTE_ADDRESS_BYTES];
    uint16_t port;
    int sockets[FAMILIES]; /* -1: none */
} *ports;
static uint32_t port_count;

static uint16_t port_of(const union address *a)
{
    return ntohs(a->any.sa_family == AF_INET ? a->v4.sin_port : a->v6.sin6_port);
}

/* Sets p->port if it is 0. Returns 0 or an errno value. */
static int listen_on(struct remote_port *p, int family)
{
    union address a = {
        .v6 = {.sin6_family = AF_INET6, .sin6_port = htons(p->port), .sin6_addr = IN6ADDR_LOOPBACK_INIT}};
    socklen_t bytes = sizeof a.v6;
    if (family == IPV4) {
        a.v4 = (struct sockaddr_in){
            .sin_family = AF_INET, .sin_port = htons(p->port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
        bytes = sizeof a.v4;
    }
    const int fd = p->sockets[family] = socket(a.any.sa_family, SOCK_STREAM | SOCK_NONBLOCK, 0);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) != 0 ||
        bind(fd, &a.any, bytes) != 0 || listen(fd, BACKLOG) != 0 || getsockname(fd, &a.any, &bytes) != 0)
        return errno;
    p->port = port_of(&a);
    return 0;
}

static void close_sockets(const struct remote_port *p)
{
    for (int family = 0; family < FAMILIES; family++)
        if (p->sockets[family] >= 0)
            close(p->sockets[family]);
}

static int open_sockets(struct remote_port *p, uint16_t port)
{
    p->port = port;
    p->sockets[IPV4] = p->sockets[IPV6] = -1;
    int error = 0;
    if (strcmp(p->address, "::1") != 0)
        error = listen_on(p, IPV4);
    if (!error && strcmp(p->address, "127.0.0.1") != 0)
        error = listen_on(p, IPV6);
    if (error)
        close_sockets(p);
    return error;
}

/* Returns NULL, or why it is refused. The new port is the first of the list. */
static const char *add(ssh_session session, const char *address, uint16_t port)
{
    if (port && port < FIRST_UNPRIVILEGED && server_client()->role != ROLE_ADMIN)
        return "ports below 1024 need the admin role";
    if (port_count == PORTS_MAX)
        return "too many forwarded ports";
    if (strlen(address) >= REMOTE_ADDRESS_BYTES)
        return "the address is too long";
    struct remote_port *p = malloc(sizeof *p);
    if (!p)
        return strerror(ENOMEM);
    *p = (struct remote_port){.next = ports, .session = session};
    strlcpy(p->address, address, sizeof p->address);
    int error = open_sockets(p, port);
    for (int tries = 1; error == EADDRINUSE && !port && tries < FREE_PORT_TRIES;
         tries++) /* it was free only for IPv4 */
        error = open_sockets(p, port);
    if (error) {
        free(p);
        return strerror(error);
    }
    ports = p;
    port_count++;
    return NULL;
}

static const char *cancel(const char *address, uint16_t port)
{
    for (struct remote_port **link = &ports, *p;; link = &p->next) {
        p = *link;
        if (!p)
            break;
        if (p->port != port || strcmp(p->address, address) != 0)
            continue;
        *link = p->next;
        port_count--;
        close_sockets(p);
        free(p);
        return NULL;
    }
    return "that port is not forwarded";
}

bool remote_port_request(ssh_message message)
{
    const int kind = ssh_message_subtype(message);
    const bool adds = kind == SSH_GLOBAL_REQUEST_TCPIP_FORWARD;
    if (!adds && kind != SSH_GLOBAL_REQUEST_CANCEL_TCPIP_FORWARD)
        return false;
    const char *address = ssh_message_global_request_address(message);
    const uint16_t port = (uint16_t)ssh_message_global_request_port(message);
    const char *refusal = adds ? add(open_request_session(message), address, port) : cancel(address, port);
    if (refusal)
        open_request_explain(message, refusal);
    else
        ssh_message_global_request_reply_success(message, adds ? ports->port : 0);
    return !refusal;
}

static int accept_on(const struct remote_port *p, int family, struct arrival *arrival_out)
{
    union address peer;
    if (p->sockets[family] < 0 || !server_poll(p->sockets[family], POLL_READABLE))
        return -1;
    const int accepted = accept4(p->sockets[family], &peer.any, &(socklen_t){sizeof peer}, SOCK_NONBLOCK);
    if (accepted < 0)
        return -1;
    *arrival_out = (struct arrival){.session = p->session, .port = p->port, .origin_port = port_of(&peer)};
    strlcpy(arrival_out->address, p->address, sizeof arrival_out->address);
    inet_ntop(peer.any.sa_family, family == IPV4 ? (void *)&peer.v4.sin_addr : (void *)&peer.v6.sin6_addr,
              arrival_out->origin, sizeof arrival_out->origin);
    return accepted;
}

/* A port that had a connection goes to the end of the list, so that a busy one holds up no other. */
int remote_port_accept(struct arrival *arrival_out)
{
    for (struct remote_port **link = &ports, *p;; link = &p->next) {
        p = *link;
        if (!p)
            break;
        int accepted = accept_on(p, IPV4, arrival_out);
        if (accepted < 0)
            accepted = accept_on(p, IPV6, arrival_out);
        if (accepted < 0)
            continue;
        for (*link = p->next; *link; link = &(*link)->next)
            continue;
        *link = p;
        p->next = NULL;
        return accepted;
    }
    return -1;
}
