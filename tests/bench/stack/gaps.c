/* Wakes every 50 ms. At its start and for each SIGUSR1, it prints the line's number and the longest time between two
 * wakes since the last line, in seconds. */
#include <signal.h>
#include <stdio.h>
#include <time.h>

static double now_s(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static double longest_until(const sigset_t *signals)
{
    double longest = 0, before = now_s();
    for (int number = -1; number < 0;) {
        number = sigtimedwait(signals, NULL, &(struct timespec){.tv_nsec = 50000000});
        const double now = now_s();
        longest = now - before > longest ? now - before : longest;
        before = now;
    }
    return longest;
}

int main(void)
{
    sigset_t asked;
    sigemptyset(&asked);
    sigaddset(&asked, SIGUSR1);
    sigprocmask(SIG_BLOCK, &asked, NULL);
    for (int line = 0;; line++) {
        printf("%d %f\n", line, line ? longest_until(&asked) : 0);
        fflush(stdout);
    }
}
