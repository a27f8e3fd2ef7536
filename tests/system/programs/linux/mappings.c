/* The checks of where mappings go, and of what is known about their pages. */
#define _GNU_SOURCE
#include <pthread.h>
#include <stdio.h>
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

const struct test mapping_tests[] = {TEST(free_addresses), TEST(large_reservations), {0}};
