/* Copies, fills, searches and comparisons against the host's, between pages that must not be touched. */
#include <stdbool.h>
#include <sys/mman.h>
#include <test/check.h>

typedef void *copier(void *, const void *, size_t);
typedef void *filler(void *, int, size_t);
copier user_memmove, runtime_memmove, kernel_memmove;
filler user_memset, runtime_memset, kernel_memset;
bool kernel_usercopy(void *, const void *, size_t);
__typeof__(strlen) user_strlen;
__typeof__(strnlen) user_strnlen;
__typeof__(strchr) user_strchr;
__typeof__(strcmp) user_strcmp;
__typeof__(strncmp) user_strncmp;
__typeof__(memchr) user_memchr;
__typeof__(memcmp) user_memcmp, kernel_memcmp;

extern uint8_t user_shoal_vector_bytes;
uint8_t runtime_shoal_vector_bytes = 16;

enum { PAGE = 4096, SMALL = 2 * PAGE, LONGEST = 2200, LARGE = 34 << 20 };

static char *ours, *theirs, *original;
static size_t area_bytes;

static char *guarded(size_t bytes)
{
    char *at = mmap(NULL, bytes + 2 * PAGE, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    CHECK(at != MAP_FAILED && mprotect(at + PAGE, bytes, PROT_READ | PROT_WRITE) == 0);
    return at + PAGE;
}

static void make_areas(size_t bytes)
{
    ours = guarded(bytes), theirs = guarded(bytes), original = guarded(bytes);
    area_bytes = bytes;
    for (size_t i = 0; i < bytes / 8; i++)
        ((uint64_t *)original)[i] = (i + 1) * 0x9e3779b97f4a7c15;
}

static void *through_usercopy(void *to, const void *from, size_t bytes)
{
    return kernel_usercopy(to, from, bytes) ? to : NULL;
}

static void check_move(size_t to, size_t from, size_t bytes)
{
    copier *const moves[] = {user_memmove, runtime_memmove, kernel_memmove,
                             to - from >= bytes ? through_usercopy : NULL, NULL};
    memcpy(theirs, original, area_bytes);
    memcpy(theirs + to, original + from, bytes);
    for (size_t i = 0; moves[i]; i++) {
        memcpy(ours, original, area_bytes);
        CHECK(moves[i](ours + to, ours + from, bytes) == ours + to);
        CHECK(memcmp(ours, theirs, area_bytes) == 0);
    }
}

static void check_fill(size_t to, size_t bytes)
{
    filler *const fills[] = {user_memset, runtime_memset, kernel_memset, NULL};
    memcpy(theirs, original, area_bytes);
    memset(theirs + to, 0xa5, bytes);
    for (size_t i = 0; fills[i]; i++) {
        memcpy(ours, original, area_bytes);
        CHECK(fills[i](ours + to, 0x1a5, bytes) == ours + to);
        CHECK(memcmp(ours, theirs, area_bytes) == 0);
    }
}

static void test_every_length_with_and_without_overlap(void)
{
    for (size_t bytes = 0; bytes < LONGEST; bytes++) {
        const size_t places[] = {0, 1, 5, 22, 63, 200, SMALL - bytes}, count = sizeof places / sizeof *places;
        for (size_t to = 0; to < count; to++) {
            check_fill(places[to], bytes);
            for (size_t from = 0; from < count; from++)
                check_move(places[to], places[from], bytes);
        }
    }
}

static void test_ranges_that_bypass_the_cache(void)
{
    const size_t bytes = LARGE / 2 - 77;
    check_move(3, LARGE - bytes, bytes);
    check_move(3, 4, bytes);
    check_fill(LARGE - bytes, bytes);
}

/* The bytes around the strings are those that the searches look for. */
static void check_strings(char *a, char *b, size_t length)
{
    memset(ours, length % 2 ? 0 : 0xe9, SMALL);
    memset(theirs, 'x', SMALL);
    memset(a, 'a', length);
    a[length] = 0;
    strcpy(b, a);
    CHECK_EQUAL(user_strlen(a), length);
    CHECK(user_strnlen(a, SIZE_MAX) == length && user_strnlen(a, length / 2) == length / 2);
    CHECK(user_strchr(a, 0) == a + length && !user_strchr(a, 0xe9));
    CHECK(user_memchr(a, 0, SIZE_MAX) == a + length && !user_memchr(a, 0xe9, length + 1));
    CHECK(user_strcmp(a, b) == 0 && user_memcmp(a, b, length + 1) == 0 && kernel_memcmp(a, b, length + 1) == 0);
    CHECK(user_strncmp(a, b, SIZE_MAX) == 0 && user_strncmp(a, b, length + 2) == 0);
    for (size_t i = 0; i < length; i++) {
        a[i] = (char)0xe9;
        CHECK(user_strncmp(a, b, i + 1) > 0 && user_strncmp(b, a, SIZE_MAX) < 0 && user_strncmp(a, b, i) == 0);
        CHECK(user_strchr(a, 0xe9) == a + i && user_memchr(a, 0x1e9, length) == a + i && !user_memchr(a, 0xe9, i));
        CHECK(user_strcmp(a, b) > 0 && user_strcmp(b, a) < 0);
        CHECK(user_memcmp(a, b, i + 1) > 0 && user_memcmp(b, a, PAGE) < 0 && user_memcmp(a, b, i) == 0);
        CHECK(kernel_memcmp(a, b, i + 1) > 0 && kernel_memcmp(b, a, length) < 0 && kernel_memcmp(a, b, i) == 0);
        a[i] = 0;
        CHECK(user_strcmp(a, b) < 0 && user_strcmp(b, a) > 0);
        CHECK(user_strncmp(a, b, length) < 0);
        a[i] = 'a';
    }
    a[length] = b[length] = 'a';
    CHECK(user_strnlen(a, length + 1) == length + 1);
    CHECK(user_strncmp(a, b, length + 1) == 0 && user_strncmp(ours + SMALL, theirs + SMALL, 0) == 0);
}

static void test_strings_at_the_edges_of_pages(void)
{
    for (size_t length = 0; length < 600; length += length < 170 ? 1 : 31) {
        const size_t places[] = {0, 7, PAGE - 141, PAGE - 40, PAGE - 1, SMALL - length - 1};
        const size_t count = sizeof places / sizeof *places;
        for (size_t a = 0; a < count; a++)
            for (size_t b = 0; b < count; b++)
                check_strings(ours + places[a], theirs + places[b], length);
    }
    CHECK(!user_memchr(ours + SMALL, 0, 0) && user_memcmp(ours + SMALL, theirs + SMALL, 0) == 0);
}

int main(void)
{
    make_areas(SMALL);
    RUN(test_every_length_with_and_without_overlap);
    RUN(test_strings_at_the_edges_of_pages);
    const uint8_t widest = user_shoal_vector_bytes;
    user_shoal_vector_bytes = 16;
    RUN(test_strings_at_the_edges_of_pages);
    user_shoal_vector_bytes = widest;
    make_areas(LARGE);
    RUN(test_ranges_that_bypass_the_cache);
    return 0;
}
