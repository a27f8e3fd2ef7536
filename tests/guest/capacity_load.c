/* The load of `make bench-capacity`.
 *   capacity_load put PREFIX COUNT KEYS BYTES   COUNT puts over KEYS keys; prints puts per second
 *   capacity_load hold COUNT                    as a task: takes COUNT locks, puts held/RANK, and keeps them */
#include <os/syscall.h>
#include <pthread.h>
#include <shoal/keys.h>
#include <shoal/lock.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define WRITERS 8u
#define WAIT_MS 60000u

static char value[SHOAL_LARGE_VALUE_MAX];
static const char *prefix;
static unsigned long count, keys, bytes, next;

static void require(const char *name, err_t err)
{
    if (!err)
        return;
    fprintf(stderr, "capacity_load: %s: %s\n", name, shoal_error_text(err));
    exit(1);
}

static void put(const char *name)
{
    require(name, shoal_put(shoal_cluster(), shoal_in_ms(WAIT_MS), name, value, bytes, SHOAL_ANY_REVISION, NULL));
}

static void *writer(void *unused)
{
    char name[64];
    for (unsigned long i; (i = __atomic_fetch_add(&next, 1, __ATOMIC_RELAXED)) < count;) {
        snprintf(name, sizeof name, "%s%lu", prefix, i % keys);
        put(name);
    }
    return NULL;
}

static int put_all(void)
{
    pthread_t threads[WRITERS];
    uint64_t start_ns = os_clock(CLOCK_ID_MONOTONIC_NS);
    for (unsigned i = 0; i < WRITERS; i++)
        require("thread", pthread_create(&threads[i], NULL, writer, NULL) ? E_NO_MEMORY : E_OK);
    for (unsigned i = 0; i < WRITERS; i++)
        pthread_join(threads[i], NULL);
    return printf("%.1f\n", (double)count * 1e9 / (double)(os_clock(CLOCK_ID_MONOTONIC_NS) - start_ns)) < 0;
}

static _Noreturn void hold(const char *rank, unsigned long locks)
{
    char name[64];
    struct shoal_hold held;
    for (unsigned long i = 0; i < locks; i++) {
        snprintf(name, sizeof name, "%s/%lu", rank, i);
        require(name, shoal_lock(shoal_cluster(), shoal_in_ms(WAIT_MS), name, NULL, &held));
    }
    snprintf(name, sizeof name, "held/%s", rank);
    put(name);
    for (;;)
        sleep(1000);
}

int main(int argc, char **argv)
{
    const char *rank = getenv("SHOAL_RANK");
    if (argc == 3 && strcmp(argv[1], "hold") == 0 && rank)
        hold(rank, strtoul(argv[2], NULL, 10));
    if (argc != 6 || strcmp(argv[1], "put") != 0 || !shoal_cluster())
        return 2;
    prefix = argv[2];
    count = strtoul(argv[3], NULL, 10);
    keys = strtoul(argv[4], NULL, 10);
    bytes = strtoul(argv[5], NULL, 10);
    return keys ? put_all() : 2;
}
