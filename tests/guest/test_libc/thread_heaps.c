/* The heaps of threads that allocate often. */
#include <malloc.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include "test.h"

enum { MIB = 1 << 20, THREADS = 3, PLACES = 512 };

static void *volatile seen; /* keeps the compiler from leaving an allocation out */

static bool is_shared(const void *block)
{
    return (uintptr_t)sbrk(0) - (uintptr_t)block < 1ull << 32;
}

static void warm_up(void)
{
    for (int i = 0; i < 2000; i++)
        free(seen = malloc(1));
}

static uint64_t charged_bytes(void)
{
    struct budget_info budget;
    CHECK(!os_control(os_budget(), OP_BUDGET_INFO, (uint64_t)&budget, 0, 0, 0).err);
    return budget.used_bytes;
}

static uint64_t charged_mib(void)
{
    return charged_bytes() / MIB;
}

static void *on_thread(void *(*entry)(void *))
{
    pthread_t thread;
    void *result = NULL;
    CHECK(pthread_create(&thread, NULL, entry, NULL) == 0 && pthread_join(thread, &result) == 0);
    return result;
}

static void *use_each_function(void *unused)
{
    char *early = strdup("early");
    CHECK(is_shared(early));
    warm_up();
    const size_t before = mallinfo().uordblks;
    char *text = strdup("text");
    CHECK(!is_shared(text) && mallinfo().uordblks == before + malloc_usable_size(text));
    for (size_t bytes = 5; bytes < 3 * MIB; bytes += bytes / 2) {
        text = realloc(text, bytes);
        CHECK(text && !strcmp(text, "text") && malloc_usable_size(text) >= bytes);
        free(seen = memset(malloc(bytes), 1, bytes));
        const char *zeros = seen = calloc(1, bytes);
        CHECK(!zeros[0] && !memcmp(zeros, zeros + 1, bytes - 1));
        free(seen);
    }
    text = realloc(text, 5);
    CHECK(text && !strcmp(text, "text"));
    free(text);
    for (size_t alignment = 8; alignment <= MIB; alignment *= 2) {
        void *blocks[] = {memalign(alignment, 1), memalign(alignment, 1), memalign(alignment, 5000)};
        for (size_t i = 0; i < 3; i++) {
            seen = blocks[i];
            CHECK(seen && (uintptr_t)seen % alignment == 0 && (uintptr_t)seen % 16 == 0);
            free(seen);
        }
    }
    CHECK(mallinfo().uordblks == before);
    early = realloc(early, 100);
    CHECK(early && !strcmp(early, "early"));
    free(early);
    return NULL;
}

/* 24 MiB in a list of blocks. */
static void *make_list(void *unused)
{
    void **list = NULL;
    for (int i = 0; i < 24 * 1024; i++) {
        void **block = malloc(1024);
        *block = list;
        list = block;
    }
    return list;
}

/* Frees all but every `kept`th block, and returns those. */
static void *thin_out(void **list, int kept)
{
    void **rest = NULL;
    for (int i = 1; list; i++) {
        void **next = *list;
        if (i % kept) {
            free(list);
        } else {
            *list = rest;
            rest = list;
        }
        list = next;
    }
    return rest;
}

static void test_freed_memory_serves_the_other_allocator(void)
{
    warm_up();
    const uint64_t before = charged_mib();
    void *rest = thin_out(make_list(NULL), 4000);
    CHECK(charged_mib() < before + 12);
    thin_out(rest, INT32_MAX);

    thin_out(on_thread(make_list), INT32_MAX);
    CHECK(charged_mib() < before + 12);

    void *large = seen = memset(malloc(24 * MIB), 1, 24 * MIB), *above = seen = malloc(2 * MIB);
    free(large);
    void *list = make_list(NULL);
    CHECK(charged_mib() < before + 24 + 12);
    thin_out(list, INT32_MAX);
    free(above);
}

enum { WAVE_THREADS = 40, WAVES = 12 };
static pthread_barrier_t all_have_heaps;

static void *get_heap_and_wait(void *unused)
{
    warm_up();
    pthread_barrier_wait(&all_have_heaps);
    return NULL;
}

static void run_wave(void)
{
    pthread_t threads[WAVE_THREADS];
    for (int i = 0; i < WAVE_THREADS; i++)
        CHECK(pthread_create(&threads[i], NULL, get_heap_and_wait, NULL) == 0);
    for (int i = 0; i < WAVE_THREADS; i++)
        CHECK(pthread_join(threads[i], NULL) == 0);
}

static void test_ended_threads_leave_nothing(void)
{
    CHECK(pthread_barrier_init(&all_have_heaps, NULL, WAVE_THREADS) == 0);
    run_wave();
    const uint64_t before = charged_bytes();
    for (int wave = 0; wave < WAVES; wave++)
        run_wave();
    CHECK(charged_bytes() < before + MIB / 4);
    pthread_barrier_destroy(&all_have_heaps);
}

static size_t *places[PLACES];
static volatile bool stopping;

/* Puts a new block in a place, and checks and frees the one that was there, which is often another thread's. */
static void replace(uint32_t random)
{
    const size_t words = 1 + (random >> 20) % 300;
    size_t *block = malloc(words * sizeof *block);
    block[0] = block[words - 1] = words;
    block = __atomic_exchange_n(&places[(random >> 8) % PLACES], block, __ATOMIC_ACQ_REL);
    if (block && block[block[0] - 1] != block[0])
        abort();
    free(block);
}

static uint32_t replace_many(uint32_t random)
{
    for (int i = 0; i < PLACES * 4; i++)
        replace(random = random * 1664525 + 1013904223);
    return random;
}

static void on_alarm(int signal)
{
    static uint32_t random;
    replace(random += 0x9e3779b9);
}

static void *replace_until_stopped(void *seed)
{
    for (uint32_t random = (uint32_t)(uintptr_t)seed; !stopping;)
        random = replace_many(random);
    return NULL;
}

static void *replace_briefly(void *unused)
{
    replace_many(7);
    return NULL;
}

static void check_child(void (*run)(void))
{
    int status;
    const pid_t child = fork();
    if (!child) {
        run();
        _exit(0);
    }
    if (!CHECK(waitpid(child, &status, 0) == child && status == 0))
        printf("  the child's status is %#x\n", status);
}

static void go_on_without_the_others(void)
{
    replace_many(1);
    on_thread(replace_briefly);
    malloc_trim(0);
}

static void test_fork_and_signals_beside_busy_threads(void)
{
    pthread_t threads[THREADS];
    struct sigaction before;
    sigaction(SIGALRM, &(struct sigaction){.sa_handler = on_alarm, .sa_flags = SA_RESTART}, &before);
    setitimer(ITIMER_REAL, &(struct itimerval){{0, 5000}, {0, 5000}}, NULL);
    for (uintptr_t i = 0; i < THREADS; i++)
        CHECK(pthread_create(&threads[i], NULL, replace_until_stopped, (void *)i) == 0);
    for (uint32_t round = 0; round < 8; round++) {
        replace_many(round);
        check_child(go_on_without_the_others);
    }
    stopping = true;
    for (int i = 0; i < THREADS; i++)
        CHECK(pthread_join(threads[i], NULL) == 0);
    setitimer(ITIMER_REAL, &(struct itimerval){0}, NULL);
    sigaction(SIGALRM, &before, NULL);
}

static void exhaust_a_limit(void)
{
    warm_up();
    seen = make_list(NULL);
    setrlimit(RLIMIT_DATA, &(struct rlimit){64 * MIB, 64 * MIB});
    size_t kib = 0;
    while (kib < 64 * 1024) {
        seen = malloc(1024);
        if (!seen)
            break;
        kib++;
    }
    _exit(kib > 1024 && kib < 46 * 1024 ? 0 : 1);
}

void test_thread_heaps(void)
{
    on_thread(use_each_function);
    test_freed_memory_serves_the_other_allocator();
    test_ended_threads_leave_nothing();
    test_fork_and_signals_beside_busy_threads();
    check_child(exhaust_a_limit);
}
