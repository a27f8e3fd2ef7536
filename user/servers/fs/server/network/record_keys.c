/* See record_keys.h. */
#include "record_keys.h"

void record_keys_start(struct record_keys *k, const uint8_t secret[SEAL_KEY_BYTES], enum seal_cipher best)
{
    __builtin_memcpy(k->secret, secret, sizeof k->secret);
    k->best = best;
    k->bytes = 0;
    for (enum seal_cipher cipher = SEAL_CHACHA; cipher <= best; cipher++)
        seal_key_derive(&k->keys[cipher], cipher, secret);
}

static const struct seal_key *key_for(const struct record_keys *k, uint32_t word)
{
    return &k->keys[word & UNDER_AES ? SEAL_AES : SEAL_CHACHA];
}

static void advance(struct record_keys *k, uint32_t word)
{
    static const char purpose[] = "shoal fs next keys";
    uint8_t next[SEAL_KEY_BYTES];
    k->counter++;
    k->bytes += (word & RECORD_LENGTH) + SEAL_TAG_BYTES;
    if (!(word & LAST_UNDER_KEY))
        return;
    seal_hkdf("", 0, k->secret, sizeof k->secret, purpose, sizeof purpose - 1, next, sizeof next);
    record_keys_start(k, next, k->best);
    seal_wipe(next, sizeof next);
}

uint32_t record_seal(struct record_keys *k, uint32_t word, uint8_t *text)
{
    if (k->bytes >= RENEWAL_BYTES)
        word |= LAST_UNDER_KEY;
    seal_key_encrypt(key_for(k, word), k->counter, &word, sizeof word, text, word & RECORD_LENGTH);
    advance(k, word);
    return word;
}

bool record_open(struct record_keys *k, uint32_t word, uint8_t *text)
{
    if (!seal_key_decrypt(key_for(k, word), k->counter, &word, sizeof word, text, word & RECORD_LENGTH))
        return false;
    advance(k, word);
    return true;
}
