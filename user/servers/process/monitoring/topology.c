/* The machine's topology, and the CPU affinity of other processes. */
#include "posix/nominal_ids.h"

#include <abi/topology.h>
#include <os/startup.h>
#include <os/syscall.h>

err_t serve_topology(struct request *r, const struct process_topology_in *in, struct process_topology_out *out)
{
    static struct topology topology;
    static_assert(sizeof topology <= PROCESS_TOPOLOGY_TOPOLOGY_MAX, "it fits the answer");
    *out = (struct process_topology_out){.topology = &topology, .topology_length = sizeof topology};
    return os_control(os_startup_handle(STARTUP_SYSTEM), OP_SYSTEM_TOPOLOGY, (uint64_t)&topology, 0, 0, 0).err;
}

static err_t set_affinity(const struct request *r, const struct child *c, const struct process_affinity_in *in)
{
    if (in->wanted_length != sizeof(struct cpu_mask))
        return E_INVALID;
    if (!caller_may_signal(r, c) || !ids_allow_scheduling(r, c))
        return E_NOT_PERMITTED;
    const err_t err = os_control(c->process, OP_PROCESS_CPUS, in->thread, (uint64_t)in->wanted, true, 0).err;
    return err == E_RANGE ? E_INVALID : err;
}

err_t serve_affinity(struct request *r, const struct process_affinity_in *in, struct process_affinity_out *out)
{
    static struct cpu_mask mask;
    const struct child *c = child_shown(r, in->pid);
    if (!c || os_control(c->process, OP_PROCESS_CPUS, in->thread, (uint64_t)&mask, false, 0).err)
        return E_NOT_FOUND;
    *out = (struct process_affinity_out){.mask = &mask, .mask_length = sizeof mask};
    if (in->wanted_length)
        return set_affinity(r, c, in);
    return E_OK;
}
