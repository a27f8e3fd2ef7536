/* The Internet checksum (RFC 1071). Sums are not complemented, and have the byte order of the data. */
#pragma once

#include <stddef.h>
#include <stdint.h>

/* Reduces a total of sums, or of 16-bit or 32-bit words, to one sum. */
static inline uint16_t checksum_fold(uint64_t total)
{
    const uint32_t half = (uint32_t)((total + (total << 32 | total >> 32)) >> 32);
    return (uint16_t)((half + (half << 16 | half >> 16)) >> 16);
}

/* Advances `at`. A chain of additions with carry takes one instruction for eight bytes; SSE2 would take two. */
#define CHECKSUM_ADD(total, at, bytes)                                                                                 \
    __asm__("addq (%1), %0; .set .Lword, 8; .rept %c2 / 8 - 1; adcq .Lword(%1), %0; .set .Lword, .Lword + 8; .endr;"   \
            "adcq $0, %0; addq %2, %1"                                                                                 \
            : "+&r"(total), "+r"(at)                                                                                   \
            : "i"(bytes), "m"(*(const uint8_t (*)[bytes])(at))                                                         \
            : "cc")

static inline __attribute__((always_inline)) uint16_t checksum_of(const void *data, size_t bytes)
{
    const uint8_t *at = data;
    uint32_t four = 0;
    uint16_t two = 0;
    if (bytes & 4)
        __builtin_memcpy(&four, at + (bytes & ~7ul), 4);
    if (bytes & 2)
        __builtin_memcpy(&two, at + (bytes & ~3ul), 2);
    uint64_t total = (uint64_t)four + two + (bytes & 1 ? at[bytes - 1] : 0);
    for (const uint8_t *end = at + (bytes & ~511ul); at != end;)
        CHECKSUM_ADD(total, at, 512);
    if (bytes & 256)
        CHECKSUM_ADD(total, at, 256);
    if (bytes & 128)
        CHECKSUM_ADD(total, at, 128);
    if (bytes & 64)
        CHECKSUM_ADD(total, at, 64);
    if (bytes & 32)
        CHECKSUM_ADD(total, at, 32);
    if (bytes & 16)
        CHECKSUM_ADD(total, at, 16);
    if (bytes & 8)
        CHECKSUM_ADD(total, at, 8);
    return checksum_fold(total);
}
