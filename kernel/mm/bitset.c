#include <kernel/bitset.h>

/* One more bit than needed, so that a search may begin just beyond the last one. */
static uint64_t words_for(uint64_t bits)
{
    return bits / 64 + 1;
}

uint64_t bitset_bytes(uint64_t count)
{
    const uint64_t words = words_for(count);
    return words * sizeof(uint64_t) + (words > 1 ? bitset_bytes(words) : 0);
}

void bitset_init(struct bitset *set, void *storage, uint64_t count)
{
    uint64_t *next = storage;
    set->levels = 0;
    do {
        set->words[set->levels++] = next;
        count = words_for(count);
        next += count;
    } while (count > 1);
}

void bitset_store(struct bitset *set, uint64_t word, uint64_t bits)
{
    for (uint32_t level = 0;; word /= 64) {
        const bool was_empty = !set->words[level][word];
        set->words[level][word] = bits;
        if (was_empty == !bits || ++level == set->levels)
            return;
        bits = set->words[level][word / 64] ^ 1ull << word % 64;
    }
}

void bitset_put(struct bitset *set, uint64_t number, bool is_member)
{
    const uint64_t others = set->words[0][number / 64] & ~(1ull << number % 64);
    bitset_store(set, number / 64, others | (uint64_t)is_member << number % 64);
}

/* The lowest member under a word of the level below `level`. */
static uint64_t descend(const struct bitset *set, uint32_t level, uint64_t word)
{
    while (level-- > 0)
        word = word * 64 + (uint64_t)__builtin_ctzll(set->words[level][word]);
    return word;
}

uint64_t bitset_first(const struct bitset *set)
{
    return set->words[set->levels - 1][0] ? descend(set, set->levels, 0) : BITSET_NONE;
}

uint64_t bitset_next(const struct bitset *set, uint64_t number)
{
    for (uint32_t level = 0; level < set->levels; level++, number = number / 64 + 1) {
        const uint64_t bits = set->words[level][number / 64] >> number % 64;
        if (bits)
            return descend(set, level, number + (uint64_t)__builtin_ctzll(bits));
    }
    return BITSET_NONE;
}
