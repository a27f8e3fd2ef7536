/* The steps of a job on one node share one writable layer of its image, and so their /tmp. The task keeps the first
 * layer that it is offered: the script's, or else that of the node's first step. A movable task must own its layer
 * alone, so its steps inherit the root of the script or the holder. */
#include <idl/control.h>

#include "runner/steps/steps.h"

#define ROOT_MS 10000u

static bool shares_layer(const struct task *task, uint64_t job)
{
    const struct sched_spec *spec = &task->job->spec;
    return task->row.job == job && (task->phase == PHASE_STARTING || task->phase == PHASE_RUNNING) && !spec->movable &&
           (spec->allocation ? task_is_slurms(task) : spec->count == 1);
}

/* A job that is no allocation offers no layer. Only a step of `srun --jobid` asks for it. */
static err_t share_own_root(const struct task *task, const struct jobs_layer_in *in, handle_t *root_out)
{
    const char *own = sched_item_next(&task->job->spec, SCHED_IMAGE, NULL);
    if (!in->is_step || task->phase != PHASE_RUNNING || !own || strncmp(own, in->hash, JOBS_LAYER_HASH_MAX) != 0)
        return E_NOT_FOUND;
    return control_root(task->process.control, os_deadline_ms(ROOT_MS), root_out) ? E_NOT_FOUND : E_OK;
}

static err_t share(struct task *task, struct request *r, const struct jobs_layer_in *in, handle_t *root_out)
{
    static_assert(sizeof task->layer_image > JOBS_LAYER_HASH_MAX, "an image's hash");
    if (!task->job->spec.allocation)
        return share_own_root(task, in, root_out);
    const char *own = sched_item_next(&task->job->spec, SCHED_IMAGE, NULL);
    if (!task->layer && (!own || strncmp(own, in->hash, JOBS_LAYER_HASH_MAX) == 0) &&
        in->is_step == task_only_holds(task)) {
        task->layer = request_take(r, in->fresh);
        strlcpy(task->layer_image, in->hash, sizeof task->layer_image);
        return E_NOT_FOUND;
    }
    if (!task->layer || !in->is_step || strcmp(task->layer_image, in->hash) != 0)
        return E_NOT_FOUND;
    return os_handle_dup(task->layer, CALL_RIGHTS, root_out);
}

err_t runner_layer(uint32_t classes, struct request *r, const struct jobs_layer_in *in, handle_t *root_out)
{
    err_t err = E_NOT_FOUND;
    os_mutex_lock(&runner.lock);
    struct task *task = runner.tasks;
    while (task && !shares_layer(task, in->job))
        task = task->next;
    if (task) {
        const uint32_t owner = task->job->spec.classes;
        const bool is_owner = !r->remote && may_change(classes, owner) && cluster_user(classes) == cluster_user(owner);
        if (is_owner)
            err = share(task, r, in, root_out);
        else
            err = E_NO_RIGHT;
    }
    os_mutex_unlock(&runner.lock);
    return err;
}
