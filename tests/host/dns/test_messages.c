/* The messages of the resolver for images. */
#include "dns/dns_message.h"

#include <abi/ids.h>
#include <test/check.h>

enum { FLAGS = 2, RESULT = 3, ANSWERS = 7, ADDITIONAL = 11, QUESTION_END = 21 };
enum { TRUNCATED = 2, RECORD_BYTES = 16, OPT_BYTES = 11, WHOLE_BYTES = QUESTION_END + NODES_MAX * RECORD_BYTES };

/* The answer for a job on every node. With an `offer`, the query has an OPT record. */
static struct dns_message answer(uint16_t offer, uint8_t version)
{
    struct dns_message m = {.bytes = "\7\7\1\0\0\1\0\0\0\0\0\0\3web\0\0\1\0\1", .length = QUESTION_END};
    enum dns_result result;
    if (offer) {
        memcpy(m.bytes + m.length, (uint8_t[OPT_BYTES]){0, 0, DNS_OPT, offer >> 8, offer & 255, 0, version}, OPT_BYTES);
        m.length += OPT_BYTES;
        m.bytes[ADDITIONAL] = 1;
    }
    CHECK(dns_begin_answer(&m, &result));
    for (uint32_t i = 0; result == DNS_FOUND && i < NODES_MAX; i++)
        dns_add_address(&m, i);
    dns_end_answer(&m, result);
    return m;
}

static void test_an_answer_is_whole_or_marked(void)
{
    static const struct {
        uint16_t offer, records;
    } cases[] = {
        {0, 30}, {100, 30}, {WHOLE_BYTES + OPT_BYTES - 1, NODES_MAX - 1}, {WHOLE_BYTES + OPT_BYTES, NODES_MAX}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct dns_message m = answer(cases[i].offer, 0);
        const size_t end = QUESTION_END + (size_t)cases[i].records * RECORD_BYTES;
        const bool has_opt = cases[i].offer;
        CHECK(m.bytes[ANSWERS] == NODES_MAX && !(m.bytes[FLAGS] & TRUNCATED)); /* as over TCP */
        CHECK_EQUAL(dns_fit_datagram(m.bytes, m.length, &m), end + (has_opt ? OPT_BYTES : 0));
        CHECK_EQUAL(m.bytes[ANSWERS], cases[i].records);
        CHECK_EQUAL(!!(m.bytes[FLAGS] & TRUNCATED), cases[i].records < NODES_MAX);
        CHECK_EQUAL(m.bytes[ADDITIONAL], has_opt);
        CHECK(!has_opt || memcmp(m.bytes + end, (uint8_t[OPT_BYTES]){0, 0, DNS_OPT, 16}, OPT_BYTES) == 0);
    }
}

static void test_a_cut_answer_is_marked_whatever_the_client_offers(void)
{
    const struct dns_message m = answer(8192, 0);
    uint8_t cut[DNS_UDP_BYTES + 1] = {0};
    memcpy(cut, m.bytes, m.length);
    CHECK(dns_fit_datagram(cut, sizeof cut, &m) == m.length && (cut[FLAGS] & TRUNCATED));
}

static void test_a_later_version_is_refused(void)
{
    const struct dns_message m = answer(512, 1);
    CHECK_EQUAL(m.bytes[QUESTION_END + 5] << 4 | (m.bytes[RESULT] & 15), DNS_BAD_VERSION);
}

int main(void)
{
    RUN(test_an_answer_is_whole_or_marked);
    RUN(test_a_cut_answer_is_marked_whatever_the_client_offers);
    RUN(test_a_later_version_is_refused);
    return 0;
}
