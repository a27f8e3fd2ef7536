/* Scheduling policies. Every thread has SCHED_OTHER, whose only priority is 0; asking for a real-time
 * policy fails with EPERM, as for an unprivileged user of Linux. */
#define _GNU_SOURCE
#include <unistd.h>

#include "process/process.h"
#include "thread/pthread_block.h"

#define REAL_TIME_PRIORITY_MAX 99
#define SLICE_NS               10000000

static int as_result(int error)
{
    return error ? libc_fail(error) : 0;
}

static bool is_real_time(int policy)
{
    return policy == SCHED_FIFO || policy == SCHED_RR;
}

int scheduling_check(int policy, int priority)
{
    if (is_real_time(policy))
        return priority >= 1 && priority <= REAL_TIME_PRIORITY_MAX ? EPERM : EINVAL;
    return policy == SCHED_OTHER && priority == 0 ? 0 : EINVAL;
}

int sched_get_priority_max(int policy)
{
    return is_real_time(policy) ? REAL_TIME_PRIORITY_MAX : as_result(scheduling_check(policy, 0));
}

int sched_get_priority_min(int policy)
{
    return is_real_time(policy) ? 1 : as_result(scheduling_check(policy, 0));
}

int sched_getscheduler(pid_t pid)
{
    if (pid < 0)
        return libc_fail(EINVAL);
    return pid && getpgid(pid) < 0 ? libc_fail(ESRCH) : SCHED_OTHER;
}

int sched_setscheduler(pid_t pid, int policy, const struct sched_param *parameters)
{
    if (sched_getscheduler(pid) < 0)
        return -1;
    return as_result(parameters ? scheduling_check(policy, parameters->sched_priority) : EINVAL);
}

int sched_setparam(pid_t pid, const struct sched_param *parameters)
{
    return sched_setscheduler(pid, SCHED_OTHER, parameters);
}

int sched_getparam(pid_t pid, struct sched_param *parameters)
{
    if (!parameters)
        return libc_fail(EINVAL);
    *parameters = (struct sched_param){0};
    return sched_getscheduler(pid) < 0 ? -1 : 0;
}

int sched_rr_get_interval(pid_t pid, struct timespec *interval)
{
    *interval = timespec_of_ns(SLICE_NS);
    return sched_getscheduler(pid) < 0 ? -1 : 0;
}

int sched_yield(void)
{
    os_yield();
    return 0;
}

__attribute__((weak)) void pthread_yield(void)
{
    os_yield();
}

int pthread_getschedparam(pthread_t thread, int *policy, struct sched_param *parameters)
{
    *policy = SCHED_OTHER;
    *parameters = (struct sched_param){0};
    return 0;
}

int pthread_setschedparam(pthread_t thread, int policy, const struct sched_param *parameters)
{
    return scheduling_check(policy, parameters->sched_priority);
}

int pthread_setschedprio(pthread_t thread, int priority)
{
    return scheduling_check(SCHED_OTHER, priority);
}

static int concurrency; /* a hint without effect */

int pthread_setconcurrency(int level)
{
    if (level < 0)
        return EINVAL;
    concurrency = level;
    return 0;
}

int pthread_getconcurrency(void)
{
    return concurrency;
}

int pthread_getcpuclockid(pthread_t thread, clockid_t *clock)
{
    *clock = (clockid_t)thread->thread->handle << 32 | CLOCK_THREAD_CPUTIME_ID;
    return 0;
}
