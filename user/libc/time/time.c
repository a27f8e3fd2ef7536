/* Clocks and sleeping. */
#define _GNU_SOURCE
#include <errno.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <shoal/runtime.h>
#include <sys/time.h>
#include <sys/times.h>
#include <time.h>
#include <unistd.h>

#include "process/process.h"

static uint64_t process_ns(void)
{
    struct process_info info;
    return os_control(os_process(), OP_PROCESS_INFO, (uint64_t)&info, 0, 0, 0).err == E_OK ? info.cpu_ns : 0;
}

/* A clock of pthread_getcpuclockid has the thread's handle in its upper half. */
static int other_thread_time(clockid_t clock, struct timespec *now)
{
    struct thread_info info;
    if ((uint32_t)clock != CLOCK_THREAD_CPUTIME_ID ||
        os_control((handle_t)(clock >> 32), OP_THREAD_INFO, (uint64_t)&info, 0, 0, 0).err)
        return libc_fail(EINVAL);
    *now = timespec_of_ns(info.cpu_ns);
    return 0;
}

int clock_gettime(clockid_t clock, struct timespec *now)
{
    switch (clock) {
    case CLOCK_REALTIME:
    case CLOCK_REALTIME_COARSE:
        *now = timespec_of_ns(os_clock(CLOCK_ID_REALTIME_NS));
        return 0;
    case CLOCK_MONOTONIC:
    case CLOCK_MONOTONIC_RAW:
    case CLOCK_MONOTONIC_COARSE:
    case CLOCK_BOOTTIME:
        *now = timespec_of_ns(os_clock(CLOCK_ID_MONOTONIC_NS));
        return 0;
    case CLOCK_PROCESS_CPUTIME_ID:
        *now = timespec_of_ns(process_ns());
        return 0;
    case CLOCK_THREAD_CPUTIME_ID:
        *now = timespec_of_ns(os_clock(CLOCK_ID_THREAD_NS));
        return 0;
    default:
        return other_thread_time(clock, now);
    }
}

int clock_getcpuclockid(pid_t pid, clockid_t *clock)
{
    if (pid && pid != getpid())
        return pid < 0 || getpgid(pid) < 0 ? ESRCH : EPERM;
    *clock = CLOCK_PROCESS_CPUTIME_ID;
    return 0;
}

int clock_getres(clockid_t clock, struct timespec *resolution)
{
    struct timespec now;
    if (clock_gettime(clock, &now))
        return -1;
    if (resolution)
        *resolution = (struct timespec){.tv_nsec = 1};
    return 0;
}

int gettimeofday(struct timeval *restrict now, void *restrict zone)
{
    uint64_t ns = os_clock(CLOCK_ID_REALTIME_NS);
    if (zone)
        *(struct timezone *)zone = (struct timezone){0};
    if (now)
        *now = (struct timeval){.tv_sec = (time_t)(ns / NS_PER_S), .tv_usec = (suseconds_t)(ns % NS_PER_S / 1000)};
    return 0;
}

int settimeofday(const struct timeval *now, const struct timezone *zone)
{
    return now ? clock_settime(CLOCK_REALTIME, &(struct timespec){now->tv_sec, now->tv_usec * 1000}) : 0;
}

uint64_t deadline_of(clockid_t clock, const struct timespec *until)
{
    if (until->tv_sec < 0)
        return DEADLINE_POLL;
    if ((uint64_t)until->tv_sec > UINT64_MAX / NS_PER_S - 1)
        return DEADLINE_NEVER;
    uint64_t ns = (uint64_t)until->tv_sec * NS_PER_S + (uint64_t)until->tv_nsec;
    if (clock != CLOCK_REALTIME)
        return ns;
    uint64_t real = os_clock(CLOCK_ID_REALTIME_NS), now = os_clock(CLOCK_ID_MONOTONIC_NS);
    return ns <= real ? now : now + (ns - real);
}

uint64_t deadline_after(const struct timespec *span)
{
    uint64_t now = os_clock(CLOCK_ID_MONOTONIC_NS), length = deadline_of(CLOCK_MONOTONIC, span);
    return length > UINT64_MAX - now ? DEADLINE_NEVER : now + length;
}

uint64_t shoal_deadline_at(clockid_t clock, const struct timespec *time)
{
    return deadline_of(clock, time);
}

uint64_t shoal_deadline_after(const struct timespec *span)
{
    return deadline_after(span);
}

static int sleep_until(uint64_t deadline)
{
    uint32_t never_woken = 0;
    err_t err;
    do {
        blocking_begin();
        err = os_futex_wait(&never_woken, 0, deadline);
    } while (blocking_end(err) && !blocking_was_handled());
    return err == E_INTERRUPTED ? EINTR : 0;
}

int clock_nanosleep(clockid_t clock, int flags, const struct timespec *wanted, struct timespec *left)
{
    if (wanted->tv_nsec < 0 || wanted->tv_nsec >= (long)NS_PER_S || wanted->tv_sec < 0)
        return EINVAL;
    if (clock != CLOCK_REALTIME && clock != CLOCK_MONOTONIC && clock != CLOCK_BOOTTIME)
        return clock == CLOCK_THREAD_CPUTIME_ID || clock_getres(clock, NULL) ? EINVAL : ENOTSUP;
    if (flags & TIMER_ABSTIME)
        return sleep_until(deadline_of(clock, wanted));
    uint64_t deadline = deadline_after(wanted);
    int error = sleep_until(deadline);
    if (error && left) {
        uint64_t now = os_clock(CLOCK_ID_MONOTONIC_NS);
        *left = timespec_of_ns(deadline > now ? deadline - now : 0);
    }
    return error;
}

int nanosleep(const struct timespec *wanted, struct timespec *left)
{
    int error = clock_nanosleep(CLOCK_MONOTONIC, 0, wanted, left);
    if (!error)
        return 0;
    errno = error;
    return -1;
}

unsigned sleep(unsigned seconds)
{
    struct timespec wanted = {.tv_sec = seconds}, left = {0};
    return nanosleep(&wanted, &left) ? (unsigned)left.tv_sec + (left.tv_nsec > 0) : 0;
}

int usleep(useconds_t us)
{
    struct timespec wanted = {.tv_sec = us / 1000000, .tv_nsec = (long)(us % 1000000) * 1000};
    return nanosleep(&wanted, NULL);
}

static clock_t clock_ticks(uint64_t ns)
{
    return (clock_t)(ns / (NS_PER_S / CLOCKS_PER_SEC));
}

clock_t times(struct tms *used)
{
    const struct ended_usage children = children_usage;
    const uint64_t system_ns = children.host_ns < children.cpu_ns ? children.host_ns : children.cpu_ns;
    if (used)
        *used = (struct tms){.tms_utime = clock_ticks(process_ns()),
                             .tms_cutime = clock_ticks(children.cpu_ns - system_ns),
                             .tms_cstime = clock_ticks(system_ns)};
    return clock_ticks(os_clock(CLOCK_ID_MONOTONIC_NS));
}

clock_t clock(void)
{
    return clock_ticks(process_ns());
}
