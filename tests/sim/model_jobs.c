/* The model's job rows, which old logs contain. */
#include <abi/info.h>

#include "model.h"

static uint64_t bytes_if_ended(const struct model_job *job)
{
    for (uint32_t i = 0; i < job->count; i++)
        if (job->tasks[i].state != TABLES_JOB_ENDED)
            return 0;
    return 1119 + 109 * job->count; /* what the room reserves for a job and for an instance */
}

/* The oldest ended jobs give way, if that is enough. */
static bool make_room(void)
{
    uint64_t size = model.size;
    EACH (job, model.jobs) {
        model.size -= bytes_if_ended(job);
    }
    if (model_is_full(7))
        return false;
    model.size = size;
    for (struct model_job *job = model.jobs.rows; model_is_full(7);) {
        model.size -= bytes_if_ended(job);
        if (bytes_if_ended(job) != 0)
            REMOVE(model.jobs, job);
        else
            job++;
    }
    return true;
}

struct tables_result model_job_submit(const struct tables_op *op)
{
    if (!make_room())
        return refuse(E_FULL);
    *ADD(model.jobs) = (struct model_job){.id = ++model.last_job, .count = op->job_submit.count};
    return succeed(model.last_job);
}

static struct model_task *find_task(uint64_t id, uint64_t instance)
{
    EACH (job, model.jobs) {
        if (job->id == id && instance < job->count)
            return &job->tasks[instance];
    }
    return NULL;
}

static void end_task(struct model_task *task, uint32_t cause)
{
    task->state = TABLES_JOB_ENDED;
    task->cause = cause;
}

struct tables_result model_job_place(const struct tables_op *op)
{
    struct model_task *task = find_task(op->job_place.job, op->job_place.instance);
    const struct model_node *node = &model.nodes[op->job_place.node];
    if (task == NULL || !node->live)
        return refuse(E_NOT_FOUND);
    if (task->state != TABLES_JOB_WAITING || node->boot != op->job_place.boot_id[0])
        return refuse(E_CONFLICT);
    *task = (struct model_task){.state = TABLES_JOB_PLACED, .node = (uint32_t)op->job_place.node, .boot = node->boot};
    return succeed(0);
}

struct tables_result model_job_report(const struct tables_op *op)
{
    struct model_task *task = find_task(op->job_report.job, op->job_report.instance);
    if (task == NULL || task->node != op->node || task->boot != op->boot[0])
        return refuse(E_NOT_FOUND);
    if (op->job_report.state <= task->state)
        return refuse(E_CONFLICT);
    task->state = TABLES_JOB_RUNNING;
    if (op->job_report.state == TABLES_JOB_ENDED)
        end_task(task, (uint32_t)op->job_report.cause);
    return succeed(0);
}

struct tables_result model_job_kill(const struct tables_op *op)
{
    uint32_t i = 0;
    for (;; i++) {
        struct model_task *task = find_task(op->job_kill.job, i);
        if (task == NULL)
            break;
        if (task->state == TABLES_JOB_WAITING)
            end_task(task, EXIT_KILLED);
        task->stopped |= task->state != TABLES_JOB_ENDED;
    }
    if (i > 0)
        return succeed(0);
    return refuse(E_NOT_FOUND);
}

void model_end_tasks(uint32_t node)
{
    EACH (job, model.jobs) {
        for (struct model_task *task = job->tasks; task < job->tasks + job->count; task++) {
            if (task->node == node && task->state != TABLES_JOB_ENDED) {
                task->stopped = true;
                end_task(task, EXIT_NODE_LOST);
            }
        }
    }
}
