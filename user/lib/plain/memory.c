/* Copying and comparing memory, a vector or a word at a time where that is possible. Compiled without builtins, lest
 * the compiler make calls to these very functions of the loops. */
#include <cpuid.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

typedef uint64_t __attribute__((may_alias, aligned(1))) word;

typedef uint8_t __attribute__((vector_size(16), may_alias, aligned(1))) vector;

/* `bytes` is a constant power of two, at most 256. */
static inline __attribute__((always_inline)) void copy_block(uint8_t **to, const uint8_t **from, size_t bytes)
{
    if (bytes == 1)
        **to = **from;
    else if (bytes == 2)
        __builtin_memmove(*to, *from, 2);
    else if (bytes == 4)
        __builtin_memmove(*to, *from, 4);
    else if (bytes == 8)
        *(word *)*to = *(const word *)*from;
#pragma clang loop unroll(full)
    for (size_t i = 0; i < 256 / sizeof(vector); i++)
        if (i < bytes / sizeof(vector))
            ((vector *)*to)[i] = ((const vector *)*from)[i];
    *to += bytes;
    *from += bytes;
}

static uint32_t enabled_state; /* XCR0; 0 until it is read */

static bool has_avx(void)
{
    enum { SSE_AND_AVX_STATE = 6 };
    uint32_t state = __atomic_load_n(&enabled_state, __ATOMIC_RELAXED), a, b, c, d;
    if (state == 0) {
        state = 1;
        __cpuid(1, a, b, c, d);
        if ((c & bit_OSXSAVE) && (c & bit_AVX))
            __asm__ volatile("xgetbv" : "=a"(state), "=d"(d) : "c"(0));
        __atomic_store_n(&enabled_state, state, __ATOMIC_RELAXED);
    }
    return (state & SSE_AND_AVX_STATE) == SSE_AND_AVX_STATE;
}

/* Ascending, so `to` may overlap the start of `from`. */
__attribute__((noinline)) static void *copy_up(void *to, const void *from, size_t bytes)
{
    uint8_t *t = to;
    const uint8_t *f = from;
    const uint8_t *blocks_end = f + bytes / 256 * 256;
    if (f != blocks_end && has_avx()) {
        for (; f != blocks_end; t += 256, f += 256)
            __asm__ volatile(".irp at, 0, 32, 64, 96, 128, 160, 192, 224\n"
                             "vmovups \\at(%1), %%ymm0; vmovups %%ymm0, \\at(%0)\n"
                             ".endr"
                             :
                             : "r"(t), "r"(f)
                             : "xmm0", "memory");
        __asm__ volatile("vzeroupper");
    }
    while (f != blocks_end)
        copy_block(&t, &f, 256);
#pragma clang loop unroll(full)
    for (int bit = 7; bit >= 0; bit--)
        if (bytes >> bit & 1)
            copy_block(&t, &f, (size_t)1 << bit);
    return to;
}

__attribute__((noinline)) void *memcpy(void *restrict to, const void *restrict from, size_t bytes)
{
    return copy_up(to, from, bytes);
}

void *memmove(void *to, const void *from, size_t bytes)
{
    uint8_t *t = to;
    const uint8_t *f = from;
    if ((uintptr_t)t - (uintptr_t)f >= bytes)
        return copy_up(to, from, bytes);
    for (; bytes >= 8; bytes -= 8)
        *(word *)(t + bytes - 8) = *(const word *)(f + bytes - 8);
    while (bytes--)
        t[bytes] = f[bytes];
    return to;
}

static void fill_block(word *to, uint64_t pattern)
{
    to[0] = to[1] = to[2] = to[3] = pattern;
}

void *memset(void *to, int value, size_t bytes)
{
    uint8_t *t = to;
    uint64_t pattern = 0x0101010101010101ull * (uint8_t)value;
    if (bytes >= 32) { /* the last block may overlap the one before it */
        uint8_t *last = t + bytes - 32;
        for (; t < last; t += 32)
            fill_block((word *)t, pattern);
        fill_block((word *)last, pattern);
        return to;
    }
#pragma clang loop unroll(disable)
    for (; bytes >= 8; bytes -= 8, t += 8)
        *(word *)t = pattern;
#pragma clang loop unroll(disable)
    while (bytes--)
        *t++ = (uint8_t)value;
    return to;
}

int memcmp(const void *a, const void *b, size_t bytes)
{
    const uint8_t *x = a, *y = b;
    for (; bytes >= 8 && *(const word *)x == *(const word *)y; bytes -= 8)
        x += 8, y += 8;
    for (; bytes > 0; bytes--, x++, y++)
        if (*x != *y)
            return *x < *y ? -1 : 1;
    return 0;
}

void *memchr(const void *from, int value, size_t bytes)
{
    const uint8_t *f = from;
    for (; bytes > 0; bytes--, f++)
        if (*f == (uint8_t)value)
            return (void *)f;
    return NULL;
}
