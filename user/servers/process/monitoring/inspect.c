/* Read-only views of this machine. The kernel and the supervisor answer each call at once. */
#include "inspect.h"

#include <abi/cluster.h>
#include <abi/protection.h>
#include <idl/cluster.h>
#include <idl/supervisor.h>
#include <os/startup.h>
#include <os/syscall.h>

static_assert(sizeof(struct system_info) <= PROCESS_MACHINE_SYSTEM_MAX, "process.machine");
static_assert(sizeof(struct cluster_status) <= PROCESS_MACHINE_CLUSTER_MAX, "process.machine");

static uint8_t answer[PROCESS_KERNEL_LOG_TEXT_MAX];

err_t inspect_machine(struct request *r, const struct process_machine_in *in, struct process_machine_out *out)
{
    static struct system_info system;
    out->uptime_ns = os_clock(CLOCK_ID_MONOTONIC_NS);
    out->system = &system;
    out->system_length = sizeof system;
    out->cluster = answer;
    if (cluster_status(os_startup_handle(STARTUP_CLUSTER), DEADLINE_NEVER, answer, PROCESS_MACHINE_CLUSTER_MAX,
                       &out->cluster_length))
        out->cluster_length = 0;
    return os_control(os_startup_handle(STARTUP_SYSTEM), OP_SYSTEM_INFO, (uint64_t)&system, 0, 0, 0).err;
}

err_t inspect_services(struct request *r, const struct process_services_in *in, struct process_services_out *out)
{
    out->rows = answer;
    return supervisor_services(os_startup_handle(STARTUP_SUPERVISOR), DEADLINE_NEVER, in->position, &out->next, answer,
                               PROCESS_SERVICES_ROWS_MAX, &out->rows_length);
}

err_t inspect_log(struct request *r, const struct process_kernel_log_in *in, struct process_kernel_log_out *out)
{
    struct sys_result read = os_control(os_startup_handle(STARTUP_SYSTEM), OP_SYSTEM_LOG_READ, in->position,
                                        (uint64_t)answer, sizeof answer, (uint64_t)&out->next);
    out->text = answer;
    out->text_length = (uint32_t)read.value;
    return read.err;
}

err_t inspect_protection(struct request *r, const struct process_protection_in *in, struct process_protection_out *out)
{
    out->info = answer;
    out->info_length = sizeof(struct protection_info);
    return os_control(os_startup_handle(STARTUP_SYSTEM), OP_SYSTEM_PROTECTION, (uint64_t)answer, 0, 0, 0).err;
}
