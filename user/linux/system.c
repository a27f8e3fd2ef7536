/* The machine, resource limits and nice values. */
#include <idl/process.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <string.h>
#include <sys/param.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <unistd.h>

#include "proc/proc.h"

/* ---- the machine ---- */

/* Under a memory limit the machine has that much, so that runtimes size their heaps by it. */
struct machine machine_now(void)
{
    union {
        struct system_info info;
        uint8_t bytes[PROCESS_MACHINE_SYSTEM_MAX];
    } system = {0};
    uint8_t cluster[PROCESS_MACHINE_CLUSTER_MAX];
    struct budget_info budget = {.limit_bytes = UINT64_MAX};
    (void)process_machine(os_startup_handle(STARTUP_CONTROL), DEADLINE_NEVER, NULL, &system, sizeof system, NULL,
                          cluster, sizeof cluster, NULL);
    os_control(os_budget(), OP_BUDGET_INFO, (uint64_t)&budget, 0, 0, 0);
    const struct system_info *s = &system.info;
    struct machine m = {s->usable_bytes, s->free_bytes, s->idle_ns, {s->boot_id[0], s->boot_id[1]}};
    if (budget.limit_bytes < m.total_bytes) {
        const uint64_t left = budget.limit_bytes - (budget.used_bytes < budget.limit_bytes ? budget.used_bytes : 0);
        m.total_bytes = budget.limit_bytes;
        m.free_bytes = left < m.free_bytes ? left : m.free_bytes;
    }
    return m;
}

struct node_activity activity_now(void)
{
    struct node_activity activity = {0};
    (void)process_activity(shoal_process_server(), DEADLINE_NEVER, UINT32_MAX, &activity, sizeof activity, NULL,
                           &(char){0}, 0, NULL);
    return activity;
}

struct linux_utsname {
    char system[65], node[65], release[65], version[65], machine[65], domain[65];
};

LINUX_CALL(uname, struct linux_utsname *name)
{
    static char node[sizeof name->node];
    if (!*node && gethostname(node, sizeof node))
        return -errno;
    *OUT(name) = (struct linux_utsname){"Linux", "", LINUX_RELEASE, "Shoal", "x86_64", "(none)"};
    memcpy(name->node, node, sizeof node);
    return 0;
}

/* It takes a capability. */
LINUX_CALL(sethostname, const char *name, size_t bytes)
{
    return -EPERM;
}

struct linux_sysinfo {
    uint64_t uptime_s, loads[3], total_memory, free_memory, shared_memory, buffer_memory, total_swap, free_swap;
    uint16_t processes;
    uint64_t total_high, free_high;
    uint32_t unit_bytes;
};

LINUX_CALL(sysinfo, struct linux_sysinfo *info)
{
    const struct machine m = machine_now();
    const struct node_activity a = activity_now();
    _Static_assert(LOAD_ONE == 1 << 16, "the scale of sysinfo");
    *OUT(info) = (struct linux_sysinfo){.uptime_s = os_clock(CLOCK_ID_MONOTONIC_NS) / NS_PER_S,
                                        .loads = {a.loads[0], a.loads[1], a.loads[2]},
                                        .total_memory = m.total_bytes,
                                        .free_memory = m.free_bytes,
                                        .processes = (uint16_t)MIN(a.threads, UINT16_MAX),
                                        .unit_bytes = 1};
    return 0;
}

LINUX_CALL(getrandom, void *to, size_t bytes, unsigned flags)
{
    enum { INSECURE = 4 };
    return result(getrandom(writable(to, bytes), bytes, flags & ~INSECURE));
}

/* ---- limits and usage ---- */

const struct linux_limit linux_limits[RLIM_NLIMITS] = {
    {RLIMIT_CPU, "cpu time", "seconds"},         {RLIMIT_FSIZE, "file size", "bytes"},
    {RLIMIT_DATA, "data size", "bytes"},         {RLIMIT_STACK, "stack size", "bytes"},
    {RLIMIT_CORE, "core file size", "bytes"},    {RLIMIT_RSS, "resident set", "bytes"},
    {RLIMIT_NPROC, "processes", "processes"},    {RLIMIT_NOFILE, "open files", "files"},
    {RLIMIT_MEMLOCK, "locked memory", "bytes"},  {RLIMIT_AS, "address space", "bytes"},
    {RLIMIT_LOCKS, "file locks", "locks"},       {RLIMIT_SIGPENDING, "pending signals", "signals"},
    {RLIMIT_MSGQUEUE, "msgqueue size", "bytes"}, {RLIMIT_NICE, "nice priority", ""},
    {RLIMIT_RTPRIO, "realtime priority", ""},    {RLIMIT_RTTIME, "realtime timeout", "us"}};

static long limit_of_other(pid_t pid, int native, const struct rlimit *limit, struct rlimit *before)
{
    struct rlimit all[RLIM_NLIMITS];
    const int error = process_limits(pid, all);
    if (error)
        return error == ESRCH ? -ESRCH : -EPERM;
    if (limit)
        return unsupported(EPERM, "another process", 0);
    if (before)
        *before = all[native];
    return 0;
}

LINUX_CALL(prlimit64, pid_t pid, int resource, const struct rlimit *limit, struct rlimit *before)
{
    struct rlimit old;
    if ((unsigned)resource >= RLIM_NLIMITS)
        return -EINVAL;
    const int native = linux_limits[resource].native;
    limit = IN_OPTIONAL(limit);
    before = OUT_OPTIONAL(before);
    if (pid && process_of_thread(pid))
        return limit_of_other(pid, native, limit, before);
    if (getrlimit(native, &old) || (limit && setrlimit(native, limit)))
        return -errno;
    if (before)
        *before = old;
    return 0;
}

LINUX_CALL(getrlimit, int resource, struct rlimit *limit)
{
    return linux_prlimit64(0, resource, NULL, OUT(limit));
}

LINUX_CALL(setrlimit, int resource, const struct rlimit *limit)
{
    return linux_prlimit64(0, resource, IN(limit), NULL);
}

LINUX_CALL(getrusage, int who, struct rusage *usage)
{
    return result(getrusage(who, OUT(usage)));
}

/* ---- scheduling ---- */

LINUX_CALL(sched_yield, void)
{
    os_yield();
    return 0;
}

LINUX_CALL(getpriority, int which, int who)
{
    const int value = getpriority(which, which == PRIO_PROCESS ? process_of_thread(who) : (id_t)who);
    return value < 0 ? -errno : PRIO_MAX - value;
}

LINUX_CALL(setpriority, int which, int who, int value)
{
    return result(setpriority(which, which == PRIO_PROCESS ? process_of_thread(who) : (id_t)who, value));
}
