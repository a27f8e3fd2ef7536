/* The forwarder, in a thread, against three servers on loopback that the tests play. */
#include "dns/dns.h"

#include <poll.h>
#include <pthread.h>
#include <test/check.h>
#include <unistd.h>

enum { FLAGS = 2, RESULT = 3, ANSWERS = 7, NAME = 13, TYPE = 18, QUESTION_END = 21, IS_ANSWER = 0x80, TRUNCATED = 2 };
enum { HANG_MS = 60000 };
#define BYTES(text) text, sizeof(text) - 1
#define HEADER      "\7\7\1\0\0\1\0\0\0\0\0"
#define QUERY       HEADER "\0\3web\0\0\1\0\1"
#define ADDRESS     "\300\14\0\1\0\1\0\0\0\74\0\4\12\0\0\11"

struct message {
    uint8_t bytes[UINT16_MAX];
    size_t length;
    int fd;
    struct sockaddr_in from; /* empty for TCP */
};

static struct pollfd sockets[2 * DNS_SERVERS_MAX]; /* UDP, and then TCP */
static struct dns_upstream upstream;
static struct dns_exchange x;
static enum dns_result result;
static pthread_t thread;
static bool has_answer;

static bool has_no_other_answer(const struct dns_exchange *unused)
{
    return false;
}

static void open_servers(void)
{
    while (upstream.count < DNS_SERVERS_MAX) {
        struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
        const int udp = socket(AF_INET, SOCK_DGRAM, 0), tcp = socket(AF_INET, SOCK_STREAM, 0);
        CHECK(udp >= 0 && tcp >= 0 && bind(tcp, (void *)&address, sizeof address) == 0 && listen(tcp, 1) == 0);
        CHECK(getsockname(tcp, (void *)&address, &(socklen_t){sizeof address}) == 0);
        if (bind(udp, (void *)&address, sizeof address))
            continue;
        sockets[upstream.count] = (struct pollfd){udp, POLLIN, 0};
        sockets[upstream.count + DNS_SERVERS_MAX] = (struct pollfd){tcp, POLLIN, 0};
        upstream.servers[upstream.count++] = address;
    }
    upstream.has_other_answer = has_no_other_answer;
}

static void *forward(void *unused)
{
    has_answer = dns_forward(&x, &upstream, &result);
    return NULL;
}

static void begin(const char *query, size_t length, uint32_t round_ms)
{
    static uint8_t bytes[UINT16_MAX];
    x = (struct dns_exchange){.bytes = memcpy(bytes, query, length), .length = length, .capacity = sizeof bytes};
    upstream.round_ms = round_ms;
    CHECK(pthread_create(&thread, NULL, forward, NULL) == 0);
}

/* The next query that any server gets, as an answer without records. */
static struct message take(void)
{
    size_t i = 0;
    CHECK(poll(sockets, sizeof sockets / sizeof *sockets, HANG_MS) > 0);
    while (!sockets[i].revents)
        i++;
    struct message m = {.fd = i < DNS_SERVERS_MAX ? sockets[i].fd : accept(sockets[i].fd, NULL, NULL)};
    CHECK(i < DNS_SERVERS_MAX || recv(m.fd, m.bytes, 2, MSG_WAITALL) == 2);
    m.length = (size_t)recvfrom(m.fd, m.bytes, sizeof m.bytes, 0, (void *)&m.from, &(socklen_t){sizeof m.from});
    m.bytes[FLAGS] |= IS_ANSWER;
    return m;
}

static void add_record(struct message *m, const char *record, size_t length)
{
    memcpy(m->bytes + m->length, record, length);
    m->length += length;
    if (++m->bytes[ANSWERS] == 0)
        m->bytes[ANSWERS - 1]++;
}

static void reply(const struct message *m)
{
    CHECK(m->from.sin_port || write(m->fd, &(uint16_t){htons((uint16_t)m->length)}, 2) == 2);
    CHECK(sendto(m->fd, m->bytes, m->length, 0, (const void *)&m->from, sizeof m->from) == (ssize_t)m->length);
}

static void check_passed_on(const struct message *m)
{
    reply(m);
    CHECK(pthread_join(thread, NULL) == 0 && has_answer);
    CHECK_EQUAL(result, m->bytes[RESULT]);
    CHECK_EQUAL(x.length, m->length);
    CHECK(memcmp(x.bytes, QUERY, FLAGS) == 0 && memcmp(x.bytes + FLAGS, m->bytes + FLAGS, m->length - FLAGS) == 0);
}

static void test_the_first_server_may_answer_after_the_last_was_asked(void)
{
    begin(BYTES(QUERY), DNS_ROUND_MS);
    struct message first = take();
    CHECK(take().fd != first.fd);
    CHECK(take().fd != first.fd);
    add_record(&first, BYTES(ADDRESS));
    check_passed_on(&first);
}

static void test_failures_lead_to_the_next_server_which_is_then_preferred(void)
{
    static const uint8_t codes[] = {DNS_FAILED, DNS_REFUSED};
    begin(BYTES(QUERY), 10 * HANG_MS);
    struct message m = take();
    for (size_t i = 0; i < sizeof codes; i++, m = take()) {
        m.bytes[RESULT] = codes[i];
        reply(&m);
    }
    m.bytes[RESULT] = DNS_NO_SUCH_NAME;
    check_passed_on(&m);
    begin(BYTES(QUERY), HANG_MS);
    const struct message next = take();
    CHECK_EQUAL(next.fd, m.fd);
    check_passed_on(&next);
}

static void test_silence_is_a_failure(void)
{
    begin(BYTES(QUERY), 300);
    for (size_t i = 0; i < DNS_SERVERS_MAX; i++)
        take();
    CHECK(pthread_join(thread, NULL) == 0 && !has_answer && result == DNS_FAILED);
}

static void test_an_answer_must_match_its_query(void)
{
    static const size_t changes[] = {0, NAME, TYPE};
    begin(BYTES(QUERY), HANG_MS);
    struct message m = take();
    for (size_t i = 0; i < sizeof changes / sizeof *changes; i++) {
        m.bytes[changes[i]] ^= 4;
        reply(&m);
        m.bytes[changes[i]] ^= 4;
    }
    m.bytes[NAME] = 'W';
    add_record(&m, BYTES(ADDRESS));
    check_passed_on(&m);
}

static void test_any_name_and_type_passes(void)
{
    begin(BYTES(HEADER "\0\7a b.\303\251+\4_ipp\0\377\1\0\1"), HANG_MS);
    struct message m = take();
    add_record(&m, BYTES("\1\0\300\14\377\1\0\1\0\0\0\74\0\2\300\377"));
    add_record(&m, BYTES("\300\14\0\20\0\1\0\0\0\74\0\6\1a\0\2\0\377")); /* TXT, with an empty and a binary string */
    check_passed_on(&m);
}

static void test_a_dot_inside_a_label_passes(void)
{
    begin(BYTES(QUERY), HANG_MS);
    struct message m = take();
    add_record(&m, BYTES("\300\14\0\6\0\1\0\0\0\74\0\35\300\14\5a.web\0five 32-bit numbers.")); /* SOA */
    check_passed_on(&m);
}

static void test_a_cut_datagram_is_fetched_over_tcp(void)
{
    begin(BYTES(QUERY), HANG_MS);
    struct message m = take();
    add_record(&m, ADDRESS, 5);
    m.bytes[FLAGS] |= TRUNCATED;
    reply(&m);
    m = take();
    CHECK(!m.from.sin_port);
    for (int i = 0; i < 2000; i++)
        add_record(&m, BYTES(ADDRESS));
    for (int i = 0; i < 2; i++) /* a name beyond the reach of compression pointers */
        add_record(&m, BYTES("\3far" ADDRESS));
    check_passed_on(&m);
}

static void test_the_client_gets_no_foreign_cookie(void)
{
    enum { OPT_BYTES = 11, SERVER_COOKIE_BYTES = 8 };
    begin(BYTES(HEADER "\1\3web\0\0\1\0\1\0\0\51\20\0\0\0\200\0\0\14\0\12\0\10mycookie"), HANG_MS);
    struct message m = take();
    m.length += SERVER_COOKIE_BYTES;
    m.bytes[QUESTION_END + OPT_BYTES - 1] += SERVER_COOKIE_BYTES;
    m.bytes[QUESTION_END + OPT_BYTES + 3] += SERVER_COOKIE_BYTES;
    CHECK(memcmp(m.bytes + QUESTION_END + OPT_BYTES + 4, BYTES("mycookie")) == 0);
    check_passed_on(&m);
}

static void test_the_data_of_records_passes_unchanged(void)
{
    begin(BYTES(QUERY), HANG_MS);
    struct message m = take();
    add_record(&m, BYTES("\300\14\0\52\0\1\0\0\0\74\0\0"));                     /* APL, empty */
    add_record(&m, BYTES("\300\14\0\20\0\1\0\0\0\74\0\0"));                     /* TXT, empty */
    add_record(&m, BYTES("\300\14\1\1\0\1\0\0\0\74\0\7\0\5issue"));             /* CAA without a value */
    add_record(&m, BYTES("\300\14\0\41\0\1\0\0\0\74\0\10\0\0\0\0\0\1\300\14")); /* SRV, compressed */
    check_passed_on(&m);
}

int main(void)
{
    open_servers();
    RUN(test_failures_lead_to_the_next_server_which_is_then_preferred);
    RUN(test_silence_is_a_failure);
    RUN(test_an_answer_must_match_its_query);
    RUN(test_the_client_gets_no_foreign_cookie);
    RUN(test_any_name_and_type_passes);
    RUN(test_the_data_of_records_passes_unchanged);
    RUN(test_a_dot_inside_a_label_passes);
    RUN(test_a_cut_datagram_is_fetched_over_tcp);
    RUN(test_the_first_server_may_answer_after_the_last_was_asked);
    return 0;
}
