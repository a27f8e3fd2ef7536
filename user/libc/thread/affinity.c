/* CPU affinity. The kernel's masks may include CPUs that this node lacks, which programs never see. */
#define _GNU_SOURCE
#include <idl/process.h>
#include <shoal/affinity.h>
#include <shoal/runtime.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "process/ids.h"
#include "process/process.h"
#include "thread/pthread_block.h"

uint32_t shoal_cpu_count(void)
{
    struct cpu_mask unused;
    return (uint32_t)os_control(os_self()->handle, OP_THREAD_CPUS, (uint64_t)&unused, false, 0, 0).value;
}

int sched_getcpu(void)
{
    struct thread_info info = {0};
    os_control(os_self()->handle, OP_THREAD_INFO, (uint64_t)&info, 0, 0, 0);
    return (int)info.cpu;
}

int __sched_cpucount(size_t bytes, const cpu_set_t *set)
{
    int count = 0;
    for (size_t i = 0; i < bytes; i++)
        count += __builtin_popcount(((const unsigned char *)set)[i]);
    return count;
}

static int mask_to_set(const struct cpu_mask *mask, size_t bytes, void *set)
{
    struct cpu_mask present = {0};
    if (bytes < sizeof(uint64_t) || bytes % sizeof(uint64_t))
        return EINVAL;
    for (uint32_t cpu = shoal_cpu_count(); cpu-- > 0;)
        if (cpu_mask_has(mask, cpu))
            cpu_mask_add(&present, cpu);
    memset(set, 0, bytes);
    memcpy(set, &present, MIN(bytes, sizeof present));
    return 0;
}

/* A set of all CPUs pins nothing, so that a thread which has restored its affinity also fills a larger node. */
static struct cpu_mask mask_from_set(size_t bytes, const void *set)
{
    struct cpu_mask mask = {0};
    memcpy(&mask, set, MIN(bytes, sizeof mask));
    for (uint32_t cpu = shoal_cpu_count(); cpu-- > 0;)
        if (!cpu_mask_has(&mask, cpu))
            return mask;
    return cpu_mask_widen(UINT64_MAX);
}

int shoal_get_affinity(handle_t thread, size_t bytes, void *set_out)
{
    struct cpu_mask mask = cpu_mask_widen(UINT64_MAX); /* of a thread that has ended */
    os_control(thread, OP_THREAD_CPUS, (uint64_t)&mask, false, 0, 0);
    return mask_to_set(&mask, bytes, set_out);
}

int shoal_set_affinity(handle_t thread, size_t bytes, const void *set)
{
    const struct cpu_mask mask = mask_from_set(bytes, set);
    return os_control(thread, OP_THREAD_CPUS, (uint64_t)&mask, true, 0, 0).err ? EINVAL : 0;
}

/* A new thread first takes over the affinity of its creator. */
static handle_t settled(pthread_t thread)
{
    while (__atomic_load_n(&thread->inherits_cpus, __ATOMIC_ACQUIRE))
        os_futex_wait(&thread->inherits_cpus, true, DEADLINE_NEVER);
    return thread->thread->handle;
}

int pthread_getaffinity_np(pthread_t thread, size_t bytes, cpu_set_t *set)
{
    return shoal_get_affinity(settled(thread), bytes, set);
}

int pthread_setaffinity_np(pthread_t thread, size_t bytes, const cpu_set_t *set)
{
    return shoal_set_affinity(settled(thread), bytes, set);
}

/* A process on another node, or one that has ended, has all CPUs and cannot be pinned. */
static int access_other(pid_t pid, struct cpu_mask *mask, bool writes)
{
    const struct cpu_mask wanted = *mask;
    ids_publish();
    const err_t err = process_affinity(shoal_process_server(), DEADLINE_NEVER, (uint32_t)pid, 0, &wanted,
                                       writes ? sizeof wanted : 0, mask, sizeof *mask, NULL);
    if (err == E_INVALID)
        return EINVAL;
    if (err && getpgid(pid) < 0)
        return ESRCH;
    return err && writes ? EPERM : 0;
}

int sched_getaffinity(pid_t pid, size_t bytes, cpu_set_t *set)
{
    struct cpu_mask mask = cpu_mask_widen(UINT64_MAX);
    int error;
    if (!pid || pid == getpid()) {
        error = shoal_get_affinity(os_self()->handle, bytes, set);
    } else {
        error = access_other(pid, &mask, false);
        if (!error)
            error = mask_to_set(&mask, bytes, set);
    }
    return error ? libc_fail(error) : 0;
}

int sched_setaffinity(pid_t pid, size_t bytes, const cpu_set_t *set)
{
    struct cpu_mask mask = mask_from_set(bytes, set);
    const bool own = !pid || pid == getpid();
    int error;
    if (own)
        error = shoal_set_affinity(os_self()->handle, bytes, set);
    else
        error = access_other(pid, &mask, true);
    return error ? libc_fail(error) : 0;
}
