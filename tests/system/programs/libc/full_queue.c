/* A full queue of real-time signals refuses sigqueue and delays timers. Neither loses a signal. */
#include <assert.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define TIMERS 1500

int main(void)
{
    sigset_t set;
    timer_t timer;
    struct itimerspec left;
    int status, number, queued = 0, expired = 0;
    const int limit = (int)sysconf(_SC_SIGQUEUE_MAX);
    sigemptyset(&set);
    sigaddset(&set, SIGRTMIN);
    sigprocmask(SIG_BLOCK, &set, NULL);
    if (fork() == 0) {
        while (queued <= limit && sigqueue(getppid(), SIGRTMIN, (union sigval){0}) == 0)
            queued++;
        _exit(queued != limit || errno != EAGAIN);
    }
    assert(wait(&status) > 0 && status == 0);
    while (sigtimedwait(&set, NULL, &(struct timespec){0}) == SIGRTMIN)
        queued++;

    struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGRTMIN};
    for (int i = 0; i < TIMERS; i++) {
        assert(timer_create(CLOCK_MONOTONIC, &event, &timer) == 0);
        assert(timer_settime(timer, TIMER_ABSTIME, &(struct itimerspec){.it_value.tv_nsec = 1}, NULL) == 0);
        assert(timer_gettime(timer, &left) == 0 && left.it_value.tv_nsec == 0);
    }
    while (expired < TIMERS && sigwait(&set, &number) == 0)
        expired++;
    printf("%d of %d queued, %d of %d timers\n", queued, limit, expired, TIMERS);
    return 0;
}
