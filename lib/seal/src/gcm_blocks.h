/* The two loops of AES-256-GCM (NIST SP 800-38D) with AES-NI and PCLMULQDQ, for cipher.c alone. BearSSL's take twice
 * the instructions: each call copies the round keys or computes the powers of the hash key, and GHASH reduces by
 * shifting.
 *
 * GHASH follows RFC 8452, appendix A: with the bytes of each block reversed and the key multiplied by x, it
 * is POLYVAL. No branch and no address depends on a key or the text. */
#pragma once

#include <seal/cipher.h>
#include <string.h>

#define VECTOR        static __attribute__((target("avx2,aes,pclmul"), noinline, force_align_arg_pointer))
#define VECTOR_INLINE static inline __attribute__((target("avx2,aes,pclmul"), always_inline))

typedef long long __attribute__((vector_size(16), aligned(1), may_alias)) element;
typedef char __attribute__((vector_size(16), aligned(1), may_alias)) element_bytes;

enum { AES_ROUNDS = 14, AES_LANES = 8 };

static const element polynomial = {1, (long long)0xc200000000000000};

VECTOR_INLINE element load_reversed(const void *from)
{
    const element_bytes b = *(const element_bytes *)from;
    return (element)__builtin_shufflevector(b, b, 15, 14, 13, 12, 11, 10, 9, 8, 7, 6, 5, 4, 3, 2, 1, 0);
}

/* `counter` holds the next counter block with its bytes reversed. */
VECTOR_INLINE void stream_blocks(const element *round_keys, element *counter, element *text, size_t count)
{
    element x[AES_LANES];
#pragma unroll
    for (size_t i = 0; i < count; i++, *counter += (element){1, 0})
        x[i] = load_reversed(counter) ^ round_keys[0];
#pragma unroll
    for (size_t i = 0; i < (AES_ROUNDS - 1) * count; i++)
        x[i % count] = __builtin_ia32_aesenc128(x[i % count], round_keys[1 + i / count]);
    const element last_key = round_keys[AES_ROUNDS];
#pragma unroll
    for (size_t i = 0; i < count; i++)
        text[i] ^= __builtin_ia32_aesenclast128(x[i], last_key);
}

/* Applies the key stream from `block` on. The nonce is four zero bytes and the big-endian `number`. */
VECTOR void gcm_stream(const void *round_keys, uint64_t number, uint32_t block, element *text, size_t bytes)
{
    element counter = {(long long)(number << 32 | block), (long long)(number >> 32)}, last = {0};
    for (; bytes >= AES_LANES * sizeof last; text += AES_LANES, bytes -= AES_LANES * sizeof last)
        stream_blocks(round_keys, &counter, text, AES_LANES);
    for (; bytes >= sizeof last; text++, bytes -= sizeof last)
        stream_blocks(round_keys, &counter, text, 1);
    if (bytes == 0)
        return;
    memcpy(&last, text, bytes);
    stream_blocks(round_keys, &counter, &last, 1);
    memcpy(text, &last, bytes);
    seal_wipe(&last, sizeof last);
}

/* The parts of a sum of products begin at bits 0, 64 and 128. */
VECTOR_INLINE void add_product(element parts[3], element a, element b)
{
    parts[0] ^= __builtin_ia32_pclmulqdq128(a, b, 0x00);
    parts[1] ^= __builtin_ia32_pclmulqdq128(a, b, 0x01) ^ __builtin_ia32_pclmulqdq128(a, b, 0x10);
    parts[2] ^= __builtin_ia32_pclmulqdq128(a, b, 0x11);
    __asm__("" : "+x"(parts[0]), "+x"(parts[1]), "+x"(parts[2])); /* reordered sums would spill to the stack */
}

/* Montgomery's reduction: each step divides by x to the 64th. */
VECTOR_INLINE element reduce(element parts[3])
{
    for (int i = 0; i < 2; i++)
        parts[i + 1] ^= (element){parts[i][1], parts[i][0]} ^ __builtin_ia32_pclmulqdq128(parts[i], polynomial, 0x10);
    return parts[2];
}

VECTOR_INLINE element hash_blocks(const element *powers, element hash, const uint8_t *text, size_t count)
{
    element parts[3] = {0};
#pragma unroll
    for (size_t i = 1; i < count; i++)
        add_product(parts, load_reversed(text + i * sizeof(element)), powers[count - 1 - i]);
    add_product(parts, load_reversed(text) ^ hash, powers[count - 1]);
    return reduce(parts);
}

/* Computes key->powers from key->secret. */
VECTOR void gcm_hash_prepare(struct seal_key *key)
{
    static const uint8_t zeroes[sizeof(element)];
    element *powers = (element *)key->powers, h = load_reversed(key->secret);
    powers[0] = h << 1 ^ (element) { 0, h[0] >> 63 & 1 } ^ (polynomial & h[1] >> 63);
    for (size_t i = 1; i < SEAL_HASH_POWERS; i++)
        powers[i] = hash_blocks(powers, powers[i - 1], zeroes, 1);
}

/* Continues `sum` with a text, which is padded with zeroes to whole blocks. */
VECTOR void gcm_hash(const struct seal_key *key, uint8_t sum[SEAL_TAG_BYTES], const uint8_t *text, size_t bytes)
{
    const element *powers = (const element *)key->powers;
    uint8_t last[sizeof(element)] = {0};
    memcpy(last, text + bytes - bytes % sizeof last, bytes % sizeof last);
    element hash = load_reversed(sum);
    for (; bytes >= sizeof key->powers; text += sizeof key->powers, bytes -= sizeof key->powers)
        hash = hash_blocks(powers, hash, text, SEAL_HASH_POWERS);
    for (size_t at = 0; at < bytes; at += sizeof last)
        hash = hash_blocks(powers, hash, bytes - at < sizeof last ? last : text + at, 1);
    *(element *)sum = load_reversed(&hash);
}
