/* The cipher of partitions, against the host's OpenSSL. */
#include <openssl/evp.h>
#include <test/check.h>
#include <xts/xts.h>

enum { UNITS = 3, BYTES = UNITS * XTS_UNIT_BYTES, SECTORS = XTS_UNIT_BYTES / XTS_SECTOR_BYTES };

static const uint64_t offset = 20ull << 40;
static uint8_t key[PARTITION_KEY_BYTES], plain[BYTES], text[BYTES];
static struct xts cipher;

static void test_openssl_decrypts_it(void)
{
    memcpy(text, plain, BYTES);
    xts_encrypt(&cipher, offset, text, BYTES);
    for (size_t at = 0; at < BYTES; at += XTS_UNIT_BYTES) {
        const uint64_t tweak[2] = {(offset + at) / XTS_UNIT_BYTES};
        EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
        int length;
        CHECK(EVP_DecryptInit(context, EVP_aes_256_xts(), key, (const uint8_t *)tweak));
        CHECK(EVP_DecryptUpdate(context, text + at, &length, text + at, XTS_UNIT_BYTES));
        EVP_CIPHER_CTX_free(context);
    }
    CHECK(memcmp(text, plain, BYTES) == 0);
}

static void test_sectors_that_a_torn_write_missed_stay_blank(void)
{
    for (uint32_t written = 0; written < 1u << SECTORS; written++) {
        uint8_t expected[XTS_UNIT_BYTES];
        memcpy(text, plain, sizeof expected);
        memcpy(expected, plain, sizeof expected);
        xts_encrypt(&cipher, offset, text, sizeof expected);
        for (size_t sector = 0; sector < SECTORS; sector++) {
            if (written >> sector & 1)
                continue;
            memset(text + sector * XTS_SECTOR_BYTES, 0, XTS_SECTOR_BYTES);
            memset(expected + sector * XTS_SECTOR_BYTES, 0, XTS_SECTOR_BYTES);
        }
        xts_decrypt(&cipher, offset, text, sizeof expected);
        CHECK(memcmp(text, expected, sizeof expected) == 0);
    }
}

static void test_a_part_of_a_unit_is_encrypted_as_in_the_whole(void)
{
    uint8_t part[XTS_SECTOR_BYTES];
    memcpy(text, plain, BYTES);
    memcpy(part, plain, sizeof part);
    xts_encrypt(&cipher, offset, text, BYTES);
    xts_encrypt(&cipher, offset, part, sizeof part);
    CHECK(memcmp(text, part, sizeof part) == 0 && memcmp(plain, part, sizeof part) != 0);
}

int main(void)
{
    for (size_t i = 0; i < BYTES; i++)
        plain[i] = (uint8_t)(i * 131 / 7);
    memcpy(key, plain + 100, sizeof key);
    xts_set_key(&cipher, key, sizeof key);
    RUN(test_openssl_decrypts_it);
    RUN(test_sectors_that_a_torn_write_missed_stay_blank);
    RUN(test_a_part_of_a_unit_is_encrypted_as_in_the_whole);
    return 0;
}
