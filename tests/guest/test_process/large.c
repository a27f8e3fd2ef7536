/* Mappings that are large enough for huge pages, and for calls that the kernel does in pieces. */
#include "test.h"

#define PAGE      ((size_t)4096)
#define BLOCK     ((size_t)2 << 20)
#define WRITABLE  (PROT_READ | PROT_WRITE)
#define ANONYMOUS (MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE)

static char *map(char *at, size_t bytes)
{
    at = mmap(at, bytes, WRITABLE, ANONYMOUS | (at ? MAP_FIXED : 0), -1, 0);
    CHECK(at != MAP_FAILED);
    return at;
}

static volatile size_t *word(char *at, size_t offset)
{
    return (volatile size_t *)(at + offset);
}

static void fill(char *at, size_t from, size_t to, size_t mark)
{
    for (; from < to; from += PAGE)
        *word(at, from) = mark + from;
}

/* A mark of 0 stands for zeros. */
static bool holds(char *at, size_t from, size_t to, size_t mark)
{
    while (from < to && *word(at, from) == (mark ? mark + from : 0))
        from += PAGE;
    return from == to;
}

static bool store_faults(char *at)
{
    const pid_t pid = fork();
    if (pid) {
        const int status = status_of(pid, 0);
        return WIFSIGNALED(status);
    }
    *word(at, 0) = 1;
    _exit(0);
}

static void parts_of_blocks_change(void)
{
    char *at = map(NULL, 6 * BLOCK);
    fill(at, 0, 6 * BLOCK, 1);
    CHECK(mprotect(at + BLOCK + PAGE, PAGE, PROT_READ) == 0 && store_faults(at + BLOCK + PAGE));
    fill(at, BLOCK + 2 * PAGE, 2 * BLOCK, 1);
    CHECK(madvise(at + 3 * BLOCK - PAGE, 2 * PAGE, MADV_DONTNEED) == 0);
    CHECK(mprotect(at, 6 * BLOCK, PROT_NONE) == 0 && mprotect(at, 6 * BLOCK, WRITABLE) == 0);
    CHECK(munmap(at + 4 * BLOCK + PAGE, PAGE) == 0);
    CHECK(holds(at, 0, 3 * BLOCK - PAGE, 1) && holds(at, 3 * BLOCK - PAGE, 3 * BLOCK + PAGE, 0));
    CHECK(holds(at, 3 * BLOCK + PAGE, 4 * BLOCK + PAGE, 1) && holds(at, 4 * BLOCK + 2 * PAGE, 6 * BLOCK, 1));
    memcpy(at + 5 * BLOCK, "\xb8\x2a\0\0\0\xc3", 6); /* return 42 */
    CHECK(mprotect(at + 5 * BLOCK, BLOCK, PROT_READ | PROT_EXEC) == 0 && ((int (*)(void))(at + 5 * BLOCK))() == 42);
}

static void blocks_move(void)
{
    char *at = map(NULL, 3 * BLOCK), *other = map(NULL, 4 * BLOCK);
    fill(at, 0, 3 * BLOCK, 1);
    fill(other, 0, 4 * BLOCK, 2);
    CHECK(mremap(at, 3 * BLOCK, 3 * BLOCK, MREMAP_MAYMOVE | MREMAP_FIXED, other) == other);
    CHECK(holds(other, 0, 3 * BLOCK, 1) && holds(other, 3 * BLOCK, 4 * BLOCK, 2));
    CHECK((at = mremap(other, 3 * BLOCK, 5 * BLOCK, MREMAP_MAYMOVE)) != MAP_FAILED);
    CHECK(holds(at, 0, 3 * BLOCK, 1) && holds(at, 3 * BLOCK, 5 * BLOCK, 0));
    other = map(NULL, 6 * BLOCK) + PAGE;
    CHECK(mremap(at, 5 * BLOCK, 5 * BLOCK, MREMAP_MAYMOVE | MREMAP_FIXED, other) == other);
    CHECK(holds(other, 0, 3 * BLOCK, 1) && holds(other, 3 * BLOCK, 5 * BLOCK, 0));
}

static void blocks_are_copied_on_write(void)
{
    char *at = map(NULL, 4 * BLOCK);
    fill(at, 0, 4 * BLOCK, 1);
    const pid_t pid = fork();
    const size_t own = pid ? 2 : 3, from = pid ? BLOCK / 2 : BLOCK, to = from + BLOCK;
    fill(at, from, to, own);
    CHECK(!pid || status_of(pid, 0) == 0);
    CHECK(holds(at, 0, from, 1) && holds(at, from, to, own) && holds(at, to, 4 * BLOCK, 1));
    fill(at, 0, 4 * BLOCK, 4);
    CHECK(holds(at, 0, 4 * BLOCK, 4));
}

/* ---- with a second thread. One page in each block makes many page tables, and so many pieces. ---- */

enum { SPREAD_BLOCKS = 200 };
static char *spread;
static volatile bool stops;
static volatile size_t rounds;

static void *count_up(void *unused)
{
    for (; !stops; rounds++)
        for (size_t i = 0; i < SPREAD_BLOCKS; i++)
            ++*word(spread, i * BLOCK);
    return NULL;
}

static pthread_t start_counting(void)
{
    pthread_t thread;
    spread = map(NULL, SPREAD_BLOCKS * BLOCK);
    CHECK(pthread_create(&thread, NULL, count_up, NULL) == 0);
    return thread;
}

static void await_a_round(void)
{
    for (const size_t before = rounds; rounds < before + 2;)
        usleep(1000);
}

static void check_one_moment(void)
{
    for (size_t i = 1; i < SPREAD_BLOCKS; i++)
        CHECK(*word(spread, i * BLOCK) <= *word(spread, (i - 1) * BLOCK));
    CHECK(*word(spread, 0) - *word(spread, (SPREAD_BLOCKS - 1) * BLOCK) <= 1);
}

static void fork_copies_one_moment(void)
{
    const pthread_t thread = start_counting();
    for (int i = 0; i < 5; i++) {
        await_a_round();
        CHECK(status_of(in_child(check_one_moment), 0) == 0);
    }
    stops = true;
    CHECK(pthread_join(thread, NULL) == 0);
}

static void replacing_leaves_no_hole(void)
{
    const pthread_t thread = start_counting();
    for (int i = 0; i < 5; i++) {
        await_a_round();
        map(spread, SPREAD_BLOCKS * BLOCK);
    }
    stops = true;
    CHECK(pthread_join(thread, NULL) == 0);
    CHECK(mremap(spread, SPREAD_BLOCKS * BLOCK, (SPREAD_BLOCKS + 1) * BLOCK, MREMAP_MAYMOVE) != MAP_FAILED);
}

static void *count_in_first_page(void *at)
{
    for (; !stops; rounds++)
        ++*word(at, 0);
    return NULL;
}

static void no_store_is_lost_while_a_block_fills(void)
{
    pthread_t thread;
    char *at = map(NULL, 2 * BLOCK);
    CHECK(pthread_create(&thread, NULL, count_in_first_page, at) == 0);
    for (int i = 0; i < 5; i++) {
        await_a_round();
        fill(at, PAGE, BLOCK, 1);
        CHECK(madvise(at + PAGE, BLOCK - PAGE, MADV_DONTNEED) == 0);
    }
    stops = true;
    CHECK(pthread_join(thread, NULL) == 0 && *word(at, 0) == rounds);
}

const struct test_case large_cases[] = {
    CASE(parts_of_blocks_change),
    CASE(blocks_move),
    CASE(blocks_are_copied_on_write),
    CASE(fork_copies_one_moment),
    CASE(replacing_leaves_no_hole),
    CASE(no_store_is_lost_while_a_block_fills),
    {0},
};
