/* The machine, resource limits, scheduling and process options. */
#include <idl/process.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <sched.h>
#include <string.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <unistd.h>

#include "files.h"

/* ---- the machine ---- */

int cpu_count(void)
{
    enum { AFFINITY_BITS = 64 };
    static int count;
    if (!count) {
        const long online = sysconf(_SC_NPROCESSORS_ONLN);
        count = online < AFFINITY_BITS ? (int)online : AFFINITY_BITS;
    }
    return count;
}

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
    *OUT(info) = (struct linux_sysinfo){.uptime_s = os_clock(CLOCK_ID_MONOTONIC_NS) / NS_PER_S,
                                        .total_memory = m.total_bytes,
                                        .free_memory = m.free_bytes,
                                        .processes = 1,
                                        .unit_bytes = 1};
    return 0;
}

LINUX_CALL(getrandom, void *to, size_t bytes, unsigned flags)
{
    enum { INSECURE = 4 };
    return result(getrandom(writable(to, bytes), bytes, flags & ~INSECURE));
}

/* ---- limits and usage ---- */

enum { NO_SUCH_LIMIT = -1 };
static const int limits[] = {RLIMIT_CPU,    RLIMIT_FSIZE,  RLIMIT_DATA,   RLIMIT_STACK, RLIMIT_CORE,   NO_SUCH_LIMIT,
                             RLIMIT_NPROC,  RLIMIT_NOFILE, NO_SUCH_LIMIT, RLIMIT_AS,    NO_SUCH_LIMIT, NO_SUCH_LIMIT,
                             NO_SUCH_LIMIT, NO_SUCH_LIMIT, NO_SUCH_LIMIT, NO_SUCH_LIMIT};

/* The limits that the C library lacks have fixed values. */
static struct rlimit fixed_limit(unsigned resource)
{
    enum { SIGPENDING = 11, MSGQUEUE = 12, RTPRIO = 14 };
    const rlim_t value = resource == SIGPENDING                       ? SIGNAL_QUEUE_MAX
                         : resource >= MSGQUEUE && resource <= RTPRIO ? 0
                                                                      : RLIM_INFINITY;
    return (struct rlimit){value, value};
}

LINUX_CALL(prlimit64, pid_t pid, int resource, const struct rlimit *limit, struct rlimit *before)
{
    if ((unsigned)resource >= COUNT_OF(limits))
        return -EINVAL;
    if (pid && pid != getpid())
        return getpgid(pid) < 0 ? -ESRCH : unsupported(EPERM, "another process", 0);
    const int native = limits[resource];
    struct rlimit old = fixed_limit((unsigned)resource);
    limit = IN_OPTIONAL(limit);
    before = OUT_OPTIONAL(before);
    if (native != NO_SUCH_LIMIT && (getrlimit(native, &old) || (limit && setrlimit(native, limit))))
        return -errno;
    if (native == NO_SUCH_LIMIT && limit && memcmp(limit, &old, sizeof old) != 0)
        return unsupported(EPERM, "resource", (unsigned)resource);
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
    if (which == PRIO_PGRP || which == PRIO_USER)
        return unsupported(EINVAL, "which", (unsigned)which);
    errno = 0;
    const int value = getpriority(which, who == task.id ? 0 : (id_t)who);
    return errno ? -errno : PRIO_MAX - value;
}

LINUX_CALL(setpriority, int which, int who, int value)
{
    return result(setpriority(which, who == task.id ? 0 : (id_t)who, value));
}

static uint64_t all_cpus(void)
{
    return UINT64_MAX >> (64 - cpu_count());
}

LINUX_CALL(sched_getaffinity, pid_t thread, int bytes, uint64_t *mask)
{
    if (bytes < (int)sizeof *mask || bytes % (int)sizeof *mask)
        return -EINVAL;
    *OUT(mask) = all_cpus();
    runtime_lock();
    const struct task *target = task_find(thread);
    *mask &= target ? target->affinity : UINT64_MAX;
    runtime_unlock();
    return target || getpgid(thread) >= 0 ? (long)sizeof *mask : -ESRCH;
}

LINUX_CALL(sched_setaffinity, pid_t thread, int bytes, const uint64_t *mask)
{
    const size_t given = (unsigned)bytes < sizeof *mask ? (unsigned)bytes : sizeof *mask;
    uint64_t wanted = 0;
    memcpy(&wanted, readable(mask, given), given);
    if (!(wanted & all_cpus()))
        return -EINVAL;
    runtime_lock();
    struct task *target = task_find(thread);
    if (target)
        os_control(target->thread, OP_THREAD_AFFINITY, target->affinity = wanted, 0, 0, 0);
    runtime_unlock();
    return target ? 0 : getpgid(thread) < 0 ? -ESRCH : -EPERM;
}

LINUX_CALL(getcpu, unsigned *cpu, unsigned *node)
{
    struct thread_info info = {0};
    os_control(task.thread, OP_THREAD_INFO, (uint64_t)&info, 0, 0, 0);
    if (cpu)
        *OUT(cpu) = info.cpu;
    if (node)
        *OUT(node) = 0;
    return 0;
}

/* Every thread has the ordinary policy, whose only priority is 0. */
enum { POLICY_OTHER = 0, POLICY_FIFO = 1, POLICY_ROUND_ROBIN = 2, POLICY_LAST = 6 };

LINUX_CALL(sched_getscheduler, pid_t thread)
{
    runtime_lock();
    const bool own = task_find(thread) != NULL;
    runtime_unlock();
    return thread < 0 ? -EINVAL : own || getpgid(thread) >= 0 ? POLICY_OTHER : -ESRCH;
}

LINUX_CALL(sched_get_priority_max, int policy)
{
    return policy < 0 || policy > POLICY_LAST                      ? -EINVAL
           : policy == POLICY_FIFO || policy == POLICY_ROUND_ROBIN ? 99
                                                                   : 0;
}

LINUX_CALL(sched_get_priority_min, int policy)
{
    const long most = linux_sched_get_priority_max(policy);
    return most > 0 ? 1 : most;
}

LINUX_CALL(sched_setscheduler, pid_t thread, int policy, const int *priority)
{
    const long most = linux_sched_get_priority_max(policy);
    if (!priority || most < 0 || *IN(priority) > most || *priority < linux_sched_get_priority_min(policy))
        return -EINVAL;
    const long error = linux_sched_getscheduler(thread);
    return error || policy == POLICY_OTHER ? error : unsupported(EPERM, "policy", (unsigned)policy);
}

LINUX_CALL(sched_setparam, pid_t thread, const int *priority)
{
    return linux_sched_setscheduler(thread, POLICY_OTHER, priority);
}

LINUX_CALL(sched_rr_get_interval, pid_t thread, struct timespec *interval)
{
    const long error = linux_sched_getscheduler(thread);
    return error ? error : result(sched_rr_get_interval(0, OUT(interval)));
}

LINUX_CALL(sched_getparam, pid_t thread, int *priority)
{
    if (!priority)
        return -EINVAL;
    *OUT(priority) = 0;
    return linux_sched_getscheduler(thread);
}

/* ---- options ---- */

static long set_name(const char *name)
{
    size_t length = 0;
    for (; length < sizeof task.name - 1 && *IN(name + length); length++)
        task.name[length] = name[length];
    task.name[length] = 0;
    if (task.id == getpid())
        os_control(os_process(), OP_PROCESS_NAME, (uint64_t)task.name, length, 0, 0);
    return 0;
}

/* No program dumps core or gains privileges at exec, whatever the options say. */
LINUX_CALL(prctl, int option, uint64_t argument)
{
    enum { SET_PDEATHSIG = 1, GET_DUMPABLE = 3, SET_DUMPABLE = 4, SET_NAME = 15, GET_NAME = 16, CAPBSET_READ = 23 };
    enum { SET_NO_NEW_PRIVS = 38, GET_NO_NEW_PRIVS = 39, LAST_CAPABILITY = 40 };
    static bool dumpable = true;
    switch (option) {
    case SET_PDEATHSIG:
        return parent_death_signal_set(argument);
    case GET_DUMPABLE:
        return dumpable;
    case SET_DUMPABLE:
        dumpable = argument > 1 ? dumpable : argument;
        return argument > 1 ? -EINVAL : 0;
    case SET_NAME:
        return set_name((const char *)argument);
    case GET_NAME:
        memcpy(writable((void *)argument, sizeof task.name), task.name, sizeof task.name);
        return 0;
    case CAPBSET_READ:
        return argument > LAST_CAPABILITY ? -EINVAL : 0;
    case SET_NO_NEW_PRIVS:
        return argument == 1 ? 0 : -EINVAL;
    case GET_NO_NEW_PRIVS:
        return 1;
    default:
        return unsupported(EINVAL, "option", (unsigned)option);
    }
}
