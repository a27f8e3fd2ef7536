/* The checks of where mappings go, and of what is known about their pages. */
#define _GNU_SOURCE
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#include "checks.h"

#define PAGE 4096l
#define TIB  (1l << 40)

static char *map_zeros(void *at, size_t bytes, int protection, int flags)
{
    return mmap(at, bytes, protection, MAP_PRIVATE | MAP_ANONYMOUS | flags, -1, 0);
}

static void *identity(void *value)
{
    return value;
}

/* What /proc/self/maps shows as free can be reserved and unmapped without harm. */
static void free_addresses(void)
{
    unsigned long gaps[32][2], start, end;
    size_t count = 0;
    pthread_t thread;
    FILE *maps = fopen("/proc/self/maps", "r");
    for (unsigned long last = TIB; fscanf(maps, "%lx-%lx%*[^\n]", &start, &end) == 2 && end < 128 * TIB; last = end) {
        if (start > last + 4 * TIB) {
            gaps[count][0] = last + TIB;
            gaps[count++][1] = start - last - 2 * TIB;
        }
    }
    CHECK(count > 0);
    for (size_t i = 0; i < count; i++) {
        char *at = (char *)gaps[i][0];
        CHECK(map_zeros(at, gaps[i][1], PROT_NONE, MAP_FIXED | MAP_NORESERVE) == at);
        CHECK(msync(at, PAGE, MS_ASYNC) == 0 && msync(at + gaps[i][1] - PAGE, PAGE, MS_ASYNC) == 0);
        CHECK(pthread_create(&thread, NULL, identity, NULL) == 0 && pthread_join(thread, NULL) == 0);
        CHECK(munmap(at, gaps[i][1]) == 0);
        FAILS(msync(at, PAGE, MS_ASYNC), ENOMEM);
        FAILS(msync(at + gaps[i][1] - PAGE, PAGE, MS_ASYNC), ENOMEM);
    }
}

static void large_reservations(void)
{
    for (int i = 0; i < 8; i++)
        CHECK(map_zeros(NULL, i % 2 ? 8 * TIB : TIB, PROT_NONE, 0) != MAP_FAILED);
    CHECK(setrlimit(RLIMIT_AS, &(struct rlimit){36 * TIB, 36 * TIB}) == 0);
    FAILS((long)map_zeros(NULL, PAGE, PROT_NONE, 0), ENOMEM);
}

/* `expected` has a digit for each page. */
static bool is_resident(char *at, const char *expected)
{
    unsigned char vector[16];
    const size_t pages = strlen(expected);
    memset(vector, 0xff, sizeof vector);
    bool agrees = mincore(at, pages * PAGE - 1, vector) == 0 && vector[pages] == 0xff;
    for (size_t i = 0; i < pages; i++)
        agrees &= (vector[i] & 1) == expected[i] - '0';
    return agrees;
}

static void resident_pages(void)
{
    char *at = map_zeros(NULL, 6 * PAGE, PROT_READ | PROT_WRITE, 0);
    CHECK(is_resident(at, "000000"));
    at[PAGE] = 1;
    CHECK(mlock(at + 3 * PAGE, 2 * PAGE) == 0 && is_resident(at, "010110"));
    CHECK(mprotect(at + PAGE, PAGE, PROT_NONE) == 0 && is_resident(at, "010110"));
    CHECK(madvise(at, 2 * PAGE, MADV_DONTNEED) == 0 && is_resident(at, "000110"));

    const int fd = memfd_create("sparse", 0);
    CHECK(ftruncate(fd, 5 * PAGE) == 0);
    at = mmap(NULL, 4 * PAGE, PROT_READ, MAP_SHARED, fd, PAGE);
    CHECK(pwrite(fd, "x", 1, 3 * PAGE) == 1 && is_resident(at, "0010"));
}

/* The sum of a field over the mappings that start in the range. */
static long smaps_pages(const char *at, size_t bytes, const char *field)
{
    char line[1200];
    unsigned long first, end, start = 0;
    long kib = 0;
    FILE *smaps = fopen("/proc/self/smaps", "r");
    while (fgets(line, sizeof line, smaps)) {
        if (sscanf(line, "%lx-%lx", &first, &end) == 2)
            start = first;
        else if (start - (unsigned long)at < bytes && strncmp(line, field, strlen(field)) == 0)
            kib += strtol(line + strlen(field), NULL, 10);
    }
    fclose(smaps);
    return kib * 1024 / PAGE;
}

static void mapping_sizes(void)
{
    const size_t bytes = 8 * TIB;
    char *at = map_zeros(NULL, bytes, PROT_READ | PROT_WRITE, MAP_NORESERVE);
    (void)madvise(at, bytes, MADV_NOHUGEPAGE);
    CHECK(at[TIB] == 0 && smaps_pages(at, bytes, "Rss:") == 0);
    at[0] = at[3 * TIB] = at[bytes - 1] = 1;
    CHECK(smaps_pages(at, bytes, "Private_Dirty:") == 3 && smaps_pages(at, bytes, "Locked:") == 0);
    CHECK(mlock(at + PAGE, 4 * PAGE) == 0);
    CHECK(smaps_pages(at, bytes, "Rss:") == 7 && smaps_pages(at, bytes, "Locked:") == 4);
    const pid_t child = fork();
    if (child == 0)
        _exit(smaps_pages(at, bytes, "Shared_Dirty:") != 7 || smaps_pages(at, bytes, "Locked:") != 0);
    CHECK(status_of(child) == 0);
}

const struct test mapping_tests[] = {
    TEST(free_addresses), TEST(large_reservations), TEST(resident_pages), TEST(mapping_sizes), {0}};
