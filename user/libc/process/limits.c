/* Resource limits, usage and the nice value. */
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "process.h"

#define UNLIMITED                                                                                                      \
    {                                                                                                                  \
        RLIM_INFINITY, RLIM_INFINITY                                                                                   \
    }

struct children_usage children_usage;

static int nice_value;
static struct rlimit limits[RLIM_NLIMITS] = {
    [RLIMIT_CPU] = UNLIMITED,
    [RLIMIT_FSIZE] = UNLIMITED,
    [RLIMIT_DATA] = UNLIMITED,
    [RLIMIT_STACK] = {LOAD_PROGRAM_STACK_BYTES, RLIM_INFINITY},
    [RLIMIT_CORE] = {0, RLIM_INFINITY},
    [RLIMIT_NPROC] = UNLIMITED,
    [RLIMIT_NOFILE] = {FDS_MAX, FDS_MAX},
    [RLIMIT_AS] = UNLIMITED,
};
_Static_assert(RLIM_NLIMITS <= INHERITED_LIMITS, "all limits are inherited");

void limits_start(void)
{
    const struct inherited *from = os_inherited();
    if (!from)
        return;
    memcpy(limits, from->limits, sizeof limits);
    nice_value = from->nice;
    umask(from->umask);
}

void limits_save(struct inherited *to)
{
    memset(to->limits, 0xff, sizeof to->limits);
    memcpy(to->limits, limits, sizeof limits);
    to->nice = (int16_t)nice_value;
    to->umask = (uint16_t)(0777 & ~file_creation_mode(0777));
}

static uint64_t ns_of(rlim_t seconds)
{
    return seconds < UINT64_MAX / NS_PER_S ? seconds * NS_PER_S : UINT64_MAX;
}

void limits_apply(handle_t process)
{
    os_control(process, OP_PROCESS_CPU_LIMIT, ns_of(limits[RLIMIT_CPU].rlim_cur), ns_of(limits[RLIMIT_CPU].rlim_max), 0,
               0);
    if (nice_value > 0)
        os_control(process, OP_PROCESS_NICE, (uint64_t)nice_value, 0, 0, 0);
}

uint64_t limit_of(int resource)
{
    return limits[resource].rlim_cur;
}

int getrlimit(int resource, struct rlimit *limit)
{
    if (resource < 0 || resource >= RLIM_NLIMITS)
        return libc_fail(EINVAL);
    *limit = limits[resource];
    return 0;
}

int setrlimit(int resource, const struct rlimit *limit)
{
    if (resource < 0 || resource >= RLIM_NLIMITS || limit->rlim_cur > limit->rlim_max)
        return libc_fail(EINVAL);
    if (limit->rlim_max > limits[resource].rlim_max)
        return libc_fail(EPERM);
    limits[resource] = *limit;
    if (resource == RLIMIT_CPU)
        limits_apply(os_process());
    return 0;
}

void usage_fill(struct rusage *usage, uint64_t cpu_ns, uint64_t peak_bytes)
{
    *usage = (struct rusage){.ru_utime = {(time_t)(cpu_ns / NS_PER_S), (suseconds_t)(cpu_ns % NS_PER_S / 1000)},
                             .ru_maxrss = (long)(peak_bytes / 1024)};
}

int getrusage(int who, struct rusage *usage)
{
    struct process_info process = {0};
    struct budget_info budget = {0};
    if (who == RUSAGE_CHILDREN) {
        usage_fill(usage, children_usage.cpu_ns, children_usage.peak_bytes);
        return 0;
    }
    if (who != RUSAGE_SELF && who != RUSAGE_THREAD)
        return libc_fail(EINVAL);
    os_control(os_process(), OP_PROCESS_INFO, (uint64_t)&process, 0, 0, 0);
    os_control(os_budget(), OP_BUDGET_INFO, (uint64_t)&budget, 0, 0, 0);
    usage_fill(usage, who == RUSAGE_SELF ? process.cpu_ns : os_clock(CLOCK_ID_THREAD_NS), budget.peak_bytes);
    return 0;
}

static int check_self(int which, id_t who)
{
    if (which < PRIO_PROCESS || which > PRIO_USER)
        return libc_fail(EINVAL);
    return which == PRIO_PROCESS && (who == 0 || (pid_t)who == getpid()) ? 0 : libc_fail(EPERM);
}

int getpriority(int which, id_t who)
{
    return check_self(which, who) ? -1 : nice_value;
}

int setpriority(int which, id_t who, int value)
{
    if (check_self(which, who))
        return -1;
    if (value < nice_value)
        return libc_fail(EACCES);
    nice_value = value < PRIO_MAX ? value : PRIO_MAX - 1;
    return libc_result(os_control(os_process(), OP_PROCESS_NICE, (uint64_t)nice_value, 0, 0, 0).err);
}

int nice(int increment)
{
    return setpriority(PRIO_PROCESS, 0, increment < PRIO_MAX ? nice_value + increment : PRIO_MAX) ? libc_fail(EPERM)
                                                                                                  : nice_value;
}
