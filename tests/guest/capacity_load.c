/* The load of `make bench-capacity`.
 *   capacity_load put PREFIX COUNT KEYS BYTES   COUNT puts over KEYS keys; prints puts per second
 *   capacity_load fill PREFIX KEYS BYTES        puts KEYS keys in full transactions; prints keys per second
 *   capacity_load hold HOLDERS LOCKS            as a job: each of HOLDERS processes takes LOCKS locks and puts
 * held/NUMBER */
#include <os/syscall.h>
#include <pthread.h>
#include <shoal/keys.h>
#include <shoal/lock.h>
#include <shoal/txn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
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

static void *put_singly(void *unused)
{
    char name[64];
    for (;;) {
        const unsigned long i = __atomic_fetch_add(&next, 1, __ATOMIC_RELAXED);
        if (i >= count)
            break;
        snprintf(name, sizeof name, "%s%lu", prefix, i % keys);
        put(name);
    }
    return NULL;
}

static void *put_in_batches(void *unused)
{
    char name[64];
    struct shoal_txn txn;
    bool held;
    for (;;) {
        const unsigned long first = __atomic_fetch_add(&next, TXN_STEPS_MAX, __ATOMIC_RELAXED);
        if (first >= count)
            break;
        shoal_txn_begin(&txn);
        for (unsigned long i = first; i < first + TXN_STEPS_MAX && i < count; i++) {
            snprintf(name, sizeof name, "%s%lu", prefix, i);
            shoal_txn_put(&txn, SHOAL_THEN, name, value, bytes);
        }
        require(name, shoal_txn_commit(&txn, shoal_cluster(), shoal_in_ms(WAIT_MS), &held, NULL));
    }
    return NULL;
}

static int write_all(void *(*writer)(void *))
{
    pthread_t threads[WRITERS];
    uint64_t start_ns = os_clock(CLOCK_ID_MONOTONIC_NS);
    for (unsigned i = 0; i < WRITERS; i++)
        require("thread", pthread_create(&threads[i], NULL, writer, NULL) ? E_NO_MEMORY : E_OK);
    for (unsigned i = 0; i < WRITERS; i++)
        pthread_join(threads[i], NULL);
    return printf("%.1f\n", (double)count * 1e9 / (double)(os_clock(CLOCK_ID_MONOTONIC_NS) - start_ns)) < 0;
}

static _Noreturn void hold(unsigned long holder, unsigned long locks)
{
    char name[64];
    struct shoal_hold held;
    for (unsigned long i = 0; i < locks; i++) {
        snprintf(name, sizeof name, "%lu/%lu", holder, i);
        require(name, shoal_lock(shoal_cluster(), shoal_in_ms(WAIT_MS), name, NULL, &held));
    }
    snprintf(name, sizeof name, "held/%lu", holder);
    put(name);
    for (;;)
        sleep(1000);
}

static unsigned long number(const char *text)
{
    return text ? strtoul(text, NULL, 10) : 0;
}

/* One process may hold only a share of all locks. The task fails as soon as one of its holders ends. */
static int start_holders(unsigned long holders, unsigned long locks)
{
    const unsigned long tasks = number(getenv("SHOAL_COUNT"));
    for (unsigned long holder = number(getenv("SHOAL_RANK")); tasks && holder < holders; holder += tasks) {
        pid_t child = fork();
        require("fork", child < 0 ? E_NO_MEMORY : E_OK);
        if (child == 0)
            hold(holder, locks);
    }
    wait(NULL);
    return 1;
}

int main(int argc, char **argv)
{
    if (argc < 4 || !shoal_cluster())
        return 2;
    if (argc == 4 && strcmp(argv[1], "hold") == 0)
        return start_holders(number(argv[2]), number(argv[3]));
    prefix = argv[2];
    count = number(argv[3]);
    bytes = number(argv[argc - 1]);
    keys = number(argv[argc - 2]);
    if (argc == 5 && strcmp(argv[1], "fill") == 0)
        return write_all(put_in_batches);
    return argc == 6 && strcmp(argv[1], "put") == 0 && keys ? write_all(put_singly) : 2;
}
