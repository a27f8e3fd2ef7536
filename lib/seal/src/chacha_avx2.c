/* ChaCha20 (RFC 8439) on eight blocks at once: each vector holds the same state word of all eight. */
#include <seal/primitives.h>

#include <string.h>

#define AVX2        __attribute__((target("avx2")))
#define AVX2_INLINE static inline __attribute__((target("avx2"), always_inline))
#define UNROLLED    _Pragma("unroll")

enum { BLOCK_BYTES = 64, LANES = 8, BATCH_BYTES = LANES * BLOCK_BYTES };

typedef uint32_t __attribute__((vector_size(32))) lanes;
typedef lanes __attribute__((aligned(1), may_alias)) unaligned_lanes;

/* The barrier keeps the shifts from becoming a byte shuffle, which emulators execute byte by byte. */
AVX2_INLINE void step(lanes *sum, const lanes *addend, lanes *mixed, int bits)
{
    *sum += *addend;
    lanes value = *mixed ^ *sum, high = value << bits;
    __asm__("" : "+x"(high));
    *mixed = high | value >> (32 - bits);
}

AVX2_INLINE void quarter_round(lanes *x, int a, int b, int c, int d)
{
    step(&x[a], &x[b], &x[d], 16);
    step(&x[c], &x[d], &x[b], 12);
    step(&x[a], &x[b], &x[d], 8);
    step(&x[c], &x[d], &x[b], 7);
}

/* Transposes eight state words into half of each block, and applies them to the text. */
AVX2_INLINE void apply_half(const lanes *x, uint8_t *text)
{
    lanes pairs[LANES], fours[LANES];
    UNROLLED
    for (size_t i = 0; i < LANES; i += 2) {
        pairs[i] = __builtin_shufflevector(x[i], x[i + 1], 0, 8, 1, 9, 4, 12, 5, 13);
        pairs[i + 1] = __builtin_shufflevector(x[i], x[i + 1], 2, 10, 3, 11, 6, 14, 7, 15);
    }
    UNROLLED
    for (size_t i = 0; i < LANES; i += 2) {
        size_t from = i / 4 * 4 + i % 4 / 2;
        fours[i] = __builtin_shufflevector(pairs[from], pairs[from + 2], 0, 1, 8, 9, 4, 5, 12, 13);
        fours[i + 1] = __builtin_shufflevector(pairs[from], pairs[from + 2], 2, 3, 10, 11, 6, 7, 14, 15);
    }
    UNROLLED
    for (size_t i = 0; i < 4; i++) {
        *(unaligned_lanes *)(text + i * BLOCK_BYTES) ^=
            __builtin_shufflevector(fours[i], fours[i + 4], 0, 1, 2, 3, 8, 9, 10, 11);
        *(unaligned_lanes *)(text + (i + 4) * BLOCK_BYTES) ^=
            __builtin_shufflevector(fours[i], fours[i + 4], 4, 5, 6, 7, 12, 13, 14, 15);
    }
}

AVX2 static void apply_batch(const uint32_t state[16], uint8_t *text)
{
    const lanes zero = {0}, offsets = {0, 1, 2, 3, 4, 5, 6, 7};
    lanes x[16];
    UNROLLED
    for (int i = 0; i < 16; i++)
        x[i] = (i == 12 ? offsets : zero) + state[i];
    for (int round = 0; round < 20; round += 2) {
        quarter_round(x, 0, 4, 8, 12);
        quarter_round(x, 1, 5, 9, 13);
        quarter_round(x, 2, 6, 10, 14);
        quarter_round(x, 3, 7, 11, 15);
        quarter_round(x, 0, 5, 10, 15);
        quarter_round(x, 1, 6, 11, 12);
        quarter_round(x, 2, 7, 8, 13);
        quarter_round(x, 3, 4, 9, 14);
    }
    UNROLLED
    for (int i = 0; i < 16; i++)
        x[i] +=
            (i == 12 ? offsets : zero) + ((const volatile uint32_t *)state)[i]; /* a reload is cheaper than a spill */
    apply_half(x, text);
    apply_half(x + LANES, text + BLOCK_BYTES / 2);
}

void seal_chacha20_avx2(const uint8_t key[32], const uint8_t nonce[12], uint32_t counter, uint8_t *text, size_t bytes)
{
    struct {
        uint32_t state[16];
        uint8_t tail[BATCH_BYTES];
    } secret;
    memcpy(secret.state, "expand 32-byte k", 16);
    memcpy(&secret.state[4], key, 32);
    memcpy(&secret.state[13], nonce, 12);
    for (secret.state[12] = counter; bytes >= BATCH_BYTES;
         secret.state[12] += LANES, text += BATCH_BYTES, bytes -= BATCH_BYTES)
        apply_batch(secret.state, text);
    if (bytes > 0) {
        memcpy(secret.tail, text, bytes);
        apply_batch(secret.state, secret.tail);
        memcpy(text, secret.tail, bytes);
    }
    seal_wipe(&secret, sizeof secret);
}
