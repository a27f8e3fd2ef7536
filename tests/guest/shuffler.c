/* shuffler MIB STOP [fast]: changes that much private memory, some shared memory and a file in every way that a copy of
 * them must follow, until the file STOP exists. It keeps a checksum of each page, and prints "intact" if all are right.
 * With `fast`, it also keeps rewriting whole pages. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define PAGE       4096u
#define WORDS      (PAGE / sizeof(uint64_t))
#define SMALL      64u  /* pages of the shared memory and of the file */
#define BUSY       300u /* private pages that change most */
#define READ_WRITE (PROT_READ | PROT_WRITE)
#define PRIVATE    (MAP_PRIVATE | MAP_ANONYMOUS)

struct area {
    uint64_t (*pages)[WORDS];
    uint64_t *sums;
    size_t count;
};

static struct area own, shared;
static uint64_t file_sums[SMALL];
static int file;

static void require(int holds, const char *what)
{
    if (!holds) {
        printf("wrong: %s\n", what);
        exit(1);
    }
}

static uint64_t draw(void)
{
    static uint64_t state = 1;
    state ^= state << 13;
    state ^= state >> 7;
    state ^= state << 17;
    return state;
}

static uint64_t sum_of(const uint64_t *page)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < WORDS; i++)
        sum = sum * 31 + page[i];
    return sum;
}

static void change(const struct area *a, size_t n, size_t words)
{
    require(sum_of(a->pages[n]) == a->sums[n], a == &own ? "a private page" : "a shared page");
    for (size_t at = draw(); words--; at++)
        a->pages[n][at % WORDS] = draw();
    a->sums[n] = sum_of(a->pages[n]);
}

static struct area make_area(size_t count, int flags)
{
    const struct area a = {mmap(NULL, count * PAGE, READ_WRITE, flags, -1, 0), calloc(count, sizeof(uint64_t)), count};
    require(a.pages != MAP_FAILED && a.sums, "no memory");
    for (size_t n = 0; n < count; n++)
        change(&a, n, WORDS / 2);
    return a;
}

static void check_file_page(size_t n)
{
    uint64_t page[WORDS] = {0};
    require(pread(file, page, PAGE, (off_t)(n * PAGE)) >= 0 && sum_of(page) == file_sums[n], "a page of the file");
}

static void change_file(void)
{
    uint64_t page[WORDS] = {0};
    const size_t n = draw() % SMALL;
    check_file_page(n);
    if (draw() % 8 == 0) {
        require(ftruncate(file, (off_t)(n * PAGE)) == 0, "ftruncate");
        memset(file_sums + n, 0, (SMALL - n) * sizeof *file_sums);
        return;
    }
    page[n] = draw() % 3 ? draw() : 0;
    require(pwrite(file, page, PAGE, (off_t)(n * PAGE)) == PAGE, "pwrite");
    file_sums[n] = sum_of(page);
}

/* The page that comes back in its place holds zeros. */
static void remove_page(size_t n, int moves_it)
{
    if (moves_it) {
        require(mremap(own.pages[n], PAGE, PAGE, MREMAP_MAYMOVE | MREMAP_FIXED, own.pages[n + 1]) != MAP_FAILED,
                "mremap");
        own.sums[n + 1] = own.sums[n];
    }
    require(mmap(own.pages[n], PAGE, READ_WRITE, PRIVATE | MAP_FIXED, -1, 0) != MAP_FAILED, "mmap");
    own.sums[n] = 0;
}

static void step(void)
{
    const size_t n = draw() % (draw() % 16 ? BUSY : own.count - 1), what = draw() % 32;
    if (what < 2) {
        remove_page(n, (int)what);
    } else if (what == 2) {
        require(!mprotect(own.pages[n], PAGE, PROT_NONE) && !usleep(1000) && !mprotect(own.pages[n], PAGE, READ_WRITE),
                "mprotect");
    } else if (what == 3) {
        change_file();
    } else if (what == 4) {
        change(&shared, n % SMALL, 1);
    } else {
        change(&own, n, what == 5 ? WORDS : 1);
    }
}

int main(int argc, char **argv)
{
    require(argc == 3 || argc == 4, "usage");
    own = make_area(strtoul(argv[1], NULL, 10) * 256, PRIVATE);
    shared = make_area(SMALL, MAP_SHARED | MAP_ANONYMOUS);
    file = open("shuffled", O_RDWR | O_CREAT | O_TRUNC, 0600);
    puts("ready");
    fflush(stdout);
    while (access(argv[2], F_OK) != 0) {
        for (int i = 0; i < 200; i++) {
            step();
            for (int k = 0; argc == 4 && k < 8; k++)
                change(&own, BUSY + draw() % (own.count - BUSY), WORDS);
        }
        usleep(20000);
    }
    for (size_t n = 0; n < own.count; n++)
        change(&own, n, 0);
    for (size_t n = 0; n < SMALL; n++) {
        change(&shared, n, 0);
        check_file_page(n);
    }
    puts("intact");
    return 0;
}
