/* AES-256-GCM (NIST SP 800-38D) runs on OpenSSL's assembly. OpenSSL's own GCM context points to its key, so it could
 * not be copied. The nonce is that of Noise's AESGCM: four zero bytes and the big-endian counter.
 *
 * The assembly takes only whole blocks. A text's last block is completed in the space of the tag that follows it. */
#include <seal/cipher.h>

#include <base/assert.h>
#include <cpuid.h>
#include <string.h>

#include "openssl_gcm.h"

enum { TAG_BLOCK = 1, FIRST_TEXT_BLOCK = 2, TRIALS = 4, TRIAL_BYTES = 1024 };
enum direction { ENCRYPT, DECRYPT };

const uint32_t OPENSSL_ia32cap_P[2] = {0};

bool seal_has_aes(void)
{
    const uint32_t needed = bit_AES | bit_PCLMUL | bit_MOVBE;
    uint32_t a, b, c, d;
    if (!seal_vector_unit || !seal_vector_unit->begin())
        return false;
    seal_vector_unit->end();
    __cpuid(1, a, b, c, d);
    return (c & needed) == needed;
}

static void begin_aes(void)
{
    const bool usable = seal_vector_unit->begin();
    ASSERT(usable);
}

static struct counter_block counter_block(uint64_t counter, uint32_t block)
{
    return (struct counter_block){.counter = __builtin_bswap64(counter), .block = __builtin_bswap32(block)};
}

static size_t blocks_in(size_t bytes)
{
    return (bytes + BLOCK_BYTES - 1) / BLOCK_BYTES;
}

static void apply_stream(const struct seal_key *key, const struct counter_block *first, void *text, size_t bytes)
{
    if (bytes)
        aesni_ctr32_encrypt_blocks(text, text, blocks_in(bytes), key->schedule, first);
}

/* Pads the last block with zeroes in place. */
static void hash_text(const struct seal_key *key, struct gcm_state *state, uint8_t *text, size_t bytes)
{
    if (!bytes)
        return;
    __builtin_memset(text + bytes, 0, BLOCK_BYTES);
    gcm_ghash_avx(state->hash, key->powers, text, blocks_in(bytes) * BLOCK_BYTES);
}

static void hash_bound(const struct seal_key *key, struct gcm_state *state, const uint8_t *bound, size_t bytes)
{
    const size_t rest = bytes % BLOCK_BYTES, whole = bytes - rest;
    uint8_t last[BLOCK_BYTES] = {0};
    if (whole)
        gcm_ghash_avx(state->hash, key->powers, bound, whole);
    if (!rest)
        return;
    memcpy(last, bound + whole, rest);
    gcm_ghash_avx(state->hash, key->powers, last, sizeof last);
}

/* Encrypts or decrypts in place, and computes the ciphertext's tag. Overwrites the 16 bytes behind the text. */
static void run_gcm(const struct seal_key *key, enum direction direction, uint64_t counter, const void *bound,
                    size_t bound_bytes, uint8_t *text, size_t text_bytes, uint8_t tag_out[SEAL_TAG_BYTES])
{
    const uint64_t bits[2] = {__builtin_bswap64(bound_bytes * 8), __builtin_bswap64(text_bytes * 8)};
    struct counter_block next = counter_block(counter, FIRST_TEXT_BLOCK);
    struct gcm_state state;
    __builtin_memset(state.hash, 0, sizeof state.hash);
    __builtin_memcpy(state.powers, key->powers, sizeof state.powers);
    begin_aes();
    hash_bound(key, &state, bound, bound_bytes);
    if (direction == ENCRYPT) {
        const size_t done = aesni_gcm_encrypt(text, text, text_bytes, key->schedule, &next, &state);
        apply_stream(key, &next, text + done, text_bytes - done);
        hash_text(key, &state, text + done, text_bytes - done);
    } else {
        const size_t done = aesni_gcm_decrypt(text, text, text_bytes, key->schedule, &next, &state);
        hash_text(key, &state, text + done, text_bytes - done);
        apply_stream(key, &next, text + done, text_bytes - done);
    }
    gcm_ghash_avx(state.hash, key->powers, bits, sizeof bits);
    next = counter_block(counter, TAG_BLOCK);
    aesni_ctr32_encrypt_blocks(state.hash, tag_out, 1, key->schedule, &next);
    seal_vector_unit->end();
    seal_wipe(&state, sizeof state);
}

void seal_key_set(struct seal_key *key_out, enum seal_cipher cipher, const uint8_t key[32])
{
    const struct counter_block zero = {0};
    uint64_t hash_key[2] = {0};
    memset(key_out, 0, sizeof *key_out);
    key_out->cipher = cipher;
    if (cipher == SEAL_CHACHA) {
        memcpy(key_out->secret, key, SEAL_KEY_BYTES);
        return;
    }
    begin_aes();
    aesni_set_encrypt_key(key, SEAL_KEY_BYTES * 8, key_out->schedule);
    apply_stream(key_out, &zero, hash_key, sizeof hash_key);
    hash_key[0] = __builtin_bswap64(hash_key[0]);
    hash_key[1] = __builtin_bswap64(hash_key[1]);
    gcm_init_avx(key_out->powers, hash_key);
    seal_vector_unit->end();
    seal_wipe(hash_key, sizeof hash_key);
}

void seal_key_derive(struct seal_key *key_out, enum seal_cipher cipher, const uint8_t secret[32])
{
    static const char purpose[] = "shoal aes-256-gcm";
    uint8_t derived[SEAL_KEY_BYTES];
    if (cipher == SEAL_AES)
        seal_hkdf("", 0, secret, SEAL_KEY_BYTES, purpose, sizeof purpose - 1, derived, sizeof derived);
    seal_key_set(key_out, cipher, cipher == SEAL_AES ? derived : secret);
    seal_wipe(derived, sizeof derived);
}

void seal_key_encrypt(const struct seal_key *key, uint64_t counter, const void *bound, size_t bound_bytes,
                      uint8_t *text, size_t text_bytes)
{
    if (key->cipher == SEAL_CHACHA)
        seal_encrypt(key->secret, counter, bound, bound_bytes, text, text_bytes);
    else
        run_gcm(key, ENCRYPT, counter, bound, bound_bytes, text, text_bytes, text + text_bytes);
}

bool seal_key_decrypt(const struct seal_key *key, uint64_t counter, const void *bound, size_t bound_bytes,
                      uint8_t *text, size_t text_bytes)
{
    uint8_t tag[SEAL_TAG_BYTES], given[SEAL_TAG_BYTES];
    if (key->cipher == SEAL_CHACHA)
        return seal_decrypt(key->secret, counter, bound, bound_bytes, text, text_bytes);
    __builtin_memcpy(given, text + text_bytes, sizeof given);
    run_gcm(key, DECRYPT, counter, bound, bound_bytes, text, text_bytes, tag);
    __builtin_memcpy(text + text_bytes, given, sizeof given);
    return seal_equal(tag, given, SEAL_TAG_BYTES);
}

/* The best of a few trials leaves out cold caches and interrupts. */
static uint64_t time_of(enum seal_cipher cipher, uint64_t (*now)(void))
{
    uint8_t text[TRIAL_BYTES + SEAL_TAG_BYTES] = {0};
    struct seal_key key;
    uint64_t best = UINT64_MAX;
    seal_key_set(&key, cipher, text);
    for (uint32_t trial = 0; trial < TRIALS; trial++) {
        const uint64_t start = now();
        seal_key_encrypt(&key, trial, "", 0, text, TRIAL_BYTES);
        const uint64_t taken = now() - start;
        if (taken < best)
            best = taken;
    }
    return best;
}

enum seal_cipher seal_fastest_cipher(uint64_t (*now)(void))
{
    return seal_has_aes() && time_of(SEAL_AES, now) <= time_of(SEAL_CHACHA, now) ? SEAL_AES : SEAL_CHACHA;
}
