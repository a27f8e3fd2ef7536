/* Scheduling policies and I/O priorities. Real-time ones fail with EPERM, as for an unprivileged user of Linux. Other
 * processes show the defaults, and cannot be changed. SCHED_BATCH and I/O priorities are hints that are only kept. */
#include <sched.h>
#include <shoal/process_state.h>
#include <signal.h>
#include <sys/resource.h>
#include <unistd.h>

#include "../linux.h"

LINUX_CALL(sched_getscheduler, pid_t thread)
{
    if (thread < 0)
        return -EINVAL;
    runtime_lock();
    const struct task *own = task_find(thread);
    const int policy = own ? own->policy : POLICY_OTHER;
    runtime_unlock();
    return own || getpgid(thread) >= 0 ? policy : -ESRCH;
}

LINUX_CALL(sched_get_priority_max, int policy)
{
    return shoal_policy_priorities(policy);
}

LINUX_CALL(sched_get_priority_min, int policy)
{
    const long most = linux_sched_get_priority_max(policy);
    return most > 0 ? 1 : most;
}

static long set_policy(pid_t thread, int policy, long priority)
{
    const long now = linux_sched_getscheduler(thread);
    if (now < 0)
        return now;
    const int error = shoal_policy_change((int)now, policy, priority, !tasks->next && !process_of_thread(thread));
    if (error)
        return error == EPERM ? unsupported(EPERM, "policy", (unsigned)policy) : -error;
    runtime_lock();
    struct task *own = task_find(thread);
    if (own)
        own->policy = policy;
    if (own && own->id == getpid())
        shoal_inherited_more()->policy = (uint32_t)policy;
    runtime_unlock();
    if (own)
        return 0;
    if (policy == now) /* even this needs the right to signal the process */
        return result(kill(thread, 0));
    return unsupported(EPERM, "another process", 0);
}

LINUX_CALL(sched_setscheduler, pid_t thread, int policy, const int *priority)
{
    if (!priority || policy == POLICY_DEADLINE)
        return -EINVAL;
    return set_policy(thread, policy, *IN(priority));
}

LINUX_CALL(sched_setparam, pid_t thread, const int *priority)
{
    const long policy = priority ? linux_sched_getscheduler(thread) : -EINVAL;
    return policy < 0 ? policy : linux_sched_setscheduler(thread, (int)policy, priority);
}

LINUX_CALL(sched_getparam, pid_t thread, int *priority)
{
    const long policy = priority ? linux_sched_getscheduler(thread) : -EINVAL;
    if (policy < 0)
        return policy;
    *OUT(priority) = 0;
    return 0;
}

LINUX_CALL(sched_rr_get_interval, pid_t thread, struct timespec *interval)
{
    const long policy = linux_sched_getscheduler(thread);
    return policy < 0 ? policy : result(sched_rr_get_interval(0, OUT(interval)));
}

struct attributes {
    uint32_t bytes, policy;
    uint64_t flags;
    int32_t nice;
    uint32_t priority;
    uint64_t runtime_ns, deadline_ns, period_ns;
};
enum { FLAG_RESET_ON_FORK = 1 };

id_t process_of_thread(pid_t thread)
{
    runtime_lock();
    const bool own = task_find(thread) != NULL;
    runtime_unlock();
    return own ? 0 : (id_t)thread;
}

LINUX_CALL(sched_getattr, pid_t thread, struct attributes *out, unsigned bytes, unsigned flags)
{
    if (!out || bytes < sizeof *out || bytes > PAGE_BYTES || flags)
        return -EINVAL;
    const long policy = linux_sched_getscheduler(thread);
    if (policy < 0)
        return policy;
    *OUT(out) = (struct attributes){.bytes = sizeof *out,
                                    .policy = (uint32_t)(policy & ~POLICY_RESET_ON_FORK),
                                    .flags = policy & POLICY_RESET_ON_FORK ? FLAG_RESET_ON_FORK : 0,
                                    .nice = getpriority(PRIO_PROCESS, process_of_thread(thread))};
    return 0;
}

LINUX_CALL(sched_setattr, pid_t thread, struct attributes *given, unsigned flags)
{
    struct attributes in;
    if (!given || flags || thread < 0)
        return -EINVAL;
    const size_t bytes = *IN(&given->bytes) ? given->bytes : sizeof in;
    if (bytes < sizeof in || !read_extensible(&in, sizeof in, given, bytes)) {
        *OUT(&given->bytes) = sizeof in;
        return -E2BIG;
    }
    if (in.flags & ~(uint64_t)FLAG_RESET_ON_FORK)
        return unsupported(EINVAL, "flags", in.flags);
    const bool has_nice = in.policy == POLICY_OTHER || in.policy == POLICY_BATCH;
    if (has_nice && in.nice < getpriority(PRIO_PROCESS, process_of_thread(thread)))
        return -EPERM;
    const long error = set_policy(thread, (int)in.policy | (in.flags ? POLICY_RESET_ON_FORK : 0), in.priority);
    if (error || !has_nice || !setpriority(PRIO_PROCESS, process_of_thread(thread), in.nice))
        return error;
    return errno == EACCES ? -EPERM : -errno;
}

/* ---- I/O priorities ---- */

enum { OF_PROCESS = 1, OF_USER = 3, CLASS_SHIFT = 13, CLASS_REAL_TIME = 1, CLASS_IDLE = 3, LEVELS = 8 };

static long check_target(int which, pid_t who)
{
    if (which != OF_PROCESS) {
        if (which <= OF_PROCESS || which > OF_USER)
            return -EINVAL;
        return unsupported(EINVAL, "which", (unsigned)which);
    }
    return linux_sched_getscheduler(who) < 0 ? -ESRCH : 0;
}

LINUX_CALL(ioprio_get, int which, pid_t who)
{
    const long error = check_target(which, who);
    return error || process_of_thread(who) ? error : shoal_inherited_more()->io_priority;
}

LINUX_CALL(ioprio_set, int which, pid_t who, unsigned priority)
{
    const unsigned class = priority >> CLASS_SHIFT, level = priority % (1u << CLASS_SHIFT);
    if (class > CLASS_IDLE || (class != CLASS_IDLE && level >= (class ? LEVELS : 1)))
        return -EINVAL;
    const long error = check_target(which, who);
    if (error)
        return error;
    if (class == CLASS_REAL_TIME || process_of_thread(who))
        return -EPERM;
    shoal_inherited_more()->io_priority = priority;
    return 0;
}
