/* Tasks that are suspended on their node. lib/sched/jobs/freeze.c has the protocol. */
#include <idl/control.h>

#include "runner/runner.h"

bool task_follow_freeze(struct task *task, uint64_t now)
{
    ASSERT_LOCKED();
    const bool is_ending = task->row.stop || task->stop_cause || task->terminate_at;
    const bool is_wanted = task->is_to_freeze && !is_ending;
    if (is_wanted == (task->frozen_at != 0))
        return true;
    if (control_freeze(task->process.control, DEADLINE_NEVER, is_wanted) && !is_ending)
        return false;
    if (!is_wanted)
        task->running_at += now - task->frozen_at;
    task->frozen_at = is_wanted ? now : 0;
    return true;
}
