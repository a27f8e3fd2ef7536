/* memcpy, memmove and memset of all user space: the C library contains this object too.
 *
 * - The ends of a range are moved with accesses that may overlap the middle, so nothing loops over single bytes.
 * - Every byte is loaded before a store can change it, so one function serves as memcpy and as memmove.
 * - The functions are weak, so that a program can define one of them and still use the others. */
#include <cpuid.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "vector_width.h"

#define INLINE static inline __attribute__((always_inline))
#define SSE    static __attribute__((noinline, force_align_arg_pointer)) /* it spills vectors to the stack */
#define AVX    static __attribute__((noinline, target("avx")))

typedef uint32_t __attribute__((may_alias, aligned(1))) bytes_4;
typedef uint64_t __attribute__((may_alias, aligned(1))) bytes_8;
typedef uint64_t __attribute__((vector_size(16), may_alias, aligned(1))) bytes_16;
typedef uint64_t __attribute__((vector_size(32), may_alias)) aligned_vector;
typedef aligned_vector __attribute__((aligned(1))) vector; /* two registers without AVX */

enum { VECTOR = sizeof(vector), SHORT = 2 * VECTOR, EDGE = 4 * VECTOR, STRIDE = 2 * EDGE };
enum { UNCACHED_BYTES = 16 << 20 }; /* longer ranges bypass the cache, which they would only empty */

__attribute__((weak)) uint8_t shoal_vector_bytes;

__attribute__((noinline)) void shoal_choose_vectors(void)
{
    enum { SSE_AND_AVX_STATE = 6 };
    uint32_t state = 0, a, b, c, d;
    __cpuid(1, a, b, c, d);
    if ((c & bit_OSXSAVE) && (c & bit_AVX))
        __asm__ volatile("xgetbv" : "=a"(state), "=d"(d) : "c"(0));
    bool has_avx2 = (state & SSE_AND_AVX_STATE) == SSE_AND_AVX_STATE;
    if (has_avx2) {
        __cpuid_count(7, 0, a, b, c, d);
        has_avx2 = b & bit_AVX2;
    }
    __atomic_store_n(&shoal_vector_bytes, has_avx2 ? 32 : 16, __ATOMIC_RELAXED);
}

/* If the compiler sees that a function returns its argument, it no longer makes tail calls to it. */
INLINE void *opaque(void *pointer)
{
    __asm__("" : "+r"(pointer));
    return pointer;
}

INLINE void store_uncached(void *to, const vector *from)
{
    const aligned_vector value = *from;
    __builtin_nontemporal_store(value, (aligned_vector *)to);
}

/* The first and the last `count` values of a range. */
#define MOVE_ENDS(type, count, to, from, bytes)                                                                        \
    do {                                                                                                               \
        type head[count], tail[count];                                                                                 \
        for (int i = 0; i < (count); i++) {                                                                            \
            head[i] = ((const type *)(from))[i];                                                                       \
            tail[i] = ((const type *)((from) + (bytes)))[i - (count)];                                                 \
        }                                                                                                              \
        for (int i = 0; i < (count); i++)                                                                              \
            ((type *)(to))[i] = head[i];                                                                               \
        for (int i = 0; i < (count); i++)                                                                              \
            ((type *)((to) + (bytes)))[i - (count)] = tail[i];                                                         \
    } while (0)

INLINE void move_edge(void *to, const void *from)
{
    const vector *f = from, a = f[0], b = f[1], c = f[2], d = f[3];
    vector *t = to;
    t[0] = a, t[1] = b, t[2] = c, t[3] = d;
}

INLINE void move_ascending(uint8_t *to, const uint8_t *from, size_t bytes)
{
    const vector head = *(const vector *)from;
    vector tail[EDGE / VECTOR];
    move_edge(tail, from + bytes - EDGE);
    uint8_t *at = to + VECTOR - (uintptr_t)to % VECTOR, *last = to + bytes - EDGE;
    const uint8_t *source = from + (at - to);
    if (__builtin_expect(bytes > UNCACHED_BYTES, false) && (uintptr_t)from - (uintptr_t)to >= bytes) {
        for (; at < last; at += EDGE, source += EDGE)
            for (int i = 0; i < EDGE / VECTOR; i++)
                store_uncached(at + i * VECTOR, (const vector *)source + i);
        __builtin_ia32_sfence();
    }
    for (; at < last - EDGE; at += STRIDE, source += STRIDE) {
        move_edge(at, source);
        move_edge(at + EDGE, source + EDGE);
    }
    if (at < last)
        move_edge(at, source);
    move_edge(last, tail);
    *(vector *)to = head;
}

INLINE void move_descending(uint8_t *to, const uint8_t *from, size_t bytes)
{
    const vector tail = *(const vector *)(from + bytes - VECTOR);
    vector head[EDGE / VECTOR];
    move_edge(head, from);
    for (size_t left = bytes - 1 - (uintptr_t)(to + bytes - 1) % VECTOR; left > EDGE; left -= EDGE)
        move_edge(to + left - EDGE, from + left - EDGE);
    move_edge(to, head);
    *(vector *)(to + bytes - VECTOR) = tail;
}

INLINE void *move_long(uint8_t *to, const uint8_t *from, size_t bytes)
{
    if (bytes <= EDGE)
        MOVE_ENDS(vector, 2, to, from, bytes);
    else if (bytes <= STRIDE)
        MOVE_ENDS(vector, 4, to, from, bytes);
    else if ((uintptr_t)to - (uintptr_t)from >= bytes)
        move_ascending(to, from, bytes);
    else
        move_descending(to, from, bytes);
    return to;
}

AVX void *move_with_avx(void *to, const void *from, size_t bytes)
{
    return move_long(opaque(to), from, bytes);
}

SSE void *move_with_sse(void *to, const void *from, size_t bytes)
{
    if (!vector_bytes())
        shoal_choose_vectors();
    return move_long(opaque(to), from, bytes);
}

__attribute__((weak)) void *memmove(void *to, const void *from, size_t bytes)
{
    uint8_t *t = to;
    const uint8_t *f = from;
    if (bytes > SHORT) {
        if (vector_bytes() == VECTOR)
            return move_with_avx(to, from, bytes);
        return move_with_sse(to, from, bytes);
    }
    if (bytes > 32)
        MOVE_ENDS(bytes_16, 2, t, f, bytes);
    else if (bytes >= 16)
        MOVE_ENDS(bytes_16, 1, t, f, bytes);
    else if (bytes >= 8)
        MOVE_ENDS(bytes_8, 1, t, f, bytes);
    else if (bytes >= 4)
        MOVE_ENDS(bytes_4, 1, t, f, bytes);
    else if (bytes >= 2)
        MOVE_ENDS(uint8_t, 2, t, f, bytes);
    else if (bytes == 1)
        *t = *f;
    return to;
}

void *memcpy(void *restrict to, const void *restrict from, size_t bytes) __attribute__((weak, alias("memmove")));

#define FILL(type, count, to, pattern)                                                                                 \
    for (int i = 0; i < (count); i++)                                                                                  \
    ((type *)(to))[i] = (type)(pattern)
#define FILL_ENDS(type, count, to, pattern, bytes)                                                                     \
    do {                                                                                                               \
        FILL(type, count, to, pattern);                                                                                \
        FILL(type, count, (to) + (bytes) - (count) * sizeof(type), pattern);                                           \
    } while (0)

INLINE void *fill_long(uint8_t *to, uint64_t word, size_t bytes)
{
    const vector pattern = {word, word, word, word};
    if (bytes <= EDGE) {
        FILL_ENDS(vector, 2, to, pattern, bytes);
        return to;
    }
    uint8_t *at = to + EDGE - (uintptr_t)to % VECTOR, *last = to + bytes - EDGE;
    FILL(vector, EDGE / VECTOR, to, pattern);
    if (bytes > STRIDE) {
        if (__builtin_expect(bytes > UNCACHED_BYTES, false)) {
            for (; at < last; at += EDGE)
                for (int i = 0; i < EDGE / VECTOR; i++)
                    store_uncached(at + i * VECTOR, &pattern);
            __builtin_ia32_sfence();
        }
        for (; at < last - EDGE; at += STRIDE)
            FILL(vector, STRIDE / VECTOR, at, pattern);
        if (at < last)
            FILL(vector, EDGE / VECTOR, at, pattern);
    }
    FILL(vector, EDGE / VECTOR, last, pattern);
    return to;
}

AVX void *fill_with_avx(void *to, uint64_t word, size_t bytes)
{
    return fill_long(opaque(to), word, bytes);
}

SSE void *fill_with_sse(void *to, uint64_t word, size_t bytes)
{
    if (!vector_bytes())
        shoal_choose_vectors();
    return fill_long(opaque(to), word, bytes);
}

__attribute__((weak)) void *memset(void *to, int value, size_t bytes)
{
    uint8_t *t = to;
    const uint64_t word = 0x0101010101010101ull * (uint8_t)value;
    if (bytes > SHORT) {
        if (vector_bytes() == VECTOR)
            return fill_with_avx(to, word, bytes);
        return fill_with_sse(to, word, bytes);
    }
    if (bytes > 32)
        FILL_ENDS(bytes_8, 4, t, word, bytes);
    else if (bytes >= 16)
        FILL_ENDS(bytes_8, 2, t, word, bytes);
    else if (bytes >= 8)
        FILL_ENDS(bytes_8, 1, t, word, bytes);
    else if (bytes >= 4)
        FILL_ENDS(bytes_4, 1, t, word, bytes);
    else if (bytes > 0)
        t[0] = t[bytes / 2] = t[bytes - 1] = (uint8_t)value;
    return to;
}
