#include "sender.h"

#include <base/assert.h>
#include <string.h>

enum { OFFLOAD_DATA_MIN = 256 }; /* NICs reject shorter segments, or do not pad them */

struct netdev_source {
    const struct sender *sender;
    uint8_t headers[TCP_HEADERS_MAX];
};

static uint32_t frame_at(const struct sender *s)
{
    return s->offloads ? sizeof(struct netdev_frame) : 0;
}

static uint32_t data_left(const struct sender *s)
{
    return s->tcp.bytes - s->tcp.data_at - s->data_sent;
}

/* False unless they are within the pool, and are as long as the data. */
static bool read_pieces(struct sender *s)
{
    uint64_t total = 0;
    if (data_left(s) < sizeof s->pieces)
        return false;
    ring_copy(&s->ring, frame_at(s) + s->tcp.data_at, &s->pieces, sizeof s->pieces);
    for (uint32_t n = 0; n < NETDEV_PIECES; n++) {
        if ((uint64_t)s->pieces.offsets[n] + s->pieces.bytes[n] > s->pool_bytes)
            return false;
        total += s->pieces.bytes[n];
    }
    return total == data_left(s);
}

/* False if the NIC cannot send it. */
static bool open_record(struct sender *s, uint32_t frame_max)
{
    struct netdev_frame wanted = {0};
    if (s->record_bytes < frame_at(s) + ETHERNET_BYTES)
        return false;
    const uint32_t bytes = s->record_bytes - frame_at(s), present = smaller(bytes, sizeof s->headers);
    ring_copy(&s->ring, 0, &wanted, frame_at(s));
    s->is_tcp = wanted.flags & NETDEV_TCP_SUM;
    if (!s->is_tcp)
        return bytes <= frame_max;
    ring_copy(&s->ring, frame_at(s), s->headers, present);
    if (!tcp_frame_parse(s->headers, present, bytes, &s->tcp))
        return false;
    s->data_sent = 0;
    s->in_pool = s->pool && (wanted.flags & NETDEV_IN_POOL);
    if (s->in_pool && !read_pieces(s))
        return false;
    s->tcp.segment_bytes = smaller(wanted.segment_bytes ? wanted.segment_bytes : bytes, frame_max - s->tcp.data_at);
    return bytes <= (wanted.segment_bytes ? NETDEV_LARGE_FRAME_MAX : frame_max);
}

static void close_record(struct sender *s)
{
    ring_drop(&s->ring, s->record_bytes);
    s->record_bytes = 0;
}

static struct netdev_tcp next_headers(const struct sender *s, uint8_t *to, uint32_t most)
{
    __builtin_memcpy(to, s->headers, sizeof s->headers);
    return tcp_frame_cut(to, &s->tcp, s->data_sent, most, s->data_sent / s->tcp.segment_bytes);
}

static void copy_pieces(const struct sender *s, uint32_t offset, uint8_t *to, uint32_t bytes)
{
    for (uint32_t n = 0; bytes > 0; n++) {
        if (offset >= s->pieces.bytes[n]) {
            offset -= s->pieces.bytes[n];
            continue;
        }
        const uint32_t part = smaller(bytes, s->pieces.bytes[n] - offset);
        memcpy(to, s->pool + s->pieces.offsets[n] + offset, part);
        to += part;
        bytes -= part;
        offset = 0;
    }
}

/* `offset` is within the data that is left. */
static void copy_data(const struct sender *s, uint32_t offset, void *to, uint32_t bytes)
{
    ASSERT(offset + bytes <= data_left(s));
    if (s->in_pool)
        copy_pieces(s, s->data_sent + offset, to, bytes);
    else
        ring_copy(&s->ring, sizeof(struct netdev_frame) + s->tcp.data_at + s->data_sent + offset, to, bytes);
}

static void note_sent(struct sender *s, const struct netdev_tcp *part)
{
    s->data_sent += part->bytes - part->data_at;
    if (data_left(s) == 0)
        close_record(s);
}

void netdev_copy(const struct netdev_source *source, uint32_t offset, void *to, uint32_t bytes)
{
    const uint32_t data_at = source->sender->tcp.data_at;
    const uint32_t of_headers = offset < data_at ? smaller(bytes, data_at - offset) : 0;
    if (of_headers)
        memcpy(to, source->headers + offset, of_headers);
    if (bytes > of_headers)
        copy_data(source->sender, offset + of_headers - data_at, (uint8_t *)to + of_headers, bytes - of_headers);
}

static err_t send_offloaded(struct sender *s)
{
    struct netdev_offloads *offloads = &s->hardware->offloads[s->tcp.is_ipv6];
    const uint32_t each = s->tcp.segment_bytes;
    if (!offloads->checksum || smaller(each, data_left(s)) < OFFLOAD_DATA_MIN)
        return E_NOT_SUPPORTED;
    uint32_t most = offloads->tso_bytes > s->tcp.data_at + each ? offloads->tso_bytes - s->tcp.data_at : each;
    if (most < data_left(s))
        most -= most % each;
    struct netdev_source source = {.sender = s};
    struct netdev_tcp part = next_headers(s, source.headers, most);
    if (part.bytes - part.data_at <= each)
        part.segment_bytes = 0;
    const err_t err = s->hardware->send_tcp(s->hardware->context, &part, &source);
    if (err == E_OK)
        note_sent(s, &part);
    else if (err == E_NOT_SUPPORTED)
        *offloads = (struct netdev_offloads){.checksum = part.segment_bytes != 0};
    return err;
}

/* Sends the next frame of the open record. False if the NIC is full. */
static bool send_next(struct sender *s)
{
    err_t err = E_NOT_SUPPORTED;
    if (s->is_tcp)
        err = send_offloaded(s);
    if (err != E_NOT_SUPPORTED)
        return err == E_OK;
    uint8_t *frame = s->hardware->send_room(s->hardware->context);
    if (!frame)
        return false;
    uint32_t bytes = s->record_bytes - frame_at(s);
    if (s->is_tcp) {
        const struct netdev_tcp part = next_headers(s, frame, s->tcp.segment_bytes);
        bytes = part.bytes;
        copy_data(s, 0, frame + part.data_at, bytes - part.data_at);
        tcp_frame_finish_sum(frame, &part);
        note_sent(s, &part);
    } else {
        ring_copy(&s->ring, frame_at(s), frame, bytes);
        close_record(s);
    }
    s->hardware->send(s->hardware->context, bytes);
    return true;
}

static bool has_record(struct sender *s, uint32_t mtu)
{
    while (s->record_bytes == 0 && ring_peek(&s->ring, &s->record_bytes) == E_OK) {
        if (open_record(s, NETDEV_FRAME_BYTES(mtu)))
            break;
        ++*s->dropped;
        close_record(s);
    }
    return s->record_bytes != 0;
}

void sender_run(struct sender *s, uint32_t mtu)
{
    bool sent;
    do {
        sent = false;
        while (has_record(s, mtu) && send_next(s))
            sent = true;
        if (sent)
            s->hardware->send_end(s->hardware->context);
    } while (s->record_bytes ? sent : !ring_consumer_may_sleep(&s->ring));
}
