/* Scheduling policies. Real-time ones fail with EPERM, as for an unprivileged user of Linux. SCHED_BATCH is a hint that
 * is only kept. The threads of an SDK program share one policy. Other processes show the default, and keep it. */
#define _GNU_SOURCE
#include <shoal/process_state.h>
#include <shoal/runtime.h>
#include <signal.h>
#include <sys/resource.h>
#include <unistd.h>

#include "process/process.h"
#include "thread/pthread_block.h"

#define REAL_TIME_PRIORITY_MAX 99
#define SLICE_NS               10000000

int shoal_policy_priorities(int policy)
{
    if (policy == POLICY_FIFO || policy == POLICY_ROUND_ROBIN)
        return REAL_TIME_PRIORITY_MAX;
    return policy == POLICY_OTHER || policy == POLICY_BATCH || policy == POLICY_IDLE || policy == POLICY_DEADLINE
               ? 0
               : -EINVAL;
}

/* SCHED_IDLE is the highest nice value, which belongs to the whole process and cannot be lowered again. */
int shoal_policy_change(int from, int to, long priority, bool is_alone)
{
    const int old = from & ~POLICY_RESET_ON_FORK, policy = to & ~POLICY_RESET_ON_FORK,
              most = shoal_policy_priorities(policy);
    if (priority > most || priority < (most > 0))
        return EINVAL;
    if (most > 0 || policy == POLICY_DEADLINE || ((from & ~to & POLICY_RESET_ON_FORK) && geteuid()))
        return EPERM;
    if ((old == POLICY_IDLE) == (policy == POLICY_IDLE))
        return 0;
    return old == POLICY_IDLE || !is_alone || setpriority(PRIO_PROCESS, 0, PRIO_MAX) ? EPERM : 0;
}

/* The numbers differ only for SCHED_BATCH. */
static int stored_policy(int policy)
{
    const int plain = policy & ~SCHED_RESET_ON_FORK;
    if (plain == SCHED_BATCH)
        return policy - SCHED_BATCH + POLICY_BATCH;
    return plain == POLICY_BATCH ? -1 : policy;
}

int scheduling_check(int policy, int priority)
{
    if (policy > SCHED_RR)
        return EINVAL;
    return shoal_policy_change(POLICY_OTHER, policy, priority, false);
}

int sched_get_priority_max(int policy)
{
    const int most = shoal_policy_priorities(stored_policy(policy));
    return most < 0 ? libc_fail(EINVAL) : most;
}

int sched_get_priority_min(int policy)
{
    const int most = sched_get_priority_max(policy);
    return most > 0 ? 1 : most;
}

int sched_getscheduler(pid_t pid)
{
    const int own = (int)shoal_inherited_more()->policy;
    if (pid < 0)
        return libc_fail(EINVAL);
    if (pid && pid != getpid())
        return getpgid(pid) < 0 ? libc_fail(ESRCH) : SCHED_OTHER;
    return (own & ~POLICY_RESET_ON_FORK) == POLICY_BATCH ? own - POLICY_BATCH + SCHED_BATCH : own;
}

int sched_setscheduler(pid_t pid, int policy, const struct sched_param *parameters)
{
    const bool own = !pid || pid == getpid();
    const int now = parameters ? sched_getscheduler(pid) : libc_fail(EINVAL);
    if (!parameters || now < 0)
        return -1;
    const int error = shoal_policy_change(stored_policy(now), stored_policy(policy), parameters->sched_priority,
                                          own && process_own_usage(false).threads == 1);
    if (error)
        return libc_fail(error);
    if (!own && policy == now) /* even this needs the right to signal the process */
        return kill(pid, 0);
    if (!own)
        return libc_fail(EPERM);
    shoal_inherited_more()->policy = (uint32_t)stored_policy(policy);
    return 0;
}

int sched_setparam(pid_t pid, const struct sched_param *parameters)
{
    return sched_setscheduler(pid, sched_getscheduler(pid), parameters);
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
    *policy = sched_getscheduler(0);
    *parameters = (struct sched_param){0};
    return 0;
}

int pthread_setschedparam(pthread_t thread, int policy, const struct sched_param *parameters)
{
    return sched_setscheduler(0, policy, parameters) ? errno : 0;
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
    *clock = shoal_cpu_clock(CLOCK_THREAD_CPUTIME_ID, thread->thread->handle);
    return 0;
}
