/* Health checks. A task is out of its name's rotation while its last check has failed. It is stopped if it never
 * becomes healthy, or fails its number of checks in a row. */
#include <idl/control.h>
#include <sched/container.h>

#include "runner/runner.h"

#define FIRST_INTERVAL_MS 250u /* until a check has passed; it grows to SCHED_HEALTH_INTERVAL_MS */
#define STOP_POLL_MS      500u
#define EXPLAIN_MS        10000u /* a task that has not become healthy by then logs why, once */

enum result { PASSED, FAILED, NOT_RUN /* the node could not start the check, which says nothing about the task */ };

/* Blocks. False: it still runs after `ms`. */
static bool has_ended(struct spawned *process, uint32_t ms, struct spawn_end *end_out)
{
    const err_t err = os_spawn_wait(process, os_deadline_ms(ms), end_out);
    if (err == E_FULL)
        pause_ms(ms);
    return !err || err == E_GONE;
}

static void note_failure(const struct task *task, const struct spawn_end *end)
{
    char text[96];
    const uint32_t ms = sched_health_of(&task->job->spec).timeout_ms;
    os_spawn_end_text(end, text, sizeof text);
    if (end->cause == EXIT_RUNNING)
        output_note(task, "the health check did not end within %u %s", ms % 1000 ? ms : ms / 1000,
                    ms % 1000 ? "ms" : "s");
    else if (end->cause == EXIT_EXITED)
        output_note(task, "the health check failed with status %u", end->code);
    else
        output_note(task, "the health check failed: %s", text);
}

/* What goes into the task's log. */
enum detail { NOTHING, FAILURE, FAILURE_AND_OUTPUT };

/* Blocks. False: it still runs at its time limit, or when the task is to stop. */
static bool await_check(const struct task *task, struct spawned *process, struct spawn_end *end_out)
{
    for (uint32_t left = sched_health_of(&task->job->spec).timeout_ms, ms; left; left -= ms) {
        ms = (uint32_t)smaller(left, STOP_POLL_MS);
        if (has_ended(process, ms, end_out))
            return true;
        if (__atomic_load_n(&task->row.stop, __ATOMIC_RELAXED))
            break;
    }
    return false;
}

/* Blocks. */
static enum result check(const struct task *task, const char *item, enum detail detail)
{
    struct spawned process;
    struct spawn_end end = {0};
    err_t err = health_check_launch(task, item, detail == FAILURE_AND_OUTPUT, &process);
    if (err && detail == FAILURE_AND_OUTPUT)
        output_note(task, "cannot start the health check: %s", os_error_text(err));
    if (err)
        return NOT_RUN;
    bool ended = await_check(task, &process, &end);
    os_handle_close(process.control);
    if (ended && end.cause == EXIT_EXITED && end.code == 0)
        return PASSED;
    if (detail != NOTHING && !__atomic_load_n(&task->row.stop, __ATOMIC_RELAXED))
        note_failure(task, ended ? &end : &(struct spawn_end){.cause = EXIT_RUNNING});
    return FAILED;
}

static void publish(struct task *task, bool healthy, bool gives_up)
{
    os_mutex_lock(&runner.lock);
    bool changed = task->healthy != healthy;
    task->healthy = healthy;
    if (changed) {
        task->changes++;
        task->changed_at = now_ns();
    }
    if (gives_up && !task->terminate_at)
        task->stop_cause = TASK_UNHEALTHY;
    os_mutex_unlock(&runner.lock);
    if (changed || gives_up)
        os_signal(job_server.runner_events, RUNNER_TASKS);
}

/* For a check that has not passed in time. With the job's own arguments, an image may run another program than its
 * check tests, or use another port. Release 0.4 ran such services without the check, and they must keep running. */
static bool waive(const struct task *task)
{
    const struct sched_spec *spec = &task->job->spec;
    if (!(spec->from_image & SCHED_WAIT_FROM_IMAGE))
        return false;
    const bool has_arguments = sched_item_next(spec, SCHED_ARG, NULL) || sched_item_next(spec, SCHED_FILE_ARG, NULL);
    output_note(task, "the image's health check has never passed%s; set --health COMMAND or --health none",
                has_arguments ? ", and is ignored until it does" : "");
    return has_arguments;
}

void health_watch(struct task *task, const char *item)
{
    const struct sched_health health = sched_health_of(&task->job->spec);
    uint64_t healthy_by = os_deadline_ms(health.wait_ms);
    uint64_t explain_at = os_deadline_ms(EXPLAIN_MS);
    uint32_t failures = 0, interval_ms = FIRST_INTERVAL_MS;
    struct spawn_end end;
    for (bool has_passed = false, is_waived = false, gives_up = false; !gives_up;) {
        if (has_ended(&task->process, interval_ms, &end) || __atomic_load_n(&task->row.stop, __ATOMIC_RELAXED))
            return;
        bool decides = has_passed ? failures == health.retries - 1 : now_ns() >= healthy_by;
        bool explains = has_passed ? failures > 0 : now_ns() >= explain_at;
        if (explains)
            explain_at = DEADLINE_NEVER;
        enum detail logged = NOTHING;
        if (decides || explains)
            logged = FAILURE_AND_OUTPUT;
        else if (has_passed)
            logged = FAILURE;
        os_mutex_lock(&task->checking);
        enum result result = check(task, item, logged);
        os_mutex_unlock(&task->checking);
        if (__atomic_load_n(&task->row.stop, __ATOMIC_RELAXED))
            return;
        has_passed |= result == PASSED;
        failures = result == PASSED ? 0 : failures + (result == FAILED);
        gives_up = has_passed ? failures >= health.retries : decides;
        if (gives_up && !has_passed) {
            is_waived = waive(task);
            if (is_waived) {
                gives_up = false;
                healthy_by = DEADLINE_NEVER;
            }
        }
        publish(task, has_passed ? !failures : is_waived, gives_up);
        interval_ms = has_passed || is_waived
                          ? health.interval_ms
                          : (uint32_t)smaller(interval_ms + FIRST_INTERVAL_MS, SCHED_HEALTH_INTERVAL_MS);
    }
}
