/* The memory and load of the node. */
#include <idl/process.h>
#include <shoal/process_state.h>
#include <sys/param.h>

#include "process/process.h"

/* Programs such as sort take all that they see. They cannot have the kernel's reserve, and their files need a cache. */
static uint64_t available_bytes(const struct system_info *s)
{
    const uint64_t reserve = MIN(MAX(s->usable_bytes / 32, 8u << 20), s->usable_bytes / 8);
    return s->free_bytes - MIN(s->free_bytes, reserve + MIN(s->usable_bytes / 16, 64u << 20));
}

struct system_info shoal_machine(void)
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
    system.info.free_bytes = available_bytes(&system.info);
    if (budget.limit_bytes < system.info.usable_bytes) {
        const uint64_t left = budget.limit_bytes - (budget.used_bytes < budget.limit_bytes ? budget.used_bytes : 0);
        system.info.usable_bytes = budget.limit_bytes;
        system.info.free_bytes = MIN(left, system.info.free_bytes);
    }
    return system.info;
}

struct node_activity shoal_activity(void)
{
    struct node_activity activity = {0};
    (void)process_activity(libc_process_server(), DEADLINE_NEVER, UINT32_MAX, &activity, sizeof activity, NULL,
                           &(char){0}, 0, NULL);
    return activity;
}

int sysinfo(struct sysinfo *info)
{
    const struct node_activity a = shoal_activity();
    const struct system_info machine = shoal_machine();
    static_assert(LOAD_ONE == 1 << SI_LOAD_SHIFT, "the scale of the loads");
    *info = (struct sysinfo){.uptime = (long)((os_clock(CLOCK_ID_MONOTONIC_NS) + NS_PER_S - 1) / NS_PER_S),
                             .loads = {a.loads[0], a.loads[1], a.loads[2]},
                             .totalram = machine.usable_bytes,
                             .freeram = machine.free_bytes,
                             .procs = (uint16_t)MIN(a.threads, UINT16_MAX),
                             .mem_unit = 1};
    return 0;
}
