/* The checks of where mappings go, and of what is known about their pages. */
#define _GNU_SOURCE
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/syscall.h>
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

enum { DEFAULT, PREFERRED, BIND, INTERLEAVE, LOCAL, STATIC_NODES = 1 << 15, RELATIVE_NODES = 1 << 14 };
enum { OF_NODE = 1, OF_ADDRESS = 2, ALLOWED = 4, STRICT = 1, MASK_WORDS = 16, MASK_BITS = 64 * MASK_WORDS };

/* The policy of the address, or with NULL of the thread. */
static bool has_policy(const char *at, int mode, unsigned long nodes)
{
    unsigned long mask[MASK_WORDS] = {-1ul, -1ul};
    int seen = -1;
    return syscall(SYS_get_mempolicy, &seen, mask, MASK_BITS, at, at ? OF_ADDRESS : 0) == 0 && seen == mode &&
           mask[0] == nodes && mask[1] == 0;
}

static void *check_interleaves(void *node)
{
    CHECK(has_policy(NULL, INTERLEAVE, *(unsigned long *)node));
    CHECK(syscall(SYS_set_mempolicy, DEFAULT, NULL, 0) == 0);
    return NULL;
}

/* The mask of one NUMA node with memory. It is 0 on a Linux host that lacks these calls or forbids them. */
static unsigned long usable_node(void)
{
    unsigned long mask[MASK_WORDS] = {0};
    char version[256] = "";
    FILE *file = fopen("/proc/version", "r");
    CHECK(file && fgets(version, sizeof version, file) && fclose(file) == 0);
    CHECK(syscall(SYS_get_mempolicy, NULL, mask, MASK_BITS, NULL, ALLOWED) == 0 ? mask[0] : !strstr(version, "Shoal"));
    return mask[0] & -mask[0];
}

static void thread_policies(void)
{
    unsigned long node = usable_node(), none = 0, absent = 1ul << 62;
    pthread_t thread;
    if (!node)
        return;
    CHECK(has_policy(NULL, DEFAULT, 0));
    FAILS(syscall(SYS_set_mempolicy, 99, &node, 64), EINVAL);
    FAILS(syscall(SYS_set_mempolicy, DEFAULT, &node, 64), EINVAL);
    FAILS(syscall(SYS_set_mempolicy, BIND, &none, 64), EINVAL);
    FAILS(syscall(SYS_set_mempolicy, BIND, &absent, 64), EINVAL);
    FAILS(syscall(SYS_set_mempolicy, BIND | STATIC_NODES | RELATIVE_NODES, &node, 64), EINVAL);
    FAILS(syscall(SYS_set_mempolicy, BIND, 8l, 64), EFAULT);
    FAILS(syscall(SYS_get_mempolicy, NULL, NULL, 0, NULL, OF_NODE), EINVAL);
    FAILS(syscall(SYS_get_mempolicy, NULL, NULL, 0, &node, 0), EINVAL);
    CHECK(syscall(SYS_set_mempolicy, PREFERRED, &none, 64) == 0 && has_policy(NULL, LOCAL, 0));
    CHECK(syscall(SYS_set_mempolicy, BIND | STATIC_NODES, &node, 64) == 0 &&
          has_policy(NULL, BIND | STATIC_NODES, node));
    CHECK(syscall(SYS_set_mempolicy, INTERLEAVE, &(unsigned long){node | absent}, 64) == 0);
    CHECK(pthread_create(&thread, NULL, check_interleaves, &node) == 0 && pthread_join(thread, NULL) == 0);
    const pid_t child = fork();
    if (child == 0)
        _exit(!has_policy(NULL, INTERLEAVE, node));
    CHECK(status_of(child) == 0 && has_policy(NULL, INTERLEAVE, node));
}

static void range_policies(void)
{
    const unsigned long node = usable_node();
    char *at = map_zeros(NULL, 4 * PAGE, PROT_READ | PROT_WRITE, 0);
    int number = -1, states[3];
    if (!node)
        return;
    CHECK(munmap(at + 3 * PAGE, PAGE) == 0);
    FAILS(syscall(SYS_mbind, at + 1, PAGE, BIND, &node, 64, 0), EINVAL);
    FAILS(syscall(SYS_mbind, at, 4 * PAGE, BIND, &node, 64, 0), EFAULT);
    FAILS(syscall(SYS_get_mempolicy, NULL, NULL, 0, at + 3 * PAGE, OF_ADDRESS), EFAULT);
    CHECK(syscall(SYS_mbind, at + PAGE, 1l, BIND, &node, 64, STRICT) == 0);
    CHECK(has_policy(at, DEFAULT, 0) && has_policy(at + PAGE, BIND, node) && has_policy(at + 2 * PAGE, DEFAULT, 0));
    at[PAGE] = 1;
    CHECK(syscall(SYS_get_mempolicy, &number, NULL, 0, at + PAGE, OF_NODE | OF_ADDRESS) == 0 && 1ul << number == node);
    CHECK(syscall(SYS_move_pages, 0, 3l, (char *[]){at + PAGE, at, at + 3 * PAGE}, NULL, states, 0) == 0);
    CHECK(states[0] == number && (states[1] == -ENOENT || states[1] == -EFAULT) && states[2] == -EFAULT);
    const pid_t child = fork();
    if (child == 0)
        _exit(!has_policy(at + PAGE, BIND, node));
    CHECK(status_of(child) == 0);
    char *moved = mremap(at + PAGE, PAGE, 8 * PAGE, MREMAP_MAYMOVE);
    CHECK(*moved == 1 && has_policy(moved + 7 * PAGE, BIND, node));
    CHECK(map_zeros(moved, PAGE, PROT_READ | PROT_WRITE, MAP_FIXED) == moved && has_policy(moved, DEFAULT, 0));
}

const struct test mapping_tests[] = {TEST(free_addresses),
                                     TEST(large_reservations),
                                     TEST(resident_pages),
                                     TEST(mapping_sizes),
                                     TEST(thread_policies),
                                     TEST(range_policies),
                                     {0}};
