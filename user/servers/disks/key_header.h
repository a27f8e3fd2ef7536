/* The header of an encrypted partition. docs/reference/formats.md has its layout.
 *
 *     | copy 0 ... copy 1 at 512 KiB ... | contents, from 1 MiB on |
 *
 * 1. Each *slot* holds the partition's key, sealed under one disk key (abi/encryption.h).
 * 2. The valid copy with the higher sequence counts.
 * 3. A change writes and flushes the worse copy before it touches the better one. A power cut therefore leaves the old
 *    header or the new one. */
#pragma once

#include "gpt.h"

#include <abi/encryption.h>

#define KEY_AREA_BYTES   MIB
#define KEY_HEADER_BYTES 4096u
#define KEY_COPY_STRIDE  (KEY_AREA_BYTES / 2)
#define KEY_SLOTS_MAX    8u
#define KEY_RETIRED_MAX  16u

enum key_header_state { KEY_HEADER_IN_USE = 1, KEY_HEADER_WIPING = 2, KEY_HEADER_ERASED = 3 };

struct key_slot {
    uint64_t id; /* of the disk key; 0: the slot is free */
    uint8_t salt[32];
    uint8_t sealed[PARTITION_KEY_BYTES + 16]; /* the text, and its tag right after it */
};

struct key_header {
    char magic[8];
    uint32_t version;
    uint32_t state; /* enum key_header_state */
    uint64_t sequence;
    struct key_slot slots[KEY_SLOTS_MAX];
    uint64_t retired[KEY_RETIRED_MAX]; /* the ids of slots that were removed, the latest first */
    uint8_t reserved[2952];
    uint8_t sha256[32]; /* of all before it */
};
static_assert(sizeof(struct key_header) == KEY_HEADER_BYTES, "key_header");

/* A header in memory, with what its next change has to know. */
struct key_copies {
    struct key_header header;
    uint32_t worse; /* the copy to write first */
    bool are_equal;
};

/* Whether the partition begins with a valid header. Only the first copy tells, since a store that is not encrypted may
 * keep any user's bytes in the place of the second. */
bool key_header_is_at(const struct medium *m, struct extent partition);

/* After an error the header is empty, and ready to be filled and written.
 * E_NOT_FOUND: both copies were read, and neither is valid. E_NOT_SUPPORTED: a later release wrote one. */
err_t key_header_read(const struct medium *m, struct extent partition, struct key_copies *out);
err_t key_header_write(const struct medium *m, struct extent partition, struct key_copies *copies);
/* Replaces the header by an empty one in this state. Even after an error it goes on to the other copy. */
err_t key_header_destroy(const struct medium *m, struct extent partition, enum key_header_state state);

/* `bytes` is at most PARTITION_KEY_BYTES. */
void key_slot_seal(struct key_slot *out, const struct disk_key *key, const uint8_t *secret, size_t bytes);
bool key_slot_open(const struct key_slot *slot, const struct disk_key *key, uint8_t *secret_out, size_t bytes);
