#include <base/crc32c.h>

#include <cpuid.h>

/* Four bytes at a time: tables[n][b] is what the byte b does to the sum when n more follow it. That is linear: each
 * entry is the sum of those of its bits, which are given here, so there are constants to check and no start-up code.
 * Built for the reflected polynomial 0x82f63b78. */
#define BIT(i, n, value) ((i) >> (n)&1 ? (value) : 0)
#define ENTRY(i, a, b, c, d, e, f, g, h)                                                                               \
    BIT(i, 0, a) ^ BIT(i, 1, b) ^ BIT(i, 2, c) ^ BIT(i, 3, d) ^ BIT(i, 4, e) ^ BIT(i, 5, f) ^ BIT(i, 6, g) ^           \
        BIT(i, 7, h)
#define ENTRIES_4(i, ...)                                                                                              \
    ENTRY(i, __VA_ARGS__), ENTRY(i + 1, __VA_ARGS__), ENTRY(i + 2, __VA_ARGS__), ENTRY(i + 3, __VA_ARGS__)
#define ENTRIES_16(i, ...)                                                                                             \
    ENTRIES_4(i, __VA_ARGS__), ENTRIES_4(i + 4, __VA_ARGS__), ENTRIES_4(i + 8, __VA_ARGS__),                           \
        ENTRIES_4(i + 12, __VA_ARGS__)
#define ENTRIES_64(i, ...)                                                                                             \
    ENTRIES_16(i, __VA_ARGS__), ENTRIES_16(i + 16, __VA_ARGS__), ENTRIES_16(i + 32, __VA_ARGS__),                      \
        ENTRIES_16(i + 48, __VA_ARGS__)
#define ENTRIES(...)                                                                                                   \
    ENTRIES_64(0, __VA_ARGS__), ENTRIES_64(64, __VA_ARGS__), ENTRIES_64(128, __VA_ARGS__), ENTRIES_64(192, __VA_ARGS__)

static const uint32_t tables[4][256] = {
    {ENTRIES(0xf26b8303, 0xe13b70f7, 0xc79a971f, 0x8ad958cf, 0x105ec76f, 0x20bd8ede, 0x417b1dbc, 0x82f63b78)},
    {ENTRIES(0x13a29877, 0x274530ee, 0x4e8a61dc, 0x9d14c3b8, 0x3fc5f181, 0x7f8be302, 0xff17c604, 0xfbc3faf9)},
    {ENTRIES(0xa541927e, 0x4f6f520d, 0x9edea41a, 0x38513ec5, 0x70a27d8a, 0xe144fb14, 0xc76580d9, 0x8b277743)},
    {ENTRIES(0xdd45aab8, 0xbf672381, 0x7b2231f3, 0xf64463e6, 0xe964b13d, 0xd725148b, 0xaba65fe7, 0x52a0c93f)},
};

static uint32_t by_table(uint32_t crc, const uint8_t *p, size_t bytes)
{
    crc = ~crc;
    for (; bytes >= 4; bytes -= 4, p += 4) {
        uint32_t four;
        __builtin_memcpy(&four, p, 4);
        four ^= crc;
        crc = tables[3][four & 255] ^ tables[2][four >> 8 & 255] ^ tables[1][four >> 16 & 255] ^ tables[0][four >> 24];
    }
    for (; bytes > 0; bytes--)
        crc = crc >> 8 ^ tables[0][(crc ^ *p++) & 255];
    return ~crc;
}

/* SSE4.2's instruction works on general registers, so the kernel can use it too. */
static uint32_t by_instruction(uint32_t crc, const uint8_t *p, size_t bytes)
{
    uint64_t sum = ~crc, eight;
#pragma GCC unroll 4
    for (; bytes >= 8; bytes -= 8, p += 8) {
        __builtin_memcpy(&eight, p, 8);
        __asm__("crc32q %1, %0" : "+r"(sum) : "r"(eight));
    }
    for (; bytes > 0; bytes--, p++)
        __asm__("crc32b %1, %k0" : "+r"(sum) : "r"(*p));
    return ~(uint32_t)sum;
}

/* The features stay valid, because a task moves only between nodes that have the same. */
uint32_t crc32c(uint32_t crc, const void *data, size_t bytes)
{
    static uint32_t known; /* 0 until CPUID is read */
    uint32_t features = __atomic_load_n(&known, __ATOMIC_RELAXED), leaf = 1;
    if (!features) {
        __asm__ volatile("cpuid" : "+a"(leaf), "=c"(features) : : "rbx", "rdx");
        __atomic_store_n(&known, features | 1, __ATOMIC_RELAXED);
    }
    return features & bit_SSE4_2 ? by_instruction(crc, data, bytes) : by_table(crc, data, bytes);
}
