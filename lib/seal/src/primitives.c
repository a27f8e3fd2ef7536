#include <seal/primitives.h>

#include <string.h>

#include <bearssl.h>

void seal_sha256(const void *a, size_t a_bytes, const void *b, size_t b_bytes, uint8_t hash_out[32])
{
    struct sha256 s;
    sha256_begin(&s);
    sha256_add(&s, a, a_bytes);
    sha256_add(&s, b, b_bytes);
    sha256_end(&s, hash_out);
}

void seal_sha256_begin(struct seal_sha256 *s)
{
    sha256_begin(&s->hash);
}

void seal_sha256_add(struct seal_sha256 *s, const void *bytes, size_t count)
{
    sha256_add(&s->hash, bytes, count);
}

void seal_sha256_end(const struct seal_sha256 *s, uint8_t hash_out[32])
{
    struct sha256 copy = s->hash;
    sha256_end(&copy, hash_out);
}

/* lib/base's SHA-256 as a hash class for BearSSL's HMAC, so that no program links a second one. */
struct hash_object {
    const br_hash_class *methods;
    struct sha256 hash;
};
_Static_assert(sizeof(struct hash_object) <= sizeof(br_hash_compat_context), "HMAC has space for it");

static const br_hash_class sha256_class;

static void hash_init(const br_hash_class **object)
{
    *object = &sha256_class;
    sha256_begin(&((struct hash_object *)object)->hash);
}

static void hash_update(const br_hash_class **object, const void *data, size_t bytes)
{
    sha256_add(&((struct hash_object *)object)->hash, data, bytes);
}

static void hash_out(const br_hash_class *const *object, void *out)
{
    struct sha256 copy = ((const struct hash_object *)object)->hash;
    sha256_end(&copy, out);
}

static uint64_t hash_state(const br_hash_class *const *object, void *out)
{
    const struct sha256 *s = &((const struct hash_object *)object)->hash;
    memcpy(out, s->state, sizeof s->state);
    return s->bytes;
}

static void hash_set_state(const br_hash_class **object, const void *state, uint64_t bytes)
{
    struct sha256 *s = &((struct hash_object *)object)->hash;
    memcpy(s->state, state, sizeof s->state);
    s->bytes = bytes;
}

static const br_hash_class sha256_class = {
    .context_size = sizeof(struct hash_object),
    .desc = BR_HASHDESC_OUT(SHA256_BYTES) | BR_HASHDESC_STATE(SHA256_BYTES) | BR_HASHDESC_LBLEN(6),
    .init = hash_init,
    .update = hash_update,
    .out = hash_out,
    .state = hash_state,
    .set_state = hash_set_state,
};

void seal_hkdf(const void *salt, size_t salt_bytes, const void *secret, size_t secret_bytes, const void *info,
               size_t info_bytes, void *out, size_t out_bytes)
{
    br_hkdf_context context;
    br_hkdf_init(&context, &sha256_class, salt, salt_bytes);
    br_hkdf_inject(&context, secret, secret_bytes);
    br_hkdf_flip(&context);
    br_hkdf_produce(&context, info, info_bytes, out, out_bytes);
    seal_wipe(&context, sizeof(context));
}

/* tools/mk/bearssl.mk takes it from OpenSSL's source. */
void openssl_x25519(uint8_t out[32], const uint8_t scalar[32], const uint8_t point[32]);

void seal_x25519_public(const uint8_t secret[32], uint8_t public_out[32])
{
    static const uint8_t base[32] = {9};
    openssl_x25519(public_out, secret, base);
}

bool seal_x25519(const uint8_t secret[32], const uint8_t public[32], uint8_t shared_out[32])
{
    static const uint8_t zero[32];
    openssl_x25519(shared_out, secret, public);
    return !seal_equal(shared_out, zero, 32);
}

#define VECTOR_BYTES_MIN 256u /* shorter texts do not repay the switch of registers */

const struct seal_vector_unit *seal_vector_unit;

void seal_use_vector_unit(const struct seal_vector_unit *unit)
{
    seal_vector_unit = unit;
}

static uint32_t chacha20_run(const void *key, const void *nonce, uint32_t counter, void *text, size_t bytes)
{
    if (bytes < VECTOR_BYTES_MIN || !seal_vector_unit || !seal_vector_unit->begin())
        return br_chacha20_ct_run(key, nonce, counter, text, bytes);
    seal_vector_unit->chacha20(key, nonce, counter, text, bytes);
    seal_vector_unit->end();
    return counter + (uint32_t)((bytes + 63) / 64);
}

static void make_nonce(uint64_t counter, uint8_t nonce[12])
{
    memset(nonce, 0, 4);
    for (int i = 0; i < 8; i++)
        nonce[4 + i] = (uint8_t)(counter >> 8 * i);
}

void seal_encrypt(const uint8_t key[32], uint64_t counter, const void *bound, size_t bound_bytes, uint8_t *text,
                  size_t text_bytes)
{
    uint8_t nonce[12];
    make_nonce(counter, nonce);
    br_poly1305_ctmulq_run(key, nonce, text, text_bytes, bound, bound_bytes, text + text_bytes, chacha20_run, 1);
}

bool seal_decrypt(const uint8_t key[32], uint64_t counter, const void *bound, size_t bound_bytes, uint8_t *text,
                  size_t text_bytes)
{
    uint8_t nonce[12], tag[SEAL_TAG_BYTES];
    make_nonce(counter, nonce);
    br_poly1305_ctmulq_run(key, nonce, text, text_bytes, bound, bound_bytes, tag, chacha20_run, 0);
    return seal_equal(tag, text + text_bytes, SEAL_TAG_BYTES);
}

bool seal_equal(const void *a, const void *b, size_t bytes)
{
    uint8_t difference = 0;
    for (size_t i = 0; i < bytes; i++)
        difference |= ((const uint8_t *)a)[i] ^ ((const uint8_t *)b)[i];
    return difference == 0;
}

void seal_wipe(void *secret, size_t bytes)
{
    memset(secret, 0, bytes);
    __asm__ volatile("" : : "r"(secret) : "memory"); /* the compiler must not drop the stores */
}
