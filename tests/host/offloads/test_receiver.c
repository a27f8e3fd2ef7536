/* Verifying, merging and splitting received frames, for each kind of header. */
#include "net/receiver.h"
#include "oracle.h"

#include <test/check.h>

enum { MTU = 1500, PART_BYTES = 1201 };

static struct receiver receiver;
static struct ring_end client;
static uint8_t frame[ORACLE_FRAME_MAX], record[ORACLE_FRAME_MAX];
static struct segment kind;

static struct segment stream_of(uint32_t bytes, uint32_t flags)
{
    struct segment s = kind;
    s.data_bytes = bytes;
    s.flags = TCP_ACK | flags;
    return s;
}

static bool arrive_with(uint32_t bytes, struct netdev_sum sum)
{
    struct arrival arrival = {.sum = sum};
    for (uint32_t at = 0; at < bytes; at += PART_BYTES)
        arrival_add(&arrival, frame + at, smaller(PART_BYTES, bytes - at));
    return receiver_take(&receiver, &arrival, MTU);
}

static void arrive(struct segment s)
{
    CHECK(arrive_with(oracle_build(&s, frame), (struct netdev_sum){0}));
}

/* The next record equals `frame`. */
static void expect_frame(uint32_t bytes, uint16_t flags)
{
    uint32_t taken;
    const uint32_t at = receiver.offloads ? sizeof(struct netdev_frame) : 0, sum_at = oracle_tcp_at(&kind) + TCP_SUM;
    receiver_flush(&receiver);
    CHECK_EQUAL(ring_take(&client, record, sizeof record, &taken), E_OK);
    CHECK_EQUAL(taken, at + bytes);
    CHECK(memcmp(record, &(struct netdev_frame){flags, 0}, at) == 0);
    if (receiver.offloads && flags)
        memcpy(record + at + sum_at, frame + sum_at, 2);
    CHECK(memcmp(record + at, frame, bytes) == 0);
}

static void expect(struct segment s)
{
    expect_frame(oracle_build(&s, frame), NETDEV_TCP_SUM);
}

static uint32_t take_all(void)
{
    uint32_t count = 0, bytes;
    receiver_flush(&receiver);
    while (ring_take(&client, record, sizeof record, &bytes) == E_OK)
        count++;
    return count;
}

static void test_a_stream_merges_up_to_the_limit(void)
{
    struct segment sent = stream_of(100000, TCP_PSH), rest = sent;
    while (sent.data_bytes)
        arrive(oracle_cut(&sent, 1399));
    expect(oracle_cut(&rest, 46 * 1399));
    rest.id += 45;
    expect(rest);
}

static void test_any_other_difference_in_the_headers_ends_a_record(void)
{
    const uint32_t ip = oracle_ip_at(&kind), tcp = oracle_tcp_at(&kind);
    for (uint32_t bit = 0; bit < 8 * oracle_data_at(&kind); bit++) {
        const uint32_t field = bit / 16 * 2;
        struct segment s = stream_of(200, 0);
        arrive(oracle_cut(&s, 100));
        const uint32_t bytes = oracle_build(&s, frame);
        frame[bit / 8] ^= (uint8_t)(1 << bit % 8);
        oracle_set_sums(&s, frame);
        CHECK(arrive_with(bytes, (struct netdev_sum){0}));
        const bool merges = field == tcp + TCP_SUM || bit == 8 * (tcp + TCP_FLAGS) + 3 ||
                            (!kind.ipv6 && (field == ip + IPV4_ID || field == ip + IPV4_SUM));
        CHECK_EQUAL(take_all(), merges ? 1 : 2);
    }
}

static void test_flags_and_bare_acknowledgements_stay_apart(void)
{
    for (uint32_t flag = 1; flag < 256; flag *= 2) {
        struct segment s = stream_of(100, flag);
        arrive(s);
        s.sequence += 100;
        arrive(s);
        CHECK_EQUAL(take_all(), flag == TCP_ACK ? 1 : 2);
    }
    struct segment s = stream_of(200, 0);
    for (uint32_t n = 0; n < 4; n++)
        arrive(oracle_cut(&s, n % 3 ? 0 : 100));
    CHECK_EQUAL(take_all(), 4);
}

static void test_padding_is_not_data(void)
{
    struct segment rest = stream_of(2, 0), first = oracle_cut(&rest, 1);
    CHECK(arrive_with(oracle_build(&first, frame) + 5, (struct netdev_sum){0}));
    arrive(rest);
    expect(stream_of(2, 0));
}

static void test_damage_is_never_called_verified(void)
{
    const struct segment s = stream_of(1301, 0);
    const uint32_t bytes = oracle_build(&s, frame);
    for (uint32_t at = oracle_ip_at(&s) + (s.ipv6 ? 8 : 0); at < bytes; at++) {
        frame[at] ^= 4;
        CHECK(arrive_with(bytes, (struct netdev_sum){0}));
        expect_frame(bytes, 0);
        frame[at] ^= 4;
    }
}

static void test_the_longest_frame_is_split_for_both_versions(void)
{
    for (uint32_t offloads = 0; offloads < 2; offloads++) {
        const uint32_t tcp = oracle_tcp_at(&kind), data = oracle_data_at(&kind), ip = oracle_ip_at(&kind);
        struct segment s = stream_of(65535 - data + (kind.ipv6 ? tcp : ip), TCP_FIN | TCP_PSH);
        const uint32_t bytes = oracle_build(&s, frame);
        receiver.offloads = offloads;
        oracle_put16(frame + tcp + TCP_SUM, oracle_pseudo_sum(&s, frame));
        CHECK(arrive_with(bytes, (struct netdev_sum){NETDEV_SUM_PARTIAL, (uint16_t)tcp, TCP_SUM}));
        while (s.data_bytes)
            expect(oracle_cut(&s, (offloads ? NETDEV_LARGE_FRAME_MAX : ip + MTU) - data));
    }
}

static void test_other_partial_sums_are_completed(void)
{
    memset(frame, 7, 1400);
    CHECK(!arrive_with(1400, (struct netdev_sum){NETDEV_SUM_PARTIAL, 1393, 6}));
    CHECK(arrive_with(1400, (struct netdev_sum){NETDEV_SUM_PARTIAL, 34, 6}));
    oracle_put16(frame + 40, ~oracle_sum(0, frame + 34, 1400 - 34));
    expect_frame(1400, 0);
}

static void test_a_full_ring_pauses_and_loses_nothing(void)
{
    for (uint32_t each = 1400; each <= 65400; each += 32000) {
        struct segment s = stream_of(1 << 20, 0);
        while (receiver_has_space(&receiver))
            arrive(oracle_cut(&s, each));
        CHECK(take_all() >= 3 && ring_must_wake_producer(&client));
    }
}

int main(void)
{
    static struct ring_header header;
    static uint8_t bytes[NETDEV_RING_BYTES];
    ring_create(&header, sizeof bytes);
    ring_attach(&receiver.ring, &header, bytes, sizeof bytes, false);
    ring_attach(&client, &header, bytes, sizeof bytes, true);
    receiver.offloads = true;
    for (uint32_t n = 0; n < 8; n++) {
        kind = (struct segment){n & 1, n & 2, n & 4 ? 10 : 0, .id = 65530, .sequence = -150u};
        RUN(test_a_stream_merges_up_to_the_limit);
        RUN(test_any_other_difference_in_the_headers_ends_a_record);
        RUN(test_flags_and_bare_acknowledgements_stay_apart);
        RUN(test_padding_is_not_data);
        RUN(test_damage_is_never_called_verified);
        RUN(test_the_longest_frame_is_split_for_both_versions);
        RUN(test_other_partial_sums_are_completed);
        RUN(test_a_full_ring_pauses_and_loses_nothing);
    }
    return 0;
}
