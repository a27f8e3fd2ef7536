/* A DNS server on loopback for programs in images, whose C libraries know no other way to resolve names. It answers
 * with what getaddrinfo finds: nodes, jobs, and names of the network's own DNS. */
#include "dns_message.h"
#include "server.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <os/log.h>
#include <os/thread.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define DNS_PORT    53
#define THREADS     4u /* a slow lookup occupies one */
#define STACK_BYTES (64u << 10)

static struct os_mutex lock; /* of `listener` */
static int listener = -1;

static int open_listener(void)
{
    const struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(DNS_PORT), .sin_addr.s_addr = inet_addr(DNS_ADDRESS)};
    int fd = socket(AF_INET, SOCK_DGRAM, 0), on = 1;
    if (fd < 0 || (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
                   bind(fd, (const struct sockaddr *)&address, sizeof address) == 0))
        return fd;
    close(fd);
    return -1;
}

/* The socket, opened anew if it is `broken`, as after a restart of the network server. -1: not possible now. */
static int current_listener(int broken)
{
    os_mutex_lock(&lock);
    if (listener == broken) {
        int old = listener;
        listener = open_listener(); /* first, so that it gets another number */
        if (old >= 0)
            close(old);
    }
    int fd = listener;
    os_mutex_unlock(&lock);
    return fd;
}

static enum dns_result add_addresses(struct dns_message *m, int family)
{
    const struct addrinfo hints = {.ai_family = family, .ai_socktype = SOCK_STREAM};
    struct addrinfo *found;
    int error = getaddrinfo(m->name, NULL, &hints, &found);
    if (error)
        return error == EAI_NONAME ? DNS_NO_SUCH_NAME : DNS_FAILED;
    for (const struct addrinfo *a = found; a; a = a->ai_next) {
        if (a->ai_family == AF_INET && m->type == DNS_A)
            dns_add_address(m, &((const struct sockaddr_in *)(const void *)a->ai_addr)->sin_addr);
        if (a->ai_family == AF_INET6 && m->type == DNS_AAAA)
            dns_add_address(m, &((const struct sockaddr_in6 *)(const void *)a->ai_addr)->sin6_addr);
    }
    freeaddrinfo(found);
    return DNS_FOUND;
}

/* Blocks. A name has IPv6 addresses here only if it has no IPv4 address, as with AF_UNSPEC for Shoal's own programs. */
static enum dns_result look_up(struct dns_message *m)
{
    return m->type == DNS_A || m->type == DNS_AAAA ? add_addresses(m, AF_UNSPEC) : DNS_NO_SUCH_NAME;
}

static void dns_thread(void *unused)
{
    for (int fd = current_listener(-1);;) {
        struct dns_message m;
        struct sockaddr_in client;
        socklen_t client_bytes = sizeof client;
        enum dns_result result;
        ssize_t length = recvfrom(fd, m.bytes, sizeof m.bytes, 0, (struct sockaddr *)&client, &client_bytes);
        if (length < 0) {
            sleep(1);
            fd = current_listener(fd);
            continue;
        }
        m.length = (uint32_t)length;
        if (!dns_begin_answer(&m, &result))
            continue;
        dns_set_result(&m, result == DNS_FOUND ? look_up(&m) : result);
        (void)sendto(fd, m.bytes, m.length, 0, (const struct sockaddr *)&client, client_bytes);
    }
}

void dns_start(void)
{
    static uint32_t threads;
    struct os_thread *thread;
    if (current_listener(-1) < 0 && !threads)
        os_log("images: cannot answer DNS on " DNS_ADDRESS ": %s", strerror(errno));
    while (threads < THREADS && os_thread_create(dns_thread, NULL, STACK_BYTES, PRIORITY_NORMAL, &thread) == E_OK)
        threads++;
}
