/* The functions that compilers call by themselves. String instructions need no vector registers; by eight bytes they
 * are fast on old processors and under emulation as well. */
#include <abi/types.h>
#include <base/mem.h>

/* An emulator runs an unrolled loop several times faster than a string instruction. Whole pages are left to the string
 * instructions, which are at their best there on real processors. */
#define STRIDE          128u
#define EACH_WORD(code) ".irp at, 0, 8, 16, 24, 32, 40, 48, 56, 64, 72, 80, 88, 96, 104, 112, 120\n" code "\n.endr"

static bool is_worth_unrolling(size_t bytes)
{
    return bytes >= STRIDE && bytes != PAGE_BYTES;
}

/* The compiler takes each block for one instruction, and would inline it in hundreds of places. */
__attribute__((noinline)) static void copy_strides(char *to, const char *from, size_t bytes)
{
    for (const char *end = from + bytes; from != end; to += STRIDE, from += STRIDE)
        __asm__ volatile(EACH_WORD("mov \\at(%1), %%rax; mov %%rax, \\at(%0)")
                         :
                         : "r"(to), "r"(from)
                         : "rax", "memory");
}

__attribute__((noinline)) static void fill_strides(char *to, uint64_t pattern, size_t bytes)
{
    for (const char *end = to + bytes; to != end; to += STRIDE)
        __asm__ volatile(EACH_WORD("mov %1, \\at(%0)") : : "r"(to), "r"(pattern) : "memory");
}

void *memcpy(void *to, const void *from, size_t bytes)
{
    char *d = to;
    if (is_worth_unrolling(bytes)) {
        const size_t whole = bytes - bytes % STRIDE;
        copy_strides(d, from, whole);
        d += whole, from = (const char *)from + whole, bytes -= whole;
    }
    size_t words = bytes / 8;
    __asm__ volatile("rep movsq" : "+D"(d), "+S"(from), "+c"(words)::"memory");
    bytes %= 8;
    __asm__ volatile("rep movsb" : "+D"(d), "+S"(from), "+c"(bytes)::"memory");
    return to;
}

void *memset(void *to, int value, size_t bytes)
{
    char *d = to;
    const uint64_t pattern = (uint8_t)value * 0x0101010101010101ull;
    if (is_worth_unrolling(bytes)) {
        const size_t whole = bytes - bytes % STRIDE;
        fill_strides(d, pattern, whole);
        d += whole, bytes -= whole;
    }
    size_t words = bytes / 8;
    __asm__ volatile("rep stosq" : "+D"(d), "+c"(words) : "a"(pattern) : "memory");
    bytes %= 8;
    __asm__ volatile("rep stosb" : "+D"(d), "+c"(bytes) : "a"(value) : "memory");
    return to;
}

void *memmove(void *to, const void *from, size_t bytes)
{
    if ((uintptr_t)to - (uintptr_t)from >= bytes)
        return memcpy(to, from, bytes);
    char *d = (char *)to + bytes - 1;
    const char *s = (const char *)from + bytes - 1;
    __asm__ volatile("std; rep movsb; cld" : "+D"(d), "+S"(s), "+c"(bytes)::"memory");
    return to;
}

int memcmp(const void *a, const void *b, size_t bytes)
{
    const uint8_t *x = a, *y = b;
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
