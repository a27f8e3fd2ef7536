/* Waiting for signals, and the alarm timer. */
#include <shoal/runtime.h>
#include <sys/time.h>
#include <unistd.h>

#include "process/process.h"

int sigsuspend(const sigset_t *mask)
{
    uint32_t never_woken = 0;
    uint64_t before = signals_mask(0, UINT64_MAX);
    while (true) {
        blocking_begin();
        signals_mask(UINT64_MAX, *mask & ~SIGNAL_BIT(SIGNAL_CANCEL));
        if (!signal_control_of(os_ipc_buffer())->due)
            os_futex_wait(&never_woken, 0, DEADLINE_NEVER);
        blocking_end(E_INTERRUPTED);
        signals_mask(0, UINT64_MAX);
        if (blocking_was_handled())
            break;
    }
    signals_mask(UINT64_MAX, before);
    return libc_fail(EINTR);
}

int pause(void)
{
    return sigsuspend(&(sigset_t){signals_mask(0, 0)});
}

int shoal_signal_take(uint64_t set, uint64_t deadline, uint64_t *detail_out)
{
    struct sys_result r;
    do {
        blocking_begin();
        r = os_control(os_self()->handle, OP_THREAD_TAKE_SIGNAL, set, deadline, (uint64_t)detail_out, 0);
    } while (blocking_end(r.err) && !blocking_was_handled());
    if (r.err)
        return libc_result(r.err == E_TIMED_OUT ? E_AGAIN : r.err);
    return (int)r.value;
}

int sigtimedwait(const sigset_t *set, siginfo_t *info, const struct timespec *timeout)
{
    if (timeout && (!timespec_valid(timeout) || timeout->tv_sec < 0))
        return libc_fail(EINVAL);
    uint64_t detail = 0, deadline = timeout ? deadline_after(timeout) : DEADLINE_NEVER;
    const int number = shoal_signal_take(*set & ~SIGNAL_BIT(SIGNAL_CANCEL), deadline, &detail);
    if (number > 0 && info)
        shoal_signal_describe(info, number, detail);
    return number;
}

int sigwaitinfo(const sigset_t *set, siginfo_t *info)
{
    return sigtimedwait(set, info, NULL);
}

int sigwait(const sigset_t *set, int *number)
{
    for (*number = sigwaitinfo(set, NULL); *number < 0; *number = sigwaitinfo(set, NULL))
        if (errno != EINTR)
            return errno;
    return 0;
}

void psiginfo(const siginfo_t *info, const char *prefix)
{
    psignal(info->si_signo, prefix);
}

static struct timeval timeval_of(uint64_t ns)
{
    uint64_t us = ns / 1000 + (ns % 1000 != 0);
    return (struct timeval){(time_t)(us / 1000000), (suseconds_t)(us % 1000000)};
}

static bool span_of(const struct timeval *from, struct timespec *to)
{
    *to = (struct timespec){from->tv_sec, from->tv_usec % 1000000 * 1000};
    return from->tv_sec >= 0 && from->tv_usec >= 0 && from->tv_usec < 1000000;
}

/* ITIMER_VIRTUAL and ITIMER_PROF both count the CPU time of the process. With `value` NULL, only reads. */
static int exchange_cpu_timer(int which, const struct itimerspec *value, struct itimerval *before)
{
    static struct {
        pid_t owner; /* a forked child has no timers */
        timer_t id;
    } timers[2];
    const bool profiles = which == ITIMER_PROF;
    struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = profiles ? SIGPROF : SIGVTALRM};
    struct itimerspec old;
    if (!profiles && which != ITIMER_VIRTUAL)
        return libc_fail(EINVAL);
    if (timers[profiles].owner != getpid() && timer_create(CLOCK_PROCESS_CPUTIME_ID, &event, &timers[profiles].id))
        return -1;
    timers[profiles].owner = getpid();
    bool failed;
    if (value)
        failed = timer_settime(timers[profiles].id, 0, value, &old);
    else
        failed = timer_gettime(timers[profiles].id, &old);
    if (failed)
        return -1;
    if (before)
        *before = (struct itimerval){timeval_of(deadline_of(CLOCK_MONOTONIC, &old.it_interval)),
                                     timeval_of(deadline_of(CLOCK_MONOTONIC, &old.it_value))};
    return 0;
}

int getitimer(int which, struct itimerval *value)
{
    if (which != ITIMER_REAL)
        return exchange_cpu_timer(which, NULL, value);
    struct process_state state = process_own_state();
    uint64_t now = os_clock(CLOCK_ID_MONOTONIC_NS);
    value->it_value = timeval_of(state.alarm_ns > now ? state.alarm_ns - now : state.alarm_ns != 0);
    value->it_interval = timeval_of(state.alarm_interval_ns);
    return 0;
}

int setitimer(int which, const struct itimerval *restrict value, struct itimerval *restrict before)
{
    struct timespec first, interval;
    if (!span_of(&value->it_value, &first) || !span_of(&value->it_interval, &interval))
        return libc_fail(EINVAL);
    if (which != ITIMER_REAL)
        return exchange_cpu_timer(which, &(struct itimerspec){.it_interval = interval, .it_value = first}, before);
    if (before)
        getitimer(which, before);
    uint64_t deadline = first.tv_sec || first.tv_nsec ? deadline_after(&first) : 0;
    return libc_result(os_control(os_process(), OP_PROCESS_ALARM, deadline,
                                  deadline ? deadline_of(CLOCK_MONOTONIC, &interval) : 0, 0, 0)
                           .err);
}

unsigned alarm(unsigned seconds)
{
    struct itimerval value = {.it_value.tv_sec = seconds}, before = {0};
    setitimer(ITIMER_REAL, &value, &before);
    const struct timeval left = before.it_value;
    return (unsigned)left.tv_sec + (left.tv_usec >= (left.tv_sec ? 500000 : 1));
}

useconds_t ualarm(useconds_t first, useconds_t interval)
{
    struct itimerval value = {.it_value = timeval_of(first * 1000), .it_interval = timeval_of(interval * 1000)},
                     before = {0};
    setitimer(ITIMER_REAL, &value, &before);
    return (useconds_t)(before.it_value.tv_sec * 1000000 + before.it_value.tv_usec);
}
