/* stuck [secret]: rank 2 computes forever, and the others wait. Each has a second thread, which sleeps.
 * It prints "ready" at its start, and "alive" for each SIGUSR1. A call that is interrupted otherwise ends it. */
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>
#ifdef __linux__
#include <sys/prctl.h>
#endif

#define FRAME __attribute__((noinline))

static sigset_t asked;
static volatile int goes_on = 1;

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

/* Its frame is larger than the part of a stack that is copied. */
static FRAME int solve(int rank)
{
    volatile char grid[300000];
    grid[rank] = (char)write(STDOUT_FILENO, "ready\n", 6);
    if (rank == 2)
        compute();
    else
        await_peer();
    return grid[rank];
}

int main(int argc, char **argv)
{
    pthread_t thread;
    const char *rank = getenv("SHOAL_RANK");
#ifdef __linux__
    prctl(PR_SET_DUMPABLE, argc == 1);
#endif
    sigaddset(&asked, SIGUSR1);
    pthread_sigmask(SIG_BLOCK, &asked, NULL);
    pthread_create(&thread, NULL, answer, NULL);
    return 1 + solve(rank ? atoi(rank) : 0);
}
