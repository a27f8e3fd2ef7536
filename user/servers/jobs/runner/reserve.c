/* Tells the node what a task has reserved. */
#include <idl/names.h>
#include <idl/process.h>
#include <os/log.h>

#include "runner.h"

/* A copy of a handle that is looked up only once for each run of the process server. */
static err_t process_service(handle_t *service_out)
{
    static struct os_mutex lock;
    static handle_t known;
    err_t err = E_OK;
    os_mutex_lock(&lock);
    if (!known || os_handle_dup(known, RIGHT_CALL, service_out)) {
        os_handle_close(known);
        known = HANDLE_NONE;
        err = os_spawn_service(os_deadline_ms(CONNECT_MS), &known);
        if (!err)
            err = os_handle_dup(known, RIGHT_CALL, service_out);
    }
    os_mutex_unlock(&lock);
    return err;
}

void task_reserve(const struct task *task)
{
    const struct sched_spec *spec = &task->job->spec;
    handle_t service = HANDLE_NONE;
    uint64_t share = 0;
    if (!spec->memory_bytes && !spec->millicores && !spec->scratch_mib)
        return;
    err_t err = process_service(&service);
    if (!err)
        err = process_reserve(service, DEADLINE_NEVER, task->process.process_id, spec->memory_bytes, spec->millicores,
                              &share);
    os_handle_close(service);
    if (!err && (spec->memory_bytes || spec->scratch_mib))
        err = names_sponsor(node_names(), DEADLINE_NEVER, share, task->scratch);
    if (err && err != E_NOT_FOUND) /* it may have ended already */
        os_log_warning("jobs: a task runs without its reservation: %s", os_error_text(err));
}
