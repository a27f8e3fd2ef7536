/* Tells which limits the job has met on a step's nodes. Nothing else would on a node without the job's script. */
#include "srun.h"

#include <jobs/ending.h>

#define ASK_MS 5000u /* for all nodes, some of which may be lost */

bool causes_tell(int status)
{
    const struct control_allocation *allocation = allocation_current();
    const uint64_t deadline = control()->deadline;
    char text[CONTROL_TEXT_BYTES];
    struct control_end end;
    bool lacked_memory = false;
    control()->deadline = os_deadline_ms(ASK_MS);
    for (uint32_t i = 0; allocation && i < step.node_count; i++) {
        const struct task_row *task = control_allocation_rank(allocation, step.nodes[i]);
        if (task && (task->rank || !getenv("SHOAL_JOB")) &&
            !control_end_foresee(control(), task, (uint32_t)status, &end) && ending_needs_words(end.cause, end.code)) {
            slurm_error("%s: job %llu: %s", control_node_name_text(control(), task->node),
                        (unsigned long long)task->job, control_end_text(&end, text));
            lacked_memory |= end.cause == EXIT_MEMORY;
        }
    }
    control()->deadline = deadline;
    return lacked_memory;
}
