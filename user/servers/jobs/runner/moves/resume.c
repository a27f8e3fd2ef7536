/* Starts movable tasks and restores them, and has what the keeper shares with that. lib/sched/moves/moves.c has the
 * protocol.
 *
 * A restore fences a lost attempt, prepares a process, lets the mover fill it, and stores where the log continues. The
 * task stays frozen until MOVE_RESUMED is committed, so movable_abandon() can undo every step before that. A task that
 * was lost before its first checkpoint goes back to its start by the same steps. One that cannot go back exactly does
 * not run: it ends as TASK_UNRESTORABLE, and its restart policy decides.
 *
 * All functions that take a task block, and run in its worker or its keeper without the lock. */
#include <abi/loss.h>
#include <abi/saved.h>
#include <abi/share.h>
#include <base/assert.h>
#include <base/try.h>
#include <idl/control.h>
#include <idl/file.h>
#include <idl/moves.h>
#include <idl/names.h>
#include <jobs/sink.h>
#include <os/capture.h>
#include <os/job.h>
#include <signal.h>

#include "addresses.h"
#include "direct.h"

#define STEP_MS    10000u
#define START_MS   30000u
#define UNDO_TRIES 3u
#define STALL_MS   120000u /* far more than a request to /data can take */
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

/* ---- the mover ---- */

/* It runs under the node's registration, like the task. */
static err_t mover_spawn(const struct task *task, char *const *arguments, handle_t output, struct spawned *mover_out)
{
    struct spawn s = {.path = "/bin/mover",
                      .arguments = arguments,
                      .contained = true,
                      .deadline = os_deadline_ms(START_MS),
                      .handles = {[STARTUP_STDOUT] = output,
                                  [STARTUP_SYSTEM] = authority(),
                                  [STARTUP_CLUSTER] = task->job->cluster,
                                  [STARTUP_EXTRA] = runner.registration,
                                  [MOVER_CONTROL] = task->process.control,
                                  [MOVER_STREAM] = task->keeping.stream}};
    err_t err = os_spawn_role(&s, false);
    if (!err)
        err = sink_open(job_server.endpoint, task->badge + LOG_STDOUT, &s.handles[MOVER_OUTPUT]);
    if (!err)
        err = sink_open(job_server.endpoint, task->badge + LOG_STDERR, &s.handles[MOVER_ERRORS]);
    if (!err)
        err = os_spawn(&s, mover_out);
    os_handle_close(s.handles[MOVER_OUTPUT]);
    os_handle_close(s.handles[MOVER_ERRORS]);
    os_handle_close(s.handles[STARTUP_NAMES]);
    os_handle_close(s.service);
    return err;
}

/* Returns the length of the mover's reason. One that does nothing for STALL_MS is killed. */
static uint32_t read_reason(const struct spawned *mover, handle_t output, char reason[MOVE_REASON_MAX + 1])
{
    uint64_t memory_bytes, peak_bytes, cpu_ns = 0, before_ns = 0;
    uint32_t count = 0;
    while (file_read(output, os_deadline_ms(STALL_MS), FILE_OFFSET_OWN, MOVE_REASON_MAX, reason, MOVE_REASON_MAX,
                     &count) == E_TIMED_OUT) {
        if (control_usage(mover->control, DEADLINE_NEVER, &memory_bytes, &peak_bytes, &cpu_ns) || cpu_ns == before_ns)
            (void)control_kill(mover->control, DEADLINE_NEVER, SIGKILL);
        before_ns = cpu_ns;
    }
    reason[count] = 0;
    return count;
}

/* A task that could not be saved is thawed as soon as the reason is there, or the mover has died. */
static int mover_await(const struct task *task, struct spawned *mover, handle_t output, bool saves,
                       char reason[MOVE_REASON_MAX + 1])
{
    struct spawn_end end = {0};
    const uint32_t count = read_reason(mover, output, reason);
    if (count && saves)
        (void)control_freeze(task->process.control, DEADLINE_NEVER, false);
    const err_t err = os_spawn_wait(mover, DEADLINE_NEVER, &end);
    os_handle_close(mover->control);
    if (!err && end.cause == EXIT_EXITED && (!end.code || count))
        return (int)end.code;
    if (saves)
        (void)control_freeze(task->process.control, DEADLINE_NEVER, false);
    const int used = snprintf(reason, MOVE_REASON_MAX + 1, "the mover has ended early: ");
    os_spawn_end_text(&end, reason + used, MOVE_REASON_MAX + 1 - (uint32_t)used);
    return MOVER_FAILED;
}

int mover_run(const struct task *task, const char *action, uint64_t number, uint64_t base, const char *options,
              char reason[MOVE_REASON_MAX + 1])
{
    const uint64_t values[] = {task_id(task), number, base, cluster_user(task->job->spec.classes), task_ran_ms(task)};
    char words[sizeof values / sizeof *values][sizeof "18446744073709551615"];
    static const char undo_options[] = {[SCHED_UNDO_AUTO] = '-', [SCHED_UNDO_ALWAYS] = 'a', [SCHED_UNDO_NEVER] = 'n'};
    char all_options[16];
    char *arguments[] = {"mover",     (char *)action,        words[0], words[1], words[2], words[3], words[4],
                         all_options, (char *)task->scratch, NULL};
    handle_t read_end = HANDLE_NONE, write_end = HANDLE_NONE;
    struct spawned mover;
    ASSERT(task->process.control && task->job->spec.undo < sizeof undo_options);
    snprintf(all_options, sizeof all_options, "%s%c%u", options, undo_options[task->job->spec.undo], format_level());
    for (size_t i = 0; i < sizeof values / sizeof *values; i++)
        snprintf(words[i], sizeof words[i], "%llu", (unsigned long long)values[i]);
    err_t err = names_pipe(node_names(), DEADLINE_NEVER, &read_end, &write_end);
    if (!err)
        err = mover_spawn(task, arguments, write_end, &mover);
    os_handle_close(write_end);
    if (err)
        snprintf(reason, MOVE_REASON_MAX + 1, "cannot start the mover: %s", os_error_text(err));
    const int status = err ? MOVER_FAILED : mover_await(task, &mover, read_end, strcmp(action, "save") == 0, reason);
    os_handle_close(read_end);
    return status;
}

/* ---- starting ---- */

void movable_remove_files(const struct task *task)
{
    (void)capture_load(node_names(), DEADLINE_NEVER, SAVED_REMOVAL, task_id(task), "", 0, authority(), HANDLE_NONE,
                       NULL, NULL);
}

static uint64_t first_journal(const struct task *task)
{
    return checkpoint_number(task->row.allocation, 0);
}

static err_t set_mark(struct task *task, uint64_t journal)
{
    const struct task_mark mark = {.task = task_id(task), .journal = journal};
    handle_t budget;
    err_t err = capture_load(task->process.control, DEADLINE_NEVER, SAVED_TASK, 0, "", 0, authority(), HANDLE_NONE,
                             NULL, &budget);
    if (err)
        return err;
    err = os_capture(authority(), OP_CAPTURE_MARK, budget, (uint64_t)&mark, true, 0).err;
    if (!err && journal)
        err = witness_add(task, budget);
    if (err || !journal)
        os_handle_close(budget);
    return err;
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

static bool start(struct task *task, err_t err, struct spawn_end *end_out)
{
    if (!err)
        err = control_start(task->process.control, os_deadline_ms(START_MS));
    *end_out = (struct spawn_end){.cause = TASK_NOT_STARTED, .code = err};
    return !err;
}

static bool start_afresh(struct task *task, const char *item, struct spawn_end *end_out)
{
    err_t err = prepare(task, item);
    if (!err && task->row.cause == TASK_UNRESTORABLE)
        output_note(task, "starts from the beginning, with its earlier changes to " STORE_MOUNT " in place. It could "
                          "not continue, and `job logs --all` says why");
    if (!err && task->job->spec.checkpoint_ms)
        err = begin_journal(task);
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

/* Its log continues where the checkpoint was taken. */
static int continue_log(struct task *task, uint64_t number, char reason[MOVE_REASON_MAX + 1])
{
    struct checkpoint_header header;
    const int error = checkpoint_header_read(task_id(task), number, &header);
    os_mutex_lock(&runner.lock);
    if (!error)
        task->output.resumption = (struct log_resumption){header.output_bytes, checkpoint_allocation(number), 0};
    os_mutex_unlock(&runner.lock);
    task->keeping.ran_ms = error ? 0 : header.ran_ms;
    task->keeping.base = number;
    snprintf(reason, MOVE_REASON_MAX + 1, "cannot continue its log in " STORE_MOUNT);
    return !error && archive_flush(task, 0, LOG_MS) ? 0 : MOVER_FAILED;
}

/* Returns 0 or MOVER_FAILED. */
static int prepare_to_go_back(struct task *task, const char *item, bool is_exact, char reason[MOVE_REASON_MAX + 1])
{
    err_t err = E_OK;
    if (!is_exact)
        err = fence_lost_attempt();
    if (err) {
        snprintf(reason, MOVE_REASON_MAX + 1, "cannot keep its old node from writing to " STORE_MOUNT ": %s",
                 os_error_text(err));
        return MOVER_FAILED;
    }
    movable_remove_files(task);
    err = prepare(task, item);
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
    const bool has_reached = !is_exact && reach_is_outside(task, task->keeping.reached);
    const char options[] = {task->job->spec.checkpoint_ms ? 'j' : '-', is_exact ? 'e' : '-', has_reached ? 'w' : '-',
                            0};
    int status = prepare_to_go_back(task, item, is_exact, reason);
    return status ? status : mover_run(task, "restore", number, first_journal(task), options, reason);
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

/* Another try may follow a failure that does not depend on the task. */
static bool fail_to_go_back(struct task *task, int status, const char *reason, struct spawn_end *end_out)
{
    struct move_row row;
    if (status == MOVER_DAMAGED || status == MOVER_CANNOT_UNDO)
        return lose_attempt(task, status == MOVER_DAMAGED ? LOSS_DAMAGED : LOSS_INEXACT, reason, end_out);
    *end_out = (struct spawn_end){.cause = TASK_NOT_RESTORED};
    (void)move_step(task, MOVE_REFUSED, 0, reason, &row);
    return false;
}

/* False: it is not to run here after all. */
static bool commit_resumption(struct task *task, uint64_t number, struct move_row *row)
{
    if (!runner.leaving && move_step(task, MOVE_RESUMED, number, "", row))
        return true;
    movable_abandon(task);
    return false;
}

/* Leaves the task before its first instruction. Returns 0 or an enum mover_status. */
static int undo_attempt(struct task *task, const char *item, char reason[MOVE_REASON_MAX + 1])
{
    const char *options = reach_is_outside(task, task->keeping.reached) ? "uw" : "u";
    int status = prepare_to_go_back(task, item, false, reason);
    if (!status)
        status = mover_run(task, "begin", first_journal(task), task->row.attempt, options, reason);
    if (status)
        movable_abandon(task);
    return status;
}

static const char *loss_text(const struct task_row *row)
{
    if (row->cause == TASK_NOT_SAVED)
        return "it was preempted";
    return row->cause == EXIT_MEMORY ? "its node ran out of memory" : "it was lost";
}

/* After an attempt that had no checkpoint. `resumes`: the scheduler counts the next one only at MOVE_RESUMED. */
static bool start_again(struct task *task, const char *item, bool resumes, struct spawn_end *end_out)
{
    char reason[MOVE_REASON_MAX + 1];
    struct move_row row;
    task->keeping.reached = reach_since(task, 0);
    if (task->keeping.reached & 1u << REACH_UNJOURNALED)
        return lose_attempt(task, LOSS_UNJOURNALED, "its changes to " STORE_MOUNT " or an NFS mount were not recorded",
                            end_out);
    task->row.attempt += resumes;
    int status = MOVER_FAILED;
    for (uint32_t tries = 0; status == MOVER_FAILED && tries < UNDO_TRIES; tries++)
        status = undo_attempt(task, item, reason);
    if (status)
        return fail_to_go_back(task, status, reason, end_out);
    if (resumes && !commit_resumption(task, 0, &row))
        return false;
    output_note(task, "starts from the beginning: %s before its first checkpoint", loss_text(&task->row));
    reach_note(task, task->keeping.reached, true);
    return start(task, E_OK, end_out);
}

/* One that is only unreadable gets a second try on another node. It is discarded first, since a restore of the previous
 * checkpoint takes back changes to /data that it needs. */
static bool gives_way(const struct task *task, const struct move_row *row, int status)
{
    if (!row->previous || status == MOVER_DAMAGED)
        return row->previous;
    return status == MOVER_UNREADABLE && task->row.cause == TASK_NOT_RESTORED &&
           checkpoint_discard(task_id(task), row->checkpoint, row->previous) == 0;
}

static bool resume(struct task *task, const char *item, struct spawn_end *end_out)
{
    char reason[MOVE_REASON_MAX + 1], damage[MOVE_REASON_MAX + 1];
    struct move_row row;
    if (!move_step(task, MOVE_QUERY, 0, "", &row))
        return false;
    if (!row.checkpoint)
        return start_again(task, item, true, end_out);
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

/* Below LEVEL_RECOVERY, the scheduler resumes no task without a checkpoint. */
static bool follows_a_loss(const struct task *task)
{
    const struct task_row *row = &task->row;
    const bool was_evicted = row->cause == EXIT_MEMORY && row->code == EXIT_MEMORY_NODE;
    return task->job->spec.checkpoint_ms &&
           (row->cause == EXIT_NODE_LOST || row->cause == TASK_NOT_SAVED || was_evicted);
}

bool movable_start(struct task *task, const char *item, struct spawn_end *end_out)
{
    bool runs;
    os_mutex_lock(&runner.lock);
    const bool resumes = task->row.flags & TASK_RESUMING;
    os_mutex_unlock(&runner.lock);
    *end_out = (struct spawn_end){.cause = TASK_MOVED};
    if (task->arrival)
        runs = direct_receive(task, item);
    else if (resumes)
        runs = resume(task, item, end_out);
    else if (follows_a_loss(task))
        runs = start_again(task, item, false, end_out);
    else
        runs = start_afresh(task, item, end_out);
    task->keeping.started_at = now_ns();
    return runs;
}
