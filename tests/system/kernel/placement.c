/* placement CASE ARG: where threads run, and where their memory comes from. */
#define _GNU_SOURCE
#include <err.h>
#include <errno.h>
#include <pthread.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#define CHECK(condition) ((condition) ? (void)0 : err(1, "line %d: %s", __LINE__, #condition))
#define MIB              (1l << 20)

static void allow(int first, int last)
{
    cpu_set_t set = {0};
    for (int cpu = first; cpu <= last; cpu++)
        CPU_SET(cpu, &set);
    CHECK(sched_setaffinity(0, sizeof set, &set) == 0);
}

static int allowed_count(void)
{
    cpu_set_t set;
    CHECK(sched_getaffinity(0, sizeof set, &set) == 0);
    return CPU_COUNT(&set);
}

static void *check_pinned(void *cpu)
{
    CHECK(allowed_count() == 1 && sched_getcpu() == *(int *)cpu);
    return NULL;
}

static void visit_all(int count)
{
    cpu_set_t set = {0};
    pthread_t thread;
    CHECK(allowed_count() == count && sysconf(_SC_NPROCESSORS_ONLN) == count);
    CPU_SET(count, &set);
    CHECK(sched_setaffinity(0, sizeof set, &set) == -1 && errno == EINVAL);
    CHECK(count <= 64 || (sched_getaffinity(0, 8, &set) == -1 && errno == EINVAL));
    for (int cpu = 0; cpu < count; cpu++) {
        allow(cpu, cpu);
        check_pinned(&cpu);
        CHECK(pthread_create(&thread, NULL, check_pinned, &cpu) == 0 && pthread_join(thread, NULL) == 0);
    }
}

/* Prints the number of allowed CPUs now, and again when it is told to stop. */
static void watch(int cpu)
{
    allow(cpu, cpu);
    dprintf(1, "%d\n", allowed_count());
    while (access("/data/pinned.stop", F_OK))
        usleep(200000);
    dprintf(1, "%d\n", allowed_count());
}

static long free_mib(int node)
{
    char path[64], text[256] = "";
    snprintf(path, sizeof path, "/sys/devices/system/node/node%d/meminfo", node);
    FILE *file = fopen(path, "r");
    CHECK(file && fread(text, 1, sizeof text - 1, file) && strstr(text, "MemFree:") && fclose(file) == 0);
    return strtol(strstr(text, "MemFree:") + strlen("MemFree:"), NULL, 10) / 1024;
}

/* Prints its NUMA node, and the MiB that it has taken from nodes 0 and 1. */
static void fill(long mib, int sharing)
{
    const long before[] = {free_mib(0), free_mib(1)};
    unsigned cpu, node;
    char *memory = mmap(NULL, (size_t)(mib * MIB), PROT_READ | PROT_WRITE, sharing | MAP_ANONYMOUS, -1, 0);
    CHECK(memory != MAP_FAILED && getcpu(&cpu, &node) == 0);
    for (long at = 0; at < mib * MIB; at += 4096)
        memory[at] = 1;
    printf("%u %ld %ld\n", node, before[0] - free_mib(0), before[1] - free_mib(1));
}

/* Binds the first quarter of a mapping to node 1, and prints how many of its MiB are on nodes 0 and 1. */
static void bind_range(long mib, int sharing)
{
    enum { BIND = 2, STRICT = 1 };
    long counts[2] = {0};
    char *memory = mmap(NULL, (size_t)(mib * MIB), PROT_READ | PROT_WRITE, sharing | MAP_ANONYMOUS, -1, 0);
    CHECK(memory != MAP_FAILED && syscall(SYS_mbind, memory, mib / 4 * MIB, BIND, &(long){2}, 64l, 0) == 0);
    memset(memory, 1, (size_t)(mib * MIB));
    for (char *page = memory; page < memory + mib * MIB; page += 4096) {
        int node = -1;
        CHECK(syscall(SYS_move_pages, 0, 1l, &page, NULL, &node, 0) == 0 && (node == 0 || node == 1));
        counts[node] += 4096;
    }
    CHECK(syscall(SYS_mbind, memory, MIB, BIND, &(long){1}, 64l, STRICT) == -1 && errno == EIO);
    printf("%ld %ld\n", counts[0] / MIB, counts[1] / MIB);
}

static void *spin(void *started)
{
    for (*(_Atomic int *)started = 1;;)
        continue;
}

static void keep_busy(int cpu)
{
    static _Atomic int started;
    pthread_t thread;
    started = 0;
    allow(cpu, cpu);
    CHECK(pthread_create(&thread, NULL, spin, &started) == 0);
    while (!started)
        usleep(1000);
}

/* Takes memory on the second socket, keeps both its cores busy, and prints where it wakes. */
static void wake_near_memory(long mib)
{
    keep_busy(4);
    keep_busy(6);
    allow(5, 5);
    fill(mib, MAP_PRIVATE);
    allow(0, 7);
    for (int round = 0; round < 20; round++) {
        usleep(1000);
        printf("%d\n", sched_getcpu());
    }
}

/* Keeps `busy` busy, and prints where a thread goes that may use the next three CPUs. */
static void wake_beside(int busy)
{
    keep_busy(busy);
    for (int round = 0; round < 20; round++) {
        allow(busy, busy);
        allow(busy + 1, busy + 3);
        printf("%d\n", sched_getcpu());
    }
}

int main(int count, char **words)
{
    CHECK(count == 3);
    const int number = (int)strtol(words[2], NULL, 10);
    if (strcmp(words[1], "all") == 0)
        visit_all(number);
    else if (strcmp(words[1], "watch") == 0)
        watch(number);
    else if (strcmp(words[1], "beside") == 0)
        wake_beside(number);
    else if (strcmp(words[1], "home") == 0)
        wake_near_memory(number);
    else if (strncmp(words[1], "bind-", strlen("bind-")) == 0)
        bind_range(number, strcmp(words[1], "bind-shared") == 0 ? MAP_SHARED : MAP_PRIVATE);
    else
        fill(number, strcmp(words[1], "shared") == 0 ? MAP_SHARED : MAP_PRIVATE);
    return 0;
}
