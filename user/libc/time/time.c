/* Clocks and sleeping. */
#define _GNU_SOURCE
#include <abi/traced.h>
#include <errno.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <shoal/process_state.h>
#include <shoal/runtime.h>
#include <sys/param.h>
#include <sys/time.h>
#include <sys/times.h>
#include <time.h>
#include <unistd.h>

#include "process/process.h"

#define CPU_CHECK_NS  1000000ull /* a CPU clock is read at most this often */
#define CPU_SPEED_MAX 8          /* how much faster than time a process's CPU clock is assumed to run */

static uint64_t process_ns(void)
{
    struct process_info info;
    return os_control(os_process(), OP_PROCESS_INFO, (uint64_t)&info, 0, 0, 0).err == E_OK ? info.cpu_ns : 0;
}

/* For a clock of shoal_cpu_clock. */
static __attribute__((noinline)) int other_cpu_time(clockid_t clock, struct timespec *now)
{
    struct thread_info info;
    struct process_details process;
    if ((uint32_t)clock == CLOCK_PROCESS_CPUTIME_ID && !shoal_process_details((pid_t)(clock >> 32), &process)) {
        *now = timespec_of_ns(process.usage.cpu_ns);
        return 0;
    }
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
    case CLOCK_REALTIME_ALARM:
    case CLOCK_TAI: /* as on Linux until a time daemon sets the offset */
        *now = timespec_of_ns(os_clock(CLOCK_ID_REALTIME_NS));
        return 0;
    case CLOCK_MONOTONIC:
    case CLOCK_MONOTONIC_RAW:
    case CLOCK_MONOTONIC_COARSE:
    case CLOCK_BOOTTIME:
    case CLOCK_BOOTTIME_ALARM:
        *now = timespec_of_ns(os_clock(CLOCK_ID_MONOTONIC_NS));
        return 0;
    case CLOCK_PROCESS_CPUTIME_ID:
        *now = timespec_of_ns(process_ns());
        return 0;
    case CLOCK_THREAD_CPUTIME_ID:
        *now = timespec_of_ns(os_clock(CLOCK_ID_THREAD_NS));
        return 0;
    default:
        return other_cpu_time(clock, now);
    }
}

int clock_getcpuclockid(pid_t pid, clockid_t *clock)
{
    const clockid_t found = shoal_cpu_clock(CLOCK_PROCESS_CPUTIME_ID, pid == getpid() ? 0 : (uint32_t)pid);
    if (clock_getres(found, NULL))
        return ESRCH;
    *clock = found;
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
    if (now && (now->tv_usec < 0 || now->tv_usec >= 1000000))
        return libc_fail(EINVAL);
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
        return ns < DEADLINE_DATE ? ns : DEADLINE_NEVER;
    return ns < DEADLINE_NEVER - DEADLINE_DATE ? DEADLINE_DATE + ns : DEADLINE_NEVER;
}

uint64_t deadline_after(const struct timespec *span)
{
    uint64_t now = os_clock(CLOCK_ID_MONOTONIC_NS), length = deadline_of(CLOCK_MONOTONIC, span);
    volatile struct host_control *host = host_control_of(os_ipc_buffer());
    const uint64_t deadline = length >= DEADLINE_DATE - now ? DEADLINE_NEVER : now + length;
    return host->last_deadline = host->resumed_deadline ? host->resumed_deadline : deadline;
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

int clock_for_waiting(clockid_t *clock)
{
    if (*clock == CLOCK_TAI)
        *clock = CLOCK_REALTIME;
    if (*clock == CLOCK_REALTIME || *clock == CLOCK_MONOTONIC)
        return 0;
    if (*clock == CLOCK_REALTIME_ALARM || *clock == CLOCK_BOOTTIME_ALARM) /* nobody has CAP_WAKE_ALARM */
        return EPERM;
    return clock_getres(*clock, NULL) ? EINVAL : 0;
}

uint64_t cpu_clock_pause(clockid_t clock, uint64_t left_ns)
{
    if ((uint32_t)clock == CLOCK_PROCESS_CPUTIME_ID)
        return MAX(left_ns / CPU_SPEED_MAX, CPU_CHECK_NS);
    if ((uint32_t)clock == CLOCK_THREAD_CPUTIME_ID)
        return MAX(left_ns, CPU_CHECK_NS);
    return 0;
}

static int sleep_on_cpu_clock(clockid_t clock, bool absolute, const struct timespec *wanted, struct timespec *left)
{
    uint64_t end = MIN(deadline_of(clock, wanted), INT64_MAX);
    struct timespec time;
    for (bool counts_from_now = !absolute; !clock_gettime(clock, &time); counts_from_now = false) {
        const uint64_t now = deadline_of(clock, &time);
        end += counts_from_now ? now : 0;
        if (now >= end)
            return 0;
        if (sleep_until(os_clock(CLOCK_ID_MONOTONIC_NS) + cpu_clock_pause(clock, end - now))) {
            if (left && !absolute)
                *left = timespec_of_ns(end - now);
            return EINTR;
        }
    }
    return EINVAL;
}

int clock_nanosleep(clockid_t clock, int flags, const struct timespec *wanted, struct timespec *left)
{
    if (wanted->tv_nsec < 0 || wanted->tv_nsec >= (long)NS_PER_S || wanted->tv_sec < 0)
        return EINVAL;
    int error = clock == CLOCK_THREAD_CPUTIME_ID ? EINVAL : clock_for_waiting(&clock);
    if (error)
        return error;
    if (clock != CLOCK_REALTIME && clock != CLOCK_MONOTONIC && clock != CLOCK_BOOTTIME)
        return cpu_clock_pause(clock, 0) ? sleep_on_cpu_clock(clock, flags & TIMER_ABSTIME, wanted, left) : ENOTSUP;
    if (flags & TIMER_ABSTIME)
        return sleep_until(deadline_of(clock, wanted));
    uint64_t deadline = deadline_after(wanted);
    error = sleep_until(deadline);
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
