/* A set of numbers that finds its next member without scanning. Level 0 has a bit for each number, and each further
 * level has a bit for each word of the level below that is not 0. Pure. */
#pragma once

#include <abi/types.h>

#define BITSET_LEVELS_MAX 7
#define BITSET_NONE       UINT64_MAX

struct bitset {
    uint32_t levels;
    uint64_t *words[BITSET_LEVELS_MAX];
};

uint64_t bitset_bytes(uint64_t count);
/* An empty set of numbers below `count`. `storage` is bitset_bytes(count) zeroed bytes. */
void bitset_init(struct bitset *set, void *storage, uint64_t count);
/* Replaces the members from 64 * `word` to 64 * `word` + 63. */
void bitset_store(struct bitset *set, uint64_t word, uint64_t bits);
void bitset_put(struct bitset *set, uint64_t number, bool is_member);
/* The lowest member, or the lowest from `number` on, which is at most `count`. BITSET_NONE if there is none. */
uint64_t bitset_first(const struct bitset *set);
uint64_t bitset_next(const struct bitset *set, uint64_t number);

static inline bool bitset_has(const struct bitset *set, uint64_t number)
{
    return set->words[0][number / 64] >> number % 64 & 1;
}
