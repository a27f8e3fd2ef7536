/* The site as the client sees it: its ids, and connections to its server. */
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <os/account_site_map.h>
#include <os/startup.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "server.h"

#define CONNECT_MS 4000
#define FIRST_PORT 665u /* as on Linux; those below belong to services */
#define PORT_COUNT (1024u - FIRST_PORT)

static in_addr_t server_address;

/* ---- ids ---- */

static struct site_map *site_map(void)
{
    static struct site_map map;
    map.cluster = os_startup_handle(STARTUP_CLUSTER);
    return &map;
}

err_t site_identity(uint32_t user, const struct identity **who_out)
{
    const struct site_caller *c;
    if (site_map_caller(site_map(), user, &c))
        return E_IO;
    *who_out = identity_find(&(struct identity){c->uid, c->gid, c->group_count, c->groups});
    return *who_out ? E_OK : E_NO_MEMORY;
}

uint32_t host_shown_user(uint32_t uid)
{
    return site_map_shown_user(site_map(), uid);
}

uint32_t host_shown_group(uint32_t gid)
{
    return site_map_shown_group(site_map(), gid);
}

bool host_site_user(uint32_t user, uint32_t *uid_out)
{
    return site_map_uid(site_map(), user, uid_out) == E_OK;
}

bool host_site_group(uint32_t group, uint32_t *gid_out)
{
    return site_map_gid(site_map(), group, gid_out) == E_OK;
}

/* ---- connections ---- */

bool host_resolve(const char *name)
{
    struct addrinfo *found;
    if (getaddrinfo(name, NULL, &(struct addrinfo){.ai_family = AF_INET, .ai_socktype = SOCK_STREAM}, &found))
        return false;
    /* A name may have an address for each head of a server, and the locks are at one of them. */
    const struct addrinfo *chosen = found;
    for (const struct addrinfo *a = found; a; a = a->ai_next)
        if (((const struct sockaddr_in *)a->ai_addr)->sin_addr.s_addr == server_address)
            chosen = a;
    __atomic_store_n(&server_address, ((const struct sockaddr_in *)chosen->ai_addr)->sin_addr.s_addr, __ATOMIC_RELAXED);
    freeaddrinfo(found);
    return true;
}

/* Returns an errno. */
static int bind_low_port(int fd, uint16_t *port)
{
    const uint32_t start = *port ? *port - FIRST_PORT : arc4random_uniform(PORT_COUNT);
    for (uint32_t i = 0; i < PORT_COUNT; i++) {
        *port = (uint16_t)(FIRST_PORT + (start + i) % PORT_COUNT);
        const struct sockaddr_in own = {.sin_family = AF_INET, .sin_port = htons(*port)};
        if (!bind(fd, (const struct sockaddr *)&own, sizeof own))
            return 0;
        if (errno != EADDRINUSE)
            break;
    }
    return errno;
}

static int connect_in_time(int fd, uint16_t port)
{
    const struct sockaddr_in to = {.sin_family = AF_INET,
                                   .sin_port = htons(port),
                                   .sin_addr.s_addr = __atomic_load_n(&server_address, __ATOMIC_RELAXED)};
    int error = 0;
    if (connect(fd, (const struct sockaddr *)&to, sizeof to) && errno != EINPROGRESS)
        return errno;
    if (poll(&(struct pollfd){.fd = fd, .events = POLLOUT}, 1, CONNECT_MS) != 1)
        return ETIMEDOUT;
    if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &(socklen_t){sizeof error}) || (!error && fcntl(fd, F_SETFL, 0)))
        return errno;
    return error;
}

/* Closing resets the connection, which frees its port at once. Keepalives find a server that has lost its power. */
static void set_options(int fd)
{
    (void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &(struct linger){1, 0}, sizeof(struct linger));
    (void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &(int){1}, sizeof(int));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &(int){10}, sizeof(int));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &(int){5}, sizeof(int));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
}

int host_connect(uint16_t port, uint16_t *source_port)
{
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    if (fd < 0)
        return -errno;
    set_options(fd);
    int error = 0;
    if (source_port)
        error = bind_low_port(fd, source_port);
    if (!error)
        error = connect_in_time(fd, port);
    if (!error)
        return fd;
    if (source_port && error != ECONNREFUSED) /* behind NAT, another node may have that port */
        *source_port = 0;
    close(fd);
    return -error;
}
