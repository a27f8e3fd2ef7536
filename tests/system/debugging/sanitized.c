/* sanitized CASE [FILE]: a correct program with threads and children, or one with a bug. A comment marks each bug's
 * line. */
#include <assert.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

enum { THREADS = 3, LARGE_BYTES = 1 << 20 };

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static long counter;
static atomic_int has_stored;
static volatile sig_atomic_t signals;
static volatile int eight = 8;

static void *count(void *unused)
{
    free(memset(malloc(LARGE_BYTES), 1, LARGE_BYTES));
    pthread_mutex_lock(&lock);
    counter++;
    pthread_mutex_unlock(&lock);
    return unused;
}

static void run_threads(void)
{
    pthread_t threads[THREADS];
    counter = 0;
    for (int i = 0; i < THREADS; i++)
        assert(pthread_create(&threads[i], NULL, count, NULL) == 0);
    for (int i = 0; i < THREADS; i++)
        assert(pthread_join(threads[i], NULL) == 0);
    assert(counter == THREADS);
}

static void count_signal(int number)
{
    if (number == SIGUSR1)
        signals++;
}

static void correct(void)
{
    int status;
    run_threads();
    const pid_t child = fork();
    run_threads();
    if (child == 0)
        _exit(7);
    assert(waitpid(child, &status, 0) == child && WEXITSTATUS(status) == 7);
    assert(signal(SIGUSR1, count_signal) != SIG_ERR && raise(SIGUSR1) == 0 && signals == 1);
    assert(system("echo correct") == 0);
}

static void *exec_correct(void *program)
{
    execlp(program, program, "correct", NULL);
    abort();
}

static void *store(void *unused)
{
    counter = 1;
    atomic_store_explicit(&has_stored, 1, memory_order_relaxed);
    return unused;
}

static void race(void)
{
    pthread_t thread;
    assert(pthread_create(&thread, NULL, store, NULL) == 0);
    while (!atomic_load_explicit(&has_stored, memory_order_relaxed))
        sched_yield();
    counter = 2; /* race */
    pthread_join(thread, NULL);
}

int main(int argc, char **argv)
{
    char local[8] = "", *block = malloc(8);
    pthread_t thread;
    if (argc == 3) {
        dprintf(STDOUT_FILENO, "ready\n");
        while (access(argv[2], F_OK))
            usleep(100000);
        correct();
    }
    if (strcmp(argv[1], "correct") == 0)
        correct();
    else if (strcmp(argv[1], "exec") == 0)
        assert(pthread_create(&thread, NULL, exec_correct, argv[0]) == 0 && pthread_join(thread, NULL) == 0);
    else if (strcmp(argv[1], "heap") == 0)
        block[eight] = 1; /* heap */
    else if (strcmp(argv[1], "stack") == 0)
        counter = local[eight]; /* stack */
    else if (strcmp(argv[1], "fault") == 0)
        *(char *)(long)eight = 1; /* fault */
    else if (strcmp(argv[1], "sum") == 0)
        eight += INT_MAX; /* sum */
    else if (strcmp(argv[1], "race") == 0)
        race();
    free(block);
    return 0;
}
