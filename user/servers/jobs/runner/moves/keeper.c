/* The keeper of a running movable task: a thread that saves it periodically, and when it is to leave. A node saves one
 * task of each kind at a time. lib/sched/moves/moves.c has the protocol.
 *
 * The keeper of a member has no timer and decides nothing: it takes part in each cut that the scheduler opens.
 *
 * A checkpoint is announced to the scheduler only once it and the output before it are durable. The worker stops the
 * keeper before the task leaves PHASE_RUNNING, so the process's handle stays valid. Saving and leaving block, and run
 * without the lock. */
#include <base/assert.h>
#include <idl/control.h>
#include <signal.h>

#include "barriers.h"
#include "direct.h"
#include "losses.h"
#include "runner/steps/exec.h"

#define AGAIN_MS     1000u /* after a failure; it doubles */
#define AGAIN_MAX_MS 30000u
#define LOG_MS       30000u

static struct os_mutex turns[2]; /* by whether the task is to leave */

/* The caller holds the lock. */
static bool must_leave(const struct task *task)
{
    ASSERT_LOCKED();
    return !task->keeping.gave_up && (task->row.stop == TASK_STOP_PREEMPT || runner.leaving);
}

/* A task cannot be saved while a health check or a command of `job exec` can change its layer. */
static void begin_saving(struct task *task, bool leaves)
{
    task->keeping.is_saving = true;
    if (leaves)
        execs_end(task);
    os_mutex_lock(&task->checking);
    os_mutex_lock(&turns[leaves]);
}

static void end_saving(struct task *task, bool leaves)
{
    os_mutex_unlock(&turns[leaves]);
    os_mutex_unlock(&task->checking);
    task->keeping.is_saving = false;
}

/* Returns 0 or an enum mover_status. */
static int write_checkpoint(struct task *task, uint64_t number, bool stays_frozen, bool force,
                            char reason[MOVE_REASON_MAX + 1])
{
    begin_saving(task, stays_frozen);
    const bool has_execs = sched_item_next(&task->job->spec, SCHED_IMAGE, NULL) && execs_exist(task);
    const char options[] = {task->job->spec.checkpoint_ms ? 'j' : '-', stays_frozen ? 's' : '-', force ? 'f' : '-',
                            has_execs && execs_freeze(task, true) ? 'x' : '-', 0};
    const int status = mover_run(task, "save", number, task->keeping.base, options, reason);
    if (has_execs)
        (void)execs_freeze(task, false);
    end_saving(task, stays_frozen);
    return status;
}

/* It may have acted on errors, even if it has no dead handle left. */
static bool is_lost(const struct task *task, char reason[MOVE_REASON_MAX + 1])
{
    const char *loss = losses_since_start(task);
    if (loss)
        strlcpy(reason, loss, MOVE_REASON_MAX + 1);
    return loss;
}

bool keeper_may_announce(struct task *task, uint64_t number, char reason[MOVE_REASON_MAX + 1])
{
    struct checkpoint_header header;
    if (is_lost(task, reason))
        return false;
    const int error = checkpoint_header_read(task_id(task), number, &header);
    if (error)
        snprintf(reason, MOVE_REASON_MAX + 1, "cannot read its checkpoint: %s", strerror(error));
    return !error && archive_flush(task, header.output_bytes, LOG_MS, reason);
}

/* Returns the checkpoint's number, or 0. It is durable with the output that precedes it. */
static uint64_t save(struct task *task, bool stays_frozen, bool force, char reason[MOVE_REASON_MAX + 1])
{
    const uint64_t number = checkpoint_number(task->row.allocation, ++task->keeping.saves);
    if (write_checkpoint(task, number, stays_frozen, force, reason) != 0)
        (void)is_lost(task, reason);
    else if (keeper_may_announce(task, number, reason))
        return number;
    (void)control_freeze(task->process.control, DEADLINE_NEVER, false);
    return 0;
}

static enum direct_outcome send(struct task *task, bool force, char reason[MOVE_REASON_MAX + 1])
{
    const char options[] = {task->job->spec.checkpoint_ms ? 'j' : '-', 's', force ? 'f' : '-', 0};
    begin_saving(task, true);
    const enum direct_outcome outcome = direct_send(task, options, reason);
    end_saving(task, true);
    return outcome;
}

static bool has_ended(struct task *task)
{
    uint32_t running = 0;
    return control_terminate(task->process.control, DEADLINE_NEVER, 0, &running) == E_OK && !running;
}

static bool take_checkpoint(struct task *task)
{
    char reason[MOVE_REASON_MAX + 1];
    struct move_row row;
    const uint64_t number = save(task, false, false, reason);
    if ((!number && has_ended(task)) ||
        !move_step(task, number ? MOVE_SAVED : MOVE_SKIPPED, number, number ? "" : reason, &row) || !number)
        return false;
    task->keeping.base = row.checkpoint;
    (void)checkpoint_collect(task_id(task), row.checkpoint, row.previous); /* the next one tries again */
    return true;
}

/* A saved task keeps its locks and open files in /data. One that runs has them itself. Members with a journal keep
 * theirs in member 0's directory. */
static void release_files(struct task *task)
{
    const bool has_journal = task->job->spec.checkpoint_ms;
    const uint64_t holder = has_journal && task_is_member(task) ? task_first_member(task_id(task)) : task_id(task);
    while (checkpoint_release(holder, has_journal) != 0 && !has_ended(task))
        pause_ms(AGAIN_MS);
}

/* Ends a task that has left, and thaws any other. */
static void conclude(struct task *task, bool has_left, bool had_to)
{
    os_mutex_lock(&runner.lock);
    task->keeping.has_left = has_left;
    task->keeping.gave_up |= had_to && !has_left;
    os_mutex_unlock(&runner.lock);
    if (has_left)
        (void)control_kill(task->process.control, DEADLINE_NEVER, SIGKILL);
    else
        (void)control_freeze(task->process.control, DEADLINE_NEVER, false);
    os_signal(job_server.runner_events, RUNNER_TASKS);
    if (!has_left && !had_to)
        release_files(task);
}

/* A task that has to go gets its connections reset, which is less than it would lose otherwise. */
static void leave(struct task *task, bool has_to)
{
    char reason[MOVE_REASON_MAX + 1] = "";
    struct move_row row;
    if (!move_step(task, MOVE_QUERY, 0, "", &row) || (!row.wish && !has_to))
        return;
    const bool is_pointless = row.wish == WISH_BALANCE && (!task->busy || execs_exist(task)) && !has_to;
    const enum direct_outcome direct = is_pointless || has_to ? DIRECT_FAILED : send(task, row.force, reason);
    if (direct == DIRECT_LEFT) {
        conclude(task, true, false);
        return;
    }
    const bool saves = !is_pointless && direct == DIRECT_FAILED;
    const uint64_t number = saves ? save(task, true, has_to || row.force, reason) : 0;
    if (!number && has_ended(task))
        return;
    const bool has_left =
        move_step(task, number ? MOVE_LEFT : MOVE_REFUSED, number, number ? "" : reason, &row) && number;
    if (has_to && !number)
        output_note(task, "has to leave its node, and cannot be saved: %s", reason);
    conclude(task, has_left, has_to);
}

/* As for a shutdown, but a failure stops the shutdown and not the task. */
static void evacuate(struct task *task)
{
    char reason[MOVE_REASON_MAX + 1] = "";
    struct move_row row;
    const uint64_t number = save(task, true, true, reason);
    if (number)
        conclude(task, move_step(task, MOVE_LEFT, number, "", &row), false);
    evacuation_end_save(task, number || has_ended(task) ? NULL : reason);
    if (!number)
        release_files(task);
}

static uint64_t back_off(uint32_t *failures)
{
    const uint64_t ms = (uint64_t)AGAIN_MS << *failures;
    if (ms < AGAIN_MAX_MS)
        (*failures)++;
    return os_deadline_ms(smaller(ms, AGAIN_MAX_MS));
}

/* Holds the lock except while it waits or saves. A new request of the scheduler is tried at once. */
static void keep(struct task *task)
{
    struct keeping *k = &task->keeping;
    const uint32_t interval_ms = task->job->spec.checkpoint_ms;
    uint64_t checkpoint_at = interval_ms ? os_deadline_ms(interval_ms) : DEADLINE_NEVER, leave_at = 0;
    uint32_t refusals = 0, skips = 0;
    if (interval_ms && task->arrival) /* a direct move has left no checkpoint, so one comes before the next move */
        checkpoint_at = 0;
    for (uint32_t requests = k->requests; !k->has_ended;) {
        const bool has_to = must_leave(task), is_asked = task->row.flags & TASK_LEAVING;
        if (requests != k->requests)
            leave_at = 0;
        requests = k->requests;
        uint64_t due = smaller(checkpoint_at, is_asked ? leave_at : DEADLINE_NEVER);
        if (k->has_left || task->terminate_at)
            due = DEADLINE_NEVER;
        else if (has_to)
            due = 0;
        const bool evacuates = !has_to && evacuation_begin_save(task);
        if (!evacuates && now_ns() < due) {
            os_cond_wait(&k->changed, &runner.lock, due);
            continue;
        }
        os_mutex_unlock(&runner.lock);
        if (evacuates) {
            evacuate(task);
        } else if (has_to || (is_asked && checkpoint_at && now_ns() >= leave_at)) {
            leave(task, has_to);
            leave_at = back_off(&refusals);
        } else if (take_checkpoint(task)) {
            checkpoint_at = os_deadline_ms(interval_ms);
            skips = 0;
        } else {
            checkpoint_at = back_off(&skips);
        }
        os_mutex_lock(&runner.lock);
        k->gave_up |= has_to && !k->has_left;
    }
}

/* ---- members ---- */

/* True: the cut was one to leave, and has met an obstacle on some node. */
static bool take_part_in_cut(struct task *task)
{
    char reason[MOVE_REASON_MAX + 1] = "";
    const struct passage *p = &task->keeping.passage;
    const bool leaves = p->answer.leaves;
    const int status = write_checkpoint(task, p->cut, leaves, p->answer.force, reason);
    if (p->passed == BARRIER_SAVED && p->answer.exact) {
        conclude(task, true, false);
    } else if (p->passed == BARRIER_SAVED) {
        if (leaves)
            conclude(task, false, false);
        task->keeping.base = p->answer.checkpoint;
        (void)checkpoint_collect(task_id(task), p->answer.checkpoint, p->answer.previous); /* as for a single task */
    } else if (p->stays_frozen) {
        losses_declare(task, LOST_MOVER);
        barrier_give_up(task, TROUBLE_LASTING, reason);
    } else {
        const bool is_brief = (status == MOVER_UNSETTLED || has_ended(task)) && !is_lost(task, reason);
        barrier_give_up(task, is_brief ? TROUBLE_BRIEF : TROUBLE_LASTING, reason);
        if (leaves)
            release_files(task);
        return leaves && p->answer.is_refused;
    }
    return false;
}

/* The caller holds the lock. */
static void note_refusal(struct task *task)
{
    const char *obstacle = task->keeping.passage.answer.reason;
    evacuation_refuse(task, obstacle);
    task->keeping.gave_up = runner.leaving;
    os_mutex_unlock(&runner.lock);
    if (task->keeping.gave_up)
        output_note(task, "has to leave its node, and the job cannot be saved: %s", obstacle);
    os_signal(job_server.runner_events, RUNNER_TASKS);
    os_mutex_lock(&runner.lock);
}

/* Holds the lock except while it waits, asks or saves. The scheduler announces the task again when it opens a cut. It
 * does not store that a node has to shut down, so that is repeated. */
static void keep_member(struct task *task)
{
    struct keeping *k = &task->keeping;
    uint64_t ask_at = 0;
    for (uint32_t requests = k->requests; !k->has_ended;) {
        const bool has_to_leave = !k->gave_up && (runner.leaving || evacuation_wants(task));
        const bool is_over = k->has_left || task->terminate_at || k->passage.stays_frozen;
        k->is_saving = has_to_leave && !is_over;
        if (requests != k->requests || (has_to_leave && ask_at == DEADLINE_NEVER))
            ask_at = 0;
        requests = k->requests;
        if (is_over || now_ns() < ask_at) {
            os_cond_wait(&k->changed, &runner.lock, is_over ? DEADLINE_NEVER : ask_at);
            continue;
        }
        os_mutex_unlock(&runner.lock);
        const bool has_cut = barrier_join_cut(task, has_to_leave), is_refused = has_cut && take_part_in_cut(task);
        os_mutex_lock(&runner.lock);
        if (is_refused && has_to_leave)
            note_refusal(task);
        if (!has_cut)
            ask_at = has_to_leave ? os_deadline_ms(AGAIN_MS) : DEADLINE_NEVER;
    }
    k->is_saving = false;
}

/* ---- the thread ---- */

static void keeper_thread(void)
{
    os_mutex_lock(&runner.lock);
    struct task *task = runner.tasks;
    while (task && task->keeping.keeper != KEEPER_WANTED)
        task = task->next;
    ASSERT(task); /* each thread was started for one, whose worker waits for it */
    task->keeping.keeper = KEEPER_RUNS;
    if (task->keeping.ran_ms) {
        os_mutex_unlock(&runner.lock);
        release_files(task);
        os_mutex_lock(&runner.lock);
    }
    if (task_is_member(task))
        keep_member(task);
    else
        keep(task);
    task->keeping.keeper = KEEPER_NONE;
    os_cond_broadcast(&task->keeping.changed);
    os_mutex_unlock(&runner.lock);
}

bool keeper_ensure(struct task *task)
{
    ASSERT_LOCKED();
    if (task->keeping.keeper || task->keeping.has_ended || !task->job->spec.movable)
        return true;
    task->keeping.keeper = thread_start(keeper_thread) ? KEEPER_WANTED : KEEPER_NONE;
    return task->keeping.keeper != KEEPER_NONE;
}

void keeper_start(struct task *task)
{
    struct move_row row;
    os_mutex_lock(&runner.lock);
    ASSERT(task->keeping.keeper == KEEPER_NONE && task->job->spec.movable);
    const bool runs = keeper_ensure(task);
    os_mutex_unlock(&runner.lock);
    if (!runs)
        (void)move_step(task, MOVE_REFUSED, 0, "its node's job server has no memory for another thread", &row);
}

void keeper_stop(struct task *task)
{
    os_mutex_lock(&runner.lock);
    task->keeping.has_ended = true;
    os_cond_broadcast(&task->keeping.changed);
    while (task->keeping.keeper)
        os_cond_wait(&task->keeping.changed, &runner.lock, DEADLINE_NEVER);
    os_mutex_unlock(&runner.lock);
}
