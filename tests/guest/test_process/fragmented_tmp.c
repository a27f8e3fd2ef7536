/* A /tmp whose free space lies mostly between small files. */
#include "test.h"

#ifdef __shoal__
enum { BLOCK = 65536, LARGE_BLOCKS = 8, PIPES = 16 };

static int block[BLOCK / sizeof(int)];
static int large, large_blocks, small_files;

static const char *name_of(int index)
{
    static char name[16];
    snprintf(name, sizeof name, "%d", index);
    return name;
}

static bool add_small_file(void)
{
    const int fd = open(name_of(small_files++), O_CREAT | O_WRONLY, 0600);
    const bool fits = write(fd, block, BLOCK) == BLOCK;
    CHECK(close(fd) == 0);
    return fits;
}

static bool grow(void)
{
    block[0] = large_blocks;
    const bool fits = write(large, block, BLOCK) == BLOCK;
    if (fits)
        large_blocks++;
    return fits;
}

/* Fills /tmp with small files, and removes the first of them and every second of the rest. Then the large file grows
 * as far as it can. Returns how many were removed. */
static int fragment_and_fill(int first_percent)
{
    int removed = 0;
    large = open("file", O_CREAT | O_TRUNC | O_RDWR, 0600);
    while (large_blocks < LARGE_BLOCKS)
        CHECK(grow());
    while (add_small_file())
        continue;
    for (int i = 0; i < small_files; i++)
        if ((i < small_files * first_percent / 100 || i % 2) && unlink(name_of(i)) == 0)
            removed++;
    while (grow())
        continue;
    return removed;
}

static void remove_files(void)
{
    for (int i = 0; i < small_files; i++)
        unlink(name_of(i));
    CHECK(unlink("file") == 0);
}

static void fragmented_tmp_lets_a_large_file_grow(void)
{
    struct stat status;
    const int removed = fragment_and_fill(10);
    remove_files();
    CHECK(large_blocks >= removed);
    CHECK(fstat(large, &status) == 0 && status.st_blocks * 512 >= status.st_size);
    for (int i = 0; i < large_blocks; i++)
        CHECK(pread(large, block, BLOCK, (off_t)i * BLOCK) == BLOCK && block[0] == i);
}

static void fragmented_tmp_leaves_pipes_working(void)
{
    int ends[2], filled = 0;
    fragment_and_fill(50);
    for (int i = 0; i < PIPES; i++)
        if (pipe2(ends, O_NONBLOCK) == 0 && write(ends[1], block, BLOCK) == BLOCK)
            filled++;
    const bool small_file_fits = add_small_file();
    remove_files();
    CHECK(filled == PIPES && small_file_fits);
}

const struct test_case fragmented_tmp_cases[] = {
    CASE(fragmented_tmp_lets_a_large_file_grow), CASE(fragmented_tmp_leaves_pipes_working), {0}};
#endif
