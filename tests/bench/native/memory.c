/* Copies, fills and string functions. A read of each cache line follows a copy or fill, as it does in a program. */
#include <string.h>

#include "contest.h"

typedef void *copier(void *, const void *, size_t);
typedef void *filler(void *, int, size_t);
copier user_memcpy, user_memmove, runtime_memcpy, kernel_memcpy, kernel_memmove, kernel_usercopy;
filler user_memset, kernel_memset;
__typeof__(strlen) user_strlen;
__typeof__(strchr) user_strchr;
__typeof__(strcmp) user_strcmp;
__typeof__(memchr) user_memchr;
__typeof__(memcmp) user_memcmp, kernel_memcmp;

uint8_t runtime_shoal_vector_bytes = 16; /* as in user/linux */

static inline uint64_t read_back(const volatile uint8_t *at, size_t bytes)
{
    uint64_t sum = 0;
#pragma nounroll
    for (size_t i = 0; i < bytes; i += 64)
        sum += at[i];
    return sum;
}

static uint64_t copies(copier *copy, uint8_t *to, const uint8_t *from, size_t bytes, size_t count)
{
    uint64_t sum = 0;
    while (count--) {
        copy(to, from, bytes);
        sum += read_back(to, bytes);
    }
    return sum;
}

static uint64_t copy_aligned(void *routine, size_t bytes, size_t count)
{
    return copies(routine, destination, source, bytes, count);
}

static uint64_t copy_unaligned(void *routine, size_t bytes, size_t count)
{
    return copies(routine, destination + 1029, source + 3, bytes, count);
}

/* An overlapping move changes its own input, so there is no result to compare. */
static uint64_t move_up(void *routine, size_t bytes, size_t count)
{
    copies(routine, destination + 8, destination, bytes, count);
    return 0;
}

static uint64_t move_down(void *routine, size_t bytes, size_t count)
{
    copies(routine, destination, destination + 8, bytes, count);
    return 0;
}

static uint64_t fills(void *routine, size_t bytes, size_t count)
{
    uint64_t sum = 0;
    uint8_t *to = destination;
    while (count--) {
        ((filler *)routine)(to, 7, bytes);
        sum += read_back(to, bytes);
    }
    return sum;
}

void measure_memory(void)
{
    static const size_t sizes[] = {16, 40, 64, 100, 256, 600, 1500, 4096, 65536, 1 << 20};
    static const struct contest contests[] = {
        {"memcpy", "glibc", copy_aligned, user_memcpy, memcpy, TARGET},
        {"memcpy, unaligned", "glibc", copy_unaligned, user_memcpy, memcpy, TARGET},
        {"memmove, upwards", "glibc", move_up, user_memmove, memmove, TARGET},
        {"memmove, downwards", "glibc", move_down, user_memmove, memmove, TARGET},
        {"memset", "glibc", fills, user_memset, memset, TARGET},
        {"memcpy without AVX", "glibc", copy_aligned, runtime_memcpy, memcpy, NO_TARGET},
        {"kernel memcpy", "glibc", copy_aligned, kernel_memcpy, memcpy, NO_TARGET},
        {"kernel memcpy, unaligned", "glibc", copy_unaligned, kernel_memcpy, memcpy, NO_TARGET},
        {"kernel usercopy", "glibc", copy_aligned, kernel_usercopy, memcpy, NO_TARGET},
        {"kernel memmove, upwards", "glibc", move_up, kernel_memmove, memmove, NO_TARGET},
        {"kernel memmove, downwards", "glibc", move_down, kernel_memmove, memmove, NO_TARGET},
        {"kernel memset", "glibc", fills, kernel_memset, memset, NO_TARGET},
    };
    for (size_t c = 0; c < COUNT(contests); c++)
        for (size_t s = 0; s < COUNT(sizes); s++)
            measure(&contests[c], sizes[s]);
    measure(&(struct contest){"memcpy", "glibc", copy_aligned, user_memcpy, memcpy, NO_TARGET}, 64 << 20);
    measure(&(struct contest){"memset", "glibc", fills, user_memset, memset, NO_TARGET}, 64 << 20);
}

static char *text, *same_text;

#define STRING_BATCH(function, ...)                                                                                    \
    static uint64_t run_##function(void *routine, size_t bytes, size_t count)                                          \
    {                                                                                                                  \
        uint64_t sum = 0;                                                                                              \
        while (count--)                                                                                                \
            sum += (uint64_t)((__typeof__(function) *)routine)(__VA_ARGS__);                                           \
        return sum;                                                                                                    \
    }
STRING_BATCH(strlen, text)
STRING_BATCH(strchr, text, '/')
STRING_BATCH(strcmp, text, same_text)
STRING_BATCH(memchr, text, '/', bytes)
STRING_BATCH(memcmp, text, same_text, bytes)

void measure_strings(void)
{
    static const size_t sizes[] = {16, 256, 4096};
    static const struct contest contests[] = {
        {"strlen", "glibc", run_strlen, user_strlen, strlen, TARGET},
        {"strchr", "glibc", run_strchr, user_strchr, strchr, TARGET},
        {"strcmp", "glibc", run_strcmp, user_strcmp, strcmp, TARGET},
        {"memchr", "glibc", run_memchr, user_memchr, memchr, TARGET},
        {"memcmp", "glibc", run_memcmp, user_memcmp, memcmp, TARGET},
        {"kernel memcmp", "glibc", run_memcmp, kernel_memcmp, memcmp, NO_TARGET},
    };
    for (size_t c = 0; c < COUNT(contests); c++)
        for (size_t s = 0; s < COUNT(sizes); s++) {
            text = memset(destination + 3, 'a', sizes[s]);
            strcpy(text + sizes[s] - 1, "/");
            same_text = strcpy(text + 10002, text);
            measure(&contests[c], sizes[s]);
        }
}
