/* Checksums in place of the cryptographic primitives, which would take most of the simulator's time. They still tell
 * keys and damaged data apart. tests/sim/link runs the real ones against an attacker. */
#include <string.h>

#include <base/crc32c.h>
#include <seal/primitives.h>
#include <seal/random.h>

#include "cheap_crypto.h"
#include "wrap.h"

PROBE(seal_sha256);
PROBE(seal_sha256_begin);
PROBE(seal_sha256_add);
PROBE(seal_sha256_end);
PROBE(seal_hkdf);
PROBE(seal_x25519_public);
PROBE(seal_x25519);
PROBE(seal_encrypt);
PROBE(seal_decrypt);
PROBE(seal_wipe);
PROBE(seal_random_bytes);

uint64_t cheap_curve_operations;

static uint64_t mix(uint64_t x)
{
    x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9ULL + 1;
    return x ^ x >> 27;
}

static uint64_t absorb(uint64_t state, const void *bytes, size_t count)
{
    uint64_t head = 0;
    if (count >= sizeof(head))
        memcpy(&head, bytes, sizeof(head));
    return mix(mix(state + head) + crc32c(0, bytes, count));
}

static void squeeze(uint64_t state, void *out, size_t bytes)
{
    for (size_t at = 0; at < bytes; at += sizeof(state)) {
        state = mix(state);
        memcpy((uint8_t *)out + at, &state, bytes - at < sizeof(state) ? bytes - at : sizeof(state));
    }
}

void probe_seal_sha256(const void *a, size_t a_bytes, const void *b, size_t b_bytes, uint8_t hash_out[32])
{
    squeeze(absorb(absorb(0, a, a_bytes), b, b_bytes), hash_out, 32);
}

void probe_seal_sha256_begin(struct seal_sha256 *s)
{
    s->hash.state[0] = 0;
}

void probe_seal_sha256_add(struct seal_sha256 *s, const void *bytes, size_t count)
{
    s->hash.state[0] = crc32c(s->hash.state[0], bytes, count);
}

void probe_seal_sha256_end(const struct seal_sha256 *s, uint8_t hash_out[32])
{
    squeeze(s->hash.state[0], hash_out, 32);
}

void probe_seal_hkdf(const void *salt, size_t salt_bytes, const void *secret, size_t secret_bytes, const void *info,
                     size_t info_bytes, void *out, size_t out_bytes)
{
    squeeze(absorb(absorb(absorb(0, salt, salt_bytes), secret, secret_bytes), info, info_bytes), out, out_bytes);
}

void probe_seal_x25519_public(const uint8_t secret[32], uint8_t public_out[32])
{
    cheap_curve_operations++;
    memcpy(public_out, secret, 32);
}

bool probe_seal_x25519(const uint8_t secret[32], const uint8_t public[32], uint8_t shared_out[32])
{
    cheap_curve_operations++;
    squeeze(absorb(0, secret, 32) + absorb(0, public, 32), shared_out, 32);
    return true;
}

void probe_seal_encrypt(const uint8_t key[32], uint64_t counter, const void *bound, size_t bound_bytes, uint8_t *text,
                        size_t text_bytes)
{
    squeeze(absorb(absorb(absorb(counter, key, 32), bound, bound_bytes), text, text_bytes), text + text_bytes,
            SEAL_TAG_BYTES);
}

bool probe_seal_decrypt(const uint8_t key[32], uint64_t counter, const void *bound, size_t bound_bytes, uint8_t *text,
                        size_t text_bytes)
{
    uint8_t tag[SEAL_TAG_BYTES];
    memcpy(tag, text + text_bytes, sizeof(tag));
    probe_seal_encrypt(key, counter, bound, bound_bytes, text, text_bytes);
    return memcmp(tag, text + text_bytes, sizeof(tag)) == 0;
}

void probe_seal_random_bytes(struct seal_random *r, void *to, size_t bytes)
{
    squeeze(rng(), to, bytes);
}

void probe_seal_wipe(void *secret, size_t bytes)
{
    memset(secret, 0, bytes);
}
