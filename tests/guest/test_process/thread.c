/* Cancellation, thread-local storage and fork in a threaded process. */
#include "test.h"

#include <semaphore.h>

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static sem_t started;

static void unlock(void *unused)
{
    CHECK(pthread_mutex_trylock(&mutex) == EBUSY && pthread_mutex_unlock(&mutex) == 0);
}

static void *block(void *how)
{
    static pthread_cond_t never = PTHREAD_COND_INITIALIZER;
    int ends[2];
    char kind = *(const char *)how;
    CHECK(pipe(ends) == 0 && pthread_mutex_lock(&mutex) == 0);
    pthread_cleanup_push(unlock, NULL);
    sem_post(&started);
    for (;;) {
        if (kind == 'r')
            CHECK(read(ends[0], &kind, 1) == 1);
        else if (kind == 'c')
            pthread_cond_wait(&never, &mutex);
        else if (kind == 's')
            sleep(1000);
        else
            pthread_setcanceltype(PTHREAD_CANCEL_ASYNCHRONOUS, NULL);
    }
    pthread_cleanup_pop(false);
}

static void cancellation_runs_cleanup_handlers(void)
{
    static char *const ways[] = {"read", "condition", "sleep", "asynchronous"};
    sem_init(&started, false, 0);
    for (int i = 0; i < 4; i++) {
        pthread_t thread;
        void *result;
        CHECK(pthread_create(&thread, NULL, block, ways[i]) == 0 && sem_wait(&started) == 0);
        CHECK(pthread_cancel(thread) == 0 && pthread_join(thread, &result) == 0 && result == PTHREAD_CANCELED);
        CHECK(pthread_mutex_trylock(&mutex) == 0 && pthread_mutex_unlock(&mutex) == 0);
    }
}

static void *check_storage(void *first)
{
    static __thread _Alignas(256) volatile int wide = 7;
    static __thread _Alignas(512) volatile char large[20000];
    volatile uintptr_t addresses[] = {(uintptr_t)&wide, (uintptr_t)large};
    CHECK(wide++ == 7 && large[19999]++ == 0 && addresses[0] % 256 == 0 && addresses[1] % 512 == 0);
    CHECK(!first || pthread_join(*(pthread_t *)first, NULL) == 0);
    return NULL;
}

static void storage_is_aligned_and_the_first_thread_can_be_joined(void)
{
    static pthread_t first, second;
    first = pthread_self();
    check_storage(NULL);
    CHECK(pthread_create(&second, NULL, check_storage, &first) == 0);
    pthread_exit(NULL);
}

static void allocate(void)
{
    void *volatile block = malloc(1000);
    free(block);
}

static void *allocate_until_signalled(void *unused)
{
    while (!seen[SIGUSR1])
        allocate();
    return NULL;
}

static void fork_while_another_thread_allocates(void)
{
    pthread_t thread;
    count_signal(SIGUSR1, 0);
    CHECK(pthread_create(&thread, NULL, allocate_until_signalled, NULL) == 0);
    for (int i = 0; i < 10; i++)
        CHECK(status_of(in_child(allocate), 0) == 0);
    CHECK(pthread_kill(thread, SIGUSR1) == 0 && pthread_join(thread, NULL) == 0);
}

const struct test_case thread_cases[] = {
    CASE(cancellation_runs_cleanup_handlers),
    CASE(storage_is_aligned_and_the_first_thread_can_be_joined),
    CASE(fork_while_another_thread_allocates),
    {0},
};
