/* stuck [secret|polls|crowd]: rank 2 computes forever, and the others wait or poll. Each has a second thread, which
 * sleeps. It prints "ready" at its start, and "alive" for each SIGUSR1. A call that is interrupted otherwise ends it.
 * With "crowd", it has a hundred further threads with deep stacks. */
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
#ifdef __linux__
#include <sys/prctl.h>
#endif

#define FRAME __attribute__((noinline))

static sigset_t asked;
static volatile int goes_on = 1, polls;

static FRAME void *answer(void *unused)
{
    int number;
    while (sigwait(&asked, &number) == 0 && write(STDOUT_FILENO, "alive\n", 6) == 6)
        continue;
    exit(1);
}

static FRAME void compute(void)
{
    while (goes_on)
        continue;
}

static FRAME void await_peer(void)
{
    while (goes_on && nanosleep(&(struct timespec){.tv_sec = 3600}, NULL) == 0)
        continue;
}

/* Like an MPI library, it mostly reads the clock, and sometimes makes a system call. */
static FRAME void poll_peer(void)
{
    struct timespec now;
    for (unsigned round = 0; goes_on; round++) {
        clock_gettime(CLOCK_MONOTONIC, &now);
        if (round % 256 == 0 && poll(&(struct pollfd){STDOUT_FILENO, 0}, 1, 0) == 0)
            sched_yield();
    }
}

enum { CROWD = 100, DEPTH = 200 };
static pthread_barrier_t descended;

static FRAME int descend(int depth)
{
    volatile char row[1000];
    row[0] = (char)depth;
    if (depth > 1)
        return descend(depth - 1) + row[0];
    pthread_barrier_wait(&descended);
    return pause() + row[0];
}

static FRAME void *join_crowd(void *unused)
{
    exit(descend(DEPTH));
}

static void start_crowd(void)
{
    pthread_t thread;
    pthread_attr_t small;
    pthread_attr_init(&small);
    pthread_attr_setstacksize(&small, 512 << 10);
    pthread_barrier_init(&descended, NULL, CROWD + 1);
    for (int i = 0; i < CROWD; i++)
        if (pthread_create(&thread, &small, join_crowd, NULL))
            exit(1);
    pthread_barrier_wait(&descended);
}

/* Its frame is larger than the part of a stack that is copied. */
static FRAME int solve(int rank)
{
    volatile char grid[300000];
    grid[rank] = (char)write(STDOUT_FILENO, "ready\n", 6);
    if (rank == 2)
        compute();
    else if (polls)
        poll_peer();
    else
        await_peer();
    return grid[rank];
}

int main(int argc, char **argv)
{
    pthread_t thread;
    const char *rank = getenv("SHOAL_RANK");
    const int has_crowd = argc > 1 && strcmp(argv[1], "crowd") == 0;
    polls = argc > 1 && strcmp(argv[1], "polls") == 0;
#ifdef __linux__
    prctl(PR_SET_DUMPABLE, argc == 1 || polls || has_crowd);
#endif
    sigaddset(&asked, SIGUSR1);
    pthread_sigmask(SIG_BLOCK, &asked, NULL);
    pthread_create(&thread, NULL, answer, NULL);
    if (has_crowd)
        start_crowd();
    return 1 + solve(rank ? atoi(rank) : 0);
}
