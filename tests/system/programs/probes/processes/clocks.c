/* Clocks, sleeping and timers. */
#include <sys/timerfd.h>

#include "process_probes.h"

#define ONCE(s, ns) (&(struct itimerspec){.it_value = {s, ns}})

GROUP(clocks)
{
    timer_t timer;
    become(ALICE);
    EACH (clock, CLOCK_REALTIME, CLOCK_MONOTONIC, CLOCK_PROCESS_CPUTIME_ID, CLOCK_THREAD_CPUTIME_ID,
          CLOCK_MONOTONIC_RAW, CLOCK_REALTIME_COARSE, CLOCK_MONOTONIC_COARSE, CLOCK_BOOTTIME, CLOCK_TAI, 10, 99) {
        P(clock_gettime(clock, SPAN(0, 0)));
        P(clock_getres(clock, NULL));
        LINUX(RAW(clock_gettime, clock, bad));
        ERR(clock_nanosleep(clock, TIMER_ABSTIME, SPAN(0, 1), NULL));
        OK(timerfd_create(clock, 0));
    }
    EACH (clock, CLOCK_REALTIME, CLOCK_PROCESS_CPUTIME_ID, CLOCK_THREAD_CPUTIME_ID, CLOCK_BOOTTIME, CLOCK_TAI, 99) {
        P(timer_create(clock, NULL, &timer));
    }
    FIXED(0, clock_getres(CLOCK_REALTIME_ALARM, NULL));
    FIXED(0, clock_getres(CLOCK_BOOTTIME_ALARM, NULL));
    FIXED(EPERM, timer_create(CLOCK_BOOTTIME_ALARM, NULL, &timer));
    LINUX(RAW(clock_nanosleep, CLOCK_THREAD_CPUTIME_ID, 0, SPAN(0, 1), 0));
    LINUX(RAW(gettimeofday, bad, 0));
    LINUX(RAW(gettimeofday, 0, bad));
    LINUX(RAW(time, bad));
    LINUX(RAW(times, bad));
    LINUX(RAW(settimeofday, bad, 0));
    LINUX(RAW(clock_settime, CLOCK_REALTIME, bad));
    LINUX(RAW(adjtimex, bad));
    long state[26] = {0}; /* no mode: it only reads */
    LINUX_OK(RAW(adjtimex, state));
    LINUX(labs(state[9] - time(NULL)) < 100);
    LINUX_OK(RAW(clock_adjtime, CLOCK_REALTIME, state));
    LINUX(RAW(clock_adjtime, CLOCK_MONOTONIC, state));
}

static void *spin(void *unused)
{
    for (;;)
        continue;
}

static long fires(clockid_t clock)
{
    timer_t timer;
    if (timer_create(clock, NULL, &timer) || timer_settime(timer, 0, ONCE(0, 2000000), NULL))
        return -1;
    return sigwaitinfo(only(SIGALRM), NULL);
}

GROUP(cpu_clocks)
{
    clockid_t clock = 99;
    pthread_t thread;
    sigprocmask(SIG_BLOCK, only(SIGALRM), NULL);
    const pid_t child = START(spin(NULL), 0);
    ERR(clock_getcpuclockid(NO_PID, &clock));
    ERR(clock_getcpuclockid(child, &clock));
    P(clock_gettime(clock, SPAN(0, 0)));
    ERR(clock_nanosleep(clock, 0, SPAN(0, 2000000), NULL));
    P(fires(clock));
    finish(child);
    P(clock_gettime(clock, SPAN(0, 0)));
    pthread_create(&thread, NULL, spin, NULL);
    ERR(pthread_getcpuclockid(thread, &clock));
    P(clock_getres(clock, NULL));
    P(fires(clock));
    ERR(clock_nanosleep(CLOCK_PROCESS_CPUTIME_ID, 0, SPAN(0, 2000000), NULL));
}

GROUP(sleeping)
{
    struct timespec left = {0};
    P(nanosleep(SPAN(-1, 0), NULL));
    P(nanosleep(SPAN(0, -1), NULL));
    P(nanosleep(SPAN(0, 1000000000), NULL));
    LINUX(nanosleep(bad, NULL));
    LINUX(nanosleep(SPAN(0, 1), bad));
    interrupt_often();
    P(nanosleep(SPAN(1000, 0), &left));
    P(left.tv_sec / 100);
    P(nanosleep(SPAN(LONG_MAX, 0), &left));
    LINUX(nanosleep(SPAN(1000, 0), bad));
    ERR(clock_nanosleep(CLOCK_REALTIME, TIMER_ABSTIME, SPAN(LONG_MAX, 0), NULL));
}

GROUP(interval_timers)
{
    struct itimerval value;
    EACH (which, ITIMER_REAL, ITIMER_VIRTUAL, ITIMER_PROF, 3) {
        P(setitimer(which, &(struct itimerval){{0, 0}, {0, 1000000}}, NULL));
        P(setitimer(which, &(struct itimerval){{-1, 0}, {1, 0}}, NULL));
        P(setitimer(which, &(struct itimerval){{7, 0}, {950, 0}}, NULL));
        P(getitimer(which, &value));
        P(value.it_value.tv_sec / 100);
        P(value.it_interval.tv_sec);
        IN_CHILD
        {
            P(getitimer(which, &value), value.it_value.tv_sec / 100);
        }
    }
    LINUX(getitimer(ITIMER_REAL, bad));
    LINUX(setitimer(ITIMER_REAL, bad, NULL));
    P(setitimer(ITIMER_REAL, &(struct itimerval){.it_value = {100, 400000}}, NULL), alarm(0) <= 100);
    P(alarm(INT_MAX));
    P(alarm(0) / 1000);
    P(setitimer(ITIMER_REAL, &(struct itimerval){.it_interval = {7, 0}}, NULL), getitimer(ITIMER_REAL, &value),
      value.it_interval.tv_sec);
}

GROUP(timers)
{
    timer_t timer;
    siginfo_t info;
    struct itimerspec value;
    sigprocmask(SIG_BLOCK, only(SIGUSR1), NULL);
    P(timer_create(CLOCK_REALTIME, &(struct sigevent){.sigev_notify = 99}, &timer));
    LINUX(RAW(timer_create, 0, bad, &timer));
    LINUX(RAW(timer_create, 0, 0, bad));
    EACH (number, 0, 65, SIGUSR1) {
        P(timer_create(CLOCK_REALTIME,
                       &(struct sigevent){.sigev_notify = SIGEV_SIGNAL, .sigev_signo = number, .sigev_value = {5}},
                       &timer));
    }
    P(timer_settime(timer, 0, ONCE(-1, 0), NULL));
    P(timer_settime(timer, 0, ONCE(0, 1000000000), NULL));
    LINUX(timer_settime(timer, 0, NULL, NULL));
    LINUX(timer_gettime(timer, bad));
    P(timer_settime(timer, 0, ONCE(950, 0), NULL));
    P(timer_settime(timer, TIMER_ABSTIME, ONCE(1, 0), &value));
    P(value.it_value.tv_sec / 100);
    P(sigwaitinfo(only(SIGUSR1), &info), info.si_code == SI_TIMER);
    P(info.si_value.sival_int);
    P(timer_getoverrun(timer));
    IN_CHILD
    {
        P(timer_gettime(timer, &value));
    }
    P(timer_delete(timer));
    P(timer_delete(timer));
    P(timer_getoverrun(timer));
}

GROUP(timerfd)
{
    uint64_t count;
    struct itimerspec value;
    const int fd = timerfd_create(CLOCK_REALTIME, 0);
    P(timerfd_create(CLOCK_REALTIME, 1));
    P(timerfd_settime(fd, 8, ONCE(1, 0), NULL));
    P(timerfd_settime(fd, 0, ONCE(0, -1), NULL));
    LINUX(timerfd_gettime(fd, bad));
    EACH (other, 99, STDOUT_FILENO, open(".", O_RDONLY)) {
        P(timerfd_gettime(other, &value));
        P(timerfd_settime(other, 0, ONCE(1, 0), NULL));
    }
    P(timerfd_settime(fd, TFD_TIMER_ABSTIME, ONCE(1, 0), NULL));
    P(read(fd, &count, 7));
    P(read(fd, &count, 8));
    P(count);
    P(write(fd, &count, 8));
}
