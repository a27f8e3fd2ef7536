/* Clocks, sleeping and timers. */
#include <os/syscall.h>
#include <shoal/process_state.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/time.h>
#include <unistd.h>

#include "linux.h"

#define LINUX_TIMER_ABSTIME 1

enum { LINUX_CLOCK_REALTIME = 0, LINUX_CLOCK_MONOTONIC = 1, LINUX_CLOCK_THREAD = 3 };

/* A negative id names the CPU clock of a process or thread: its inverted id from bit 3 on, and bit 2 for a thread. */
enum { CPU_CLOCK_OF_THREAD = 4, CPU_CLOCK_SHIFT = 3 };

static bool is_cpu_clock_of(int clock, pid_t id)
{
    return ((uint32_t)clock ^ ~(uint32_t)id << CPU_CLOCK_SHIFT) >> CPU_CLOCK_SHIFT == 0;
}

static clockid_t other_thread_clock(int clock)
{
    handle_t thread = HANDLE_NONE;
    runtime_lock();
    for (const struct task *t = tasks; t && !thread; t = t->next)
        thread = is_cpu_clock_of(clock, t->id) ? t->thread : HANDLE_NONE;
    runtime_unlock();
    if (!thread)
        call_fail(EINVAL);
    return shoal_cpu_clock(CLOCK_THREAD_CPUTIME_ID, thread);
}

/* The id lacks the top bits of the pid, so the pid nearest to the caller's is meant. */
static clockid_t other_process_clock(int clock)
{
    const int distance = (int)(~(uint32_t)clock - ((uint32_t)getpid() << CPU_CLOCK_SHIFT)) >> CPU_CLOCK_SHIFT;
    clockid_t native;
    if (clock_getcpuclockid(getpid() + distance, &native))
        call_fail(EINVAL);
    return native;
}

clockid_t clock_from_linux(int clock)
{
    enum { UNUSED = 10 };
    static const clockid_t clocks[] = {CLOCK_REALTIME,          CLOCK_MONOTONIC,         CLOCK_PROCESS_CPUTIME_ID,
                                       CLOCK_THREAD_CPUTIME_ID, CLOCK_MONOTONIC_RAW,     CLOCK_REALTIME_COARSE,
                                       CLOCK_MONOTONIC_COARSE,  CLOCK_BOOTTIME,          CLOCK_REALTIME_ALARM,
                                       CLOCK_BOOTTIME_ALARM,    [UNUSED + 1] = CLOCK_TAI};
    const bool of_thread = clock & CPU_CLOCK_OF_THREAD;
    if ((unsigned)clock < COUNT_OF(clocks) && clock != UNUSED)
        return clocks[clock];
    if ((clock & 3) == 3)
        call_fail(EINVAL);
    if (is_cpu_clock_of(clock, 0) || is_cpu_clock_of(clock, of_thread ? task.id : getpid()))
        return of_thread ? CLOCK_THREAD_CPUTIME_ID : CLOCK_PROCESS_CPUTIME_ID;
    if (of_thread)
        return other_thread_clock(clock);
    return other_process_clock(clock);
}

const struct timespec *guest_timespec(const struct timespec *time)
{
    if (time && (IN(time)->tv_sec < 0 || (unsigned long)time->tv_nsec >= NS_PER_S))
        call_fail(EINVAL);
    return time;
}

LINUX_CALL(clock_gettime, int clock, struct timespec *now)
{
    const int outcome = clock_gettime(clock_from_linux(clock), OUT(now));
    vdso_refresh();
    return result(outcome);
}

LINUX_CALL(clock_getres, int clock, struct timespec *resolution)
{
    return result(clock_getres(clock_from_linux(clock), OUT_OPTIONAL(resolution)));
}

LINUX_CALL(clock_settime, int clock, const struct timespec *now)
{
    return result(clock_settime(clock_from_linux(clock), IN(now)));
}

LINUX_CALL(gettimeofday, struct timeval *now, struct timezone *zone)
{
    return result(gettimeofday(OUT_OPTIONAL(now), OUT_OPTIONAL(zone)));
}

LINUX_CALL(settimeofday, const struct timeval *now, const struct timezone *zone)
{
    if (zone && (IN(zone)->tz_minuteswest || zone->tz_dsttime))
        return unsupported(EINVAL, "time zone", (unsigned)zone->tz_minuteswest);
    return result(settimeofday(IN_OPTIONAL(now), NULL));
}

struct linux_timex {
    unsigned modes;
    long offset, frequency, error_max_us, error_us;
    int status;
    long constant, precision_us, tolerance;
    struct timeval now;
    long tick_us, rest[14];
};
static_assert(sizeof(struct linux_timex) == 208, "struct timex");

/* The cluster steers the clock. This shows a clock that no program steers, and lets none do so. */
LINUX_CALL(clock_adjtime, int clock, struct linux_timex *state)
{
    enum { READ_ADJTIME = 0xa001, STATUS_UNSYNCHRONIZED = 0x40, TIME_ERROR = 5, ERROR_UNKNOWN_US = 16000000 };
    const unsigned modes = OUT(state)->modes;
    if (clock_from_linux(clock) != CLOCK_REALTIME)
        return -EOPNOTSUPP;
    if (modes && modes != READ_ADJTIME)
        return unsupported(EPERM, "modes", modes);
    *state = (struct linux_timex){.modes = modes,
                                  .error_max_us = ERROR_UNKNOWN_US,
                                  .error_us = ERROR_UNKNOWN_US,
                                  .status = STATUS_UNSYNCHRONIZED,
                                  .precision_us = 1,
                                  .tick_us = 1000000 / TICKS_PER_S};
    gettimeofday(&state->now, NULL);
    return TIME_ERROR;
}

LINUX_CALL(adjtimex, struct linux_timex *state)
{
    return linux_clock_adjtime(LINUX_CLOCK_REALTIME, state);
}

LINUX_CALL(time, time_t *now)
{
    return time(OUT_OPTIONAL(now));
}

static long ticks_of(struct timeval time)
{
    return time.tv_sec * TICKS_PER_S + time.tv_usec / (1000000 / TICKS_PER_S);
}

struct linux_times {
    long user, system, children_user, children_system;
};

LINUX_CALL(times, struct linux_times *used)
{
    struct rusage own, children;
    getrusage(RUSAGE_SELF, &own);
    getrusage(RUSAGE_CHILDREN, &children);
    if (used)
        *OUT(used) = (struct linux_times){ticks_of(own.ru_utime), ticks_of(own.ru_stime), ticks_of(children.ru_utime),
                                          ticks_of(children.ru_stime)};
    return (long)(os_clock(CLOCK_ID_MONOTONIC_NS) / (NS_PER_S / TICKS_PER_S));
}

/* ---- sleeping ---- */

LINUX_CALL(clock_nanosleep, int clock, int flags, const struct timespec *time, struct timespec *left)
{
    const int absolute = flags & LINUX_TIMER_ABSTIME ? TIMER_ABSTIME : 0;
    struct timespec rest;
    if (clock == LINUX_CLOCK_THREAD)
        return -EOPNOTSUPP;
    const int error = clock_nanosleep(clock_from_linux(clock), absolute, IN(time), &rest);
    if (error == EINTR && left && !absolute)
        *OUT(left) = rest;
    return never_restarted(-error);
}

LINUX_CALL(nanosleep, const struct timespec *time, struct timespec *left)
{
    return linux_clock_nanosleep(LINUX_CLOCK_MONOTONIC, 0, time, left);
}

/* ---- timers ---- */

LINUX_CALL(alarm, int seconds)
{
    return alarm((unsigned)seconds);
}

LINUX_CALL(getitimer, int which, struct itimerval *value)
{
    return result(getitimer(which, OUT(value)));
}

LINUX_CALL(setitimer, int which, const struct itimerval *value, struct itimerval *before)
{
    const struct itimerval wanted = value ? *IN(value) : (struct itimerval){0};
    return result(setitimer(which, &wanted, OUT_OPTIONAL(before)));
}

struct sigevent sigevent_from_linux(const struct linux_sigevent *event)
{
    return (struct sigevent){.sigev_notify = event->notify == LINUX_SIGEV_NONE ? SIGEV_NONE : SIGEV_SIGNAL,
                             .sigev_signo = signal_from_linux(event->number),
                             .sigev_value.sival_ptr = (void *)event->value};
}

LINUX_CALL(timer_create, int clock, const struct linux_sigevent *event, int *id)
{
    const clockid_t native = clock_from_linux(clock);
    timer_t timer;
    OUT(id);
    const struct linux_sigevent e = event ? *IN(event) : (struct linux_sigevent){0};
    if (e.notify < LINUX_SIGEV_SIGNAL ||
        (e.notify > LINUX_SIGEV_THREAD && (e.notify != LINUX_SIGEV_THREAD_ID || e.thread <= 0)))
        return -EINVAL;
    const struct sigevent wanted = sigevent_from_linux(&e);
    runtime_lock();
    const struct task *target = e.notify == LINUX_SIGEV_THREAD_ID ? task_find(e.thread) : NULL;
    const handle_t thread = target ? target->thread : HANDLE_NONE;
    runtime_unlock();
    if (e.notify == LINUX_SIGEV_THREAD_ID && !thread)
        return -EINVAL;
    if (shoal_timer_create(native, event ? &wanted : NULL, thread, &timer))
        return -errno;
    *id = (int)timer;
    return 0;
}

LINUX_CALL(timer_settime, int id, int flags, const struct itimerspec *value, struct itimerspec *before)
{
    if (!value)
        return -EINVAL;
    const struct itimerspec wanted = *IN(value);
    return result(
        timer_settime((timer_t)id, flags & LINUX_TIMER_ABSTIME ? TIMER_ABSTIME : 0, &wanted, OUT_OPTIONAL(before)));
}

LINUX_CALL(timer_gettime, int id, struct itimerspec *value)
{
    return result(timer_gettime((timer_t)id, OUT(value)));
}

LINUX_CALL(timer_getoverrun, int id)
{
    return result(timer_getoverrun((timer_t)id));
}

LINUX_CALL(timer_delete, int id)
{
    return result(timer_delete((timer_t)id));
}
