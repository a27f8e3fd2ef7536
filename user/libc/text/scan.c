/* Searches and comparisons with vector instructions. All of them are one scan, which the compiler specializes.
 *
 * - Each function examines its first 32 bytes with SSE2, which every x86-64 processor has. Most calls end there.
 * - The rest takes 128 bytes at a time with AVX2, or else 16. Every program has its own copy, so that loop is short.
 * - A load may include bytes outside the string, but only of a page that holds a byte which the function must read.
 *   That applies to memcmp too, because programs pass it lengths that exceed a string which differs earlier.
 * - The functions are weak, so that a program can define one of them and still use the others. */
#include <abi/types.h>
#include <string.h>
#include <vector_width.h>

#define REPLACEABLE __attribute__((weak, no_builtin, aligned(64))) /* the common path fits one cache line */
#define INLINE      static inline __attribute__((always_inline))
#define INLINE_AVX  INLINE __attribute__((target("avx2")))
#define SSE         static __attribute__((noinline))
#define AVX         static __attribute__((noinline, target("avx2")))

#define LIKELY(condition) __builtin_expect(!!(condition), true)

typedef char __attribute__((vector_size(16), may_alias, aligned(1))) chunk;
typedef uint8_t __attribute__((vector_size(16))) unsigned_chunk;
typedef uint8_t __attribute__((vector_size(32), may_alias, aligned(1))) vector;

enum { CHUNK = sizeof(chunk), VECTOR = sizeof(vector), BLOCK = 4 * VECTOR };

/* One bit for each byte of a comparison's result. */
INLINE uint64_t bits_of(chunk result)
{
    uint64_t bits = (uint32_t)__builtin_ia32_pmovmskb128(result);
    __asm__("" : "+r"(bits)); /* or the compiler goes on with slower 16-bit instructions */
    return bits;
}

INLINE_AVX uint32_t vector_bits(vector result)
{
    return (uint32_t)__builtin_ia32_pmovmskb256((char __attribute__((vector_size(32))))result);
}

/* The index of the lowest bit. The compiler's own choice, bsf into another register, waits for that register's old
 * value, and is slow on AMD's processors. A processor without tzcnt runs this as bsf. */
INLINE size_t first_of(uint64_t bits)
{
    __asm__("tzcnt %0, %0" : "+r"(bits) : : "cc");
    return bits;
}

/* What ends a scan: a zero in `a`, `value` in `a`, a difference between `a` and `b`, or `most` bytes. */
enum { ZERO = 1, VALUE = 2, DIFFERENCE = 4, LENGTH = 8 };

struct scan {
    unsigned ends;
    const uint8_t *a, *b; /* they are equal in a search */
    uint8_t value;
    size_t most; /* it is not 0 */
};

INLINE bool is_beyond(const struct scan *s, size_t at)
{
    return (s->ends & LENGTH) && at >= s->most;
}

INLINE bool byte_stops(const struct scan *s, size_t at)
{
    return ((s->ends & ZERO) && !s->a[at]) || ((s->ends & VALUE) && s->a[at] == s->value) || s->a[at] != s->b[at];
}

/* One bit for each byte of a chunk that ends the scan. */
INLINE uint64_t chunk_stops(const struct scan *s, size_t at)
{
    const chunk x = *(const chunk *)(s->a + at);
    if (s->ends & DIFFERENCE) {
        const chunk same = x == *(const chunk *)(s->b + at);
        if (s->ends & ZERO)
            return bits_of(__builtin_elementwise_min((unsigned_chunk)same, (unsigned_chunk)x) == 0);
        return bits_of(same) ^ 0xffff;
    }
    chunk stops = {0};
    if (s->ends & ZERO)
        stops |= x == 0;
    if (s->ends & VALUE)
        stops |= x == (char)s->value;
    return bits_of(stops);
}

/* One bit for each position in a vector at which one of `count` successive vectors ends the scan. Each kind of scan
 * combines them in the way that takes the fewest instructions. */
INLINE_AVX uint32_t vector_stops(const struct scan *s, size_t at, int count)
{
    const vector *a = (const vector *)(s->a + at), *b = (const vector *)(s->b + at);
    if (count > 1) /* an address with an index register costs each load a further operation */
        __asm__("" : "+r"(a));
    vector any = {0}, all = ~any;
    if (s->ends & ZERO) {
        for (int i = 0; i < count; i++) {
            vector going_on = a[i];
            if (s->ends & VALUE)
                going_on = __builtin_elementwise_min(going_on, going_on ^ s->value);
            if (s->ends & DIFFERENCE)
                going_on &= (vector)(going_on == b[i]);
            all = __builtin_elementwise_min(all, going_on);
        }
        any = (vector)(all == 0);
    } else if (s->ends & DIFFERENCE) {
        for (int i = 0; i < count; i++)
            all &= (vector)(a[i] == b[i]);
        return ~vector_bits(all);
    } else {
        for (int i = 0; i < count; i++)
            any |= (vector)(a[i] == s->value);
    }
    return vector_bits(any);
}

/* The offset at which the scan ends, in a block that contains it. */
INLINE_AVX size_t stop_in_block(const struct scan *s, size_t at)
{
    uint64_t stops = vector_stops(s, at, 1) | (uint64_t)vector_stops(s, at + VECTOR, 1) << VECTOR;
    if (!stops) {
        at += 2 * VECTOR;
        stops = vector_stops(s, at, 1) | (uint64_t)vector_stops(s, at + VECTOR, 1) << VECTOR;
    }
    return at + first_of(stops);
}

/* The offset at which one of the operands next enters another page. */
INLINE size_t page_end_after(const struct scan *s, size_t at)
{
    const size_t in_a = (uintptr_t)(s->a + at) % PAGE_BYTES, in_b = (uintptr_t)(s->b + at) % PAGE_BYTES;
    return at + PAGE_BYTES - (in_a > in_b ? in_a : in_b);
}

/* Advances to the byte that ends the scan, or else to the end of the page or beyond `most`. True in the first case. */
INLINE bool advance_by_chunks(const struct scan *s, size_t *at)
{
    const size_t page_end = page_end_after(s, *at);
#pragma nounroll
    for (; *at + CHUNK <= page_end && !is_beyond(s, *at); *at += CHUNK) {
        const uint64_t stops = chunk_stops(s, *at);
        if (stops) {
            *at += first_of(stops);
            return true;
        }
    }
#pragma nounroll
    for (; *at < page_end && !is_beyond(s, *at); ++*at)
        if (byte_stops(s, *at))
            return true;
    return false;
}

/* The offset of the first byte that ends the scan, or at least `most` if there is none. No byte before `at` does. */
INLINE size_t find_stop_with_sse(const struct scan *s, size_t at)
{
    while (!is_beyond(s, at) && !advance_by_chunks(s, &at))
        continue;
    return at;
}

INLINE_AVX size_t find_stop_with_avx(const struct scan *s, size_t at)
{
    size_t page_end = page_end_after(s, at);
    for (; !LIKELY(page_end >= BLOCK) && !is_beyond(s, at); page_end = page_end_after(s, at))
        if (advance_by_chunks(s, &at))
            return at;
    for (; !is_beyond(s, at); page_end = page_end_after(s, at)) {
        const size_t last = page_end - BLOCK, end = is_beyond(s, last) ? s->most : last;
        for (; at < end; at += BLOCK)
            if (vector_stops(s, at, 4))
                return stop_in_block(s, at);
        if (is_beyond(s, at))
            return at;
        if (vector_stops(s, last, 4)) /* the last block of a page overlaps bytes that have been scanned */
            return stop_in_block(s, last);
        at = page_end;
    }
    return at;
}

/* What the library function returns for a scan that ended at an offset. */
INLINE intptr_t result_at(const struct scan *s, size_t at)
{
    if (s->ends == ZERO)
        return (intptr_t)at;
    if (is_beyond(s, at))
        return 0;
    if (s->ends & DIFFERENCE)
        return s->a[at] - s->b[at];
    return !(s->ends & ZERO) || s->a[at] == s->value ? (intptr_t)(s->a + at) : 0;
}

/* True only if the first two chunks of each operand lie in one page. For a comparison it is false a little too often.
 */
INLINE bool has_chunks(const struct scan *s)
{
    const uint32_t scale = (1ull << 32) / PAGE_BYTES; /* drops the page's number, in shorter code than a mask */
    return (uint32_t)((uintptr_t)s->a | (uintptr_t)s->b) * scale <= (PAGE_BYTES - 2 * CHUNK) * scale;
}

INLINE struct scan scan_of(unsigned ends, const void *a, uintptr_t second, size_t most)
{
    return (struct scan){ends, a, ends & DIFFERENCE ? (const void *)second : a, (uint8_t)second, most};
}

/* Defines the function `name`. Its second argument is the other operand of a comparison, or the value of a search. */
#define SCAN(type, name, kind)                                                                                         \
    AVX type name##_with_avx(const void *a, uintptr_t second, size_t most, size_t at)                                  \
    {                                                                                                                  \
        const struct scan s = scan_of(kind, a, second, most);                                                          \
        return (type)result_at(&s, find_stop_with_avx(&s, at));                                                        \
    }                                                                                                                  \
    SSE type name##_with_sse(const void *a, uintptr_t second, size_t most, size_t at)                                  \
    {                                                                                                                  \
        const struct scan s = scan_of(kind, a, second, most);                                                          \
        if (!vector_bytes())                                                                                           \
            shoal_choose_vectors();                                                                                    \
        return (type)result_at(&s, find_stop_with_sse(&s, at));                                                        \
    }                                                                                                                  \
    INLINE type name(const void *a, uintptr_t second, size_t most)                                                     \
    {                                                                                                                  \
        const struct scan s = scan_of(kind, a, second, most);                                                          \
        size_t at = 0;                                                                                                 \
        if (LIKELY(has_chunks(&s))) {                                                                                  \
            uint64_t stops = chunk_stops(&s, 0);                                                                       \
            if (stops)                                                                                                 \
                return (type)result_at(&s, first_of(stops));                                                           \
            if (LIKELY(is_beyond(&s, CHUNK)))                                                                          \
                return 0;                                                                                              \
            if ((stops = chunk_stops(&s, CHUNK)))                                                                      \
                return (type)result_at(&s, CHUNK + first_of(stops));                                                   \
            at = VECTOR - (uintptr_t)a % VECTOR; /* aligns the further loads from `a` */                               \
        }                                                                                                              \
        return LIKELY(vector_bytes() == VECTOR) ? name##_with_avx(a, second, most, at)                                 \
                                                : name##_with_sse(a, second, most, at);                                \
    }

SCAN(size_t, find_zero, ZERO)
SCAN(char *, find_in_text, ZERO | VALUE)
SCAN(void *, find_in_bytes, VALUE | LENGTH)
SCAN(int, compare_bytes, DIFFERENCE | LENGTH)
SCAN(int, compare_texts, DIFFERENCE | ZERO)
SCAN(int, compare_prefixes, DIFFERENCE | ZERO | LENGTH)

REPLACEABLE size_t strlen(const char *text)
{
    return find_zero(text, 0, 0);
}

REPLACEABLE size_t strnlen(const char *text, size_t most)
{
    const char *end = most ? find_in_bytes(text, 0, most) : NULL;
    return end ? (size_t)(end - text) : most;
}

REPLACEABLE char *strchr(const char *text, int value)
{
    return find_in_text(text, (unsigned)value, 0);
}

REPLACEABLE void *memchr(const void *from, int value, size_t bytes)
{
    return LIKELY(bytes) ? find_in_bytes(from, (unsigned)value, bytes) : NULL;
}

REPLACEABLE int memcmp(const void *a, const void *b, size_t bytes)
{
    return LIKELY(bytes) ? compare_bytes(a, (uintptr_t)b, bytes) : 0;
}

REPLACEABLE int strcmp(const char *a, const char *b)
{
    if (!LIKELY(*a == *b)) /* most comparisons in a search end here, and need no vector */
        return (uint8_t)*a - (uint8_t)*b;
    return compare_texts(a, (uintptr_t)b, 0);
}

REPLACEABLE int strncmp(const char *a, const char *b, size_t most)
{
    if (most && *a != *b)
        return (uint8_t)*a - (uint8_t)*b;
    return LIKELY(most) ? compare_prefixes(a, (uintptr_t)b, most) : 0;
}
