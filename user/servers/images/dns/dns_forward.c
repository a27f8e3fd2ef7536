/* Passes a query to the network's DNS servers with c-ares, over the protocol on which it came.
 *
 * In the first round the servers are asked at even intervals, beginning with the one that answered last. If all that
 * were asked have failed, the next is asked at once. Each may answer until the end of the second round, and the first
 * answer that reports no failure wins. Nothing is sent twice, because the client repeats its query.
 *
 * Each attempt has a channel of its own. A shared one would drop a server's answer once it has asked the next server,
 * and would shorten its timeout to 250 ms after a few fast answers.
 *
 * c-ares decodes each query and encodes it again, so a query with a TSIG signature must go directly to its server. An
 * answer passes unchanged, except for its id. */
#include "dns.h"

#include <ares.h>
#include <arpa/inet.h>
#include <base/assert.h>
#include <poll.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

enum { ROUNDS = 2 };

struct forward {
    struct dns_exchange *x;
    const struct dns_upstream *upstream;
    ares_dns_record_t *query;
    struct attempt {
        struct forward *forward;
        ares_channel_t *channel;
        struct pollfd socket;
        uint32_t server;
        bool is_tcp, was_unreadable;
    } attempts[DNS_SERVERS_MAX];
    uint32_t asked, waiting;
    bool has_answer;
    enum dns_result result;
};

static uint32_t in_flight;
static uint32_t preferred; /* the server that answered last */

static int64_t now_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static bool is_settled(const struct forward *f)
{
    return f->result != DNS_FAILED && f->result != DNS_REFUSED && f->result != DNS_NOT_IMPLEMENTED;
}

/* Copies the server's message, which c-ares/hooks.c has kept in the last record. The client's id stays. */
static void write_answer(struct dns_exchange *x, const ares_dns_record_t *answer)
{
    const size_t last = ares_dns_record_rr_cnt(answer, ARES_SECTION_ADDITIONAL) - 1;
    const ares_dns_rr_t *copy = ares_dns_record_rr_get_const(answer, ARES_SECTION_ADDITIONAL, last);
    size_t length;
    const uint8_t *bytes = ares_dns_rr_get_bin(copy, ARES_RR_RAW_RR_DATA, &length);
    ASSERT(bytes && length > sizeof(uint16_t));
    x->length = MIN(length, x->capacity);
    memcpy(x->bytes + sizeof(uint16_t), bytes + sizeof(uint16_t), x->length - sizeof(uint16_t));
}

static void on_end(void *context, ares_status_t status, size_t timeouts, const ares_dns_record_t *answer)
{
    struct attempt *a = context;
    struct forward *f = a->forward;
    f->waiting--;
    a->was_unreadable = status == ARES_EBADRESP;
    if (!answer || is_settled(f))
        return;
    write_answer(f->x, answer);
    f->has_answer = true;
    f->result = (enum dns_result)ares_dns_record_get_rcode(answer);
    if (is_settled(f))
        __atomic_store_n(&preferred, a->server, __ATOMIC_RELAXED);
}

static void on_socket(void *context, ares_socket_t fd, int reads, int writes)
{
    struct pollfd *socket = context;
    if (reads || writes)
        *socket = (struct pollfd){.fd = fd, .events = writes ? POLLIN | POLLOUT : POLLIN};
    else if (socket->fd == fd)
        socket->fd = -1;
}

static void ask(struct forward *f, struct attempt *a, uint32_t server, bool is_tcp)
{
    enum {
        GIVEN = ARES_OPT_FLAGS | ARES_OPT_TIMEOUTMS | ARES_OPT_MAXTIMEOUTMS | ARES_OPT_TRIES | ARES_OPT_SERVERS |
                ARES_OPT_UDP_PORT | ARES_OPT_TCP_PORT | ARES_OPT_SOCK_STATE_CB | ARES_OPT_QUERY_CACHE
    };
    struct sockaddr_in address = f->upstream->servers[server];
    const struct ares_options options = {.flags =
                                             ARES_FLAG_IGNTC | ARES_FLAG_NOCHECKRESP | (is_tcp ? ARES_FLAG_USEVC : 0),
                                         .timeout = ROUNDS * (int)f->upstream->round_ms,
                                         .maxtimeout = ROUNDS * (int)f->upstream->round_ms,
                                         .tries = 1,
                                         .servers = &address.sin_addr,
                                         .nservers = 1,
                                         .udp_port = ntohs(address.sin_port),
                                         .tcp_port = ntohs(address.sin_port),
                                         .sock_state_cb = on_socket,
                                         .sock_state_cb_data = &a->socket,
                                         .qcache_max_ttl = 0};
    ares_destroy(a->channel);
    *a = (struct attempt){.forward = f, .socket.fd = -1, .server = server, .is_tcp = is_tcp};
    if (ares_init_options(&a->channel, &options, GIVEN) != ARES_SUCCESS)
        return;
    f->waiting++;
    ares_send_dnsrec(a->channel, f->query, on_end, a, NULL);
}

/* Returns when the query is settled, when no server is left to wait for, or at the deadline. */
static void await_answer(struct forward *f, int64_t deadline_ms)
{
    while (f->waiting && !is_settled(f)) {
        const int64_t left = deadline_ms - now_ms();
        if (left <= 0)
            break;
        struct pollfd sockets[DNS_SERVERS_MAX] = {0};
        for (uint32_t i = 0; i < f->asked; i++)
            sockets[i] = f->attempts[i].socket;
        if (poll(sockets, f->asked, (int)left) < 0)
            return;
        for (uint32_t i = 0; i < f->asked; i++) {
            struct attempt *a = &f->attempts[i];
            ares_process_fd(a->channel, sockets[i].revents & ~POLLOUT ? sockets[i].fd : ARES_SOCKET_BAD,
                            sockets[i].revents & POLLOUT ? sockets[i].fd : ARES_SOCKET_BAD);
            if (a->was_unreadable && !a->is_tcp) /* some servers cut a datagram in the middle of a record */
                ask(f, a, a->server, true);
        }
    }
}

static void ask_in_turn(struct forward *f)
{
    const struct dns_upstream *u = f->upstream;
    const uint32_t first = __atomic_load_n(&preferred, __ATOMIC_RELAXED);
    const int64_t start_ms = now_ms();
    while (f->asked < u->count && !is_settled(f)) {
        ask(f, &f->attempts[f->asked], (first + f->asked) % u->count, f->x->is_tcp);
        f->asked++;
        await_answer(f, start_ms + u->round_ms * f->asked / u->count);
    }
    if (f->waiting && !is_settled(f) && !u->has_other_answer(f->x))
        await_answer(f, start_ms + (int64_t)ROUNDS * u->round_ms);
    for (uint32_t i = 0; i < f->asked; i++)
        ares_destroy(f->attempts[i].channel);
}

bool dns_forward(struct dns_exchange *x, const struct dns_upstream *upstream, enum dns_result *result_out)
{
    struct forward f = {.x = x, .upstream = upstream, .result = upstream->count ? DNS_FAILED : DNS_NO_SUCH_NAME};
    if (__atomic_add_fetch(&in_flight, 1, __ATOMIC_RELAXED) <= DNS_FORWARDS_MAX &&
        ares_dns_parse(x->bytes, x->length, 0, &f.query) == ARES_SUCCESS)
        ask_in_turn(&f);
    __atomic_sub_fetch(&in_flight, 1, __ATOMIC_RELAXED);
    ares_dns_record_destroy(f.query);
    *result_out = f.result;
    return f.has_answer;
}
