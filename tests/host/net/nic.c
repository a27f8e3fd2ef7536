/* A NIC driver, and the network behind it: one other host, which has every address but the server's. */
#include "machine.h"

#include <abi/netdev.h>
#include <base/assert.h>
#include <idl/cluster.h>
#include <idl/netdev.h>
#include <idl/supervisor.h>
#include <os/nodes.h>
#include <string.h>

#define OWN_MAC   0x020000000001ull
#define OTHER_MAC 0x020000000002ull

enum { MAC_BYTES = 6, ETHERNET_TYPE = 12 };
enum { ARP_BYTES = 28, ARP_OPERATION = 6, ARP_SENDER = 8, ARP_TARGET = 18, ARP_REQUEST = 1, ARP_REPLY = 2 };

struct nic nic;
static struct driver {
    handle_t memory, to_server;
    struct netdev_shared *shared;
    struct ring_end rx, tx;
} drivers[CARDS_MAX];
static uint8_t last_headers[IPV4_BYTES + UDP_BYTES];

static uint32_t head_bytes(const struct driver *d)
{
    return d->shared->version >= NETDEV_VERSION_OFFLOADS ? sizeof(struct netdev_frame) : 0;
}

/* ---- what the server calls ---- */

uint64_t mac_of(uint32_t card)
{
    return __builtin_bswap64(OWN_MAC | card << 8) >> 16;
}

static struct card *card_of(handle_t service)
{
    return handle_data(service);
}

err_t supervisor_driver(handle_t service, uint64_t deadline, const char *device_class, uint32_t index, char *name_out)
{
    memcpy(name_out, "nic0", sizeof "nic0");
    name_out[strlen("nic")] += index;
    return index <= nic.further_cards ? E_OK : E_NOT_FOUND;
}

err_t supervisor_find(handle_t service, uint64_t deadline, const char *name, handle_t *endpoint_out)
{
    struct card *card = &nic.cards[name[strlen("nic")] - '0'];
    if (card->is_missing)
        return E_NOT_FOUND;
    *endpoint_out = handle_new(OBJECT_DEVICE, card, NULL);
    return E_OK;
}

err_t supervisor_patience(handle_t service, uint64_t deadline, const char *name, uint32_t *left_ms_out)
{
    *left_ms_out = nic.patience_ms;
    return E_OK;
}

err_t os_lookup(const char *name, uint64_t deadline, handle_t *endpoint_out)
{
    if (supervisor_find(HANDLE_NONE, deadline, name, endpoint_out) == E_OK)
        return E_OK;
    nic.waited_ns += deadline - os_deadline_ms(0);
    return E_TIMED_OUT;
}

err_t os_nodes_page(handle_t service, uint64_t deadline, uint32_t position, uint32_t *next_out, void *rows_out,
                    uint32_t rows_room, uint32_t *rows_length_out)
{
    return E_NOT_DELIVERED;
}

err_t netdev_probe(handle_t service, uint64_t deadline, uint64_t *mac_out, uint32_t *up_out)
{
    *mac_out = mac_of((uint32_t)(card_of(service) - nic.cards));
    *up_out = !card_of(service)->has_no_link;
    return E_OK;
}

err_t netdev_attach(handle_t service, uint64_t deadline, handle_t rings, handle_t to_client, handle_t *to_driver_out,
                    uint64_t *mac_out, uint32_t *mtu_out)
{
    struct card *card = card_of(service);
    struct driver *d = &drivers[card - nic.cards];
    const uint32_t version = ((struct netdev_shared *)memory_at(rings))->version;
    if ((nic.lacks_offloads && version != 1) || (nic.lacks_pool && version > NETDEV_VERSION_OFFLOADS))
        return E_INVALID;
    os_handle_close(d->memory);
    os_handle_close(d->to_server);
    d->memory = handle_receive(rings);
    d->to_server = handle_receive(to_client);
    d->shared = (void *)memory_at(d->memory);
    uint8_t *bytes = (uint8_t *)(d->shared + 1);
    ring_attach(&d->rx, &d->shared->rx, bytes, d->shared->rx.capacity, false);
    ring_attach(&d->tx, &d->shared->tx, bytes + d->shared->rx.capacity, d->shared->tx.capacity, true);
    card->has_ended = card->accepts_all = false;
    nic.attachments++;
    *mtu_out = NETDEV_MTU_DEFAULT;
    os_create(HANDLE_NONE, OBJECT_NOTIFICATION, 0, 0, 0, to_driver_out);
    return netdev_probe(service, deadline, mac_out, &d->shared->link_up);
}

err_t netdev_link(handle_t service, uint64_t deadline, uint32_t *up_out)
{
    *up_out = !card_of(service)->has_no_link;
    return card_of(service)->has_ended ? E_GONE : E_OK;
}

err_t netdev_configure(handle_t service, uint64_t deadline, uint32_t mtu, uint32_t vlan, uint32_t *granted_out)
{
    const uint32_t most = card_of(service)->mtu_max;
    *granted_out = most && most < mtu ? most : mtu;
    return E_OK;
}

err_t netdev_accept_all(handle_t service, uint64_t deadline)
{
    struct card *card = card_of(service);
    card->accepts_all = !card->cannot_accept;
    return card->accepts_all ? E_OK : E_NOT_SUPPORTED;
}

err_t netdev_speed(handle_t service, uint64_t deadline, uint32_t *mbps_out)
{
    *mbps_out = card_of(service)->mbps;
    return E_OK;
}

void nic_set_link(uint32_t card, bool up)
{
    nic.cards[card].has_no_link = !up;
    drivers[card].shared->link_up = up;
    os_signal(drivers[card].to_server, NETDEV_BIT_LINK);
}

/* ---- frames for the server ---- */

static bool is_for_others(const uint8_t *frame, uint32_t card)
{
    const uint64_t mac = mac_of(card);
    return !(frame[0] & 1) && memcmp(frame, &mac, MAC_BYTES) != 0;
}

static void put_frame(const void *frame, uint32_t bytes, uint16_t flags)
{
    struct driver *d = &drivers[nic.input_card];
    const struct card *card = &nic.cards[nic.input_card];
    if (card->is_cut || (nic.further_cards && !card->accepts_all && is_for_others(frame, nic.input_card)))
        return;
    if (ring_put(&d->rx, &(struct netdev_frame){.flags = flags}, head_bytes(d), frame, bytes) != E_OK)
        d->shared->rx_dropped++;
    if (ring_must_wake_consumer(&d->rx))
        os_signal(d->to_server, NETDEV_BIT_DATA);
}

void nic_erase_ring(void)
{
    memset(drivers[0].rx.bytes, 0, drivers[0].rx.capacity);
}

void nic_receive(const void *frame, uint32_t bytes)
{
    put_frame(frame, bytes, 0);
}

static uint8_t *begin_frame(uint8_t frame[FRAME_MAX], uint16_t type)
{
    put_big_endian(frame, OWN_MAC, MAC_BYTES);
    put_big_endian(frame + MAC_BYTES, OTHER_MAC, MAC_BYTES);
    put_big_endian(frame + ETHERNET_TYPE, type, 2);
    return memset(frame + ETHERNET_BYTES, 0, IPV6_BYTES);
}

void nic_receive_packet(const uint8_t *ipv4, uint32_t bytes)
{
    uint8_t frame[FRAME_MAX];
    memcpy(begin_frame(frame, TYPE_IPV4), ipv4, bytes);
    nic_receive(frame, ETHERNET_BYTES + bytes);
}

static uint32_t add_words(uint32_t sum, const uint8_t *at, uint32_t bytes)
{
    for (uint32_t i = 0; i < bytes; i++)
        sum += i % 2 ? at[i] : at[i] << 8;
    return sum;
}

static void put_checksum(uint8_t *data, uint32_t bytes, uint32_t offset, uint32_t sum)
{
    if (bytes < offset + 2)
        return;
    put_big_endian(data + offset, 0, 2);
    for (sum = add_words(sum, data, bytes); sum > UINT16_MAX;)
        sum = (sum & UINT16_MAX) + (sum >> 16);
    put_big_endian(data + offset, ~sum, 2);
}

void nic_receive_merged(const uint8_t *ipv4, uint32_t bytes)
{
    static uint8_t frame[NETDEV_LARGE_FRAME_MAX];
    uint8_t *ip = memcpy(begin_frame(frame, TYPE_IPV4), ipv4, bytes);
    put_big_endian(ip + IPV4_TOTAL_BYTES, bytes, 2);
    put_checksum(ip, IPV4_BYTES, IPV4_CHECKSUM, 0);
    put_frame(frame, ETHERNET_BYTES + bytes, NETDEV_TCP_SUM);
}

/* `addresses` is the sum of the packet's source and destination. */
static void put_payload(uint8_t *to, uint8_t protocol, uint32_t addresses, const void *data, uint32_t bytes)
{
    enum { ICMP_CHECKSUM = 2, UDP_CHECKSUM = 6, TCP_CHECKSUM = 16 };
    uint32_t offset = ICMP_CHECKSUM;
    if (protocol == PROTOCOL_TCP)
        offset = TCP_CHECKSUM;
    else if (protocol == PROTOCOL_UDP)
        offset = UDP_CHECKSUM;
    ASSERT(bytes <= FRAME_MAX - ETHERNET_BYTES - IPV6_BYTES);
    memmove(to, data, bytes);
    put_checksum(to, bytes, offset, protocol == PROTOCOL_ICMP ? 0 : addresses + protocol + bytes);
}

void nic_receive_ipv4(uint32_t from, uint32_t to, uint8_t protocol, uint16_t fragment, const void *data, uint32_t bytes)
{
    enum { VERSION_AND_LENGTH = 0x45, HOPS = 8 };
    uint8_t frame[FRAME_MAX], *ip = begin_frame(frame, TYPE_IPV4);
    ip[0] = VERSION_AND_LENGTH;
    ip[HOPS] = 64;
    ip[IPV4_PROTOCOL] = protocol;
    put_big_endian(ip + IPV4_TOTAL_BYTES, IPV4_BYTES + bytes, 2);
    put_big_endian(ip + IPV4_FRAGMENT, fragment, 2);
    put_big_endian(ip + IPV4_FROM, (uint64_t)from << 32 | to, 8);
    put_checksum(ip, IPV4_BYTES, IPV4_CHECKSUM, 0);
    put_payload(ip + IPV4_BYTES, protocol, add_words(0, ip + IPV4_FROM, 8), data, bytes);
    nic_receive(frame, ETHERNET_BYTES + IPV4_BYTES + bytes);
}

/* From fe80::2 to the server's link-local address. */
void nic_receive_ipv6(uint8_t protocol, const void *data, uint32_t bytes)
{
    enum { VERSION = 0x60, PAYLOAD_BYTES = 4, NEXT_HEADER = 6, HOPS = 7, ADDRESSES = 8 };
    static const uint8_t addresses[2][16] = {{0xfe, 0x80, [15] = 2}, {0xfe, 0x80, [11] = 0xff, 0xfe, 0, 0, 1}};
    uint8_t frame[FRAME_MAX], *ip = begin_frame(frame, TYPE_IPV6);
    ip[0] = VERSION;
    ip[NEXT_HEADER] = protocol;
    ip[HOPS] = 255;
    put_big_endian(ip + PAYLOAD_BYTES, bytes, 2);
    memcpy(ip + ADDRESSES, addresses, sizeof addresses);
    put_payload(ip + IPV6_BYTES, protocol, add_words(0, ip + ADDRESSES, sizeof addresses), data, bytes);
    nic_receive(frame, ETHERNET_BYTES + IPV6_BYTES + bytes);
}

static void receive_arp(uint8_t operation, uint32_t sender, uint32_t target)
{
    const uint8_t head[] = {0, 1, TYPE_IPV4 >> 8, 0, MAC_BYTES, 4, 0, operation};
    uint8_t frame[FRAME_MAX], *arp = memcpy(begin_frame(frame, TYPE_ARP), head, sizeof head);
    put_big_endian(arp + ARP_SENDER, OTHER_MAC, MAC_BYTES);
    put_big_endian(arp + ARP_SENDER + MAC_BYTES, sender, 4);
    put_big_endian(arp + ARP_TARGET, OWN_MAC, MAC_BYTES);
    put_big_endian(arp + ARP_TARGET + MAC_BYTES, target, 4);
    nic_receive(frame, ETHERNET_BYTES + ARP_BYTES);
}

void nic_receive_arp_reply(uint32_t ipv4)
{
    receive_arp(ARP_REPLY, ipv4, OWN_IPV4);
}

void nic_receive_arp_request(uint32_t ipv4)
{
    receive_arp(ARP_REQUEST, OTHER_IPV4, ipv4);
}

static void receive_udp(const struct datagram *ends, bool reversed, const void *data, uint32_t bytes)
{
    uint8_t udp[UDP_BYTES + FRAME_MAX] = {0};
    put_big_endian(udp + (reversed ? 2 : 0), ends->from_port, 2);
    put_big_endian(udp + (reversed ? 0 : 2), ends->to_port, 2);
    put_big_endian(udp + 4, UDP_BYTES + bytes, 2);
    memcpy(udp + UDP_BYTES, data, bytes);
    if (!reversed)
        nic_receive_ipv4(ends->from, ends->to, PROTOCOL_UDP, 0, udp, UDP_BYTES + bytes);
    else if (ends->to == UINT32_MAX) /* as DHCP does */
        nic_receive_ipv4(OTHER_IPV4, UINT32_MAX, PROTOCOL_UDP, 0, udp, UDP_BYTES + bytes);
    else
        nic_receive_ipv4(ends->to, ends->from, PROTOCOL_UDP, 0, udp, UDP_BYTES + bytes);
}

void nic_receive_udp(const struct datagram *d)
{
    receive_udp(d, false, d->data, d->bytes);
}

void nic_answer(const void *data, uint32_t bytes)
{
    receive_udp(&nic.last, true, data, bytes);
}

void nic_answer_icmp(uint8_t type, uint8_t code)
{
    enum { ICMP_BYTES = 8, QUOTED_MAX = 600 };
    uint8_t icmp[ICMP_BYTES + sizeof last_headers + QUOTED_MAX] = {type, code};
    const uint32_t quoted = nic.last.bytes < QUOTED_MAX ? nic.last.bytes : QUOTED_MAX;
    memcpy(icmp + ICMP_BYTES, last_headers, sizeof last_headers);
    memcpy(icmp + ICMP_BYTES + sizeof last_headers, nic.last.data, quoted);
    nic_receive_ipv4(OTHER_IPV4, OWN_IPV4, PROTOCOL_ICMP, 0, icmp, ICMP_BYTES + sizeof last_headers + quoted);
}

/* ---- frames from the server ---- */

static void note_datagram(const uint8_t *ip, uint32_t bytes)
{
    nic.datagrams++;
    nic.last.from = get_big_endian(ip + IPV4_FROM, 4);
    nic.last.to = get_big_endian(ip + IPV4_TO, 4);
    nic.last.from_port = (uint16_t)get_big_endian(ip + IPV4_BYTES, 2);
    nic.last.to_port = (uint16_t)get_big_endian(ip + IPV4_BYTES + 2, 2);
    nic.last.bytes = bytes - sizeof last_headers;
    memcpy(last_headers, ip, sizeof last_headers);
    memcpy(nic.last.data, ip + sizeof last_headers, nic.last.bytes);
}

static void note_watched_arp(const uint8_t *arp)
{
    const uint32_t target = get_big_endian(arp + ARP_TARGET + MAC_BYTES, 4);
    const uint32_t sender = get_big_endian(arp + ARP_SENDER + MAC_BYTES, 4);
    if (!sender && target == nic.watched)
        nic.watched_probes++;
    if (sender == nic.watched && target == nic.watched)
        nic.watched_announcements++;
    if (sender == nic.watched && get_big_endian(arp + ARP_OPERATION, 2) == ARP_REPLY)
        nic.watched_replies++;
    if (target == nic.watched && nic.claims_watched)
        nic_receive_arp_reply(target);
}

static void take_frame(uint8_t *frame, uint32_t bytes)
{
    uint8_t *packet = frame + ETHERNET_BYTES;
    const uint32_t type = get_big_endian(frame + ETHERNET_TYPE, 2);
    if (type == TYPE_ARP && nic.watched)
        note_watched_arp(packet);
    if (type == TYPE_ARP && get_big_endian(packet + ARP_OPERATION, 2) == ARP_REQUEST) {
        const uint32_t target = get_big_endian(packet + ARP_TARGET + MAC_BYTES, 4);
        const uint32_t sender = get_big_endian(packet + ARP_SENDER + MAC_BYTES, 4);
        if (sender && sender != target) { /* the others are about the server's own address */
            nic.arp_target = target;
            nic.arp_requests++;
            nic_receive_arp_reply(target);
        }
    }
    if (type != TYPE_IPV4)
        return;
    if (get_big_endian(packet + IPV4_FROM, 4) == nic.watched)
        nic.watched_packets++;
    if (packet[IPV4_PROTOCOL] == PROTOCOL_UDP && !get_big_endian(packet + IPV4_FRAGMENT, 2))
        note_datagram(packet, bytes - ETHERNET_BYTES);
    if (get_big_endian(packet + IPV4_TO, 4) != OTHER_IPV4)
        return;
    if (nic.mirrors) { /* exchanging the addresses changes no checksum */
        memcpy(packet + IPV4_TO, packet + IPV4_FROM, 4);
        put_big_endian(packet + IPV4_FROM, OTHER_IPV4, 4);
    }
    if (nic.mirrors || path.tunnel)
        path_send(packet, bytes - ETHERNET_BYTES);
}

static void take_segments(const uint8_t *large, uint32_t bytes, uint32_t segment_bytes)
{
    uint8_t frame[FRAME_MAX], *ip = frame + ETHERNET_BYTES, *tcp = ip + IPV4_BYTES;
    const uint32_t headers = ETHERNET_BYTES + IPV4_BYTES + (large[tcp - frame + TCP_LENGTH] >> 4) * 4;
    uint32_t at = headers;
    do {
        const uint32_t part = segment_bytes && bytes - at > segment_bytes ? segment_bytes : bytes - at;
        const uint32_t ip_bytes = headers + part - ETHERNET_BYTES;
        memcpy(frame, large, headers);
        memcpy(frame + headers, large + at, part);
        put_big_endian(ip + IPV4_TOTAL_BYTES, ip_bytes, 2);
        put_checksum(ip, IPV4_BYTES, IPV4_CHECKSUM, 0);
        put_big_endian(tcp + TCP_SEQUENCE, get_big_endian(tcp + TCP_SEQUENCE, 4) + at - headers, 4);
        at += part;
        if (at < bytes)
            tcp[TCP_FLAGS] &= ~(FLAG_FIN | FLAG_PUSH);
        if (!path.merges)
            put_payload(tcp, PROTOCOL_TCP, add_words(0, ip + IPV4_FROM, 8), tcp, ip_bytes - IPV4_BYTES);
        take_frame(frame, headers + part);
    } while (at < bytes);
}

static void fill_from_pool(const struct driver *d, uint8_t *frame, uint32_t bytes)
{
    struct netdev_pieces pieces;
    uint8_t *at =
        frame + ETHERNET_BYTES + (get_big_endian(frame + ETHERNET_TYPE, 2) == TYPE_IPV4 ? IPV4_BYTES : IPV6_BYTES);
    at += (size_t)(at[TCP_LENGTH] >> 4) * 4;
    memcpy(&pieces, at, sizeof pieces);
    for (uint32_t n = 0; n < NETDEV_PIECES; at += pieces.bytes[n++]) {
        memcpy(at, d->tx.bytes + d->tx.capacity + pieces.offsets[n], pieces.bytes[n]);
        nic.pool_bytes += pieces.bytes[n];
    }
    ASSERT(d->shared->version == NETDEV_VERSION_POOL && at == frame + bytes);
}

static void take_record(uint32_t card, struct netdev_frame head, uint8_t *frame, uint32_t bytes)
{
    const uint32_t type = get_big_endian(frame + ETHERNET_TYPE, 2);
    if (nic.cards[card].is_cut || nic.cards[card].has_no_link)
        return;
    if (nic.sees)
        nic.sees(card, frame, bytes);
    if (type == TYPE_SLOW)
        return;
    nic.input_card = card;
    nic.cards[card].frames++;
    if ((head.flags & NETDEV_TCP_SUM) && type == TYPE_IPV4)
        take_segments(frame, bytes, head.segment_bytes);
    else
        take_frame(frame, bytes);
}

static bool transmit(uint32_t card)
{
    static uint8_t frame[NETDEV_LARGE_FRAME_MAX];
    struct driver *d = &drivers[card];
    const bool is_stalled = nic.cards[card].is_stalled;
    bool any = false;
    for (uint32_t bytes; !nic.cards[card].has_ended && ring_peek(&d->tx, &bytes) == E_OK; any = true) {
        if (is_stalled && bytes > nic.credit_bytes)
            break;
        nic.credit_bytes -= is_stalled ? bytes : 0;
        struct netdev_frame head = {0};
        ring_copy(&d->tx, 0, &head, head_bytes(d));
        ring_copy(&d->tx, head_bytes(d), frame, bytes - head_bytes(d));
        if (head.flags & NETDEV_IN_POOL)
            fill_from_pool(d, frame, bytes - head_bytes(d));
        ring_drop(&d->tx, bytes);
        take_record(card, head, frame, bytes - head_bytes(d));
    }
    if (ring_must_wake_producer(&d->tx))
        os_signal(d->to_server, NETDEV_BIT_DATA);
    return any;
}

bool nic_transmit(void)
{
    bool any = false;
    for (uint32_t card = 0; card < CARDS_MAX; card++)
        any |= drivers[card].shared && transmit(card);
    return any;
}
