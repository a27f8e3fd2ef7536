/* The machine, resource limits and nice values. */
#include <os/syscall.h>
#include <shoal/process_state.h>
#include <string.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <unistd.h>

#include "proc/proc.h"

/* ---- the machine ---- */

struct machine machine_now(void)
{
    const struct system_info s = shoal_machine();
    return (struct machine){s.usable_bytes, s.free_bytes, s.idle_ns, {s.boot_id[0], s.boot_id[1]}};
}

struct node_activity activity_now(void)
{
    return shoal_activity();
}

enum { PER_LINUX32 = 8, ADDR_NO_RANDOMIZE = 0x40000 }; /* no address is ever random */

LINUX_CALL(personality, unsigned wanted)
{
    const uint32_t before = shoal_inherited_rights()->personality;
    if (wanted == UINT32_MAX)
        return before;
    if (wanted & ~(unsigned)(PER_LINUX32 | ADDR_NO_RANDOMIZE))
        return unsupported(EINVAL, "flags", wanted);
    shoal_inherited_rights()->personality = wanted;
    return before;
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
    if (shoal_inherited_rights()->personality & PER_LINUX32)
        strcpy(name->machine, "i686");
    return 0;
}

LINUX_CALL(sysinfo, struct sysinfo *info)
{
    return sysinfo(OUT(info));
}

LINUX_CALL(getrandom, void *to, size_t bytes, unsigned flags)
{
    return result(getrandom(writable(to, bytes), bytes, flags));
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

LINUX_CALL(prlimit64, pid_t pid, int resource, const struct rlimit *limit, struct rlimit *before)
{
    if ((unsigned)resource >= RLIM_NLIMITS)
        return -EINVAL;
    const pid_t other = pid ? (pid_t)process_of_thread(pid) : 0;
    const long error = result(prlimit(other, linux_limits[resource].native, IN_OPTIONAL(limit), OUT_OPTIONAL(before)));
    if (error != -EPERM || !other || !limit)
        return error;
    return unsupported(EPERM, "another process", 0);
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
