/* What mmap and pthread_create cost in a process that has few mappings and threads, and in one that has many. */
#include <err.h>
#include <errno.h>
#include <limits.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

enum { FEW = 100, MANY_MAPPINGS = 20000, MANY_THREADS = 4000, SAMPLES = 50, PAGE = 4096 };

static sem_t started, never;

static uint64_t now_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
}

/* Neighbours differ, so that they cannot be merged. */
static void add_mapping(int number)
{
    if (mmap(NULL, PAGE, number % 2 ? PROT_READ : PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0) ==
        MAP_FAILED)
        err(1, "mapping %d", number);
}

static void *wait_forever(void *unused)
{
    sem_post(&started);
    sem_wait(&never);
    return NULL;
}

/* Every other one is detached. */
static void add_thread(int number)
{
    pthread_t thread;
    pthread_attr_t attributes;
    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, PTHREAD_STACK_MIN);
    pthread_attr_setdetachstate(&attributes, number % 2 ? PTHREAD_CREATE_DETACHED : PTHREAD_CREATE_JOINABLE);
    errno = pthread_create(&thread, &attributes, wait_forever, NULL);
    if (errno)
        err(1, "thread %d", number);
    sem_wait(&started);
}

static void measure(const char *name, void (*add)(int), int many)
{
    uint64_t start = 0;
    for (int number = 0; number <= many; number++) {
        if (number == FEW || number == many)
            printf("%s at %d: %llu ns\n", name, number, (unsigned long long)(now_ns() - start) / SAMPLES);
        if (number == FEW - SAMPLES || number == many - SAMPLES)
            start = now_ns();
        add(number);
    }
}

int main(void)
{
    sem_init(&started, 0, 0);
    sem_init(&never, 0, 0);
    measure("mmap", add_mapping, MANY_MAPPINGS);
    measure("pthread_create", add_thread, MANY_THREADS);
    return 0;
}
