/* Whether a task runs again after its node was lost, it was preempted, or its node ran out of memory.
 *
 * A restart policy or --requeue says that the program can continue on its own files. Any other task is repeated only on
 * the files that it first found. So it is watched: its node holds it until its trace (abi/loss.h) has each kind of deed
 * that it is about to do. An attempt that has changed /data leaves an undo to the next, which stays owed through any
 * number of further losses. A task with checkpoints goes back by moves.c instead. */
#include "../private.h"

/* An interactive allocation has no command to repeat. */
static bool is_asked(const struct sched_spec *spec)
{
    return spec->restart != JOB_RESTART_NEVER || spec->rerun_lost == SCHED_RERUN_ASKED ||
           (spec->rerun_lost && !sched_spec_note(spec, SCHED_NOTE_SLURM)) || sched_item_next(spec, SCHED_CALLER, NULL);
}

void repeat_place(const struct sched *s, struct sched_task *task)
{
    const struct sched_spec *spec = &task->job->spec;
    if (task->trace & TRACE_OWES_UNDO)
        task->trace = TRACE_WATCHED | TRACE_OWES_UNDO;
    else if (s->level < LEVEL_FRESH_STARTS || task->move || is_asked(spec) || sched_spec_forbids_requeue(spec))
        task->trace = 0;
    else
        task->trace = TRACE_WATCHED;
}

uint8_t repeat_flags(const struct sched_task *task)
{
    uint8_t flags = 0;
    if (task->trace & TRACE_WATCHED)
        flags |= TASK_WATCHED;
    if (task->trace & TRACE_OWES_UNDO)
        flags |= TASK_OWES_UNDO;
    return flags;
}

void repeat_note(struct sched *s, struct sched_task *task, uint32_t deeds)
{
    ASSERT(task->trace & TRACE_WATCHED);
    if (deeds)
        task->trace |= (uint8_t)(deeds & (TRACE_OWES_UNDO - 1));
    else
        task->trace &= (uint8_t)~TRACE_OWES_UNDO;
    store_task(s, task);
}

/* A node reports a watched task as killed if it has told it to stop, whatever its status. */
void repeat_settle_preemption(struct sched_task *task)
{
    struct task_row *row = &task->row;
    if (task->trace & TRACE_WATCHED && !task->job->spec.mpi && row->stop == TASK_STOP_PREEMPT &&
        row->cause == EXIT_EXITED)
        row->stop = TASK_STOP_NONE;
}

/* The journal of an attempt that has succeeded is gone. */
bool repeat_is_safe(const struct sched_task *task)
{
    const struct sched_spec *spec = &task->job->spec;
    if (is_asked(spec))
        return true;
    if (task->move)
        return spec->checkpoint_ms && ran_out_of_node_memory(&task->row);
    if (task->row.state == TASK_ENDED && task->trace & 1u << REACH_DATA)
        return false;
    return task->trace & TRACE_WATCHED && !trace_is_lasting(task->trace) && !sched_spec_forbids_requeue(spec);
}

void repeat_owe_undo(struct sched_task *task)
{
    if (task->trace & 1u << REACH_DATA && !is_asked(&task->job->spec))
        task->trace |= TRACE_OWES_UNDO;
}

void repeat_forgo(struct sched *s, struct sched_task *task)
{
    struct task_row *row = &task->row;
    if (row->stop == TASK_STOP_PREEMPT && row->cause != EXIT_NODE_LOST) {
        row->cause = TASK_NOT_SAVED;
        row->code = 0;
    } else if (task->trace & TRACE_OWES_UNDO && row->cause == TASK_NOT_RESTORED) {
        row->cause = TASK_UNRESTORABLE;
        row->code = LOSS_INEXACT;
    }
    if (row->stop == TASK_STOP_PREEMPT)
        row->stop = TASK_STOP_NONE;
    if (task->trace & (TRACE_OWES_UNDO | 1u << REACH_DATA))
        s->garbage++;
    task->trace &= (uint8_t)~TRACE_OWES_UNDO;
}

static bool was_forgone(const struct sched_task *task)
{
    const struct task_row *row = &task->row;
    if (row->state != TASK_ENDED || (row->stop && row->stop != TASK_STOP_GANG))
        return false;
    if (row->cause == EXIT_NODE_LOST)
        return task->job->spec.rerun_lost && (task->job->spec.mpi || !repeat_is_safe(task));
    return is_loss(row->cause) || (ran_out_of_node_memory(row) && !repeat_is_safe(task));
}

bool repeat_reason(const struct sched_job *job, char *to, uint32_t capacity)
{
    const struct sched_task *task = job->tasks;
    while (task && !was_forgone(task))
        task = task->next;
    if (!task || job->stopped || is_asked(&job->spec) || sched_spec_forbids_requeue(&job->spec))
        return false;
    base_format(to, capacity, "%u of %u tasks failed; a repetition could find partial files; %s continues on them",
                job->failed, job->count, job->spec.mpi && !job->spec.allocation ? "a new job" : "`job retry`");
    return true;
}
