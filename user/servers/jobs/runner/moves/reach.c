/* What a task with checkpoints has done that no undo takes back. The scheduler keeps that; see lib/sched/moves/reach.c.
 */
#include <idl/moves.h>

#include "runner/runner.h"

#define CALL_MS 10000u

static const char *const deeds[] = {[REACH_CLIENT] = "served a client",
                                    [REACH_STATE] = "changed a key or other state of the cluster",
                                    [REACH_WORK] = "started work elsewhere"};
#define DEEDS (sizeof deeds / sizeof deeds[0])

/* Repeats the call until the scheduler has answered it. */
static bool exchange(const struct task *task, uint64_t journal, uint32_t kinds, uint32_t *since_out)
{
    for (*since_out = 0;; pause_ms(RETRY_MS)) {
        const handle_t scheduler = scheduler_connection();
        const err_t err = moves_reach(scheduler, os_deadline_ms(CALL_MS), job_server.node, runner.fence, task->row.job,
                                      task->row.allocation, journal, kinds, since_out);
        os_handle_close(scheduler);
        if (!err || err == E_CONFLICT)
            return err != E_CONFLICT;
    }
}

bool reach_record(const struct task *task, uint64_t journal, uint32_t kinds)
{
    uint32_t since;
    return exchange(task, journal, kinds, &since);
}

/* An allocation that has ended must take nothing back. */
uint32_t reach_since(const struct task *task, uint64_t checkpoint)
{
    uint32_t since;
    return exchange(task, checkpoint, 0, &since) ? since : (1u << DEEDS) - 1;
}

void reach_note(const struct task *task, uint32_t kinds, bool repeats)
{
    if (repeats && task_is_member(task) && task->row.rank) /* they are the job's, and member 0 tells them */
        return;
    for (uint32_t kind = 0; kind < DEEDS; kind++)
        if (kinds & 1u << kind)
            output_note(task,
                        repeats ? "repeats a part in which it has %s, so that may happen twice"
                                : "in the part that it would repeat, it has %s",
                        deeds[kind]);
}
