/* Which CPUs a thread may use, and where it runs. */
#include <sched.h>
#include <shoal/affinity.h>
#include <string.h>
#include <sys/param.h>

#include "../proc/topology.h"

/* Programs enlarge their set until it is accepted, so one that is too small must fail. */
LINUX_CALL(sched_getaffinity, pid_t thread, unsigned bytes, void *set_out)
{
    const size_t needed = (shoal_cpu_count() + 63) / 64 * sizeof(uint64_t);
    cpu_set_t set;
    if (bytes < needed || bytes % sizeof(uint64_t))
        return -EINVAL;
    set_out = writable(set_out, needed);
    runtime_lock();
    const struct task *target = task_find(thread);
    if (target)
        (void)shoal_get_affinity(target->thread, sizeof set, &set);
    runtime_unlock();
    if (!target && sched_getaffinity(thread, sizeof set, &set))
        return -ESRCH;
    memcpy(set_out, &set, needed);
    return (long)needed;
}

LINUX_CALL(sched_setaffinity, pid_t thread, unsigned bytes, const void *wanted)
{
    const size_t given = MIN(bytes, sizeof(struct cpu_mask));
    cpu_set_t set = {0};
    memcpy(&set, readable(wanted, given), given);
    if (thread < 0)
        return -ESRCH;
    runtime_lock();
    const struct task *target = task_find(thread);
    int error = 0;
    if (target)
        error = shoal_set_affinity(target->thread, sizeof set, &set);
    runtime_unlock();
    return target ? -error : result(sched_setaffinity(thread, sizeof set, &set));
}

LINUX_CALL(getcpu, unsigned *cpu_out, unsigned *node_out)
{
    const unsigned cpu = (unsigned)sched_getcpu();
    if (cpu_out)
        *OUT(cpu_out) = cpu;
    if (node_out)
        *OUT(node_out) = numa_node_of(cpu);
    return 0;
}
