/* Tells the node what a task has reserved. */
#include <idl/names.h>
#include <idl/process.h>
#include <os/log.h>

#include "runner.h"

void task_reserve(const struct task *task)
{
    const struct sched_spec *spec = &task->job->spec;
    handle_t service = HANDLE_NONE;
    uint64_t share = 0;
    if (!spec->memory_bytes && !spec->millicores && !spec->scratch_mib)
        return;
    err_t err = os_spawn_service(os_deadline_ms(CONNECT_MS), &service);
    if (!err)
        err = process_reserve(service, DEADLINE_NEVER, task->process.process_id, spec->memory_bytes, spec->millicores,
                              &share);
    os_handle_close(service);
    if (!err && (spec->memory_bytes || spec->scratch_mib))
        err = names_sponsor(node_names(), DEADLINE_NEVER, share, task->scratch);
    if (err && err != E_NOT_FOUND) /* it may have ended already */
        os_log_warning("jobs: a task runs without its reservation: %s", os_error_text(err));
}
