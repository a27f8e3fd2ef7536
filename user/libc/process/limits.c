/* Resource limits, usage and the nice value. */
#define _GNU_SOURCE
#include <idl/process.h>
#include <shoal/runtime.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core.h"
#include "ids.h"
#include "process.h"

#define UNLIMITED {RLIM_INFINITY, RLIM_INFINITY}

#define FDS_USUAL 16384

struct ended_usage children_usage;

static struct inherited_more more;
static struct rlimit limits[RLIM_NLIMITS] = {
    [RLIMIT_CPU] = UNLIMITED,
    [RLIMIT_FSIZE] = UNLIMITED,
    [RLIMIT_DATA] = UNLIMITED,
    [RLIMIT_STACK] = {LOAD_PROGRAM_STACK_BYTES, RLIM_INFINITY},
    [RLIMIT_CORE] = {0, RLIM_INFINITY},
    [RLIMIT_NPROC] = UNLIMITED,
    [RLIMIT_NOFILE] = {FDS_USUAL, FDS_MAX},
    [RLIMIT_AS] = UNLIMITED,
    [RLIMIT_RSS] = UNLIMITED,
    [RLIMIT_MEMLOCK] = UNLIMITED,
    [RLIMIT_LOCKS] = UNLIMITED,
    [RLIMIT_MSGQUEUE] = UNLIMITED,
    [RLIMIT_SIGPENDING] = {SIGNAL_QUEUE_MAX, SIGNAL_QUEUE_MAX},
    [RLIMIT_RTTIME] = UNLIMITED,
};
static_assert(sizeof limits == INHERITED_LIMITS * sizeof *limits + sizeof more.limits, "all limits are inherited");

void limits_start(void)
{
    const struct inherited *from = os_inherited();
    if (!from)
        return;
    memcpy(limits, from->limits, sizeof from->limits);
    umask(from->umask);
    if (limit_of(RLIMIT_CORE))
        core_limit_changed();
    const char *rest = (const char *)&from->descriptors[from->descriptor_count];
    if (rest + sizeof more > (const char *)os_startup() + os_startup()->bytes)
        return;
    memcpy(&more, rest, sizeof more);
    memcpy(limits + INHERITED_LIMITS, more.limits, sizeof more.limits);
    if (more.descriptors[1] && more.descriptors[1] <= FDS_MAX)
        limits[RLIMIT_NOFILE] = (struct rlimit){more.descriptors[0], more.descriptors[1]};
}

struct inherited_more *shoal_inherited_more(void)
{
    return &more;
}

struct process_span shoal_limits_span(void)
{
    return (struct process_span){(uint64_t)limits, sizeof limits};
}

struct process_usage process_own_usage(bool with_memory)
{
    struct process_usage usage = {0};
    os_control(os_process(), OP_PROCESS_USAGE, (uint64_t)&usage, with_memory, 0, 0);
    return usage;
}

void limits_save(struct inherited *to)
{
    memcpy(to->limits, limits, sizeof to->limits);
    to->nice = (int16_t)process_own_usage(false).nice;
    to->umask = (uint16_t)(0777 & ~file_creation_mode(0777));
}

void limits_save_more(struct inherited_more *to)
{
    *to = more;
    memcpy(to->limits, limits + INHERITED_LIMITS, sizeof to->limits);
    to->descriptors[0] = (uint32_t)limits[RLIMIT_NOFILE].rlim_cur;
    to->descriptors[1] = (uint32_t)limits[RLIMIT_NOFILE].rlim_max;
}

static uint64_t ns_of(rlim_t seconds)
{
    return seconds < UINT64_MAX / NS_PER_S ? seconds * NS_PER_S : UINT64_MAX;
}

void limits_apply(handle_t process)
{
    os_control(process, OP_PROCESS_CPU_LIMIT, ns_of(limits[RLIMIT_CPU].rlim_cur), ns_of(limits[RLIMIT_CPU].rlim_max), 0,
               0);
    const uint32_t nice_value = process_own_usage(false).nice;
    if (nice_value)
        os_control(process, OP_PROCESS_NICE, nice_value, 0, 0, 0);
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
    if (resource == RLIMIT_CORE)
        core_limit_changed();
    return 0;
}

int shoal_process_limits(pid_t pid, struct rlimit *to)
{
    uint32_t bytes = 0;
    const err_t err =
        process_part(libc_process_server(), DEADLINE_NEVER, (uint32_t)pid, PART_LIMITS, 0, to, sizeof limits, &bytes);
    if (err == E_NOT_FOUND)
        return ESRCH;
    return err || bytes != sizeof limits ? EACCES : 0;
}

/* Each process keeps its own limits, so another one can at most read them. */
__attribute__((weak)) int prlimit(pid_t pid, int resource, const struct rlimit *limit, struct rlimit *before)
{
    struct rlimit old, all[RLIM_NLIMITS];
    if (getrlimit(resource, &old))
        return -1;
    if (pid && pid != getpid()) {
        const int error = shoal_process_limits(pid, all);
        if (error || limit || kill(pid, 0))
            return libc_fail(error == ESRCH ? ESRCH : EPERM);
        old = all[resource];
    }
    if (limit && setrlimit(resource, limit))
        return -1;
    if (before)
        *before = old;
    return 0;
}

static struct timeval timeval_of(uint64_t ns)
{
    return (struct timeval){(time_t)(ns / NS_PER_S), (suseconds_t)(ns % NS_PER_S / 1000)};
}

void usage_fill(struct rusage *usage, const struct ended_usage *from)
{
    const uint64_t host_ns = from->host_ns < from->cpu_ns ? from->host_ns : from->cpu_ns;
    *usage = (struct rusage){.ru_utime = timeval_of(from->cpu_ns - host_ns),
                             .ru_stime = timeval_of(host_ns),
                             .ru_maxrss = (long)(from->peak_bytes / 1024),
                             .ru_minflt = (long)from->faults};
}

int getrusage(int who, struct rusage *usage)
{
    if (who == RUSAGE_CHILDREN) {
        usage_fill(usage, &children_usage);
        return 0;
    }
    if (who != RUSAGE_SELF && who != RUSAGE_THREAD)
        return libc_fail(EINVAL);
    struct process_usage own = {0};
    uint64_t switches = os_control(os_process(), OP_PROCESS_USAGE, (uint64_t)&own, true, 0, 0).value;
    struct thread_usage times = {.cpu_ns = own.cpu_ns, .host_ns = own.host_ns};
    if (who == RUSAGE_THREAD)
        switches = os_control(os_process(), OP_PROCESS_THREAD, shoal_thread_id(), (uint64_t)&times, 0, 0).value;
    usage_fill(usage, &(struct ended_usage){times.cpu_ns, times.host_ns, own.faults, own.peak_bytes});
    usage->ru_nvcsw = (uint32_t)switches;
    usage->ru_nivcsw = (long)(switches >> 32);
    return 0;
}

/* ---- the nice value ---- */

static uint32_t own_id(int which)
{
    if (which == PRIO_USER) {
        if (getuid())
            return getuid();
        return ids_owner();
    }
    return (uint32_t)(which == PRIO_PGRP ? getpgrp() : getpid());
}

static int exchange_nice(int which, id_t who, bool set, uint32_t value)
{
    uint32_t lowest;
    if (which < PRIO_PROCESS || which > PRIO_USER)
        return libc_fail(EINVAL);
    if (which == PRIO_PROCESS && (who == 0 || (pid_t)who == getpid())) {
        lowest = process_own_usage(false).nice;
        if (set && value < lowest)
            return libc_fail(EACCES);
        return set ? libc_result(os_control(os_process(), OP_PROCESS_NICE, value, 0, 0, 0).err) : (int)lowest;
    }
    ids_publish();
    const err_t err = process_nice(libc_process_server(), DEADLINE_NEVER, (uint32_t)which, who ? who : own_id(which),
                                   set, value, &lowest);
    if (err) {
        if (err == E_NOT_FOUND)
            return libc_fail(ESRCH);
        return libc_result(err);
    }
    return set ? 0 : (int)lowest;
}

int getpriority(int which, id_t who)
{
    return exchange_nice(which, who, false, 0);
}

int setpriority(int which, id_t who, int value)
{
    if (value < 0)
        return getpriority(which, who) < 0 ? -1 : libc_fail(EACCES);
    return exchange_nice(which, who, true, value < PRIO_MAX ? (uint32_t)value : PRIO_MAX - 1);
}

int nice(int increment)
{
    const int wanted = increment < PRIO_MAX ? getpriority(PRIO_PROCESS, 0) + increment : PRIO_MAX;
    if (setpriority(PRIO_PROCESS, 0, wanted))
        return libc_fail(EPERM);
    return getpriority(PRIO_PROCESS, 0);
}
