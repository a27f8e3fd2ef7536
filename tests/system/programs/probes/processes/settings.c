/* prctl, limits, scheduling and facts about the system. */
#include <sys/random.h>
#include <sys/sysinfo.h>
#include <sys/utsname.h>

#include "process_probes.h"

GROUP(prctl)
{
    char name[16];
    int value = 0;
    P(prctl(-1, 0, 0, 0, 0));
    P(prctl(PR_SET_NAME, "a name that is much too long"));
    P(prctl(PR_GET_NAME, name));
    P(strcmp(name, "a name that is ") == 0);
    LINUX(prctl(PR_SET_NAME, bad));
    LINUX(prctl(PR_GET_NAME, bad));
    LINUX(prctl(PR_GET_PDEATHSIG, bad));
    LINUX(prctl(PR_GET_CHILD_SUBREAPER, bad));
    P(prctl(PR_SET_PDEATHSIG, 65));
    P(prctl(PR_SET_PDEATHSIG, SIGUSR2));
    P(prctl(PR_GET_PDEATHSIG, &value));
    P(value == SIGUSR2);
    P(prctl(PR_SET_CHILD_SUBREAPER, 7));
    P(prctl(PR_GET_CHILD_SUBREAPER, &value));
    P(value);
    IN_CHILD
    {
        P(prctl(PR_GET_PDEATHSIG, &value), value);
        P(prctl(PR_GET_CHILD_SUBREAPER, &value), value);
    }
    EACH (flag, 0, 1, 2) {
        P(prctl(PR_SET_DUMPABLE, flag));
        P(prctl(PR_GET_DUMPABLE));
        P(prctl(PR_SET_KEEPCAPS, flag));
        P(prctl(PR_GET_KEEPCAPS));
        P(prctl(PR_SET_TIMING, flag));
        P(prctl(PR_SET_THP_DISABLE, flag, 0, 0, 0));
        P(prctl(PR_GET_THP_DISABLE, 0, 0, 0, 0));
    }
    P(prctl(PR_GET_TIMING));
    P(prctl(PR_SET_THP_DISABLE, 0, 0, 1, 0));
    P(prctl(PR_GET_THP_DISABLE, 1, 0, 0, 0));
    FIXED(0, prctl(PR_GET_NO_NEW_PRIVS, 0, 0, 0, 0));
    P(prctl(PR_SET_NO_NEW_PRIVS, 0, 0, 0, 0));
    P(prctl(PR_SET_NO_NEW_PRIVS, 1, 1, 0, 0));
    P(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0));
    P(after_exec("no new privileges"));
    P(prctl(PR_SET_TIMERSLACK, 77));
    P(after_exec("slack"));
    P(prctl(PR_SET_TIMERSLACK, 0));
    FIXED(50000, prctl(PR_GET_TIMERSLACK));
    P(prctl(PR_CAPBSET_READ, 64));
    P(prctl(PR_CAP_AMBIENT, 9, 0, 0, 0));
    P(prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_CLEAR_ALL, 1, 0, 0));
    P(prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_LOWER, 64, 0, 0));
    P(prctl(PR_GET_TSC, &value));
    P(value);
}

GROUP(limits)
{
    struct rlimit limit = {0};
    struct rusage usage;
    become(ALICE);
    EACH (resource, -1, RLIM_NLIMITS, RLIMIT_CORE, RLIMIT_LOCKS, RLIMIT_MSGQUEUE, RLIMIT_RTPRIO) {
        P(getrlimit(resource, &limit));
        P(setrlimit(resource, LIMIT(2, 1)));
        P(setrlimit(resource, LIMIT(0, 0)));
        P(setrlimit(resource, LIMIT(0, 1)));
    }
    LINUX(RAW(getrlimit, 0, bad));
    LINUX(RAW(setrlimit, 0, bad));
    LINUX(prlimit(0, 0, bad, NULL));
    P(prlimit(NO_PID, RLIMIT_CORE, NULL, &limit));
    P(prlimit(-1, RLIMIT_CORE, NULL, &limit));
    P(prlimit(0, RLIMIT_CORE, NULL, NULL));
    P(prlimit(getpid(), RLIMIT_NOFILE, LIMIT(50, 60), NULL));
    P(prlimit(0, RLIMIT_NOFILE, LIMIT(40, 60), &limit));
    P(limit.rlim_cur);
    P(dup2(1, 40));
    EACH (who, RUSAGE_SELF, RUSAGE_CHILDREN, RUSAGE_THREAD, -2, 2) {
        P(getrusage(who, &usage));
    }
    LINUX(getrusage(RUSAGE_SELF, bad));
    IN_CHILD
    {
        setrlimit(RLIMIT_AS, LIMIT(1 << 28, 1 << 28));
        OK(pages(1 << 16, PROT_NONE));
    }
    IN_CHILD
    {
        setrlimit(RLIMIT_DATA, LIMIT(1 << 24, 1 << 24));
        OK(pages(1 << 13, RW));
        OK(pages(1 << 13, PROT_READ));
        OK(sbrk(1 << 25));
        OK(mmap(NULL, 1 << 25, RW, ZEROS | MAP_NORESERVE, -1, 0));
    }
    P(setrlimit(RLIMIT_NPROC, LIMIT(0, 0)));
    P(outcome(START(0)));
}

GROUP(nice)
{
    setrlimit(RLIMIT_NICE, LIMIT(0, 0));
    become(ALICE);
    P(getpriority(3, 0));
    P(setpriority(-1, 0, 0));
    P(getpriority(PRIO_PROCESS, NO_PID));
    P(getpriority(PRIO_PGRP, NO_PID));
    P(getpriority(PRIO_PROCESS, -1));
    P(setpriority(PRIO_PROCESS, NO_PID, 1));
    P(setpriority(PRIO_PROCESS, 0, -1));
    P(nice(-1));
    P(setpriority(PRIO_PGRP, 0, 100));
    P(getpriority(PRIO_PGRP, 0));
    P(nice(50));
    P(after_exec("nice"));
    P(setpriority(PRIO_PROCESS, 0, 18));
}

#define PRIORITY(n) (&(struct sched_param){n})

GROUP(scheduling)
{
    cpu_set_t cpus, none = {0};
    setrlimit(RLIMIT_RTPRIO, LIMIT(0, 0));
    setrlimit(RLIMIT_NICE, LIMIT(0, 0));
    become(ALICE);
    EACH (policy, -1, 100, SCHED_OTHER, SCHED_FIFO, SCHED_RR, SCHED_BATCH, SCHED_IDLE) {
        P(sched_get_priority_min(policy));
        P(sched_get_priority_max(policy));
        IN_CHILD
        {
            P(sched_setscheduler(0, policy, PRIORITY(100)));
            P(sched_setscheduler(0, policy, PRIORITY(1)));
            P(sched_setscheduler(0, policy, PRIORITY(0)));
            P(sched_setparam(0, PRIORITY(0)));
            P(sched_getscheduler(0) == policy);
            P(after_exec("batch"));
            P(sched_setscheduler(0, SCHED_OTHER, PRIORITY(0)));
        }
    }
    EACH (pid, 0, getpid(), -1, NO_PID) {
        P(sched_getscheduler(pid));
        P(sched_getparam(pid, PRIORITY(0)));
        P(sched_getparam(pid, NULL));
        P(sched_setparam(pid, PRIORITY(1)));
        P(sched_setparam(pid, NULL));
        P(sched_rr_get_interval(pid, SPAN(0, 0)));
        P(sched_getaffinity(pid, sizeof cpus, &cpus));
        P(sched_setaffinity(pid, sizeof none, &none));
    }
    P(sched_getaffinity(0, 0, &cpus));
    P(sched_getaffinity(0, 100, &cpus));
    P(sched_setaffinity(0, 0, &cpus));
    LINUX(sched_getaffinity(0, sizeof cpus, bad));
    LINUX(sched_setaffinity(0, sizeof cpus, bad));
    LINUX(sched_setparam(0, bad));
    LINUX(sched_getparam(0, bad));
    LINUX(sched_rr_get_interval(0, bad));
    LINUX(RAW(getcpu, bad, 0, 0));
    P(sched_setscheduler(0, SCHED_OTHER | SCHED_RESET_ON_FORK, PRIORITY(0)));
    P(sched_getscheduler(0) == SCHED_RESET_ON_FORK);
    IN_CHILD
    {
        P(sched_getscheduler(0));
    }
    P(sched_setscheduler(0, SCHED_OTHER, PRIORITY(0)));
}

GROUP(system)
{
    char bytes[1000];
    struct sysinfo info;
    EACH (flags, 0, GRND_NONBLOCK, GRND_RANDOM, GRND_INSECURE, GRND_INSECURE | GRND_RANDOM, 8) {
        P(getrandom(bytes, sizeof bytes, flags));
    }
    P(getrandom(NULL, 0, 0));
    LINUX(RAW(getrandom, bad, 1, 0));
    P(sysinfo(&info));
    P(info.totalram > info.freeram && info.procs && info.uptime);
    LINUX(sysinfo(bad));
    LINUX(uname(bad));
    P(gettid() == getpid());
    P(sleeping_thread() == getpid());
}

#ifndef SDK
GROUP(linux_scheduling)
{
    struct {
        uint32_t bytes, policy;
        uint64_t flags;
        int32_t nice, priority;
        uint64_t rest[20];
    } a = {0};
    become(ALICE);
    P(RAW(sched_getattr, 0, &a, 47, 0));
    P(RAW(sched_getattr, 0, &a, 48, 1));
    P(RAW(sched_getattr, NO_PID, &a, 48, 0));
    P(RAW(sched_getattr, 0, &a, 48, 0));
    P(a.bytes);
    P(a.policy = SCHED_BATCH, a.nice = 19, RAW(sched_setattr, 0, &a, 0));
    P(sched_getscheduler(0));
    P(nice(0));
    P(a.policy = SCHED_OTHER, a.nice = -5, RAW(sched_setattr, 0, &a, 0));
    P(sched_getscheduler(0));
    P(a.nice = 19, a.flags = 1, RAW(sched_setattr, 0, &a, 0));
    P(RAW(sched_getattr, 0, &a, 48, 0), a.flags);
    P(a.bytes = 8, RAW(sched_setattr, 0, &a, 0));
    P(a.bytes >= 48);
    P(a.bytes = sizeof a, a.rest[19] = 1, RAW(sched_setattr, 0, &a, 0));
    P(RAW(sched_setattr, 0, NULL, 0));
    P(RAW(sched_setattr, 0, bad, 0));
    EACH (priority, 2 << 13 | 7, 3 << 13, 1 << 13, 4 << 13, 1) {
        P(RAW(ioprio_set, 1, 0, priority));
        P(RAW(ioprio_get, 1, 0));
    }
    P(RAW(ioprio_get, 0, 0));
    P(RAW(ioprio_get, 1, NO_PID));
}

GROUP(linux_system)
{
    struct utsname name;
    unsigned long base;
    P(RAW(personality, UINT32_MAX));
    P(RAW(personality, 0x40000));
    P(RAW(personality, 8));
    P(uname(&name), strcmp(name.machine, "i686") == 0);
    P(after_exec("personality"));
    P(RAW(personality, 0));
    P(unshare(0));
    P(unshare(CLONE_FILES | CLONE_FS));
    P(unshare(1));
    P(RAW(arch_prctl, 0x1003, bad));
    P(RAW(arch_prctl, 0x1004, &base));
    P(RAW(arch_prctl, 0x1011, 0));
    P(RAW(arch_prctl, 0, 0));
    P((RAW(membarrier, 0, 0, 0) & 0x80000018) == 24);
    P(RAW(membarrier, 0, 1, 0));
    P(RAW(membarrier, 3, 0, 0));
    P(RAW(membarrier, 8, 0, 0));
    P(RAW(membarrier, 16, 0, 0));
    P(RAW(membarrier, 8, 0, 0));
    sleeping_thread();
    P(RAW(membarrier, 8, 0, 0));
    P(unshare(CLONE_VM));
}
#endif
