/* The runner's part in lib/sched/jobs/repeats.c, for a task that may be repeated although nobody has asked for that.
 *
 * Such a task costs nothing in /data or the tables until it changes more than its output. The witness then has it held,
 * begins its journal, and adds to its trace. So a trace that allows an undo has a journal with all the attempt's
 * changes, unless that was abandoned or removed, which the mover notices. Once no undo can help, the task loses its
 * mark.
 *
 * All functions block. The witness calls watched_record(), and the task's worker the others. */
#include <abi/share.h>
#include <idl/control.h>
#include <idl/recovery.h>
#include <os/capture.h>
#include <shoal/fd.h>
#include <signal.h>
#include <unistd.h>

#include "runner.h"
#include "runner/supervision/leftovers.h"

#define YOUNG_MS 600000u /* the files of an older attempt may hold its own checkpoints */
#define START_MS 30000u

static handle_t authority(void)
{
    return os_startup_handle(STARTUP_SYSTEM);
}

static uint64_t journal_of(const struct task *task)
{
    return checkpoint_number(task->row.allocation, JOURNAL_OF_WATCHED);
}

err_t watched_begin(struct task *task, handle_t control)
{
    witness_remove(task); /* an earlier try has lost its process server */
    task->watching.late_at = os_deadline_ms(YOUNG_MS);
    return task_set_mark(task, control, (struct task_mark){.task = task_id(task), .journal = journal_of(task)});
}

/* ---- the journal ---- */

static int remove_journals(const struct task *task)
{
    return checkpoint_remove(task_id(task), task->row.allocation);
}

/* The journals of an earlier attempt may be left, and a sweep may remove the new directory while it is empty. */
static bool begin_journal(const struct task *task)
{
    handle_t fs;
    if (shoal_data_service(&fs))
        return false;
    err_t err = recovery_begin(fs, DEADLINE_NEVER, task_id(task), journal_of(task), task->row.attempt, authority());
    if ((err == E_EXISTS || err == E_NO_ENTRY) && remove_journals(task) == 0)
        err = recovery_begin(fs, DEADLINE_NEVER, task_id(task), journal_of(task), task->row.attempt, authority());
    os_handle_close(fs);
    return !err;
}

/* The journal stays, since buffered writes and mappings may still refer to it. */
static void stop_watching(struct task *task)
{
    handle_t fs;
    (void)os_capture(authority(), OP_CAPTURE_MARK, task->keeping.budget, (uint64_t)&(struct task_mark){0}, true, 0);
    if (!task->watching.has_journal || shoal_data_service(&fs))
        return;
    (void)recovery_abandon(fs, DEADLINE_NEVER, task_id(task), journal_of(task), authority());
    os_handle_close(fs);
}

/* Of ranks that start together, only the script of an allocation can wait for an undo. */
static bool may_be_undone(const struct task *task)
{
    const struct sched_spec *spec = &task->job->spec;
    return !spec->mpi || (spec->allocation && task->row.rank == 0);
}

bool watched_record(struct task *task, uint32_t deeds)
{
    struct watching *w = &task->watching;
    if (trace_is_lasting(w->trace))
        return true;
    if (deeds & 1u << REACH_DATA && !w->has_journal) {
        if (now_ns() >= w->late_at)
            deeds |= TRACE_LATE;
        else if (!trace_is_lasting(deeds) && may_be_undone(task) && begin_journal(task))
            w->has_journal = true;
        else
            deeds |= 1u << REACH_UNJOURNALED;
    }
    const bool is_recorded = reach_record(task, 0, deeds);
    w->trace |= is_recorded ? deeds : 0;
    w->is_disowned = !is_recorded;
    if (trace_is_lasting(w->trace))
        stop_watching(task);
    return is_recorded;
}

uint64_t watched_expires_at(const struct task *task)
{
    const struct watching *w = &task->watching;
    return w->has_journal && !w->is_disowned && !trace_is_lasting(w->trace) ? w->late_at : DEADLINE_NEVER;
}

static bool may_be_repeated(const struct task *task)
{
    const enum task_stop stop = __atomic_load_n(&task->row.stop, __ATOMIC_RELAXED);
    const bool was_evicted = task->end.cause == EXIT_MEMORY && task->end.code == EXIT_MEMORY_NODE;
    const bool has_own_result = task->end.cause == EXIT_EXITED && !task->job->spec.mpi;
    return !trace_is_lasting(task->watching.trace) &&
           ((stop == TASK_STOP_PREEMPT && !has_own_result) || stop == TASK_STOP_GANG || task->interrupted ||
            task->end.cause == EXIT_NODE_LOST || was_evicted);
}

/* The scheduler takes an exit status for the task's own result, even if it has meanwhile preempted the task.
 * No journal covers /tmp, and the next attempt may run on this node. */
void watched_note_end(struct task *task)
{
    if (!task_is_watched(task) || !task->running_at)
        return;
    os_mutex_lock(&runner.lock);
    if (task->kill_at && task->end.cause == EXIT_EXITED && !task->job->spec.mpi &&
        __atomic_load_n(&task->row.stop, __ATOMIC_RELAXED) == TASK_STOP_PREEMPT)
        task->end = (struct spawn_end){.cause = EXIT_KILLED, .code = SIGTERM};
    os_mutex_unlock(&runner.lock);
    if (runner.leaving || !may_be_repeated(task) || !has_left_changes(task))
        return;
    output_note(task, "is not repeated, since it has left files in " TMP_MOUNT " on node %u", task->row.node);
    (void)reach_record(task, 0, 1u << REACH_UNJOURNALED);
}

/* A write that is still buffered would fail without its journal. What this leaves goes with a later sweep. */
void watched_finish(const struct task *task)
{
    char path[STORE_PATH_MAX];
    handle_t fs;
    if (!task->watching.has_journal || task->watching.is_disowned || shoal_data_service(&fs))
        return;
    const bool keeps_journal = may_be_repeated(task);
    err_t err;
    if (keeps_journal) /* so that no call of the task follows the undo */
        err = recovery_settle(fs, DEADLINE_NEVER, authority());
    else
        err = recovery_commit(fs, DEADLINE_NEVER, task_id(task), authority());
    os_handle_close(fs);
    checkpoint_path(task_id(task), journal_of(task), CHANGES_SUFFIX, path);
    if (!err && !keeps_journal && unlink(path) == 0) /* first, so that no undo finds a part of the rest */
        (void)remove_journals(task);
}

/* ---- the undo ---- */

static struct spawn_end end_without_undo(const struct task *task, int status, const char *reason)
{
    const uint32_t earlier = task->row.cause;
    const bool was_preempted =
        earlier < TASK_MOVED && earlier != EXIT_NODE_LOST && earlier != EXIT_MEMORY && !task->job->spec.mpi;
    output_note(task, "cannot go back to its start: %s", reason);
    if (status != MOVER_CANNOT_UNDO)
        return (struct spawn_end){.cause = TASK_NOT_RESTORED};
    output_note(task, "it is not repeated, and its files stay as they are. `job retry %llu` continues on them",
                (unsigned long long)task->row.job);
    return (struct spawn_end){.cause = TASK_UNRESTORABLE, .code = was_preempted ? LOSS_PREEMPTED : LOSS_INEXACT};
}

bool watched_start_afresh(struct task *task, struct spawn_end *end_out)
{
    char reason[MOVE_REASON_MAX + 1];
    int status = fence_for_undo(reason);
    if (!status)
        status = mover_run(task, "undo", checkpoint_number(task->row.allocation, 0), 0, "-", reason);
    if (status) {
        *end_out = end_without_undo(task, status, reason);
        return false;
    }
    err_t err = E_CONFLICT;
    if (reach_record(task, 0, 0)) {
        (void)remove_journals(task);
        err = watched_begin(task, task->process.control);
    }
    if (!err)
        err = control_start(task->process.control, os_deadline_ms(START_MS));
    if (!err)
        task_reserve(task);
    *end_out = (struct spawn_end){.cause = TASK_NOT_STARTED, .code = err};
    return !err;
}
