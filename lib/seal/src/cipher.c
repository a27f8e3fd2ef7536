/* GCM (NIST SP 800-38D) is composed here from BearSSL's AES-CTR and GHASH, because its own GCM context points to the
 * key and could not be copied. The nonce is that of Noise's AESGCM: four zero bytes and the big-endian counter. */
#include <seal/cipher.h>

#include <base/assert.h>
#include <bearssl.h>

enum { TAG_BLOCK = 1, FIRST_TEXT_BLOCK = 2, TRIALS = 4, TRIAL_BYTES = 1024 };
_Static_assert(sizeof(br_aes_x86ni_ctr_keys) == sizeof(((struct seal_key *)0)->schedule), "the schedule fits");

bool seal_has_aes(void)
{
    if (!seal_vector_unit || !seal_vector_unit->begin())
        return false;
    const bool present = br_aes_x86ni_ctr_get_vtable() && br_ghash_pclmul_get();
    seal_vector_unit->end();
    return present;
}

static void begin_aes(void)
{
    const bool usable = seal_vector_unit->begin();
    ASSERT(usable);
}

static void apply_stream(const struct seal_key *key, uint64_t counter, uint32_t block, void *text, size_t bytes)
{
    const uint64_t nonce[2] = {0, __builtin_bswap64(counter)};
    br_aes_x86ni_ctr_run((const void *)key->schedule, (const uint8_t *)nonce + 4, block, text, bytes);
}

static void make_tag(const struct seal_key *key, uint64_t counter, const void *bound, size_t bound_bytes,
                     const uint8_t *text, size_t text_bytes, uint8_t tag_out[SEAL_TAG_BYTES])
{
    const uint64_t bits[2] = {__builtin_bswap64(bound_bytes * 8), __builtin_bswap64(text_bytes * 8)};
    uint8_t blocks[64] = {0}; /* BearSSL handles anything shorter byte by byte */
    br_ghash_pclmul(blocks, key->secret, bound, bound_bytes);
    br_ghash_pclmul(blocks, key->secret, text, text_bytes);
    br_ghash_pclmul(blocks, key->secret, bits, sizeof bits);
    apply_stream(key, counter, TAG_BLOCK, blocks, sizeof blocks);
    __builtin_memcpy(tag_out, blocks, SEAL_TAG_BYTES);
}

void seal_key_set(struct seal_key *key_out, enum seal_cipher cipher, const uint8_t key[32])
{
    *key_out = (struct seal_key){.cipher = cipher};
    if (cipher == SEAL_CHACHA) {
        memcpy(key_out->secret, key, SEAL_KEY_BYTES);
        return;
    }
    begin_aes();
    br_aes_x86ni_ctr_init((void *)key_out->schedule, key, SEAL_KEY_BYTES);
    apply_stream(key_out, 0, 0, key_out->secret, SEAL_TAG_BYTES);
    seal_vector_unit->end();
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
    if (key->cipher == SEAL_CHACHA) {
        seal_encrypt(key->secret, counter, bound, bound_bytes, text, text_bytes);
        return;
    }
    begin_aes();
    apply_stream(key, counter, FIRST_TEXT_BLOCK, text, text_bytes);
    make_tag(key, counter, bound, bound_bytes, text, text_bytes, text + text_bytes);
    seal_vector_unit->end();
}

bool seal_key_decrypt(const struct seal_key *key, uint64_t counter, const void *bound, size_t bound_bytes,
                      uint8_t *text, size_t text_bytes)
{
    uint8_t tag[SEAL_TAG_BYTES];
    if (key->cipher == SEAL_CHACHA)
        return seal_decrypt(key->secret, counter, bound, bound_bytes, text, text_bytes);
    begin_aes();
    make_tag(key, counter, bound, bound_bytes, text, text_bytes, tag);
    apply_stream(key, counter, FIRST_TEXT_BLOCK, text, text_bytes);
    seal_vector_unit->end();
    return seal_equal(tag, text + text_bytes, SEAL_TAG_BYTES);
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
        best = taken < best ? taken : best;
    }
    return best;
}

enum seal_cipher seal_fastest_cipher(uint64_t (*now)(void))
{
    return seal_has_aes() && time_of(SEAL_AES, now) <= time_of(SEAL_CHACHA, now) ? SEAL_AES : SEAL_CHACHA;
}
