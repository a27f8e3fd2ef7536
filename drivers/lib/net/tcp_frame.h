/* The headers of an Ethernet frame that holds TCP. */
#pragma once

#include <base/compare.h>
#include <driver/netdev.h>

enum { ETHERNET_BYTES = 14, TCP_HEADERS_MAX = 18 + 40 + 60 };
enum { IPV4_LENGTH = 2, IPV4_ID = 4, IPV4_SUM = 10, IPV4_BYTES = 20, IPV6_LENGTH = 4, IPV6_BYTES = 40 };
enum { TCP_SEQUENCE = 4, TCP_FLAGS = 13, TCP_SUM = 16 };
enum { TCP_FIN = 1, TCP_PSH = 8, TCP_ACK = 16 };

typedef uint16_t __attribute__((may_alias, aligned(1))) field16;
typedef uint32_t __attribute__((may_alias, aligned(1))) field32;

/* False unless the first `present` of the frame's `bytes` have all headers of a whole TCP packet, without IP options or
 * extension headers. Checksums are not verified. */
bool tcp_frame_parse(const uint8_t *frame, uint32_t present, uint32_t bytes, struct netdev_tcp *tcp_out);

uint16_t tcp_frame_pseudo_sum(const uint8_t *frame, const struct netdev_tcp *tcp);

/* Writes the IP header's length and checksum. */
void tcp_frame_finish_ip(uint8_t *frame, const struct netdev_tcp *tcp);

/* Turns a copy of the headers of `whole` into those of up to `most` bytes at `offset` of its data, which follow
 * `number` segments. The TCP checksum field gets the sum of the pseudo-header. */
struct netdev_tcp tcp_frame_cut(uint8_t *frame, const struct netdev_tcp *whole, uint32_t offset, uint32_t most,
                                uint32_t number);

/* After tcp_frame_cut, once the data follows the headers. */
void tcp_frame_finish_sum(uint8_t *frame, const struct netdev_tcp *tcp);

void tcp_frame_advance(uint8_t *frame, const struct netdev_tcp *tcp, uint32_t sequence_numbers);
