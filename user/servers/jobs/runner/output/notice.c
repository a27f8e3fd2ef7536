/* The lines in a job's output file about a limit that it has met, and Slurm's about a cancellation. Only task-start
 * knows that file's name and has the task's view of it, so it runs once more to write them. */
#include "runner/steps/steps.h"

#include <abi/share.h>
#include <idl/control.h>

#define WRITE_MS 10000u

/* NULL: the task has ended by itself. */
static const char *cause_of(const struct task *task)
{
    if (!task->kill_at || task->keeping.has_left)
        return NULL;
    if (task->stop_cause)
        return task->stop_cause == TASK_TIMED_OUT ? " DUE TO TIME LIMIT" : NULL;
    switch (__atomic_load_n(&task->row.stop, __ATOMIC_RELAXED)) {
    case TASK_STOP_NONE: /* the node shuts down */
    case TASK_STOP_GANG:
        return " DUE TO NODE FAILURE";
    case TASK_STOP_PREEMPT:
        return " DUE TO PREEMPTION";
    case TASK_STOP_REQUEUE:
        return " DUE TO JOB REQUEUE";
    default:
        return "";
    }
}

/* A task that goes back to a checkpoint could not undo its writes to a file that another program has changed. */
static bool may_go_back(const struct task *task)
{
    const enum task_stop stop = __atomic_load_n(&task->row.stop, __ATOMIC_RELAXED);
    const bool is_lost =
        task->end.cause == EXIT_NODE_LOST || (task->end.cause == EXIT_MEMORY && task->end.code == EXIT_MEMORY_NODE);
    if (stop == TASK_STOP_ROLLBACK)
        return true;
    return task->job->spec.checkpoint_ms && (task->interrupted || is_lost || stop == TASK_STOP_PREEMPT);
}

void notice_write(const struct task *task, const char *item)
{
    const char *cause = cause_of(task);
    struct spawned process;
    struct spawn_end end;
    if ((!cause && !end_needs_notice(task)) || !task_is_slurms(task) || task_only_holds(task) || may_go_back(task) ||
        !sched_item_next(&task->job->spec, SCHED_STDOUT, NULL) || notice_launch(task, item, cause, &process))
        return;
    (void)control_wait(process.control, os_deadline_ms(WRITE_MS), &end.cause, &end.code, &end.detail);
    os_handle_close(process.control);
}
