/* Worker threads. Each runs one task at a time, and exits after a while without one. */
#include <base/assert.h>
#include <errno.h>
#include <idl/control.h>
#include <idl/fs.h>
#include <shoal/fd.h>
#include <signal.h>
#include <unistd.h>

#include "runner/moves/addresses.h"
#include "runner/moves/direct.h"
#include "runner/moves/losses.h"
#include "runner/steps/exec.h"
#include "runner/steps/steps.h"

#define IDLE_MS        10000u
#define FENCE_MS       10000u
#define DESCENDANTS_MS 20u
#define SHORT_TASK_MS  500u

static struct os_cond queued;
static uint32_t available; /* idle workers, less the queued tasks */

static uint64_t unix_ms(void)
{
    return os_clock(CLOCK_ID_REALTIME_NS) / 1000000;
}

/* An element of an array whose tasks are short is likely to end soon, and then one report serves for both. */
static uint64_t start_news_delay_ms(const struct task *task)
{
    const struct sched_spec *spec = &task->job->spec;
    const bool is_awaited = spec->restart == JOB_RESTART_ALWAYS || spec->allocation || spec->movable || spec->mpi;
    return is_awaited || task->job->last_run_ms > SHORT_TASK_MS ? 0 : 2 * task->job->last_run_ms;
}

/* After PHASE_DONE, the runner's thread may free the task. */
static void enter_phase(struct task *task, enum phase phase)
{
    os_mutex_lock(&runner.lock);
    ASSERT(task->phase >= PHASE_STARTING && task->phase < phase);
    task->phase = phase;
    task->changed_at = now_ns();
    if (phase == PHASE_RUNNING) {
        obstacle_note_start();
        task->start_news_at = task->changed_at + start_news_delay_ms(task) * 1000000;
    } else if (phase == PHASE_DONE && task->running_at) {
        task->job->last_run_ms = (task->changed_at - task->running_at) / 1000000 + 1;
    }
    os_mutex_unlock(&runner.lock);
    if (phase != PHASE_STORING)
        os_signal(job_server.runner_events, RUNNER_TASKS);
}

err_t fence_lost_attempt(void)
{
    handle_t fs;
    err_t err = shoal_data_service(&fs);
    if (err)
        return err;
    err = fs_fence(fs, os_deadline_ms(FENCE_MS), job_server.cluster);
    os_handle_close(fs);
    return err;
}

int fence_for_undo(char reason[MOVE_REASON_MAX + 1])
{
    const err_t err = fence_lost_attempt();
    if (!err)
        return 0;
    snprintf(reason, MOVE_REASON_MAX + 1, "cannot keep its old node from writing to " STORE_MOUNT ": %s",
             os_error_text(err));
    return MOVER_FAILED;
}

/* Blocks. The other processes of a task that is being stopped have the rest of its grace period. */
static void await_descendants(struct task *task)
{
    os_mutex_lock(&runner.lock);
    bool terminating = task->kill_at;
    os_mutex_unlock(&runner.lock);
    for (uint32_t running;
         terminating && !control_terminate(task->process.control, DEADLINE_NEVER, 0, &running) && running;)
        pause_ms(DESCENDANTS_MS);
    if (terminating)
        measure_again(task);
}

/* Blocks until the task has ended. */
static struct spawn_end execute(struct task *task, const char *item)
{
    struct spawn_end end;
    const struct sched_spec *spec = &task->job->spec;
    const enum task_stop stop = __atomic_load_n(&task->row.stop, __ATOMIC_RELAXED);
    if (stop)
        return (struct spawn_end){.cause = spec->movable && stop == TASK_STOP_PREEMPT ? TASK_MOVED : EXIT_KILLED,
                                  .code = SIGTERM};
    if (task->row.cause == EXIT_NODE_LOST)
        (void)fence_lost_attempt(); /* if /data is down, the task starts anyway */
    if (spec->movable && !movable_start(task, item, &end))
        return end;
    err_t err = E_OK;
    if (!spec->movable) {
        if (scratch_make(task))
            err = E_FULL;
        else
            err = task_launch(task, item);
    }
    if (err)
        return (struct spawn_end){.cause = TASK_NOT_STARTED, .code = err};
    if (task_owes_undo(task) && !watched_start_afresh(task, &end))
        return end;
    task->item = item;
    samples_begin(task);
    task->running_at = now_ns();
    task->ran_before_ms = task->keeping.ran_ms;
    if (spec->movable)
        keeper_start(task);
    enter_phase(task, PHASE_RUNNING);
    struct steps_watch steps;
    steps_watch(&steps, task);
    if (sched_spec_health(spec))
        health_watch(task, item);
    for (err = measure_until_end(task, &end); err == E_FULL; err = measure_until_end(task, &end))
        pause_ms(RETRY_MS);
    await_descendants(task);
    if (spec->movable)
        keeper_stop(task);
    steps_unwatch(&steps);
    if (task->keeping.has_left)
        return (struct spawn_end){.cause = TASK_MOVED};
    if (err)
        output_note(task, "counts as killed: the process server has not delivered its exit status: %s",
                    os_error_text(err));
    return err ? (struct spawn_end){.cause = EXIT_KILLED, .code = SIGKILL} : end;
}

static void execute_watched(struct task *task, const char *item)
{
    struct loss_watch watch;
    task->end = losses_watch(&watch, task) ? execute(task, item)
                                           : (struct spawn_end){.cause = TASK_NOT_STARTED, .code = E_FULL};
    losses_unwatch(&watch);
}

/* Inputs that find no space beside the reservations of other tasks may find it later. */
static struct spawn_end end_without_input(int error)
{
    bool is_reserved = false;
    os_mutex_lock(&runner.lock);
    for (const struct task *other = runner.tasks; other; other = other->next)
        is_reserved |= other->phase == PHASE_RUNNING && other->job->spec.memory_bytes;
    os_mutex_unlock(&runner.lock);
    if (error == ENOSPC && is_reserved)
        return (struct spawn_end){.cause = TASK_NOT_STARTED, .code = E_FULL};
    return (struct spawn_end){.cause = TASK_NO_INPUT, .code = (uint32_t)error};
}

static void run(struct task *task)
{
    char *item = NULL;
    node_names_await();
    if (task->job->spec.movable)
        direct_await_copies(task);
    task->usage.started_ms = unix_ms();
    int error = job_stage(task->job);
    if (!error)
        error = list_item(task, &item);
    task->lacks_tmp = error == ENOSPC;
    if (error)
        task->end = end_without_input(error);
    else
        execute_watched(task, item);
    obstacle_note_end(task);
    task->exceeds_memory = task->end.cause == EXIT_MEMORY || task->stop_cause == EXIT_MEMORY;
    task->end = cause_find(task);
    if (task_is_member(task))
        member_settle(task);
    witness_remove(task);
    watched_note_end(task);
    enter_phase(task, PHASE_STORING);
    if (task->job->spec.movable)
        execs_end(task);
    task->usage.ended_ms = unix_ms();
    samples_finish(task);
    os_handle_close(task->process.control);
    addresses_leave(task);
    steps_finish(task);
    notice_write(task, item);
    free(item);
    if (task->interrupted && task->end.cause == EXIT_EXITED && !task->end.code)
        output_note(task, "counts as lost with its node: it exited with status 0 only after the shutdown's SIGTERM, so "
                          "its work may be unfinished");
    if (task->stop_cause == EXIT_MEMORY)
        output_note(task, "out of memory: its files in /tmp (%llu KiB) count in --mem",
                    (unsigned long long)(task->scratch_bytes >> 10));
    if (task->keeping.has_left)
        movable_remove_files(task);
    scratch_remove(task);
    os_handle_close(task->layer);
    archive_log(task);
    watched_finish(task);
    const bool was_preempted = task->row.stop == TASK_STOP_PREEMPT && task->terminate_at && !task->stop_cause;
    if (was_preempted && task->keeping.gave_up && task->end.cause < TASK_MOVED)
        task->end = (struct spawn_end){.cause = TASK_NOT_SAVED};
    enter_phase(task, PHASE_DONE);
}

/* Blocks. The caller holds the lock. NULL: no task came for IDLE_MS. */
static struct task *await_task(void)
{
    for (uint64_t deadline = os_deadline_ms(IDLE_MS);; os_cond_wait(&queued, &runner.lock, deadline)) {
        for (struct task *task = runner.tasks; task; task = task->next)
            if (task->phase == PHASE_QUEUED)
                return task;
        if (now_ns() >= deadline)
            return NULL;
    }
}

static void worker_thread(void)
{
    os_mutex_lock(&runner.lock);
    for (struct task *task = await_task(); task; task = await_task()) {
        task->phase = PHASE_STARTING;
        os_mutex_unlock(&runner.lock);
        run(task);
        os_mutex_lock(&runner.lock);
        available++;
    }
    ASSERT(available);
    available--;
    os_mutex_unlock(&runner.lock);
}

void worker_assign(struct task *task)
{
    ASSERT_LOCKED();
    ASSERT(task->phase == PHASE_QUEUED);
    if (available) {
        available--;
        os_cond_signal(&queued);
    } else if (!thread_start(worker_thread)) {
        task->end = (struct spawn_end){.cause = TASK_NOT_STARTED, .code = E_FULL};
        task->phase = PHASE_DONE;
    }
}
