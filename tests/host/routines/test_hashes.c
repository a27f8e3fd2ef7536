/* The processor's instructions, where the host has them, give the results of the portable code. */
#include <test/check.h>

#include "../../../lib/base/crc32c.c" // NOLINT(bugprone-suspicious-include)

typedef void hasher(const void *, size_t, const void *, size_t, uint8_t *);
hasher user_seal_sha256, kernel_seal_sha256;
__typeof__(crc32c) user_crc32c, kernel_crc32c;

enum { LONGEST = 500 };
static uint8_t data[LONGEST + 16];

static void test_crc32c(void)
{
    CHECK_EQUAL(by_table(0, (const uint8_t *)"123456789", 9), 0xe3069283u);
    for (uint32_t bytes = 0, crc = 0; bytes < LONGEST; bytes++) {
        const uint8_t *at = data + bytes % 13;
        const uint32_t expected = by_table(crc, at, bytes);
        CHECK_EQUAL(user_crc32c(crc, at, bytes), expected);
        CHECK_EQUAL(kernel_crc32c(crc, at, bytes), expected);
        crc = expected;
    }
}

/* The kernel's SHA-256 is always the portable one. */
static void test_sha256(void)
{
    uint8_t portable[32], chosen[32];
    kernel_seal_sha256("abc", 3, "", 0, portable);
    CHECK(memcmp(portable, "\xba\x78\x16\xbf\x8f\x01\xcf\xea", 8) == 0); /* the example of FIPS 180 */
    for (size_t bytes = 0; bytes < LONGEST; bytes++) {
        kernel_seal_sha256(data + bytes % 13, bytes, data, 70, portable);
        user_seal_sha256(data + bytes % 13, bytes, data, 70, chosen);
        CHECK(memcmp(portable, chosen, sizeof chosen) == 0);
    }
}

int main(void)
{
    for (size_t i = 0; i < sizeof data; i++)
        data[i] = (uint8_t)(i * 0x9e3779b1 >> 16);
    RUN(test_crc32c);
    RUN(test_sha256);
    return 0;
}
