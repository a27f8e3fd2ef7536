/* TCP frames, built a byte at a time without the code under test. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

enum { ORACLE_FRAME_MAX = 66000 };

/* The data depends only on the sequence numbers. */
struct segment {
    bool ipv6, vlan;
    uint32_t option_words, id, sequence, flags, data_bytes;
};

/* Big-endian, folded and not complemented. */
uint32_t oracle_sum(uint32_t sum, const uint8_t *data, uint32_t bytes);
void oracle_put16(uint8_t *at, uint32_t value);

uint32_t oracle_ip_at(const struct segment *s);
uint32_t oracle_tcp_at(const struct segment *s);
uint32_t oracle_data_at(const struct segment *s);
uint32_t oracle_pseudo_sum(const struct segment *s, const uint8_t *frame);
void oracle_set_sums(const struct segment *s, uint8_t *frame);

/* Returns the length. */
uint32_t oracle_build(const struct segment *s, uint8_t *frame);

/* Removes the first segment of at most `most` bytes from `rest`. */
struct segment oracle_cut(struct segment *rest, uint32_t most);
