/* Sets of node numbers.
 *
 * Below format level 8, numbers end at NODES_MAX, and the released messages and records hold a *mask*: 64 bits, of
 * which bit n-1 stands for node n. A mask says nothing about higher nodes, so no decision may take them for absent. */
#pragma once

#include <abi/ids.h>

#define CLUSTER_NODES_MAX 1000u
#define NODE_SET_WORDS    ((CLUSTER_NODES_MAX + 63) / 64)

/* Zeroed, it is empty. The first word is the mask. */
struct node_set {
    uint64_t words[NODE_SET_WORDS];
};

static inline bool node_number_is_valid(uint64_t node)
{
    return node >= 1 && node <= CLUSTER_NODES_MAX;
}

/* An invalid number is in no set, and adding or removing one changes nothing. */
static inline bool node_set_has(const struct node_set *set, uint32_t node)
{
    return node_number_is_valid(node) && set->words[(node - 1) / 64] >> (node - 1) % 64 & 1;
}

static inline void node_set_add(struct node_set *set, uint32_t node)
{
    if (node_number_is_valid(node))
        set->words[(node - 1) / 64] |= 1ull << (node - 1) % 64;
}

static inline void node_set_remove(struct node_set *set, uint32_t node)
{
    if (node_number_is_valid(node))
        set->words[(node - 1) / 64] &= ~(1ull << (node - 1) % 64);
}

/* The lowest member above `after`, or 0. */
static inline uint32_t node_set_next(const struct node_set *set, uint32_t after)
{
    for (uint32_t word = after / 64, skipped = after % 64; word < NODE_SET_WORDS; word++, skipped = 0) {
        const uint64_t bits = set->words[word] >> skipped;
        if (bits) {
            const uint32_t node = word * 64 + skipped + (uint32_t)__builtin_ctzll(bits) + 1;
            return node <= CLUSTER_NODES_MAX ? node : 0;
        }
    }
    return 0;
}

/* In rising order. The body may remove members. */
#define EACH_NODE_OF(node, set) for (uint32_t node = node_set_next(set, 0); node; node = node_set_next(set, node))

static inline bool node_set_is_empty(const struct node_set *set)
{
    return node_set_next(set, 0) == 0;
}

static inline bool node_set_fits_mask(const struct node_set *set)
{
    return node_set_next(set, NODES_MAX) == 0;
}

static inline uint32_t node_set_count(const struct node_set *set)
{
    uint32_t count = 0;
    for (uint32_t word = 0; word < NODE_SET_WORDS; word++)
        count += (uint32_t)__builtin_popcountll(set->words[word]);
    return count;
}

static inline void node_set_unite(struct node_set *set, const struct node_set *other)
{
    for (uint32_t word = 0; word < NODE_SET_WORDS; word++)
        set->words[word] |= other->words[word];
}

static inline void node_set_intersect(struct node_set *set, const struct node_set *other)
{
    for (uint32_t word = 0; word < NODE_SET_WORDS; word++)
        set->words[word] &= other->words[word];
}

static inline void node_set_subtract(struct node_set *set, const struct node_set *other)
{
    for (uint32_t word = 0; word < NODE_SET_WORDS; word++)
        set->words[word] &= ~other->words[word];
}

static inline bool node_set_overlaps(const struct node_set *set, const struct node_set *other)
{
    for (uint32_t word = 0; word < NODE_SET_WORDS; word++) {
        if (set->words[word] & other->words[word])
            return true;
    }
    return false;
}

static inline bool node_set_includes(const struct node_set *set, const struct node_set *part)
{
    for (uint32_t word = 0; word < NODE_SET_WORDS; word++) {
        if (part->words[word] & ~set->words[word])
            return false;
    }
    return true;
}
