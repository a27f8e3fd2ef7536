/* lwIP's reassembler behind a tunnel that splits each packet in two, and loses some halves. No time passes, as for a
 * sender that repeats its 16-bit ids within the life of a lone fragment. Each half carries its packet's number. */
#define err_t lwip_err_t /* as in <port/lwip.h> */
#include <lwip/ip4_frag.h>
#undef err_t

#include "cases.h"

enum { HALF_BYTES = 8, IDS = 1 << 16, DISTANCE = 64, THIRD_IPV4 = OTHER_IPV4 + 1 };
enum half { HEAD, TAIL };

/* Returns whether that has completed a packet, whose halves must then belong together. */
static bool arrives(uint32_t from, uint8_t protocol, uint64_t number, enum half half)
{
    struct pbuf *p = pbuf_alloc(PBUF_LINK, IP_HLEN + HALF_BYTES, PBUF_RAM);
    struct ip_hdr *header = p->payload;
    *header = (struct ip_hdr){._id = (uint16_t)number, ._proto = protocol};
    header->src.addr = lwip_htonl(from);
    header->dest.addr = lwip_htonl(OWN_IPV4);
    IPH_VHL_SET(header, 4, IP_HLEN / 4);
    IPH_LEN_SET(header, lwip_htons(p->len));
    IPH_OFFSET_SET(header, lwip_htons(half == HEAD ? IP_MF : HALF_BYTES / 8));
    memcpy(header + 1, &number, sizeof number);
    struct pbuf *whole = ip4_reass(p);
    if (!whole)
        return false;
    uint64_t halves[2];
    CHECK_EQUAL(pbuf_copy_partial(whole, halves, sizeof halves, IP_HLEN), sizeof halves);
    CHECK(halves[HEAD] == number && halves[TAIL] == number);
    pbuf_free(whole);
    return true;
}

static void test_no_fragment_joins_a_stale_one(void)
{
    START(FIXED_ADDRESS);
    uint32_t lost = 0;
    for (uint64_t number = 0; number < 3 * IDS; number++) {
        const long fate = random() % 10000;
        bool is_whole = fate != HEAD && arrives(OTHER_IPV4, PROTOCOL_TCP, number, HEAD);
        is_whole |= fate != TAIL && arrives(OTHER_IPV4, PROTOCOL_TCP, number, TAIL);
        CHECK(is_whole == (fate > TAIL));
        if (!is_whole)
            lost++;
    }
    CHECK(lost > 20);
}

static bool joins_after(uint64_t number, uint32_t others_from, uint32_t fragments)
{
    CHECK(!arrives(OTHER_IPV4, PROTOCOL_UDP, number, HEAD));
    for (uint32_t i = 0; i < fragments; i++)
        (void)arrives(others_from, PROTOCOL_UDP, number + 1 + i / 2, i % 2);
    return arrives(OTHER_IPV4, PROTOCOL_UDP, number, TAIL);
}

static void test_a_late_fragment_outlasts_only_other_senders(void)
{
    START(FIXED_ADDRESS);
    CHECK(joins_after(1000, OTHER_IPV4, DISTANCE - 1));
    CHECK(!joins_after(2000, OTHER_IPV4, DISTANCE));
    CHECK(joins_after(3000, THIRD_IPV4, 10 * DISTANCE));
}

static void test_protocols_have_their_own_ids(void)
{
    START(FIXED_ADDRESS);
    CHECK(!arrives(OTHER_IPV4, PROTOCOL_UDP, 1, HEAD) && !arrives(OTHER_IPV4, PROTOCOL_TCP, IDS + 1, TAIL));
    CHECK(arrives(OTHER_IPV4, PROTOCOL_UDP, 1, TAIL) && arrives(OTHER_IPV4, PROTOCOL_TCP, IDS + 1, HEAD));
}

int main(void)
{
    RUN_APART(test_no_fragment_joins_a_stale_one);
    RUN_APART(test_a_late_fragment_outlasts_only_other_senders);
    RUN_APART(test_protocols_have_their_own_ids);
    return 0;
}
