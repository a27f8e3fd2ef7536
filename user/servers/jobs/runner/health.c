/* Health checks. A task is out of its name's rotation while its last check has failed. It is stopped if it never
 * becomes healthy, or fails FAILURES_MAX checks in a row. */
#include <idl/control.h>

#include "runner.h"

#define FIRST_INTERVAL_MS 250u /* grows to INTERVAL_MS */
#define INTERVAL_MS       2000u
#define CHECK_MS          5000u
#define FAILURES_MAX      3u

enum result { PASSED, FAILED, NOT_RUN /* the node could not start the check, which says nothing about the task */ };

/* False: it still runs after `ms`. os_spawn_wait() cannot tell its deadline from a restart of the process server, so it
 * is only used after such a restart, to find the process again. */
static bool has_ended(struct spawned *process, uint32_t ms, struct spawn_end *end_out)
{
    uint64_t deadline = os_deadline_ms(ms);
    err_t err = control_wait(process->control, deadline, &end_out->cause, &end_out->code, &end_out->detail);
    if (err == E_GONE || err == E_DROPPED)
        err = os_spawn_wait(process, deadline, end_out);
    if (err == E_FULL)
        pause_ms(ms);
    return !err || err == E_GONE;
}

/* The check that decides about a restart goes into the task's log. */
static enum result check(const struct task *task, const char *item, bool decides)
{
    struct spawned process;
    struct spawn_end end = {0};
    if (health_check_launch(task, item, decides, &process) != E_OK)
        return NOT_RUN;
    bool ended = has_ended(&process, CHECK_MS, &end);
    os_handle_close(process.control);
    if (ended && end.cause == EXIT_EXITED && end.code == 0)
        return PASSED;
    if (decides && ended)
        output_note(task, "the health check failed with status %u", os_spawn_status(&end));
    else if (decides)
        output_note(task, "the health check did not end within %u s", CHECK_MS / 1000);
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

void health_watch(struct task *task, const char *item)
{
    const struct sched_spec *spec = &task->job->spec;
    uint64_t healthy_by = os_deadline_ms(spec->health_wait_ms ? spec->health_wait_ms : SCHED_HEALTH_WAIT_MS);
    uint32_t failures = 0, interval_ms = FIRST_INTERVAL_MS;
    struct spawn_end end;
    for (bool has_passed = false, gives_up = false; !gives_up;) {
        if (has_ended(&task->process, interval_ms, &end) || __atomic_load_n(&task->row.stop, __ATOMIC_RELAXED))
            return;
        bool decides = has_passed ? failures == FAILURES_MAX - 1 : now_ns() >= healthy_by;
        enum result result = check(task, item, decides);
        has_passed |= result == PASSED;
        failures = result == PASSED ? 0 : failures + (result == FAILED);
        gives_up = has_passed ? failures >= FAILURES_MAX : decides;
        publish(task, has_passed && !failures, gives_up);
        interval_ms = has_passed ? INTERVAL_MS : (uint32_t)earlier(interval_ms + FIRST_INTERVAL_MS, INTERVAL_MS);
    }
}
