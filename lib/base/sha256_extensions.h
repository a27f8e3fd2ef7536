/* SHA-256's compression with the processor's SHA extensions, for code that may use vector registers. */
#pragma once

#include <cpuid.h>
#include <stdint.h>

typedef uint32_t __attribute__((vector_size(16), may_alias, aligned(1))) sha_words;
typedef uint8_t __attribute__((vector_size(16), may_alias, aligned(1))) sha_bytes;

/* The answer stays valid, because a task moves only between nodes with equal CPU features. */
static inline bool has_sha_extensions(void)
{
    enum { UNKNOWN, ABSENT, PRESENT };
    static uint8_t known;
    uint8_t answer = __atomic_load_n(&known, __ATOMIC_RELAXED);
    if (answer == UNKNOWN) {
        uint32_t a, b, c, d;
        answer = __get_cpuid_count(7, 0, &a, &b, &c, &d) && (b & bit_SHA) ? PRESENT : ABSENT;
        __atomic_store_n(&known, answer, __ATOMIC_RELAXED);
    }
    return answer == PRESENT;
}

__attribute__((target("sha,ssse3"))) static inline void
compress_with_extensions(uint32_t state[8], const uint8_t block[64], const uint32_t constants[64])
{
    sha_words *halves = (sha_words *)state, w[4];
    sha_words abef = __builtin_shufflevector(halves[0], halves[1], 5, 4, 1, 0);
    sha_words cdgh = __builtin_shufflevector(halves[0], halves[1], 7, 6, 3, 2);
#pragma GCC unroll 16
    for (int i = 0; i < 16; i++) { /* four rounds each; w holds the last 16 words of the schedule */
        sha_words next;
        if (i < 4) {
            const sha_bytes big = ((const sha_bytes *)block)[i];
            next = (sha_words)__builtin_shufflevector(big, big, 3, 2, 1, 0, 7, 6, 5, 4, 11, 10, 9, 8, 15, 14, 13, 12);
        } else {
            next = w[i % 4];
            __asm__("sha256msg1 %1, %0" : "+x"(next) : "x"(w[(i - 3) % 4]));
            next += __builtin_shufflevector(w[(i - 2) % 4], w[(i - 1) % 4], 1, 2, 3, 4);
            __asm__("sha256msg2 %1, %0" : "+x"(next) : "x"(w[(i - 1) % 4]));
        }
        w[i % 4] = next;
        next += ((const sha_words *)constants)[i];
        __asm__("sha256rnds2 %2, %1, %0" : "+x"(cdgh) : "x"(abef), "Yz"(next));
        __asm__("sha256rnds2 %2, %1, %0"
                : "+x"(abef)
                : "x"(cdgh), "Yz"(__builtin_shufflevector(next, next, 2, 3, 2, 3)));
    }
    halves[0] += __builtin_shufflevector(abef, cdgh, 3, 2, 7, 6);
    halves[1] += __builtin_shufflevector(abef, cdgh, 1, 0, 5, 4);
}
