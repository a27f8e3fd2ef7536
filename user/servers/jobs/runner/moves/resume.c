/* Starts movable tasks and restores them, and has what the keeper shares with that. lib/sched/moves/moves.c has the
 * protocol.
 *
 * A restore fences a lost attempt, prepares a process, lets the mover fill it, and stores where the log continues. The
 * task stays frozen until MOVE_RESUMED is committed, so movable_abandon() can undo every step before that. A task that
 * was lost before its first checkpoint goes back to its start by the same steps. One that cannot go back exactly does
 * not run: it ends as TASK_UNRESTORABLE, and its restart policy decides.
 *
 * The members of a job take the same steps together, even at their first start. Only member 0 fences and undoes, and
 * BARRIER_RESUMED takes the place of MOVE_RESUMED. A member that fails abandons the placement of all, and the scheduler
 * decides whether the next one uses the previous checkpoint.
 *
 * All functions that take a task block, and run in its worker or its keeper without the lock. */
#include <abi/loss.h>
#include <abi/saved.h>
#include <abi/share.h>
#include <base/assert.h>
#include <base/try.h>
#include <idl/control.h>
#include <idl/moves.h>
#include <idl/recovery.h>
#include <os/capture.h>
#include <os/job.h>
#include <shoal/fd.h>
#include <signal.h>

#include "addresses.h"
#include "barriers.h"
#include "direct.h"

#define STEP_MS    10000u
#define START_MS   30000u
#define UNDO_TRIES 3u
#define ENDING_MS  20u
#define LOG_MS     30000u

static handle_t authority(void)
{
    return os_startup_handle(STARTUP_SYSTEM);
}

handle_t scheduler_connection(void)
{
    handle_t scheduler;
    while (os_scheduler_connect(job_server.cluster, JOB_INTENT_CHANGE, os_deadline_ms(CONNECT_MS), &scheduler))
        pause_ms(RETRY_MS);
    return scheduler;
}

bool move_step(const struct task *task, enum move_event event, uint64_t checkpoint, const char *reason,
               struct move_row *row)
{
    for (;; pause_ms(RETRY_MS)) {
        const handle_t scheduler = scheduler_connection();
        uint32_t bytes;
        const err_t err = moves_step(scheduler, os_deadline_ms(STEP_MS), job_server.node, runner.fence, task->row.job,
                                     task->row.allocation, event, checkpoint, reason, row, sizeof *row, &bytes);
        os_handle_close(scheduler);
        if (!err || err == E_CONFLICT)
            return !err;
    }
}

/* ---- starting ---- */

void movable_remove_files(const struct task *task)
{
    (void)capture_load(node_names(), DEADLINE_NEVER, SAVED_REMOVAL, task_id(task), "", 0, authority(), HANDLE_NONE,
                       NULL, NULL);
}

/* It writes the journals and undoes them: a single task its own, and member 0 those of its job. */
static bool keeps_journals(const struct task *task)
{
    return !task_is_member(task) || task->row.rank == 0;
}

static uint64_t first_journal(const struct task *task)
{
    if (task_is_member(task))
        return task->keeping.passage.answer.placement;
    return checkpoint_number(task->row.allocation, 0);
}

static err_t set_mark(struct task *task, uint64_t journal)
{
    struct task_mark mark = {.task = task_id(task), .journal = journal};
    if (journal && task_is_member(task))
        mark.journal |= JOURNAL_OF_JOB;
    return task_set_mark(task, task->process.control, mark);
}

/* The task gets its mark before its first instruction. */
static err_t prepare(struct task *task, const char *item)
{
    ASSERT(!task->process.control); /* an earlier restore was abandoned */
    TRY(addresses_join(task));
    err_t err = E_FULL;
    if (!scratch_make(task))
        err = task_launch(task, item);
    if (!err)
        err = set_mark(task, task->job->spec.checkpoint_ms ? first_journal(task) : 0);
    if (!err)
        task_reserve(task);
    return err;
}

/* Without /data, the task starts without one. */
static err_t begin_journal(struct task *task)
{
    char reason[MOVE_REASON_MAX + 1];
    if (!mover_run(task, "begin", first_journal(task), task->row.attempt, "-", reason))
        return E_OK;
    output_note(task, "cannot continue after a loss until it has a checkpoint: %s", reason);
    if (!reach_record(task, first_journal(task), 1u << REACH_UNJOURNALED))
        return E_CONFLICT;
    return set_mark(task, 0);
}

/* Either all members have the first journal, or none has. E_CONFLICT: the placement is abandoned. */
static err_t share_journal(struct task *task)
{
    if (keeps_journals(task))
        TRY(begin_journal(task));
    if (!barrier_pass(task, BARRIER_UNDONE))
        return E_CONFLICT;
    if (!keeps_journals(task) && reach_since(task, first_journal(task)) & 1u << REACH_UNJOURNALED)
        return set_mark(task, 0);
    return E_OK;
}

/* False: it is not to run here after all. */
static bool commit_resumption(struct task *task, uint64_t number, struct move_row *row)
{
    bool is_committed = false;
    if (!runner.leaving && task_is_member(task))
        is_committed = barrier_pass(task, BARRIER_RESUMED) && move_step(task, MOVE_QUERY, 0, "", row);
    else if (!runner.leaving)
        is_committed = move_step(task, MOVE_RESUMED, number, "", row);
    if (is_committed)
        (void)addresses_reconnect(task); /* it fails only with the network server, which is a loss */
    else
        movable_abandon(task);
    return is_committed;
}

static bool start(struct task *task, err_t err, struct spawn_end *end_out)
{
    if (!err)
        err = control_start(task->process.control, os_deadline_ms(START_MS));
    *end_out = (struct spawn_end){.cause = TASK_NOT_STARTED, .code = err};
    return !err;
}

static bool start_afresh(struct task *task, const char *item, struct spawn_end *end_out)
{
    struct move_row row;
    err_t err = prepare(task, item);
    if (!err && task->row.cause == TASK_UNRESTORABLE)
        output_note(task, "starts from the beginning, with its earlier changes to " STORE_MOUNT " in place. It could "
                          "not continue, and `job logs --all` says why");
    if (!err && task->job->spec.checkpoint_ms && task_is_member(task))
        err = share_journal(task);
    else if (!err && task->job->spec.checkpoint_ms)
        err = begin_journal(task);
    if (err == E_CONFLICT && task_is_member(task)) {
        movable_abandon(task);
        return false;
    }
    if (!err && task_is_member(task) && !commit_resumption(task, 0, &row))
        return false;
    return start(task, err, end_out);
}

/* ---- going back ---- */

void movable_abandon(struct task *task)
{
    struct spawn_end end;
    if (task->process.control && !control_kill(task->process.control, DEADLINE_NEVER, SIGKILL))
        (void)os_spawn_wait(&task->process, DEADLINE_NEVER, &end);
    witness_remove(task);
    os_handle_close(task->process.control);
    task->process = (struct spawned){0};
    movable_remove_files(task);
    task->end.cause = TASK_MOVED;
    scratch_remove(task);
}

void member_settle(const struct task *task)
{
    const handle_t control = task->process.control;
    uint32_t running = 0;
    handle_t fs;
    if (control && !control_kill(control, DEADLINE_NEVER, SIGKILL))
        while (!control_terminate(control, DEADLINE_NEVER, 0, &running) && running)
            pause_ms(ENDING_MS);
    if (!task->job->spec.checkpoint_ms || shoal_data_service(&fs))
        return;
    (void)recovery_settle(fs, DEADLINE_NEVER, authority());
    os_handle_close(fs);
}

/* Its log continues where the checkpoint was taken. */
static int continue_log(struct task *task, uint64_t number, char reason[MOVE_REASON_MAX + 1])
{
    struct checkpoint_header header;
    const int error = checkpoint_header_read(task_id(task), number, &header);
    const uint32_t allocation =
        task_is_member(task) ? task->keeping.passage.saved_allocation : checkpoint_allocation(number);
    os_mutex_lock(&runner.lock);
    if (!error)
        task->output.resumption = (struct log_resumption){header.output_bytes, allocation, 0};
    os_mutex_unlock(&runner.lock);
    task->keeping.ran_ms = error ? 0 : header.ran_ms;
    task->keeping.base = number;
    if (error)
        snprintf(reason, MOVE_REASON_MAX + 1, "cannot read its checkpoint: %s", strerror(error));
    return !error && archive_flush(task, 0, LOG_MS, reason) ? 0 : MOVER_FAILED;
}

/* Returns 0 or MOVER_FAILED. */
static int prepare_to_go_back(struct task *task, const char *item, bool is_exact, char reason[MOVE_REASON_MAX + 1])
{
    if (!is_exact && keeps_journals(task) && fence_for_undo(reason))
        return MOVER_FAILED;
    movable_remove_files(task);
    const err_t err = prepare(task, item);
    if (err)
        snprintf(reason, MOVE_REASON_MAX + 1, "cannot prepare its process: %s", os_error_text(err));
    return err ? MOVER_FAILED : 0;
}

int movable_restore(struct task *task, const char *item, uint64_t number, bool is_exact,
                    char reason[MOVE_REASON_MAX + 1])
{
    task->keeping.reached = is_exact ? 0 : reach_since(task, number);
    if (task->keeping.reached & 1u << REACH_UNJOURNALED) {
        strlcpy(reason, "it has changed files on NFS since then, and nothing undoes such changes", MOVE_REASON_MAX + 1);
        return MOVER_CANNOT_UNDO;
    }
    const bool has_reached = !is_exact && task->keeping.reached;
    const char options[] = {task->job->spec.checkpoint_ms ? 'j' : '-', is_exact ? 'e' : '-', has_reached ? 'w' : '-',
                            0};
    task->keeping.is_restored = true;
    int status = prepare_to_go_back(task, item, is_exact, reason);
    if (!status)
        status = mover_run(task, "restore", number, first_journal(task), options, reason);
    if (status)
        return status;
    const err_t err = results_follow_restored(task);
    if (err)
        snprintf(reason, MOVE_REASON_MAX + 1, "cannot hold its layer: %s", os_error_text(err));
    return err ? MOVER_FAILED : 0;
}

/* The same, with its log. Nothing is left of it after a failure. */
static int restore(struct task *task, const char *item, uint64_t number, bool is_exact,
                   char reason[MOVE_REASON_MAX + 1])
{
    int status = movable_restore(task, item, number, is_exact, reason);
    if (!status)
        status = continue_log(task, number, reason);
    if (status)
        movable_abandon(task);
    return status;
}

static bool lose_attempt(struct task *task, enum loss_cause cause, const char *reason, struct spawn_end *end_out)
{
    struct move_row row = {0};
    *end_out = (struct spawn_end){.cause = TASK_UNRESTORABLE, .code = cause};
    (void)move_step(task, MOVE_REFUSED, 0, reason, &row);
    output_note(task, "cannot %s: %s", row.checkpoint ? "continue from its checkpoint" : "go back to its start",
                reason);
    reach_note(task, task->keeping.reached, false);
    output_note(task, "the attempt is lost, and its files stay as they are. `job logs --all` has its output");
    return false;
}

/* One that is only unreadable gets a second try on another node. */
static bool is_unusable(const struct task *task, int status)
{
    return status == MOVER_DAMAGED || (status == MOVER_UNREADABLE && task->row.cause == TASK_NOT_RESTORED);
}

/* Another try may follow a failure that does not depend on the task. */
static bool fail_to_go_back(struct task *task, int status, const char *reason, struct spawn_end *end_out)
{
    struct move_row row;
    const struct passage *passage = &task->keeping.passage;
    const bool falls_back = passage->answer.previous && is_unusable(task, status);
    if (passage->is_abandoned) /* by another member */
        return false;
    if (falls_back)
        os_log_warning("jobs: rank %u of job %llu needs the previous checkpoint: %s", task->row.rank,
                       (unsigned long long)task->row.job, reason);
    if (task_is_member(task))
        barrier_give_up(task, falls_back ? TROUBLE_DAMAGE : TROUBLE_LASTING, reason);
    if (!falls_back && (status == MOVER_DAMAGED || status == MOVER_CANNOT_UNDO))
        return lose_attempt(task, status == MOVER_DAMAGED ? LOSS_DAMAGED : LOSS_INEXACT, reason, end_out);
    *end_out = (struct spawn_end){.cause = TASK_NOT_RESTORED};
    (void)move_step(task, MOVE_REFUSED, 0, reason, &row);
    return false;
}

/* Leaves the task before its first instruction. Returns 0 or an enum mover_status. */
static int undo_attempt(struct task *task, const char *item, char reason[MOVE_REASON_MAX + 1])
{
    const char *options = task->keeping.reached ? "uw" : "u";
    int status = prepare_to_go_back(task, item, false, reason);
    if (!status && keeps_journals(task))
        status = mover_run(task, "begin", first_journal(task), task->row.attempt, options, reason);
    if (status)
        movable_abandon(task);
    return status;
}

static const char *loss_text(const struct task *task)
{
    const struct task_row *row = &task->row;
    if (task_is_member(task))
        return "the job was interrupted";
    if (row->cause == TASK_NOT_SAVED)
        return "it was preempted";
    return row->cause == EXIT_MEMORY ? "its node ran out of memory" : "it was lost";
}

/* After an attempt that had no checkpoint. The scheduler counts the next one only at MOVE_RESUMED. */
static bool start_again(struct task *task, const char *item, struct spawn_end *end_out)
{
    char reason[MOVE_REASON_MAX + 1];
    struct move_row row;
    task->keeping.reached = reach_since(task, 0);
    if (task->keeping.reached & 1u << REACH_UNJOURNALED)
        return lose_attempt(task, LOSS_UNJOURNALED, "its changes to " STORE_MOUNT " or an NFS mount were not recorded",
                            end_out);
    if (!task_is_member(task))
        task->row.attempt++;
    int status = MOVER_FAILED;
    for (uint32_t tries = 0; status == MOVER_FAILED && tries < UNDO_TRIES; tries++)
        status = undo_attempt(task, item, reason);
    if (status)
        return fail_to_go_back(task, status, reason, end_out);
    if (!commit_resumption(task, 0, &row))
        return false;
    if (keeps_journals(task))
        output_note(task, "starts from the beginning: %s before its first checkpoint", loss_text(task));
    reach_note(task, task->keeping.reached, true);
    return start(task, E_OK, end_out);
}

/* An unreadable one is discarded first, since a restore of the previous checkpoint takes back changes to /data that it
 * needs. */
static bool gives_way(const struct task *task, const struct move_row *row, int status)
{
    if (!row->previous || task_is_member(task) || !is_unusable(task, status))
        return false;
    return status == MOVER_DAMAGED || checkpoint_discard(task_id(task), row->checkpoint, row->previous) == 0;
}

static bool resume(struct task *task, const char *item, struct spawn_end *end_out)
{
    char reason[MOVE_REASON_MAX + 1], damage[MOVE_REASON_MAX + 1];
    struct move_row row;
    if (!move_step(task, MOVE_QUERY, 0, "", &row))
        return false;
    if (!row.checkpoint)
        return start_again(task, item, end_out);
    uint64_t number = row.checkpoint;
    int status = restore(task, item, number, row.exact, reason);
    const bool falls_back = gives_way(task, &row, status);
    if (falls_back) {
        strlcpy(damage, reason, sizeof damage);
        status = restore(task, item, number = row.previous, false, reason);
    }
    if (status)
        return fail_to_go_back(task, status, reason, end_out);
    if (!commit_resumption(task, number, &row))
        return false;
    if (falls_back)
        os_log_warning("jobs: rank %u of job %llu continues from its previous checkpoint: %s", task->row.rank,
                       (unsigned long long)task->row.job, damage);
    reach_note(task, task->keeping.reached, true);
    (void)control_freeze(task->process.control, DEADLINE_NEVER, false);
    (void)checkpoint_collect(task_id(task), row.checkpoint, row.previous);
    return true;
}

bool movable_start(struct task *task, const char *item, struct spawn_end *end_out)
{
    bool runs;
    os_mutex_lock(&runner.lock);
    const bool resumes = task->row.flags & TASK_RESUMING;
    os_mutex_unlock(&runner.lock);
    *end_out = (struct spawn_end){.cause = TASK_MOVED};
    if (task_is_member(task) && !barrier_pass(task, BARRIER_PLACED))
        return false;
    if (task->arrival)
        runs = direct_receive(task, item);
    else if (resumes)
        runs = resume(task, item, end_out);
    else
        runs = start_afresh(task, item, end_out);
    task->keeping.started_at = now_ns();
    return runs;
}
