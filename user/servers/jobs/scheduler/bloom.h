/* A Bloom filter: a set of numbers in bounded memory, however many are added.
 *
 * It contains every number that was added, and by chance some others. Which others depends on the salt, so what one
 * sweep keeps by mistake is removed by a later one. The chance is below 0.03 % up to the expected numbers or
 * 130,000 different ones, and 1 % for BLOOM_NUMBERS_MAX. */
#pragma once

#include <abi/types.h>

#define BLOOM_BYTES_MAX   (512u << 10)
#define BLOOM_NUMBERS_MAX 400000u

struct bloom {
    uint8_t *bits; /* the owner frees it */
    uint64_t bit_count, salt;
};

/* `expected` only chooses the size. Returns 0 or ENOMEM. */
int bloom_create(struct bloom *bloom_out, uint64_t expected, uint64_t salt);
void bloom_add(struct bloom *bloom, uint64_t number);
bool bloom_may_contain(const struct bloom *bloom, uint64_t number);
