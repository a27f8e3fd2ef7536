/* The keys of one direction of a connection between file servers.
 *   - Each record has a word with its length and marks, which the tag covers. The nonce counts the records.
 *   - After RENEWAL_BYTES the sender marks a record LAST_UNDER_KEY. Both ends then derive new keys, and erase the old.
 */
#pragma once

#include <seal/cipher.h>

#define UNDER_AES      (1u << 31)
#define WITH_PARCEL    (1u << 30)
#define LAST_UNDER_KEY (1u << 29)
#define RECORD_LENGTH  (LAST_UNDER_KEY - 1)

#define RENEWAL_BYTES (16ull << 20)

struct record_keys {
    uint8_t secret[SEAL_KEY_BYTES];
    struct seal_key keys[SEAL_AES + 1];
    enum seal_cipher best; /* it has no key for a later cipher */
    uint64_t counter;
    uint64_t bytes; /* under the present keys */
};

void record_keys_start(struct record_keys *k, const uint8_t secret[SEAL_KEY_BYTES], enum seal_cipher best);
/* Both work in place, and the tag follows the text. Returns the word to send. */
uint32_t record_seal(struct record_keys *k, uint32_t word, uint8_t *text);
bool record_open(struct record_keys *k, uint32_t word, uint8_t *text);
