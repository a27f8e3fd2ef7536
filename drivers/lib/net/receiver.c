#include "receiver.h"

#include <base/assert.h>
#include <base/checksum.h>
#include <string.h>

enum { PREFIX_BYTES = sizeof(struct netdev_frame), SPACE_NEEDED = 65 * 1024 /* the longest frame, as two records */ };

/* The contiguous bytes at `offset`, up to `end`. `cursor` starts as zeroes, and offsets never decrease. */
struct cursor {
    uint32_t part, start;
};

static struct arrival_part span_at(const struct arrival *frame, struct cursor *cursor, uint32_t offset, uint32_t end)
{
    while (offset - cursor->start >= frame->parts[cursor->part].bytes)
        cursor->start += frame->parts[cursor->part++].bytes;
    const struct arrival_part *part = &frame->parts[cursor->part];
    return (struct arrival_part){part->at + (offset - cursor->start),
                                 smaller(end, cursor->start + part->bytes) - offset};
}

static __attribute__((noinline)) uint32_t sum_parts(const struct arrival *frame, uint32_t start, uint32_t end)
{
    struct cursor cursor = {0};
    uint32_t total = 0;
    ASSERT(end <= frame->bytes);
    for (uint32_t at = start; at < end;) {
        const struct arrival_part span = span_at(frame, &cursor, at, end);
        const uint16_t sum = checksum_of(span.at, span.bytes);
        total += (at - start) % 2 ? __builtin_bswap16(sum) : sum;
        at += span.bytes;
    }
    return total;
}

static __attribute__((noinline)) void write_parts(struct receiver *r, uint32_t to, const struct arrival *frame,
                                                  uint32_t start, uint32_t end)
{
    struct cursor cursor = {0};
    ASSERT(end <= frame->bytes);
    for (uint32_t at = start; at < end;) {
        const struct arrival_part span = span_at(frame, &cursor, at, end);
        ring_write(&r->ring, to + at - start, span.at, span.bytes);
        at += span.bytes;
    }
}

static uint32_t sum_range(const struct arrival *frame, uint32_t start, uint32_t end)
{
    if (frame->count == 1)
        return checksum_of(frame->parts[0].at + start, end - start);
    return sum_parts(frame, start, end);
}

static inline __attribute__((always_inline)) void write_range(struct receiver *r, uint32_t to,
                                                              const struct arrival *frame, uint32_t start, uint32_t end)
{
    if (frame->count == 1)
        ring_write(&r->ring, to, frame->parts[0].at + start, end - start);
    else
        write_parts(r, to, frame, start, end);
}

static uint32_t frame_at(const struct receiver *r)
{
    return r->offloads ? PREFIX_BYTES : 0;
}

static void commit(struct receiver *r, uint16_t flags, uint32_t bytes)
{
    ring_write(&r->ring, 0, &(struct netdev_frame){.flags = flags}, frame_at(r));
    ring_commit(&r->ring, frame_at(r) + bytes);
}

static __attribute__((noinline)) bool put_unchanged(struct receiver *r, const struct arrival *frame)
{
    const uint32_t most = r->offloads ? NETDEV_LARGE_FRAME_MAX : NETDEV_FRAME_BYTES(NETDEV_MTU_MAX);
    if (frame->bytes > most || ring_reserve(&r->ring, frame_at(r) + frame->bytes) != E_OK)
        return false;
    write_range(r, frame_at(r), frame, 0, frame->bytes);
    if (frame->sum.state == NETDEV_SUM_PARTIAL) {
        const uint32_t field = (uint32_t)frame->sum.start + frame->sum.offset;
        if (field + sizeof(field16) > frame->bytes)
            return false;
        const uint16_t sum = (uint16_t)~checksum_fold(sum_range(frame, frame->sum.start, frame->bytes));
        ring_write(&r->ring, frame_at(r) + field, &(uint16_t){sum ? sum : UINT16_MAX /* for UDP */}, sizeof sum);
    }
    commit(r, 0, frame->bytes);
    return true;
}

static __attribute__((noinline)) bool put_split(struct receiver *r, const struct arrival *frame,
                                                const struct netdev_tcp *tcp, uint32_t most)
{
    uint32_t offset = 0, number = 0;
    do {
        uint8_t headers[TCP_HEADERS_MAX];
        memcpy(headers, frame->parts[0].at, tcp->data_at);
        const struct netdev_tcp part = tcp_frame_cut(headers, tcp, offset, most - tcp->data_at, number++);
        const uint32_t start = offset + part.data_at, end = offset + part.bytes;
        if (ring_reserve(&r->ring, frame_at(r) + part.bytes) != E_OK)
            return false;
        if (!r->offloads)
            *(field16 *)(headers + part.tcp_at + TCP_SUM) = (uint16_t)~checksum_fold(
                checksum_of(headers + part.tcp_at, part.data_at - part.tcp_at) + sum_range(frame, start, end));
        ring_write(&r->ring, frame_at(r), headers, part.data_at);
        write_range(r, frame_at(r) + part.data_at, frame, start, end);
        commit(r, NETDEV_TCP_SUM, part.bytes);
        offset += end - start;
    } while (tcp->data_at + offset < tcp->bytes);
    return true;
}

static bool is_intact(const struct arrival *frame, const struct netdev_tcp *tcp)
{
    const uint8_t *headers = frame->parts[0].at;
    if (!tcp->is_ipv6 && checksum_of(headers + tcp->ip_at, IPV4_BYTES) != UINT16_MAX)
        return false;
    if (frame->sum.state == NETDEV_SUM_PARTIAL)
        return frame->sum.start == tcp->tcp_at && frame->sum.offset == TCP_SUM;
    return frame->sum.state == NETDEV_SUM_VERIFIED ||
           checksum_fold(tcp_frame_pseudo_sum(headers, tcp) + sum_range(frame, tcp->tcp_at, tcp->bytes)) == UINT16_MAX;
}

typedef uint64_t __attribute__((vector_size(16), may_alias, aligned(1))) vector;

static vector difference_at(const struct receiver *r, const uint8_t *headers, size_t at)
{
    return (*(const vector *)(r->headers + at) ^ *(const vector *)(headers + at)) &
           ~*(const vector *)(r->may_differ + at);
}

static bool continues_record(const struct receiver *r, const uint8_t *headers, const struct netdev_tcp *tcp)
{
    const uint32_t data_bytes = tcp->bytes - tcp->data_at;
    if (!r->open.bytes || r->open.data_at != tcp->data_at || !data_bytes ||
        r->open.bytes + data_bytes > NETDEV_LARGE_FRAME_MAX)
        return false;
    const size_t last = tcp->data_at - sizeof(vector);
    vector difference = difference_at(r, headers, last);
#pragma clang loop unroll(disable)
    for (size_t at = 0; at < last; at += sizeof(vector))
        difference |= difference_at(r, headers, at);
    return !(difference[0] | difference[1]);
}

static void open_record(struct receiver *r, const uint8_t *headers, const struct netdev_tcp *tcp)
{
    uint8_t *ip = r->may_differ + tcp->ip_at;
    r->open = *tcp;
    memcpy(r->headers, headers, tcp->data_at);
    __builtin_memset(r->may_differ, 0, sizeof r->may_differ);
    if (tcp->is_ipv6)
        *(field16 *)(ip + IPV6_LENGTH) = UINT16_MAX;
    else
        *(field16 *)(ip + IPV4_LENGTH) = *(field16 *)(ip + IPV4_ID) = *(field16 *)(ip + IPV4_SUM) = UINT16_MAX;
    *(field16 *)(r->may_differ + tcp->tcp_at + TCP_SUM) = UINT16_MAX;
    r->may_differ[tcp->tcp_at + TCP_FLAGS] = TCP_PSH;
}

/* Adds the frame's data to the open record, or opens one. */
static bool append(struct receiver *r, const struct arrival *frame, const struct netdev_tcp *tcp)
{
    const uint8_t *headers = frame->parts[0].at, flags = headers[tcp->tcp_at + TCP_FLAGS];
    const uint32_t at = r->open.bytes ? r->open.bytes : tcp->data_at, data_bytes = tcp->bytes - tcp->data_at;
    const bool is_last = flags != TCP_ACK || data_bytes == 0;
    if (ring_reserve(&r->ring, PREFIX_BYTES + at + data_bytes) != E_OK)
        return false;
    if (is_last && !r->open.bytes) { /* nothing is merged, so the headers stay as they are */
        write_range(r, PREFIX_BYTES, frame, 0, tcp->bytes);
        commit(r, NETDEV_TCP_SUM, tcp->bytes);
        return true;
    }
    if (!r->open.bytes)
        open_record(r, headers, tcp);
    write_range(r, PREFIX_BYTES + at, frame, tcp->data_at, tcp->bytes);
    r->open.bytes = at + data_bytes;
    r->headers[tcp->tcp_at + TCP_FLAGS] = flags;
    tcp_frame_advance(r->headers, tcp, data_bytes);
    if (is_last)
        receiver_flush(r);
    return true;
}

bool receiver_has_space(struct receiver *r)
{
    const uint32_t needed = r->open.bytes + SPACE_NEEDED;
    return r->ring.capacity - ring_used(&r->ring) >= needed || !ring_producer_may_sleep(&r->ring, needed);
}

bool receiver_take(struct receiver *r, const struct arrival *frame, uint32_t mtu)
{
    struct netdev_tcp tcp;
    const struct arrival_part *first = &frame->parts[0];
    if (frame->count > NETDEV_PARTS_MAX || frame->bytes < ETHERNET_BYTES)
        return false;
    const bool is_tcp = (r->offloads || frame->sum.state != NETDEV_SUM_UNKNOWN) &&
                        tcp_frame_parse(first->at, first->bytes, frame->bytes, &tcp) && is_intact(frame, &tcp);
    if (!is_tcp || !continues_record(r, first->at, &tcp))
        receiver_flush(r);
    if (!is_tcp)
        return put_unchanged(r, frame);
    if (r->offloads && tcp.bytes <= NETDEV_LARGE_FRAME_MAX)
        return append(r, frame, &tcp);
    return put_split(r, frame, &tcp, r->offloads ? NETDEV_LARGE_FRAME_MAX : tcp.ip_at + mtu);
}

void receiver_flush(struct receiver *r)
{
    if (!r->open.bytes)
        return;
    tcp_frame_advance(r->headers, &r->open, r->open.data_at - r->open.bytes);
    tcp_frame_finish_ip(r->headers, &r->open);
    ring_write(&r->ring, PREFIX_BYTES, r->headers, r->open.data_at);
    commit(r, NETDEV_TCP_SUM, r->open.bytes);
    r->open.bytes = 0;
}
