#include <xts/xts.h>

#include <base/assert.h>
#include <base/compare.h>
#include <cpuid.h>
#include <string.h>

enum { HALF_BYTES = PARTITION_KEY_BYTES / 2, HALF_BITS = 8 * HALF_BYTES };

/* OpenSSL's assembly (tools/mk/bearssl.mk). It reads the CPU's features only to tune for particular models, and
 * lib/seal has the same definition. */
__attribute__((weak)) const uint32_t OPENSSL_ia32cap_P[2] = {0};
int aesni_set_encrypt_key(const uint8_t *key, int bits, uint32_t schedule_out[61]);
int aesni_set_decrypt_key(const uint8_t *key, int bits, uint32_t schedule_out[61]);
void aesni_xts_encrypt(const void *from, void *to, size_t bytes, const uint32_t schedule[61],
                       const uint32_t tweak_schedule[61], const uint64_t tweak[2]);
void aesni_xts_decrypt(const void *from, void *to, size_t bytes, const uint32_t schedule[61],
                       const uint32_t tweak_schedule[61], const uint64_t tweak[2]);

bool xts_is_supported(void)
{
    uint32_t a, b, c, d;
    __cpuid(1, a, b, c, d);
    return c & bit_AES;
}

void xts_set_key(struct xts *x, const uint8_t *key, size_t bytes)
{
    ASSERT(bytes == 0 || bytes == PARTITION_KEY_BYTES);
    *x = (struct xts){.is_used = bytes != 0};
    if (!x->is_used)
        return;
    aesni_set_encrypt_key(key, HALF_BITS, x->encrypting);
    aesni_set_decrypt_key(key, HALF_BITS, x->decrypting);
    aesni_set_encrypt_key(key + HALF_BYTES, HALF_BITS, x->tweaking);
}

void xts_encrypt(const struct xts *x, uint64_t offset, void *text, size_t bytes)
{
    if (!x->is_used)
        return;
    ASSERT(offset % XTS_UNIT_BYTES == 0 && bytes % XTS_SECTOR_BYTES == 0);
    for (size_t done = 0; done < bytes; done += XTS_UNIT_BYTES) {
        const uint64_t tweak[2] = {(offset + done) / XTS_UNIT_BYTES};
        uint8_t *unit = (uint8_t *)text + done;
        aesni_xts_encrypt(unit, unit, smaller(bytes - done, XTS_UNIT_BYTES), x->encrypting, x->tweaking, tweak);
    }
}

static bool is_blank(const uint8_t *sector)
{
    for (size_t at = 0; at < XTS_SECTOR_BYTES; at += sizeof(uint64_t)) {
        uint64_t word;
        __builtin_memcpy(&word, sector + at, sizeof word);
        if (word)
            return false;
    }
    return true;
}

static void decrypt_unit(const struct xts *x, uint64_t number, uint8_t *unit, size_t bytes)
{
    const uint64_t tweak[2] = {number};
    uint32_t blanks = 0; /* a bit for each sector */
    for (size_t sector = 0; sector < bytes / XTS_SECTOR_BYTES; sector++)
        if (is_blank(unit + sector * XTS_SECTOR_BYTES))
            blanks |= 1u << sector;
    if (blanks == (1u << bytes / XTS_SECTOR_BYTES) - 1)
        return;
    aesni_xts_decrypt(unit, unit, bytes, x->decrypting, x->tweaking, tweak);
    for (; blanks; blanks &= blanks - 1)
        memset(unit + (size_t)__builtin_ctz(blanks) * XTS_SECTOR_BYTES, 0, XTS_SECTOR_BYTES);
}

void xts_decrypt(const struct xts *x, uint64_t offset, void *text, size_t bytes)
{
    if (!x->is_used)
        return;
    ASSERT(offset % XTS_UNIT_BYTES == 0 && bytes % XTS_SECTOR_BYTES == 0);
    for (size_t done = 0; done < bytes; done += XTS_UNIT_BYTES)
        decrypt_unit(x, (offset + done) / XTS_UNIT_BYTES, (uint8_t *)text + done,
                     smaller(bytes - done, XTS_UNIT_BYTES));
}
