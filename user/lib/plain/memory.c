/* Comparing and searching memory without vector registers. Compiled without builtins, lest the compiler make calls to
 * these very functions of the loops. */
#include <stdint.h>
#include <string.h>

typedef uint64_t __attribute__((may_alias, aligned(1))) word;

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
