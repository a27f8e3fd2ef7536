/* Runs bin/mover for a task, in its worker or its keeper. The mover's output is the reason of its failure. That of a
 * member also has its arrivals at barriers, and its input has the answers. */
#include <abi/file.h>
#include <idl/control.h>
#include <idl/file.h>
#include <idl/names.h>
#include <jobs/sink.h>
#include <signal.h>

#include "barriers.h"

#define START_MS 30000u
#define STALL_MS 120000u /* far more than a request to /data can take */

/* One side's ends of the two pipes. A single task has no pipe for answers. */
struct ends {
    handle_t output, answers;
};

static void close_ends(struct ends ends)
{
    os_handle_close(ends.output);
    if (ends.answers)
        os_handle_close(ends.answers);
}

/* It runs under the node's registration, like the task. */
static err_t mover_spawn(const struct task *task, char *const *arguments, struct ends ends, struct spawned *mover_out)
{
    struct spawn s = {.path = "/bin/mover",
                      .arguments = arguments,
                      .contained = true,
                      .deadline = os_deadline_ms(START_MS),
                      .handles = {[STARTUP_STDIN] = ends.answers,
                                  [STARTUP_STDOUT] = ends.output,
                                  [STARTUP_SYSTEM] = os_startup_handle(STARTUP_SYSTEM),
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

/* Returns the length of the mover's next message, or 0 at its end. One that does nothing for STALL_MS is killed. */
static uint32_t read_message(const struct spawned *mover, handle_t output, char reason[MOVE_REASON_MAX + 1])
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

/* Returns the length of the mover's reason. */
static uint32_t read_reason(struct task *task, const struct spawned *mover, struct ends ends,
                            char reason[MOVE_REASON_MAX + 1])
{
    for (;;) {
        struct mover_arrival arrival;
        const uint32_t count = read_message(mover, ends.output, reason);
        if (!ends.answers || count != sizeof arrival || reason[0])
            return count;
        memcpy(&arrival, reason, sizeof arrival);
        const uint8_t answer = (uint8_t)barrier_relay(task, &arrival);
        if (file_write(ends.answers, DEADLINE_NEVER, FILE_OFFSET_OWN, &answer, sizeof answer, NULL))
            (void)control_kill(mover->control, DEADLINE_NEVER, SIGKILL);
    }
}

/* A task that could not be saved is thawed as soon as the reason is there, or the mover has died. */
static int mover_await(struct task *task, struct spawned *mover, struct ends ends, bool saves,
                       char reason[MOVE_REASON_MAX + 1])
{
    struct spawn_end end = {0};
    const uint32_t count = read_reason(task, mover, ends, reason);
    const bool thaws = saves && !task->keeping.passage.stays_frozen;
    if (count && thaws)
        (void)control_freeze(task->process.control, DEADLINE_NEVER, false);
    const err_t err = os_spawn_wait(mover, DEADLINE_NEVER, &end);
    os_handle_close(mover->control);
    if (!err && end.cause == EXIT_EXITED && (!end.code || count))
        return (int)end.code;
    if (thaws)
        (void)control_freeze(task->process.control, DEADLINE_NEVER, false);
    const int used = snprintf(reason, MOVE_REASON_MAX + 1, "the mover has ended early: ");
    os_spawn_end_text(&end, reason + used, MOVE_REASON_MAX + 1 - (uint32_t)used);
    return MOVER_FAILED;
}

int mover_run(struct task *task, const char *action, uint64_t number, uint64_t base, const char *options,
              char reason[MOVE_REASON_MAX + 1])
{
    const uint64_t values[] = {task_id(task),
                               number,
                               base,
                               cluster_user(task->job->spec.classes),
                               task_ran_ms(task),
                               task_is_member(task) ? task->row.count : 0,
                               task->row.allocation};
    char words[sizeof values / sizeof *values][sizeof "18446744073709551615"];
    static const char undo_options[] = {[SCHED_UNDO_AUTO] = '-', [SCHED_UNDO_ALWAYS] = 'a', [SCHED_UNDO_NEVER] = 'n'};
    char all_options[16];
    char *arguments[] = {"mover",  (char *)action, words[0],      words[1], words[2], words[3],
                         words[4], all_options,    task->scratch, words[5], words[6], NULL};
    struct ends own = {0}, its = {0};
    struct spawned mover;
    ASSERT(task->process.control && task->job->spec.undo < sizeof undo_options);
    snprintf(all_options, sizeof all_options, "%s%c", options, undo_options[task->job->spec.undo]);
    for (size_t i = 0; i < sizeof values / sizeof *values; i++)
        snprintf(words[i], sizeof words[i], "%llu", (unsigned long long)values[i]);
    err_t err = names_pipe(node_names(), DEADLINE_NEVER, &own.output, &its.output);
    if (!err && task_is_member(task))
        err = names_pipe(node_names(), DEADLINE_NEVER, &its.answers, &own.answers);
    if (!err)
        err = mover_spawn(task, arguments, its, &mover);
    close_ends(its);
    if (err)
        snprintf(reason, MOVE_REASON_MAX + 1, "cannot start the mover: %s", os_error_text(err));
    const int status = err ? MOVER_FAILED : mover_await(task, &mover, own, strcmp(action, "save") == 0, reason);
    close_ends(own);
    return status;
}
