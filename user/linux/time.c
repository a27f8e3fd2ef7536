/* Clocks, sleeping and timers. */
#include <os/syscall.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/time.h>
#include <unistd.h>

#include "linux.h"

#define LINUX_TIMER_ABSTIME 1

/* A negative id names the CPU clock of a process or thread: its inverted id from bit 3 on, and bit 2 for a thread. */
enum { CPU_CLOCK_OF_THREAD = 4, CPU_CLOCK_SHIFT = 3 };

static bool is_cpu_clock_of(int clock, pid_t id)
{
    return ((uint32_t)clock ^ ~(uint32_t)id << CPU_CLOCK_SHIFT) >> CPU_CLOCK_SHIFT == 0;
}

clockid_t clock_from_linux(int clock)
{
    static const clockid_t clocks[] = {CLOCK_REALTIME,          CLOCK_MONOTONIC,     CLOCK_PROCESS_CPUTIME_ID,
                                       CLOCK_THREAD_CPUTIME_ID, CLOCK_MONOTONIC_RAW, CLOCK_REALTIME,
                                       CLOCK_MONOTONIC_COARSE,  CLOCK_BOOTTIME};
    const bool of_thread = clock & CPU_CLOCK_OF_THREAD;
    if ((unsigned)clock < COUNT_OF(clocks))
        return clocks[clock];
    if ((clock & 3) != 3 && (is_cpu_clock_of(clock, 0) || is_cpu_clock_of(clock, of_thread ? task.id : getpid())))
        return of_thread ? CLOCK_THREAD_CPUTIME_ID : CLOCK_PROCESS_CPUTIME_ID;
    call_fail(EINVAL);
}

const struct timespec *guest_timespec(const struct timespec *time)
{
    if (time && (IN(time)->tv_sec < 0 || (unsigned long)time->tv_nsec >= NS_PER_S))
        call_fail(EINVAL);
    return time;
}

static bool read_thread_clock(int clock, struct timespec *now)
{
    struct thread_info info;
    err_t err = E_NOT_FOUND;
    runtime_lock();
    for (const struct task *t = tasks; t && err; t = t->next)
        if (is_cpu_clock_of(clock, t->id))
            err = os_control(t->thread, OP_THREAD_INFO, (uint64_t)&info, 0, 0, 0).err;
    runtime_unlock();
    if (!err)
        *now = (struct timespec){(time_t)(info.cpu_ns / NS_PER_S), (long)(info.cpu_ns % NS_PER_S)};
    return !err;
}

LINUX_CALL(clock_gettime, int clock, struct timespec *now)
{
    if (clock < 0 && (clock & CPU_CLOCK_OF_THREAD) && read_thread_clock(clock, OUT(now)))
        return 0;
    const int outcome = clock_gettime(clock_from_linux(clock), OUT(now));
    vdso_refresh();
    return result(outcome);
}

LINUX_CALL(clock_getres, int clock, struct timespec *resolution)
{
    struct timespec used;
    const bool other_thread = clock < 0 && (clock & CPU_CLOCK_OF_THREAD) && read_thread_clock(clock, &used);
    return result(
        clock_getres(other_thread ? CLOCK_THREAD_CPUTIME_ID : clock_from_linux(clock), OUT_OPTIONAL(resolution)));
}

LINUX_CALL(clock_settime, int clock, const struct timespec *now)
{
    return result(clock_settime(clock_from_linux(clock), IN(now)));
}

LINUX_CALL(gettimeofday, struct timeval *now, struct timezone *zone)
{
    return result(gettimeofday(OUT_OPTIONAL(now), OUT_OPTIONAL(zone)));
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
    return never_restarted(
        -clock_nanosleep(clock_from_linux(clock), absolute, IN(time), absolute ? NULL : OUT_OPTIONAL(left)));
}

LINUX_CALL(nanosleep, const struct timespec *time, struct timespec *left)
{
    return never_restarted(result(nanosleep(IN(time), OUT_OPTIONAL(left))));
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
