/* See bloom.h. */
#include "bloom.h"

#include <base/assert.h>
#include <errno.h>
#include <stdlib.h>

enum { BYTES_MIN = 64 << 10, BYTES_PER_NUMBER = 4, PROBES = 4 };

int bloom_create(struct bloom *bloom_out, uint64_t expected, uint64_t salt)
{
    uint64_t bytes = BYTES_MIN;
    while (bytes < BLOOM_BYTES_MAX && bytes / BYTES_PER_NUMBER < expected)
        bytes *= 2;
    *bloom_out = (struct bloom){calloc(1, bytes), bytes * 8, salt};
    return bloom_out->bits ? 0 : ENOMEM;
}

/* Job ids are consecutive, so every bit of the number must reach every bit of the hash. */
static uint64_t hash_of(const struct bloom *bloom, uint64_t number)
{
    const uint64_t odd = 0x9e3779b97f4a7c15ull;
    uint64_t hash = number + bloom->salt * odd;
    ASSERT(bloom->bits);
    for (int round = 0; round < 3; round++)
        hash = (hash ^ hash >> 32) * odd;
    return hash ^ hash >> 32;
}

static uint64_t bit_of(const struct bloom *bloom, uint64_t hash, uint64_t probe)
{
    const uint64_t stride = hash >> 32 | 1;
    return (hash + probe * stride) & (bloom->bit_count - 1);
}

void bloom_add(struct bloom *bloom, uint64_t number)
{
    const uint64_t hash = hash_of(bloom, number);
    for (uint64_t probe = 0; probe < PROBES; probe++) {
        const uint64_t bit = bit_of(bloom, hash, probe);
        bloom->bits[bit / 8] |= (uint8_t)(1u << bit % 8);
    }
}

bool bloom_may_contain(const struct bloom *bloom, uint64_t number)
{
    const uint64_t hash = hash_of(bloom, number);
    for (uint64_t probe = 0; probe < PROBES; probe++) {
        const uint64_t bit = bit_of(bloom, hash, probe);
        if (!(bloom->bits[bit / 8] >> bit % 8 & 1))
            return false;
    }
    return true;
}
