/* The signals that a task's owner asks for, and its time limit. */
#include <base/time_units.h>
#include <idl/control.h>

#include "runner/moves/direct.h"
#include "runner/steps/steps.h"

/* While steps of srun run, they stand for the children. The others, such as a `tee` behind srun, are spared. */
static err_t send(const struct task *task, uint32_t number, uint32_t target)
{
    ASSERT_LOCKED();
    if (target != JOB_SIGNAL_ALL && steps_signal(task, number, target))
        return E_OK;
    const bool is_for_first = target != JOB_SIGNAL_CHILDREN && !task_only_holds(task);
    return control_signal_tree(task->process.control, DEADLINE_NEVER, number, is_for_first, target != JOB_SIGNAL_FIRST);
}

/* Slurm warns only steps. A program that runs outside them, and is not prepared for the signal, must not die of it:
 * its script would go on, and could end with status 0. */
static err_t send_warning(const struct task *task, uint32_t number, uint32_t target)
{
    if (target != JOB_SIGNAL_CHILDREN || !sched_spec_note(&task->job->spec, SCHED_NOTE_SLURM) || task_only_holds(task))
        return send(task, number, target);
    if (steps_signal(task, number, target))
        return E_OK;
    return control_notify_descendants(task->process.control, DEADLINE_NEVER, number);
}

err_t runner_signal(uint32_t classes, const struct jobs_signal_in *in, uint32_t *tasks_out)
{
    err_t err = E_OK;
    bool has_missed = false; /* a task in the pause of a move */
    os_mutex_lock(&runner.lock);
    for (const struct task *task = runner.tasks; task && (!err || err == E_GONE || err == E_AGAIN); task = task->next) {
        if (task->row.job != in->job || (in->rank != UINT32_MAX && task->row.rank != in->rank))
            continue;
        has_missed |= task->phase < PHASE_RUNNING && task->arrival && task->arrival->is_reported;
        if (task->phase != PHASE_RUNNING)
            continue;
        if (may_change(classes, task->job->spec.classes))
            err = send(task, in->number, in->target);
        else
            err = E_NO_RIGHT;
        if (!err)
            (*tasks_out)++;
        has_missed |= err == E_AGAIN;
    }
    os_mutex_unlock(&runner.lock);
    if (err && err != E_GONE)
        return err;
    return has_missed ? E_AGAIN : E_OK;
}

/* Its time limit, lowered so that it ends by its cutoff. 0: none. */
uint64_t effective_limit_ms(const struct task *task)
{
    const uint64_t cutoff_ms = task->cutoff_s * 1000ull;
    if (!cutoff_ms)
        return task->limit_ms;
    const uint64_t began_ms = (os_clock(CLOCK_ID_REALTIME_NS) - now_ns() + task->running_at) / NS_PER_MS;
    const uint64_t most_ms = task->ran_before_ms + (cutoff_ms > began_ms ? cutoff_ms - began_ms : 1);
    return task->limit_ms ? smaller(task->limit_ms, most_ms) : most_ms;
}

/* `before_ms` before the task has used up its time limit, but not before it began to run here. */
static uint64_t limit_deadline(const struct task *task, uint64_t before_ms)
{
    const uint64_t limit_ms = effective_limit_ms(task);
    const uint64_t left_ms = limit_ms - smaller(limit_ms, task->ran_before_ms + before_ms);
    if (!limit_ms || left_ms >= (DEADLINE_NEVER - task->running_at) / NS_PER_MS)
        return DEADLINE_NEVER;
    return task->running_at + left_ms * NS_PER_MS;
}

uint64_t task_timeout_at(const struct task *task)
{
    return limit_deadline(task, 0);
}

/* A limit that is shorter than the notice would signal the task before it can have a handler. */
uint64_t task_warn(struct task *task, uint64_t now)
{
    const struct sched_spec *spec = &task->job->spec;
    const uint64_t setting = task->limit_ms + task->cutoff_s; /* a change of either brings a new warning */
    if (!spec->warn_signal || task->warned_limit_ms == setting || task->terminate_at)
        return DEADLINE_NEVER;
    const uint64_t limit_ms = effective_limit_ms(task);
    const uint64_t due = limit_deadline(task, spec->warn_ms < limit_ms ? spec->warn_ms : limit_ms / 2);
    if (now < due)
        return due;
    if (send_warning(task, spec->warn_signal, spec->warn_target) == E_AGAIN)
        return os_deadline_ms(RETRY_MS);
    task->warned_limit_ms = setting;
    return DEADLINE_NEVER;
}
