/* The Internet checksum (RFC 1071), eight bytes at a time. */
#include <arch/cc.h>

#include <stdbool.h>
#include <stddef.h>

typedef uint64_t __attribute__((may_alias, aligned(1))) word;

/* Sums whole words and their upper halves separately, which recovers the carries without a dependency on the flag. */
static inline __attribute__((always_inline)) uint16_t sum(uint8_t *to, const uint8_t *from, size_t bytes, bool copy)
{
    uint64_t whole = 0, upper = 0;
    const size_t words = bytes / 8;
#pragma clang loop vectorize(disable) unroll_count(16)
    for (size_t i = 0; i < words; i++) {
        uint64_t value = ((const word *)from)[i];
        if (copy)
            ((word *)to)[i] = value;
        whole += value;
        upper += value >> 32;
    }
    uint64_t total = whole - (upper << 32) + upper;
    for (size_t i = words * 8; i < bytes; i++) {
        if (copy)
            to[i] = from[i];
        total += (uint64_t)from[i] << (i % 2 * 8);
    }
    while (total > UINT16_MAX)
        total = (total & UINT16_MAX) + (total >> 16);
    return (uint16_t)total;
}

uint16_t port_checksum(const void *data, int bytes)
{
    return sum(NULL, data, (size_t)bytes, false);
}

uint16_t port_checksum_copy(void *to, const void *from, uint16_t bytes)
{
    return sum(to, from, bytes, true);
}
