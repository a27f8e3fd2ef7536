/* Searches and comparisons of 16 bytes at a time, with SSE2, which every x86-64 processor has.
 *
 * A load may include bytes outside the string, but only of a page that holds a byte which the function must read.
 * The functions are weak, so that a program can define one of them and still use the others. */
#include <abi/types.h>
#include <string.h>

#define REPLACEABLE __attribute__((weak, no_builtin))

typedef char __attribute__((vector_size(16), may_alias)) chunk;
typedef chunk __attribute__((aligned(1))) unaligned_chunk;

enum { CHUNK = sizeof(chunk), ALL_BYTES = (1 << CHUNK) - 1 };

/* One bit for each byte of a comparison's result. */
static inline uint32_t bits_of(chunk result)
{
    return (uint32_t)__builtin_ia32_pmovmskb128(result);
}

static inline uint32_t matches(const char *aligned, char one, char other)
{
    const chunk bytes = *(const chunk *)aligned;
    return bits_of((bytes == one) | (bytes == other));
}

/* The offset of the first byte that has one of two values, or at least `most` if there is none. `most` is not 0. */
static inline __attribute__((always_inline)) size_t find(const char *text, char one, char other, size_t most)
{
    const size_t before = (uintptr_t)text % CHUNK;
    uint32_t found = matches(text - before, one, other) >> before;
    if (found)
        return (size_t)__builtin_ctz(found);
#pragma unroll 4
    for (size_t at = CHUNK - before; most == SIZE_MAX || at < most; at += CHUNK)
        if ((found = matches(text + at, one, other)))
            return at + (size_t)__builtin_ctz(found);
    return most;
}

REPLACEABLE size_t strlen(const char *text)
{
    return find(text, 0, 0, SIZE_MAX);
}

REPLACEABLE char *strchr(const char *text, int value)
{
    text += find(text, (char)value, 0, SIZE_MAX);
    return *text == (char)value ? (char *)text : NULL;
}

REPLACEABLE void *memchr(const void *from, int value, size_t bytes)
{
    const size_t most = bytes < PTRDIFF_MAX ? bytes : PTRDIFF_MAX;
    const size_t at = most ? find(from, (char)value, (char)value, most) : 0;
    return at < most ? (char *)from + at : NULL;
}

static inline bool four_are_equal(const void *a, const void *b)
{
    const unaligned_chunk *x = a, *y = b;
    return bits_of((x[0] == y[0]) & (x[1] == y[1]) & (x[2] == y[2]) & (x[3] == y[3])) == ALL_BYTES;
}

enum compared { BYTES, TEXT, BOUNDED_TEXT };

/* Compares until a difference, `most` bytes or, for text, a zero. Programs pass memcmp lengths that exceed a string
 * which differs earlier, so it must not read ahead into another page either. */
static inline __attribute__((always_inline)) int compare(const uint8_t *a, const uint8_t *b, size_t most,
                                                         enum compared kind)
{
    const bool is_text = kind != BYTES;
    for (size_t at = 0; kind == TEXT || at < most;) {
        const size_t in_a = (uintptr_t)(a + at) % PAGE_BYTES, in_b = (uintptr_t)(b + at) % PAGE_BYTES;
        const size_t page_end = at + PAGE_BYTES - (in_a > in_b ? in_a : in_b);
        const size_t end = page_end < most ? page_end : most;
        while (!is_text && at + 4 * CHUNK < end && four_are_equal(a + at, b + at))
            at += 4 * CHUNK;
        for (; at + CHUNK <= page_end; at += CHUNK) {
            const chunk x = *(const unaligned_chunk *)(a + at), y = *(const unaligned_chunk *)(b + at);
            const uint32_t stops = bits_of(is_text ? (x == y) & (x != 0) : x == y) ^ ALL_BYTES;
            if (stops) {
                at += (size_t)__builtin_ctz(stops);
                return kind == TEXT || at < most ? a[at] - b[at] : 0;
            }
            if (kind != TEXT && at + CHUNK >= most)
                return 0;
        }
        for (; at < end; at++)
            if (a[at] != b[at] || (is_text && !a[at]))
                return a[at] - b[at];
    }
    return 0;
}

REPLACEABLE int memcmp(const void *a, const void *b, size_t bytes)
{
    return compare(a, b, bytes, BYTES);
}

REPLACEABLE int strcmp(const char *a, const char *b)
{
    if (*a != *b) /* most comparisons end here */
        return (uint8_t)*a - (uint8_t)*b;
    return compare((const uint8_t *)a, (const uint8_t *)b, SIZE_MAX, TEXT);
}

REPLACEABLE int strncmp(const char *a, const char *b, size_t most)
{
    if (most && *a != *b)
        return (uint8_t)*a - (uint8_t)*b;
    return compare((const uint8_t *)a, (const uint8_t *)b, most, BOUNDED_TEXT);
}
