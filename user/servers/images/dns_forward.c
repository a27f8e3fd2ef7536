/* Passes a query to the network's DNS servers, over the protocol on which it came. */
#include "dns.h"
#include "server.h"

#include <arpa/inet.h>
#include <idl/net.h>
#include <os/service.h>
#include <os/syscall.h>
#include <shoal/network.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#define SERVERS_MAX   (NET_INTERFACE_DNS_MAX / sizeof(uint32_t))
#define TOTAL_WAIT_MS 4500u /* shared by the servers; clients wait for 5 s */

static uint32_t in_flight;
static uint32_t preferred; /* the server that answered last */

bool dns_set_timeout(int fd, uint32_t ms)
{
    const struct timeval time = {ms / 1000, ms % 1000 * 1000L};
    return setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &time, sizeof time) == 0 &&
           setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &time, sizeof time) == 0;
}

bool dns_stream_send(int fd, const uint8_t *bytes, size_t length)
{
    struct iovec pieces[] = {{&(uint16_t){htons((uint16_t)length)}, sizeof(uint16_t)}, {(void *)bytes, length}};
    const struct msghdr message = {.msg_iov = pieces, .msg_iovlen = 2};
    return sendmsg(fd, &message, MSG_NOSIGNAL) == (ssize_t)(sizeof(uint16_t) + length);
}

size_t dns_stream_receive(int fd, uint8_t *to, size_t capacity)
{
    uint16_t length;
    if (recv(fd, &length, sizeof length, MSG_WAITALL) != sizeof length)
        return 0;
    length = ntohs(length);
    return length && length <= capacity && recv(fd, to, length, MSG_WAITALL) == length ? length : 0;
}

static bool set_deadline(int fd, uint64_t deadline)
{
    const uint64_t now = os_clock(CLOCK_ID_MONOTONIC_NS);
    return now < deadline && dns_set_timeout(fd, (uint32_t)((deadline - now) / 1000000) + 1);
}

/* Returns the length of the answer, or 0. The query has a random id, since a client's may be easy to guess. Messages
 * that do not answer it are ignored (RFC 5452, 9.1). */
static size_t exchange(int fd, uint64_t deadline, const struct dns_exchange *x, uint8_t *query,
                       enum dns_result *result_out)
{
    const uint16_t id = (uint16_t)arc4random();
    memcpy(query, &id, sizeof id);
    if (x->is_tcp ? !dns_stream_send(fd, query, x->length) : send(fd, query, x->length, 0) < 0)
        return 0;
    while (set_deadline(fd, deadline)) {
        const ssize_t length =
            x->is_tcp ? (ssize_t)dns_stream_receive(fd, x->bytes, x->capacity) : recv(fd, x->bytes, x->capacity, 0);
        if (length < 0 || (x->is_tcp && !length))
            return 0;
        if (dns_accept_answer(x->bytes, (size_t)length, id, &x->own, result_out))
            return (size_t)length;
    }
    return 0;
}

static size_t ask(uint32_t server, uint32_t wait_ms, const struct dns_exchange *x, uint8_t *query,
                  enum dns_result *result_out)
{
    const struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(DNS_PORT), .sin_addr.s_addr = server};
    const uint64_t deadline = os_deadline_ms(wait_ms);
    size_t length = 0;
    const int fd = socket(AF_INET, x->is_tcp ? SOCK_STREAM : SOCK_DGRAM, 0);
    if (fd < 0)
        return 0;
    if (set_deadline(fd, deadline) && connect(fd, (const struct sockaddr *)&address, sizeof address) == 0)
        length = exchange(fd, deadline, x, query, result_out);
    close(fd);
    return length;
}

/* Without this server itself, which would ask itself for ever. */
static uint32_t read_servers(uint32_t servers_out[SERVERS_MAX])
{
    handle_t net;
    uint32_t bytes = 0, count = 0;
    if (shoal_network(&net) != E_OK)
        return 0;
    if (net_interface(net, DEADLINE_NEVER, NULL, NULL, servers_out, NET_INTERFACE_DNS_MAX, &bytes) != E_OK)
        bytes = 0;
    os_handle_close(net);
    for (uint32_t i = 0; i < bytes / sizeof *servers_out; i++)
        if (servers_out[i] != inet_addr(DNS_ADDRESS))
            servers_out[count++] = servers_out[i];
    return count;
}

static bool ask_in_turn(struct dns_exchange *x, const uint32_t *servers, uint32_t count, enum dns_result *result_out)
{
    const uint32_t first = __atomic_load_n(&preferred, __ATOMIC_RELAXED);
    uint8_t *query = malloc(x->length);
    size_t length = 0;
    if (!query)
        return false;
    memcpy(query, x->bytes, x->length);
    for (uint32_t i = 0; i < count && !length; i++) {
        enum dns_result result;
        length = ask(servers[(first + i) % count], TOTAL_WAIT_MS / count, x, query, &result);
        if (length && (result == DNS_FAILED || result == DNS_REFUSED) && i + 1 < count)
            length = 0;
        if (!length)
            continue;
        __atomic_store_n(&preferred, (first + i) % count, __ATOMIC_RELAXED);
        *result_out = result;
        x->length = length;
    }
    free(query);
    return length > 0;
}

bool dns_forward(struct dns_exchange *x, enum dns_result *result_out)
{
    uint32_t servers[SERVERS_MAX];
    const uint32_t count = read_servers(servers);
    *result_out = count ? DNS_FAILED : DNS_NO_SUCH_NAME;
    const bool has_turn = __atomic_add_fetch(&in_flight, 1, __ATOMIC_RELAXED) <= DNS_FORWARDS_MAX;
    const bool is_answered = count && has_turn && ask_in_turn(x, servers, count, result_out);
    __atomic_sub_fetch(&in_flight, 1, __ATOMIC_RELAXED);
    return is_answered;
}
