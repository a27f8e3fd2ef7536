/* The functions that compilers call by themselves, without vector registers. memcpy is in copy.S. */
#include <abi/types.h>
#include <base/mem.h>

#define STRING_BYTES 2048u /* below this, a string instruction starts too slowly */

typedef uint64_t __attribute__((may_alias, aligned(1))) word;

static inline void fill_words(char *to, uint64_t pattern, size_t bytes)
{
    for (size_t i = 0; i < bytes / 8; i++)
        ((word *)to)[i] = pattern;
}

/* The last store may overlap the one before it. */
void *memset(void *to, int value, size_t bytes)
{
    char *d = to, *end = d + bytes;
    const uint64_t pattern = (uint8_t)value * 0x0101010101010101ull;
    if (bytes >= STRING_BYTES) {
        size_t words = bytes / 8;
        __asm__ volatile("rep stosq" : "+D"(d), "+c"(words) : "a"(pattern) : "memory");
        fill_words(end - 8, pattern, 8);
    } else if (bytes >= 64) {
        for (; d < end - 64; d += 64)
            fill_words(d, pattern, 64);
        fill_words(end - 64, pattern, 64);
    } else if (bytes >= 8) {
        for (; d < end - 8; d += 8)
            fill_words(d, pattern, 8);
        fill_words(end - 8, pattern, 8);
    } else {
        while (d < end)
            *d++ = (char)value;
    }
    return to;
}

void *memmove(void *to, const void *from, size_t bytes)
{
    if ((uintptr_t)to - (uintptr_t)from >= bytes)
        return memcpy(to, from, bytes);
#pragma unroll 4
    for (; bytes > 16; bytes -= 8)
        *(word *)((char *)to + bytes - 8) = *(const word *)((const char *)from + bytes - 8);
    return memcpy(to, from, bytes); /* it loads up to 16 bytes before it stores any */
}

static int compare_words(const uint8_t *x, const uint8_t *y)
{
    const uint64_t a = __builtin_bswap64(*(const word *)x), b = __builtin_bswap64(*(const word *)y);
    return (a > b) - (a < b);
}

int memcmp(const void *a, const void *b, size_t bytes)
{
    const uint8_t *x = a, *y = b;
    if (bytes >= 8) { /* the last word may overlap the one before it */
        const uint8_t *x_last = x + bytes - 8, *y_last = y + bytes - 8;
        for (; x < x_last; x += 8, y += 8)
            if (*(const word *)x != *(const word *)y)
                return compare_words(x, y);
        return compare_words(x_last, y_last);
    }
    for (size_t i = 0; i < bytes; i++)
        if (x[i] != y[i])
            return x[i] < y[i] ? -1 : 1;
    return 0;
}

size_t strlen(const char *text)
{
    size_t n = 0;
    while (text[n])
        n++;
    return n;
}

int strcmp(const char *a, const char *b)
{
    while (*a && *a == *b)
        a++, b++;
    return (unsigned char)*a - (unsigned char)*b;
}
