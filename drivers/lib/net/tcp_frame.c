#include "tcp_frame.h"

#include <base/checksum.h>

enum { TYPE_IPV4 = 0x0800, TYPE_VLAN = 0x8100, TYPE_IPV6 = 0x86dd, TYPE_BYTES = 2, VLAN_BYTES = 4, PROTOCOL_TCP = 6 };
enum { IPV4_PLAIN = 0x45, IPV4_FRAGMENT = 6, IPV4_FRAGMENT_MASK = 0x3fff, IPV4_PROTOCOL = 9, IPV4_ADDRESSES = 12 };
enum { IPV6_NEXT = 6, IPV6_ADDRESSES = 8, TCP_WORDS = 12, TCP_BYTES = 20 };

static uint32_t get16(const uint8_t *at)
{
    return __builtin_bswap16(*(const field16 *)at);
}

static void put16(uint8_t *at, uint32_t value)
{
    *(field16 *)at = __builtin_bswap16((uint16_t)value);
}

bool tcp_frame_parse(const uint8_t *frame, uint32_t present, uint32_t bytes, struct netdev_tcp *tcp_out)
{
    if (present < ETHERNET_BYTES + IPV4_BYTES + TCP_BYTES)
        return false;
    const uint32_t ip_at = ETHERNET_BYTES + (get16(frame + ETHERNET_BYTES - TYPE_BYTES) == TYPE_VLAN ? VLAN_BYTES : 0);
    const uint8_t *ip = frame + ip_at;
    const uint32_t type = get16(ip - TYPE_BYTES);
    uint32_t tcp_at, end;
    if (type == TYPE_IPV4 && ip[0] == IPV4_PLAIN && ip[IPV4_PROTOCOL] == PROTOCOL_TCP &&
        !(get16(ip + IPV4_FRAGMENT) & IPV4_FRAGMENT_MASK)) {
        tcp_at = ip_at + IPV4_BYTES;
        end = ip_at + get16(ip + IPV4_LENGTH);
    } else if (type == TYPE_IPV6 && ip[0] >> 4 == 6 && ip[IPV6_NEXT] == PROTOCOL_TCP) {
        tcp_at = ip_at + IPV6_BYTES;
        end = tcp_at + get16(ip + IPV6_LENGTH);
    } else {
        return false;
    }
    if (tcp_at + TCP_BYTES > present)
        return false;
    const uint32_t data_at = tcp_at + (frame[tcp_at + TCP_WORDS] >> 4) * 4u;
    *tcp_out = (struct netdev_tcp){ip_at, tcp_at, data_at, end, .is_ipv6 = type == TYPE_IPV6};
    return data_at >= tcp_at + TCP_BYTES && data_at <= present && data_at <= end && end <= bytes;
}

uint16_t tcp_frame_pseudo_sum(const uint8_t *frame, const struct netdev_tcp *tcp)
{
    const uint8_t *ip = frame + tcp->ip_at;
    const field32 *ipv4 = (const field32 *)(ip + IPV4_ADDRESSES);
    const uint64_t addresses =
        tcp->is_ipv6 ? checksum_of(ip + IPV6_ADDRESSES, IPV6_BYTES - IPV6_ADDRESSES) : (uint64_t)ipv4[0] + ipv4[1];
    return checksum_fold(addresses + __builtin_bswap32(PROTOCOL_TCP + tcp->bytes - tcp->tcp_at));
}

void tcp_frame_finish_ip(uint8_t *frame, const struct netdev_tcp *tcp)
{
    uint8_t *ip = frame + tcp->ip_at;
    if (tcp->is_ipv6) {
        put16(ip + IPV6_LENGTH, tcp->bytes - tcp->tcp_at);
        return;
    }
    put16(ip + IPV4_LENGTH, tcp->bytes - tcp->ip_at);
    put16(ip + IPV4_SUM, 0);
    *(field16 *)(ip + IPV4_SUM) = (uint16_t)~checksum_of(ip, IPV4_BYTES);
}

void tcp_frame_advance(uint8_t *frame, const struct netdev_tcp *tcp, uint32_t sequence_numbers)
{
    field32 *sequence = (field32 *)(frame + tcp->tcp_at + TCP_SEQUENCE);
    *sequence = __builtin_bswap32(__builtin_bswap32(*sequence) + sequence_numbers);
}

struct netdev_tcp tcp_frame_cut(uint8_t *frame, const struct netdev_tcp *whole, uint32_t offset, uint32_t most,
                                uint32_t number)
{
    struct netdev_tcp part = *whole;
    part.bytes = smaller(whole->bytes - offset, whole->data_at + most);
    if (part.bytes + offset < whole->bytes)
        frame[part.tcp_at + TCP_FLAGS] &= (uint8_t)~(TCP_FIN | TCP_PSH);
    if (!part.is_ipv6)
        put16(frame + part.ip_at + IPV4_ID, get16(frame + part.ip_at + IPV4_ID) + number);
    tcp_frame_advance(frame, &part, offset);
    tcp_frame_finish_ip(frame, &part);
    *(field16 *)(frame + part.tcp_at + TCP_SUM) = tcp_frame_pseudo_sum(frame, &part);
    return part;
}

void tcp_frame_finish_sum(uint8_t *frame, const struct netdev_tcp *tcp)
{
    *(field16 *)(frame + tcp->tcp_at + TCP_SUM) = (uint16_t)~checksum_of(frame + tcp->tcp_at, tcp->bytes - tcp->tcp_at);
}
