#include "key_header.h"

#include <base/assert.h>
#include <base/try.h>
#include <seal/primitives.h>
#include <string.h>

enum { VERSION = 1, COPIES = 2 };

[[gnu::nonstring]] static const char magic[8] = "SHOALKEY";

static void hash_header(const struct key_header *h, uint8_t hash_out[32])
{
    seal_sha256(h, offsetof(struct key_header, sha256), "", 0, hash_out);
}

/* The magic, the version and the hash have the same places in every version. */
static err_t read_copy(const struct medium *m, struct extent partition, uint32_t copy, struct key_header *out)
{
    uint8_t hash[32];
    if (partition.bytes <= KEY_AREA_BYTES)
        return E_NOT_FOUND;
    if (medium_read(m, partition.offset + copy * KEY_COPY_STRIDE, out, sizeof *out) != E_OK)
        return E_IO;
    if (memcmp(out->magic, magic, sizeof magic) != 0)
        return E_NOT_FOUND;
    hash_header(out, hash);
    if (memcmp(hash, out->sha256, sizeof hash) != 0)
        return E_NOT_FOUND;
    return out->version == VERSION ? E_OK : E_NOT_SUPPORTED;
}

static struct key_header other;

bool key_header_is_at(const struct medium *m, struct extent partition)
{
    const err_t err = read_copy(m, partition, 0, &other);
    return err == E_OK || err == E_NOT_SUPPORTED;
}

err_t key_header_read(const struct medium *m, struct extent partition, struct key_copies *out)
{
    const err_t first = read_copy(m, partition, 0, &out->header), second = read_copy(m, partition, 1, &other);
    const bool is_later = first == E_NOT_SUPPORTED || second == E_NOT_SUPPORTED;
    if (is_later || (first != E_OK && second != E_OK)) {
        memset(out, 0, sizeof *out);
        if (is_later)
            return E_NOT_SUPPORTED;
        return first == E_NOT_FOUND ? second : first;
    }
    out->are_equal = first == E_OK && second == E_OK && memcmp(&out->header, &other, sizeof other) == 0;
    out->worse = 1;
    if (first != E_OK || (second == E_OK && other.sequence >= out->header.sequence)) {
        out->header = other;
        out->worse = 0;
    }
    return E_OK;
}

static void prepare_next(struct key_header *h)
{
    memcpy(h->magic, magic, sizeof magic);
    h->version = VERSION;
    h->sequence++;
    hash_header(h, h->sha256);
}

static err_t write_copy(const struct medium *m, struct extent partition, uint32_t copy, const struct key_header *h)
{
    ASSERT(copy < COPIES && partition.bytes > KEY_AREA_BYTES);
    TRY(medium_write(m, partition.offset + copy * KEY_COPY_STRIDE, h, sizeof *h));
    return medium_flush(m);
}

err_t key_header_write(const struct medium *m, struct extent partition, struct key_copies *copies)
{
    prepare_next(&copies->header);
    TRY(write_copy(m, partition, copies->worse, &copies->header));
    TRY(write_copy(m, partition, COPIES - 1 - copies->worse, &copies->header));
    copies->are_equal = true;
    return E_OK;
}

err_t key_header_destroy(const struct medium *m, struct extent partition, enum key_header_state state)
{
    static struct key_copies copies;
    if (partition.bytes <= KEY_AREA_BYTES)
        return E_RANGE;
    (void)key_header_read(m, partition, &copies);
    copies.header = (struct key_header){.state = state, .sequence = copies.header.sequence};
    prepare_next(&copies.header);
    const err_t first = write_copy(m, partition, 0, &copies.header); /* which is the one that key_header_is_at reads */
    const err_t second = write_copy(m, partition, 1, &copies.header);
    return first == E_OK ? second : first;
}

/* The salt makes it a key for one text only, so the nonce can be constant. */
static void derive_slot_key(const struct key_slot *slot, const struct disk_key *key, uint8_t out[SEAL_KEY_BYTES])
{
    seal_derive(slot->salt, key->secret, "shoal slot", out);
}

void key_slot_seal(struct key_slot *out, const struct disk_key *key, const uint8_t *secret, size_t bytes)
{
    uint8_t slot_key[SEAL_KEY_BYTES];
    ASSERT(key->id && bytes + SEAL_TAG_BYTES <= sizeof out->sealed);
    *out = (struct key_slot){.id = key->id};
    medium_random(out->salt, sizeof out->salt);
    derive_slot_key(out, key, slot_key);
    memcpy(out->sealed, secret, bytes);
    seal_encrypt(slot_key, 0, "", 0, out->sealed, bytes);
    seal_wipe(slot_key, sizeof slot_key);
}

bool key_slot_open(const struct key_slot *slot, const struct disk_key *key, uint8_t *secret_out, size_t bytes)
{
    uint8_t slot_key[SEAL_KEY_BYTES], text[sizeof slot->sealed];
    ASSERT(bytes + SEAL_TAG_BYTES <= sizeof text);
    derive_slot_key(slot, key, slot_key);
    memcpy(text, slot->sealed, sizeof text);
    const bool is_open = seal_decrypt(slot_key, 0, "", 0, text, bytes);
    if (is_open)
        memcpy(secret_out, text, bytes);
    seal_wipe(slot_key, sizeof slot_key);
    seal_wipe(text, sizeof text);
    return is_open;
}
