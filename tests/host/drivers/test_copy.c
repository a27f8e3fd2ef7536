/* The copies of drivers and servers against the host's, with and without AVX. */
#include <test/check.h>

static void *(*const host_move)(void *, const void *, size_t) = memmove;

#define memcpy  plain_memcpy
#define memmove plain_memmove
#define memset  plain_memset
#define memcmp  plain_memcmp
#define memchr  plain_memchr
#pragma clang diagnostic ignored "-Wmissing-prototypes"
#include "../../../user/lib/plain/memory.c" // NOLINT(bugprone-suspicious-include)

static void test_every_length_with_and_without_overlap(void)
{
    static const size_t sources[] = {0, 6, 22, 38, 1200};
    uint8_t ours[2400], theirs[sizeof ours];
    for (size_t bytes = 0; bytes < 1100; bytes++)
        for (size_t n = 0; n < sizeof sources / sizeof *sources; n++) {
            for (size_t i = 0; i < sizeof ours; i++)
                ours[i] = theirs[i] = (uint8_t)(i % 251);
            CHECK(plain_memmove(ours + 5, ours + sources[n], bytes) == ours + 5);
            host_move(theirs + 5, theirs + sources[n], bytes);
            CHECK(__builtin_memcmp(ours, theirs, sizeof ours) == 0);
        }
}

static void test_a_fill_of_every_length(void)
{
    for (size_t bytes = 0; bytes < 300; bytes++) {
        uint8_t area[320] = {0};
        CHECK(plain_memset(area + 5, 0x1a5, bytes) == area + 5);
        for (size_t i = 0; i < sizeof area; i++)
            CHECK_EQUAL(area[i], i >= 5 && i < 5 + bytes ? 0xa5 : 0);
    }
}

int main(void)
{
    RUN(test_a_fill_of_every_length);
    RUN(test_every_length_with_and_without_overlap);
    enabled_state = 1;
    RUN(test_every_length_with_and_without_overlap);
    return 0;
}
