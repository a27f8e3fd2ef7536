/* Frames from the wire through the driver library. Each is the next segment of a stream, which the input may damage and
 * shorten. Merging must deliver the same data at the same sequence numbers as not merging. */
#include "../offloads/oracle.h"
#include "fuzz.h"
#include "net/receiver.h"

enum { FRAMES_MAX = 16, CHANGES = 3, FIX_SUMS = 4, SHORTEN = 8, TWO_PARTS = 16, LARGE = 32, NIC_SUM = 64 };

static struct side {
    struct receiver receiver;
    struct ring_end client;
    struct ring_header header;
    uint8_t bytes[NETDEV_RING_BYTES];
    uint64_t digest;
} merged, single;

static void start(struct side *side, bool offloads)
{
    side->receiver = (struct receiver){.offloads = offloads};
    side->digest = 0;
    ring_create(&side->header, sizeof side->bytes);
    ring_attach(&side->receiver.ring, &side->header, side->bytes, sizeof side->bytes, false);
    ring_attach(&side->client, &side->header, side->bytes, sizeof side->bytes, true);
}

static void drain(struct side *side)
{
    static struct {
        struct netdev_frame prefix;
        uint8_t frame[NETDEV_LARGE_FRAME_MAX];
    } record;
    uint32_t bytes;
    while (ring_take(&side->client, &record, sizeof record, &bytes) == E_OK) {
        struct netdev_tcp tcp = {0};
        uint32_t sequence = 0;
        bytes -= sizeof record.prefix;
        if (side->receiver.offloads && record.prefix.flags) {
            MUST(tcp_frame_parse(record.frame, bytes, bytes, &tcp) && tcp.bytes == bytes);
            MUST(tcp.is_ipv6 || oracle_sum(0, record.frame + tcp.ip_at, IPV4_BYTES) == UINT16_MAX);
            sequence = __builtin_bswap32(*(field32 *)(record.frame + tcp.tcp_at + TCP_SEQUENCE));
        }
        for (uint32_t at = tcp.data_at; at < bytes; at++)
            side->digest = side->digest * 31 + record.frame[at] + sequence++;
    }
    MUST(ring_peek(&side->client, &bytes) == E_AGAIN);
}

static void add_part(struct arrival *arrival, const uint8_t *from, uint32_t bytes)
{
    arrival_add(arrival, memcpy(malloc(bytes + !bytes), from, bytes), bytes);
}

static struct arrival next_frame(struct input *in, struct segment *stream)
{
    static uint8_t frame[ORACLE_FRAME_MAX];
    struct arrival arrival = {0};
    const uint8_t how = input_byte(in), size = input_byte(in);
    const struct segment s = oracle_cut(stream, how == LARGE ? 65535u - size : size);
    uint32_t bytes = oracle_build(&s, frame);
    for (uint32_t n = how & CHANGES; n > 0; n--) {
        const uint32_t at = input_byte(in) % bytes;
        frame[at] = input_byte(in);
    }
    if (how & FIX_SUMS)
        oracle_set_sums(&s, frame);
    if (how & SHORTEN)
        bytes = input_byte(in) % bytes;
    if (how & NIC_SUM) {
        arrival.sum.state = input_byte(in) % 3;
        arrival.sum.start = input_byte(in);
        arrival.sum.offset = input_byte(in);
    }
    const uint32_t first = how & TWO_PARTS ? smaller(input_byte(in), bytes) : bytes;
    add_part(&arrival, frame, first);
    if (how & TWO_PARTS)
        add_part(&arrival, frame + first, bytes - first);
    return arrival;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    struct input in = {data, bytes};
    const uint8_t kind = input_byte(&in);
    struct segment stream = {kind & 1, kind & 2, (kind >> 4) % 11u, 0, -300u, TCP_ACK, UINT32_MAX};
    start(&merged, (kind & 12) != 12);
    start(&single, merged.receiver.offloads);
    for (uint32_t n = 0; n < FRAMES_MAX && in.left; n++) {
        const struct arrival frame = next_frame(&in, &stream);
        MUST(receiver_take(&merged.receiver, &frame, 1500) == receiver_take(&single.receiver, &frame, 1500));
        free((void *)frame.parts[0].at);
        free((void *)frame.parts[1].at);
        receiver_flush(&single.receiver);
        drain(&single);
        drain(&merged);
    }
    receiver_flush(&merged.receiver);
    drain(&merged);
    MUST(merged.digest == single.digest);
    return 0;
}
