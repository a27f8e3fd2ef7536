/* A DNS server on loopback for programs in images, whose C libraries know no other way to resolve names.
 *
 * For UDP and for TCP, one thread waits for a client. Before it serves that, it starts another to wait in its place,
 * unless one does. Afterwards it ends if enough are waiting. So a slow query delays no other. */
#include "dns.h"
#include "server.h"

#include <arpa/inet.h>
#include <base/assert.h>
#include <errno.h>
#include <os/log.h>
#include <os/thread.h>
#include <shoal/runtime.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#define STACK_BYTES     (64u << 10)
#define WAITING_MAX     2u
#define CLIENT_QUIET_MS 5000u

static struct os_mutex lock; /* of both ports */
static struct port {
    int type, listener;
    uint32_t threads, waiting;
} ports[] = {{SOCK_DGRAM, -1, 0, 0}, {SOCK_STREAM, -1, 0, 0}};

static int open_listener(int type)
{
    const struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(DNS_PORT), .sin_addr.s_addr = inet_addr(DNS_ADDRESS)};
    int fd = socket(AF_INET, type, 0), on = 1;
    if (fd < 0 || (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
                   bind(fd, (const struct sockaddr *)&address, sizeof address) == 0 &&
                   (type == SOCK_DGRAM || listen(fd, DNS_THREADS_MAX) == 0)))
        return fd;
    close(fd);
    return -1;
}

/* The socket, opened anew if it is `broken`, as after a restart of the network server. -1: not possible now. */
static int current_listener(struct port *port, int broken)
{
    os_mutex_lock(&lock);
    if (port->listener == broken) {
        int old = port->listener;
        port->listener = open_listener(port->type); /* first, so that it gets another number */
        if (old >= 0)
            close(old);
    }
    int fd = port->listener;
    os_mutex_unlock(&lock);
    return fd;
}

static void dns_thread(void *port);

/* With the lock. */
static void keep_one_waiting(struct port *port)
{
    struct os_thread *thread;
    if (port->waiting || port->threads == DNS_THREADS_MAX ||
        os_thread_create(dns_thread, port, STACK_BYTES, PRIORITY_NORMAL, &thread) != E_OK)
        return;
    os_thread_detach(thread);
    port->threads++;
    port->waiting++;
}

static void begin_work(struct port *port)
{
    os_mutex_lock(&lock);
    ASSERT(port->waiting > 0);
    port->waiting--;
    keep_one_waiting(port);
    os_mutex_unlock(&lock);
}

/* False: the thread must end. */
static bool end_work(struct port *port)
{
    os_mutex_lock(&lock);
    const bool stays = port->waiting < WAITING_MAX;
    if (stays)
        port->waiting++;
    if (!stays)
        port->threads--;
    os_mutex_unlock(&lock);
    return stays;
}

static bool dns_set_timeout(int fd, uint32_t ms)
{
    const struct timeval time = {ms / 1000, ms % 1000 * 1000L};
    return setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &time, sizeof time) == 0 &&
           setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &time, sizeof time) == 0;
}

/* A message over TCP has its length in front. Receiving returns that length, or 0. */
static bool dns_stream_send(int fd, const uint8_t *bytes, size_t length)
{
    struct iovec pieces[] = {{&(uint16_t){htons((uint16_t)length)}, sizeof(uint16_t)}, {(void *)bytes, length}};
    const struct msghdr message = {.msg_iov = pieces, .msg_iovlen = 2};
    return sendmsg(fd, &message, MSG_NOSIGNAL) == (ssize_t)(sizeof(uint16_t) + length);
}

static size_t dns_stream_receive(int fd, uint8_t *to, size_t capacity)
{
    uint16_t length;
    if (recv(fd, &length, sizeof length, MSG_WAITALL) != sizeof length)
        return 0;
    length = ntohs(length);
    return length && length <= capacity && recv(fd, to, length, MSG_WAITALL) == length ? length : 0;
}

/* These two return false if the listener is broken, and otherwise have called begin_work. */
static bool serve_datagram(struct port *port, int fd)
{
    uint8_t bytes[DNS_UDP_BYTES + 1]; /* the last byte reveals an answer that is too long */
    struct sockaddr_in client;
    socklen_t client_bytes = sizeof client;
    const ssize_t length = recvfrom(fd, bytes, sizeof bytes, 0, (struct sockaddr *)&client, &client_bytes);
    if (length < 0)
        return false;
    begin_work(port);
    struct dns_exchange x = {.bytes = bytes, .length = (size_t)length, .capacity = sizeof bytes};
    if (dns_answer(&x))
        (void)sendto(current_listener(port, -1), x.bytes, x.length, 0, (const struct sockaddr *)&client, client_bytes);
    return true;
}

static bool serve_connection(struct port *port, int listener)
{
    const int fd = accept(listener, NULL, NULL);
    if (fd < 0)
        return false;
    begin_work(port);
    struct dns_exchange x = {.is_tcp = true, .bytes = malloc(UINT16_MAX), .capacity = UINT16_MAX};
    bool is_open = x.bytes && dns_set_timeout(fd, CLIENT_QUIET_MS);
    while (is_open) {
        x.length = dns_stream_receive(fd, x.bytes, x.capacity);
        if (!x.length)
            break;
        is_open = dns_answer(&x) && dns_stream_send(fd, x.bytes, x.length);
    }
    free(x.bytes);
    close(fd);
    return true;
}

static void dns_thread(void *context)
{
    struct port *port = context;
    for (int fd = current_listener(port, -1);;) {
        const bool has_served = port->type == SOCK_DGRAM ? serve_datagram(port, fd) : serve_connection(port, fd);
        if (has_served && !end_work(port))
            shoal_thread_exit(); /* releases what poll() keeps for the thread */
        if (!has_served)
            sleep(1);
        fd = current_listener(port, has_served ? -1 : fd);
    }
}

void dns_start(void)
{
    for (struct port *port = ports; port < ports + sizeof ports / sizeof *ports; port++) {
        const int error = current_listener(port, -1) < 0 ? errno : 0;
        os_mutex_lock(&lock);
        if (error && !port->threads)
            os_log_error("images: cannot answer DNS on " DNS_ADDRESS ": %s", strerror(error));
        keep_one_waiting(port);
        os_mutex_unlock(&lock);
    }
}
