/* Tells which limits the job has met on a step's nodes. Nothing else would on a node without the job's script.
 *
 * After a step that has succeeded, srun asks only the nodes whose agents have found something. */
#include "srun.h"

#include <control/nodes.h>
#include <jobs/ending.h>

#define ASK_MS 5000u /* for all nodes, some of which may be lost */

struct question {
    const struct task_row *task;
    uint32_t status;
    bool needs_words;
    struct control_end end;
};

static err_t ask_for_end(struct control *c, uint32_t index, void *all)
{
    struct question *q = (struct question *)all + index;
    q->needs_words =
        !control_end_foresee(c, q->task, q->status, &q->end) && ending_needs_words(q->end.cause, q->end.code);
    return E_OK;
}

bool causes_exist(const struct agent_site *site)
{
    if (!site->task)
        return false;
    const struct task_row task = {
        .job = sched_job_id(getenv(ALLOCATION_VARIABLE)), .allocation = site->allocation, .node = site->node};
    struct question q = {.task = &task};
    (void)ask_for_end(control(), 0, &q);
    return q.needs_words;
}

bool causes_tell(int status)
{
    const struct control_allocation *allocation = srun_allocation();
    if (!allocation)
        return false;
    struct question *all = calloc(step.node_count, sizeof *all);
    if (!all) {
        slurm_error("no memory to ask the nodes whether the job has met a limit");
        return false;
    }
    uint32_t count = 0;
    for (uint32_t i = 0; i < step.node_count; i++) {
        const struct task_row *task = control_allocation_rank(allocation, step.nodes[i]);
        if (!status && step.has_agents && !node_set_has(&step.nodes_with_causes, step.nodes[i]))
            continue;
        if (task && (task->rank || !getenv("SHOAL_JOB")))
            all[count++] = (struct question){.task = task, .status = (uint32_t)status};
    }
    const uint64_t deadline = control()->deadline;
    control()->deadline = os_deadline_ms(ASK_MS);
    (void)control_ask_each(control(), count, ask_for_end, all);
    control()->deadline = deadline;
    char text[CONTROL_TEXT_BYTES];
    bool lacked_memory = false;
    for (const struct question *q = all; q < all + count; q++) {
        if (!q->needs_words)
            continue;
        slurm_error("%s: job %llu: %s", control_node_name_text(control(), q->task->node),
                    (unsigned long long)q->task->job, control_end_text(&q->end, text));
        lacked_memory |= q->end.cause == EXIT_MEMORY;
    }
    free(all);
    return lacked_memory;
}
