/* The AVX2 cipher gives the same bytes as BearSSL's, at every length and alignment of a frame. */
#include <seal/primitives.h>
#include <test/check.h>

static unsigned uses;

static bool begin(void)
{
    static unsigned asked;
    return __builtin_cpu_supports("avx2") && ++asked != 100; /* busy once */
}

static void end(void)
{
    uses++;
}

static void test_every_length(void)
{
    static const struct seal_vector_unit unit = {begin, seal_chacha20_avx2, end};
    uint8_t key[32], expected[1700], got[sizeof expected];
    for (size_t i = 0; i < sizeof expected; i++)
        expected[i] = got[i] = (uint8_t)(i * 7);
    for (size_t bytes = 0; bytes <= 1600; bytes++) {
        memcpy(key, expected, sizeof key);
        seal_use_vector_unit(NULL);
        seal_encrypt(key, bytes << 30, "head", 4, expected + bytes % 31, bytes);
        seal_use_vector_unit(&unit);
        seal_encrypt(key, bytes << 30, "head", 4, got + bytes % 31, bytes);
        CHECK(memcmp(expected, got, sizeof got) == 0);
    }
    CHECK(uses > 1000 || !begin());
}

int main(void)
{
    RUN(test_every_length);
    return 0;
}
