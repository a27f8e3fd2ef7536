#include "oracle.h"

uint32_t oracle_sum(uint32_t sum, const uint8_t *data, uint32_t bytes)
{
    for (uint32_t i = 0; i < bytes; i++)
        sum += i % 2 ? data[i] : data[i] * 256u;
    while (sum > 0xffff)
        sum = sum % 0x10000 + sum / 0x10000;
    return sum;
}

void oracle_put16(uint8_t *at, uint32_t value)
{
    at[0] = (uint8_t)(value >> 8);
    at[1] = (uint8_t)value;
}

uint32_t oracle_ip_at(const struct segment *s)
{
    return s->vlan ? 18 : 14;
}

uint32_t oracle_tcp_at(const struct segment *s)
{
    return oracle_ip_at(s) + (s->ipv6 ? 40 : 20);
}

uint32_t oracle_data_at(const struct segment *s)
{
    return oracle_tcp_at(s) + 20 + 4 * s->option_words;
}

static uint32_t tcp_bytes(const struct segment *s)
{
    return 20 + 4 * s->option_words + s->data_bytes;
}

uint32_t oracle_pseudo_sum(const struct segment *s, const uint8_t *frame)
{
    const uint32_t addresses = s->ipv6 ? 32 : 8;
    return oracle_sum(6 + tcp_bytes(s), frame + oracle_tcp_at(s) - addresses, addresses);
}

void oracle_set_sums(const struct segment *s, uint8_t *frame)
{
    uint8_t *ip = frame + oracle_ip_at(s), *tcp = frame + oracle_tcp_at(s);
    if (!s->ipv6) {
        oracle_put16(ip + 10, 0);
        oracle_put16(ip + 10, ~oracle_sum(0, ip, 20));
    }
    oracle_put16(tcp + 16, 0);
    oracle_put16(tcp + 16, ~oracle_sum(oracle_pseudo_sum(s, frame), tcp, tcp_bytes(s)));
}

uint32_t oracle_build(const struct segment *s, uint8_t *frame)
{
    uint8_t *ip = frame + oracle_ip_at(s), *tcp = frame + oracle_tcp_at(s), *data = frame + oracle_data_at(s);
    for (uint32_t i = 0; frame + i < data; i++)
        frame[i] = (uint8_t)(i * 37);
    oracle_put16(frame + 12, 0x8100);
    oracle_put16(ip - 2, s->ipv6 ? 0x86dd : 0x0800);
    if (s->ipv6) {
        ip[0] = 0x60;
        oracle_put16(ip + 4, tcp_bytes(s));
        ip[6] = 6;
    } else {
        ip[0] = 0x45;
        oracle_put16(ip + 2, 20 + tcp_bytes(s));
        oracle_put16(ip + 4, s->id);
        oracle_put16(ip + 6, 0x4000);
        ip[9] = 6;
    }
    oracle_put16(tcp + 4, s->sequence >> 16);
    oracle_put16(tcp + 6, s->sequence);
    oracle_put16(tcp + 12, (5 + s->option_words) << 12 | s->flags);
    for (uint32_t i = 0; i < s->data_bytes; i++)
        data[i] = (uint8_t)((s->sequence + i) * 2654435761u >> 24);
    oracle_set_sums(s, frame);
    return oracle_data_at(s) + s->data_bytes;
}

struct segment oracle_cut(struct segment *rest, uint32_t most)
{
    struct segment first = *rest;
    if (first.data_bytes > most) {
        first.data_bytes = most;
        first.flags &= ~9u; /* FIN and PSH */
    }
    rest->id++;
    rest->sequence += first.data_bytes;
    rest->data_bytes -= first.data_bytes;
    return first;
}
