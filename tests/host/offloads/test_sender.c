/* Checksums and segmentation, in software and for NICs with each set of offloads. */
#include "net/sender.h"
#include "oracle.h"

#include <base/checksum.h>
#include <driver/send_queue.h>
#include <test/check.h>

enum { MTU = 1500 };

static struct netdev_hardware nic;
static struct sender sender;
static struct ring_end client;
static uint8_t buffer[NETDEV_FRAME_BYTES(MTU)], frame[ORACLE_FRAME_MAX];
static struct segment unsent;
static uint32_t segment_bytes, space, offloaded;
static uint64_t dropped;
static bool rejects;

static uint32_t below(uint32_t limit)
{
    return (uint32_t)rand() % limit; // NOLINT(cert-msc30-c,cert-msc50-cpp)
}

static void *send_room(void *context)
{
    return space ? buffer : NULL;
}

static void send(void *context, uint32_t bytes)
{
    const struct segment next = oracle_cut(&unsent, segment_bytes);
    CHECK_EQUAL(bytes, oracle_build(&next, frame));
    CHECK(memcmp(buffer, frame, bytes) == 0);
    space--;
}

static err_t send_tcp(void *context, const struct netdev_tcp *tcp, const struct netdev_source *source)
{
    static uint8_t copy[ORACLE_FRAME_MAX];
    if (!space || rejects)
        return space ? E_NOT_SUPPORTED : E_FULL;
    const struct segment next = oracle_cut(&unsent, tcp->bytes - tcp->data_at);
    unsent.id += (next.data_bytes - 1) / segment_bytes;
    CHECK(unsent.data_bytes == 0 || next.data_bytes % segment_bytes == 0);
    CHECK_EQUAL(tcp->segment_bytes, next.data_bytes > segment_bytes ? segment_bytes : 0);
    CHECK(nic.offloads[next.ipv6].checksum && (!tcp->segment_bytes || tcp->bytes <= nic.offloads[next.ipv6].tso_bytes));
    CHECK_EQUAL(tcp->bytes, oracle_build(&next, frame));
    oracle_put16(frame + tcp->tcp_at + TCP_SUM, oracle_pseudo_sum(&next, frame));
    for (uint32_t at = 0, step = 1 + below(200); at < tcp->bytes; at += step)
        netdev_copy(source, at, copy + at, smaller(step, tcp->bytes - at));
    CHECK(memcmp(copy, frame, tcp->bytes) == 0);
    space--;
    offloaded++;
    return E_OK;
}

static void send_end(void *context) {}

static void start(bool offloads)
{
    static struct ring_header header;
    static uint8_t bytes[NETDEV_RING_BYTES];
    nic = (struct netdev_hardware){.send_room = send_room, .send = send, .send_end = send_end, .send_tcp = send_tcp};
    sender = (struct sender){.hardware = &nic, .dropped = &dropped, .offloads = offloads};
    ring_create(&header, sizeof bytes);
    ring_attach(&client, &header, bytes, sizeof bytes, false);
    ring_attach(&sender.ring, &header, bytes, sizeof bytes, true);
    dropped = 0;
}

static void submit(uint16_t flags, uint32_t each, uint32_t bytes)
{
    const struct netdev_frame prefix = {flags, (uint16_t)each};
    CHECK_EQUAL(ring_put(&client, &prefix, sender.offloads ? sizeof prefix : 0, frame, bytes), E_OK);
    while (ring_used(&client)) {
        space = below(5);
        sender_run(&sender, MTU);
        CHECK(space == 0 || ring_used(&client) == 0);
    }
}

static uint8_t pool[NETDEV_PIECES][NETDEV_LARGE_FRAME_MAX];

static void move_to_pool(uint8_t *data, uint32_t bytes)
{
    struct netdev_pieces pieces;
    sender.pool = (const uint8_t *)pool;
    sender.pool_bytes = sizeof pool;
    for (uint32_t n = 0, done = 0; n < NETDEV_PIECES; done += pieces.bytes[n++]) {
        pieces.offsets[n] = n * sizeof *pool;
        pieces.bytes[n] = n + 1 < NETDEV_PIECES ? below(2) * below(bytes - done + 1) : bytes - done;
        memcpy(pool[n], data + done, pieces.bytes[n]);
    }
    memset(data, 0, bytes);
    memcpy(data, &pieces, sizeof pieces);
}

static void test_sums_of_every_length_and_alignment(void)
{
    for (uint32_t bytes = 0; bytes < 1200; bytes++)
        for (uint32_t offset = 0; offset < 3; offset++) {
            for (uint32_t i = 0; i < bytes + 8; i++)
                frame[i] = (uint8_t)(offset == 2 ? 255 : below(256));
            CHECK_EQUAL(__builtin_bswap16(checksum_of(frame + offset, bytes)), oracle_sum(0, frame + offset, bytes));
        }
}

static void test_segments_equal_the_oracles(void)
{
    start(true);
    for (uint32_t round = 0; round < 600; round++) {
        unsent = (struct segment){
            below(2), below(2), below(11), 65535 - below(40), -below(60000), TCP_ACK | (below(16) & 9), 0};
        segment_bytes = 1 + below(1400);
        const uint32_t most = NETDEV_LARGE_FRAME_MAX - oracle_data_at(&unsent);
        const uint32_t lengths[] = {0, segment_bytes, 3 * segment_bytes, below(most), most};
        unsent.data_bytes = lengths[round % 5];
        nic.offloads[below(2)] = (struct netdev_offloads){below(3), below(2) * below(90000)};
        rejects = below(10) == 0;
        const uint32_t bytes = oracle_build(&unsent, frame), id = unsent.id;
        frame[oracle_tcp_at(&unsent) + TCP_SUM] ^= 0x55;
        const bool in_pool = unsent.data_bytes >= sizeof(struct netdev_pieces) && below(2);
        if (in_pool)
            move_to_pool(frame + oracle_data_at(&unsent), unsent.data_bytes);
        submit(NETDEV_TCP_SUM | (in_pool ? NETDEV_IN_POOL : 0), round % 10 < 2 ? 0 : segment_bytes, bytes);
        CHECK(unsent.data_bytes == 0 && unsent.id != id);
    }
    CHECK(dropped == 0 && offloaded > 100);
}

static void test_plain_frames_pass_in_both_versions(void)
{
    for (uint32_t offloads = 0; offloads < 2; offloads++) {
        start(offloads);
        unsent = (struct segment){.vlan = true, .data_bytes = segment_bytes = 1460};
        submit(0, 0, oracle_build(&unsent, frame));
        CHECK_EQUAL(unsent.data_bytes, 0);
    }
}

static void test_impossible_records_are_counted(void)
{
    start(true);
    const uint32_t bytes = oracle_build(&(struct segment){.data_bytes = 1465}, frame);
    CHECK_EQUAL(ring_put(&client, NULL, 0, NULL, 0), E_OK);
    submit(0, 0, 13);
    submit(0, 1000, bytes);
    submit(NETDEV_TCP_SUM, 0, bytes);
    submit(NETDEV_TCP_SUM, 1000, bytes - 1);
    CHECK_EQUAL(dropped, 5);
}

static void test_impossible_pieces_are_counted(void)
{
    const struct segment s = {.data_bytes = 100};
    const struct netdev_pieces wrong[] = {
        {{0}, {99}}, {{0}, {100, 1}}, {{sizeof pool - 99}, {100}}, {{-50u}, {100}}, {{0}, {-1u, 101}}};
    const uint32_t bytes = oracle_build(&s, frame);
    start(true);
    move_to_pool(frame + oracle_data_at(&s), s.data_bytes);
    for (uint32_t n = 0; n < sizeof wrong / sizeof *wrong; n++) {
        memcpy(frame + oracle_data_at(&s), &wrong[n], sizeof *wrong);
        submit(NETDEV_TCP_SUM | NETDEV_IN_POOL, 0, bytes);
        CHECK_EQUAL(dropped, n + 1);
    }
}

static void test_a_queue_is_bounded_in_bytes_and_frames(void)
{
    struct send_queue queue = {0};
    while (send_queue_has_space(&queue))
        send_queue_add(&queue, 9000);
    CHECK_EQUAL(queue.queued, NETDEV_QUEUED_BYTES_MAX / 9000 + 1);
    queue.sent = queue.queued;
    while (send_queue_has_space(&queue))
        send_queue_add(&queue, 60);
    CHECK_EQUAL(queue.queued - queue.sent, SEND_QUEUE_ENTRIES - 1);
}

int main(void)
{
    RUN(test_sums_of_every_length_and_alignment);
    RUN(test_segments_equal_the_oracles);
    RUN(test_plain_frames_pass_in_both_versions);
    RUN(test_impossible_records_are_counted);
    RUN(test_impossible_pieces_are_counted);
    RUN(test_a_queue_is_bounded_in_bytes_and_frames);
    return 0;
}
