/* When the date is set, an absolute timer follows it and a relative one does not. */
#include <assert.h>
#include <signal.h>
#include <stdio.h>
#include <time.h>

int main(void)
{
    timer_t relative, absolute;
    struct itimerspec left;
    sigset_t alarm;
    int number;
    const time_t now = time(NULL);
    sigemptyset(&alarm);
    sigaddset(&alarm, SIGALRM);
    sigprocmask(SIG_BLOCK, &alarm, NULL);
    assert(timer_create(CLOCK_REALTIME, NULL, &relative) == 0 && timer_create(CLOCK_REALTIME, NULL, &absolute) == 0);
    assert(timer_settime(relative, 0, &(struct itimerspec){.it_value.tv_sec = 10000}, NULL) == 0);
    assert(timer_settime(absolute, TIMER_ABSTIME, &(struct itimerspec){.it_value.tv_sec = now + 10000}, NULL) == 0);
    assert(clock_settime(CLOCK_REALTIME, &(struct timespec){.tv_sec = now + 20000}) == 0);
    assert(sigwait(&alarm, &number) == 0 && timer_gettime(relative, &left) == 0);
    printf("%ld thousand seconds left\n", (long)(left.it_value.tv_sec + 999) / 1000);
    return 0;
}
