/* AES-256-XTS for partitions, on OpenSSL's routines for AES-NI.
 *
 * 1. A *unit* has XTS_UNIT_BYTES, and its tweak is its number as 16 little-endian bytes.
 * 2. Each 16 bytes depend only on themselves and their place, so a torn write leaves every sector old or new.
 * 3. A sector that is all zeros on the disk reads as zeros. A blank partition therefore stays blank. */
#pragma once

#include <abi/encryption.h>

#define XTS_UNIT_BYTES   4096u
#define XTS_SECTOR_BYTES 512u

struct xts {
    bool is_used; /* false: the partition is not encrypted, and the functions below change nothing */
    uint32_t encrypting[61], decrypting[61], tweaking[61];
};

bool xts_is_supported(void); /* by this CPU */
/* `bytes` is PARTITION_KEY_BYTES, or 0 for a partition that is not encrypted. */
void xts_set_key(struct xts *x, const uint8_t *key, size_t bytes);
/* In place. `offset` is at the start of a unit, and `bytes` are whole sectors. */
void xts_encrypt(const struct xts *x, uint64_t offset, void *text, size_t bytes);
void xts_decrypt(const struct xts *x, uint64_t offset, void *text, size_t bytes);
