/* A threaded program for debuggers. With an argument, it prints its pid and works until a debugger clears `busy`. */
#define _GNU_SOURCE
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

static volatile int busy;
static __thread int own_number;
static pthread_barrier_t barrier;
static int channel[2];

static double scale(double value)
{
    const double doubled = 2 * value;
    return doubled;
}

static long total;

/* The line of its breakpoint begins with an instruction that is relative to rip, and must run exactly once. */
static void add(void)
{
    __asm__("incq %0" : "+m"(total));
}

static int sum(void)
{
    long count = 0;
    printf("%d\n", getpid());
    for (; busy; count++)
        add();
    return puts(total == count ? "right sum" : "wrong sum") < 0;
}

static void *reader(void *unused)
{
    pthread_setname_np(pthread_self(), "reader");
    pthread_barrier_wait(&barrier);
    return (void *)read(channel[0], &(char){0}, 1);
}

static void *worker(void *unused)
{
    own_number = 17;
    pthread_barrier_wait(&barrier);
    while (busy)
        time(NULL);
    printf("scaled %g\n", scale(1.25));
    return (void *)write(channel[1], "", 1);
}

int main(int argc, char **argv)
{
    pthread_t threads[2];
    void *bytes;
    busy = argc > 1;
    setvbuf(stdout, NULL, _IOLBF, 0);
    if (busy && strcmp(argv[1], "sum") == 0)
        return sum();
    if (pipe(channel) || pthread_barrier_init(&barrier, NULL, 3) || pthread_create(&threads[0], NULL, reader, NULL) ||
        pthread_create(&threads[1], NULL, worker, NULL))
        return 1;
    pthread_barrier_wait(&barrier);
    if (busy)
        printf("%d\n", getpid());
    pthread_join(threads[0], &bytes);
    pthread_join(threads[1], NULL);
    printf("read %ld\n", (long)bytes);
    return system("/bin/echo from a child");
}
