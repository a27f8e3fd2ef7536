/* What all models do with frames: offloads on the way out, and filters on the way in. */
#include "../../../drivers/lib/net/tcp_frame.h"
#include "carrier.h"
#include "model.h"

enum { TYPE_AT = 12, TAG_BYTES = 4, VLAN_MASK = 0xfff, SEGMENT_MAX = NETDEV_FRAME_BYTES(NETDEV_MTU_MAX) };

static uint8_t outgoing[NETDEV_LARGE_FRAME_MAX];
static uint32_t outgoing_bytes;
static bool filters[MODEL_OTHER_ADDRESS + 1][MODEL_ANY_VLAN + 1];

bool model_is_tagged(const uint8_t *frame)
{
    return frame[TYPE_AT] == 0x81 && frame[TYPE_AT + 1] == 0;
}

/* ---- sending ---- */

void model_add_piece(const void *piece, uint32_t bytes)
{
    ASSERT(outgoing_bytes + bytes <= sizeof outgoing);
    memcpy(outgoing + outgoing_bytes, piece, bytes);
    outgoing_bytes += bytes;
}

/* A driver may clear the IP header's length in a frame that the NIC segments. */
static void restore_length(void)
{
    const uint32_t ip_at = ETHERNET_BYTES + (model_is_tagged(outgoing) ? TAG_BYTES : 0);
    const bool is_ipv6 = outgoing[ip_at] >> 4 == 6;
    const uint32_t tcp_at = ip_at + (is_ipv6 ? IPV6_BYTES : IPV4_BYTES);
    tcp_frame_finish_ip(outgoing, &(struct netdev_tcp){ip_at, tcp_at, .bytes = outgoing_bytes, .is_ipv6 = is_ipv6});
}

/* For segmentation, the pseudo-header's sum leaves the length out. */
static void check_request(const struct model_request *request, struct netdev_tcp tcp)
{
    ASSERT(tcp.bytes == outgoing_bytes);
    ASSERT(!request->tcp_at || request->tcp_at == tcp.tcp_at);
    ASSERT(!request->data_at || request->data_at == tcp.data_at);
    if (request->segment_bytes)
        tcp.bytes = tcp.tcp_at;
    const uint16_t sum = *(field16 *)(outgoing + tcp.tcp_at + TCP_SUM);
    ASSERT(!request->adds_to_pseudo_sum || sum % UINT16_MAX == tcp_frame_pseudo_sum(outgoing, &tcp) % UINT16_MAX);
}

static void send_segments(const struct model_request *request)
{
    static uint8_t segment[SEGMENT_MAX];
    struct netdev_tcp tcp;
    if (request->segment_bytes)
        restore_length();
    ASSERT(tcp_frame_parse(outgoing, outgoing_bytes, outgoing_bytes, &tcp));
    check_request(request, tcp);
    model_note(request->segment_bytes ? "uses segmentation offload" : "uses checksum offload");
    const uint32_t each = request->segment_bytes ? request->segment_bytes : outgoing_bytes;
    for (uint32_t offset = 0; offset == 0 || tcp.data_at + offset < tcp.bytes; offset += each) {
        memcpy(segment, outgoing, tcp.data_at);
        const struct netdev_tcp part = tcp_frame_cut(segment, &tcp, offset, each, offset / each);
        ASSERT(part.bytes <= sizeof segment);
        memcpy(segment + tcp.data_at, outgoing + tcp.data_at + offset, part.bytes - tcp.data_at);
        tcp_frame_finish_sum(segment, &part);
        carrier_send(segment, part.bytes);
    }
}

void model_send(const struct model_request *request)
{
    ASSERT(request->checksum || !request->segment_bytes);
    if (request->checksum)
        send_segments(request);
    else
        carrier_send(outgoing, outgoing_bytes);
    model_count_traffic(outgoing_bytes);
    outgoing_bytes = 0;
}

/* ---- receiving ---- */

enum model_addresses model_classify(const uint8_t address[ETH_ALEN])
{
    if (memcmp(address, model_mac, ETH_ALEN) == 0)
        return MODEL_OWN_ADDRESS;
    if (memcmp(address, "\xff\xff\xff\xff\xff\xff", ETH_ALEN) == 0)
        return MODEL_BROADCAST;
    return MODEL_OTHER_ADDRESS;
}

void model_filter(enum model_addresses addresses, uint32_t vlan, bool passes)
{
    ASSERT(vlan <= MODEL_ANY_VLAN);
    filters[addresses][vlan] = passes;
    if (addresses == MODEL_MULTICAST && passes)
        model_note("receives all multicast frames");
}

void model_clear_filters(void)
{
    memset(filters, 0, sizeof filters);
}

bool model_accept(const uint8_t *frame, uint32_t bytes, bool strips_tag, struct model_frame *frame_out)
{
    static uint8_t stripped[SEGMENT_MAX];
    struct netdev_tcp tcp;
    enum model_addresses addresses = model_classify(frame);
    if (addresses == MODEL_OTHER_ADDRESS && (frame[0] & 1))
        addresses = MODEL_MULTICAST;
    const uint16_t tag = model_is_tagged(frame) ? __builtin_bswap16(*(const field16 *)(frame + ETHERNET_BYTES)) : 0;
    if (addresses == MODEL_OTHER_ADDRESS ||
        !(filters[addresses][MODEL_ANY_VLAN] || filters[addresses][tag & VLAN_MASK]))
        return false;
    model_count_traffic(bytes);
    *frame_out = (struct model_frame){frame, bytes, .is_tcp = tcp_frame_parse(frame, bytes, bytes, &tcp), .tag = tag};
    frame_out->is_ipv6 = frame_out->is_tcp && tcp.is_ipv6;
    if (strips_tag && model_is_tagged(frame)) {
        model_note("removes VLAN tags");
        ASSERT(bytes <= sizeof stripped);
        frame_out->at = memcpy(stripped, frame, TYPE_AT);
        frame_out->bytes -= TAG_BYTES;
        frame_out->was_tagged = true;
        memcpy(stripped + TYPE_AT, frame + TYPE_AT + TAG_BYTES, frame_out->bytes - TYPE_AT);
    }
    return true;
}

uint32_t model_fill_buffer(struct model_frame *frame, void *buffer, uint32_t capacity)
{
    const uint32_t bytes = (uint32_t)smaller(frame->bytes, capacity);
    ASSERT(bytes > 0);
    memcpy(buffer, frame->at, bytes);
    frame->at += bytes;
    frame->bytes -= bytes;
    if (frame->bytes)
        model_note("spreads a frame over several buffers");
    return bytes;
}
