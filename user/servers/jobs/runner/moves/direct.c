/* The two nodes' parts in a direct move. lib/sched/moves/direct.c has the protocol.
 *
 * The old node's keeper calls jobs.receive, and the new node adds a task that the scheduler does not list yet. Two
 * pipes of the new node connect them. The first carries the movers' stream and then a struct departure, without which
 * the new node never reports DIRECT_ARRIVE. The second only closes, when the new node is done. The end of either side
 * or of their link closes both, so neither waits for ever.
 *
 * The functions that take a task block, and run in its keeper or its worker without the lock. */
#include <abi/file.h>
#include <idl/control.h>
#include <idl/file.h>
#include <idl/moves.h>
#include <idl/names.h>

#include "direct.h"
#include "losses.h"

#define CALL_MS    10000u
#define LOG_MS     30000u
#define RESTORE_MS 300000u /* after which the old node stops waiting for the new one */
#define POLL_MS    20u

/* The task is frozen, all of it is sent, and its log is durable. */
struct departure {
    struct log_resumption log;
    struct task_usage usage;
    uint64_t ran_ms;
};

static bool step(const struct task *task, enum direct_event event, struct task_usage usage,
                 struct direct_answer *answer)
{
    const struct direct_report report = {runner.fence, task->row.job, job_server.node, task->row.allocation, event, 0,
                                         usage};
    for (;; pause_ms(RETRY_MS)) {
        handle_t scheduler = scheduler_connection();
        uint32_t bytes;
        const err_t err =
            moves_direct(scheduler, os_deadline_ms(CALL_MS), &report, sizeof report, answer, sizeof *answer, &bytes);
        os_handle_close(scheduler);
        if (!err || err == E_CONFLICT)
            return !err;
    }
}

static void log_failure(const struct task *task, const char *what, const char *reason)
{
    os_log_warning("jobs: rank %u of job %llu %s: %s", task->row.rank, (unsigned long long)task->row.job, what, reason);
}

/* ---- the old node ---- */

static err_t open_pipes(const struct task_row *arrival, handle_t *stream_out, handle_t *done_out)
{
    handle_t server;
    const uint64_t deadline = os_deadline_ms(CALL_MS);
    err_t err = cluster_jobs_server(job_server.cluster, deadline, arrival->node, &server);
    if (err)
        return err;
    err = jobs_receive(server, deadline, arrival, sizeof *arrival, job_server.cluster, stream_out, done_out);
    os_handle_close(server);
    return err;
}

/* The task is frozen. Returns an enum mover_status for the case that it stays. */
static int depart(struct task *task, handle_t done, char reason[MOVE_REASON_MAX + 1])
{
    uint32_t count;
    measure_again(task);
    os_mutex_lock(&runner.lock);
    const struct departure d = {{task->output.end, task->row.allocation, 0}, task->usage, task_ran_ms(task)};
    os_mutex_unlock(&runner.lock);
    if (!archive_flush(task, d.log.offset, LOG_MS, reason))
        return MOVER_REFUSED;
    const char *loss = losses_since_start(task);
    if (loss) {
        strlcpy(reason, loss, MOVE_REASON_MAX + 1);
        return MOVER_REFUSED;
    }
    if (!file_write(task->keeping.stream, os_deadline_ms(RESTORE_MS), FILE_OFFSET_OWN, &d, sizeof d, &count))
        (void)file_read(done, os_deadline_ms(RESTORE_MS), FILE_OFFSET_OWN, 1, &(char){0}, 1, &count);
    strlcpy(reason, "its new node has not taken it; see the log there", MOVE_REASON_MAX + 1);
    return MOVER_FAILED;
}

enum direct_outcome direct_send(struct task *task, const char *options, char reason[MOVE_REASON_MAX + 1])
{
    struct direct_answer answer;
    handle_t done = HANDLE_NONE;
    int status = MOVER_FAILED;
    if (!step(task, DIRECT_BEGIN, (struct task_usage){0}, &answer) || !answer.arrival.node)
        return DIRECT_FAILED;
    const err_t err = open_pipes(&answer.arrival, &task->keeping.stream, &done);
    if (err)
        snprintf(reason, MOVE_REASON_MAX + 1, "cannot reach node %u: %s", answer.arrival.node, os_error_text(err));
    else
        status = mover_run(task, "save", checkpoint_number(task->row.allocation, ++task->keeping.saves),
                           task->keeping.base, options, reason);
    if (!status)
        status = depart(task, done, reason);
    os_handle_close(task->keeping.stream);
    os_handle_close(done);
    task->keeping.stream = HANDLE_NONE;
    if (!step(task, DIRECT_STAY, (struct task_usage){0}, &answer))
        return DIRECT_LEFT;
    (void)control_freeze(task->process.control, DEADLINE_NEVER, false);
    if (status == MOVER_REFUSED)
        return DIRECT_REFUSED;
    log_failure(task, "does not move directly", reason);
    return DIRECT_FAILED;
}

/* ---- the new node ---- */

static struct arrival *offered; /* that the runner's thread has not taken yet; runner.lock guards it */

static void close_pipes(struct arrival *arrival)
{
    os_handle_close(arrival->stream);
    os_handle_close(arrival->done);
    arrival->stream = arrival->done = HANDLE_NONE;
}

void arrival_free(struct arrival *arrival)
{
    if (arrival)
        close_pipes(arrival);
    free(arrival);
}

err_t arrival_offer(const struct task_row *row, handle_t *stream_out, handle_t *done_out)
{
    if (row->node != job_server.node || row->fence != runner.fence || !node_takes_tasks())
        return E_CONFLICT;
    struct arrival *a = calloc(1, sizeof *a);
    if (!a)
        return E_NO_MEMORY;
    *stream_out = HANDLE_NONE;
    err_t err = names_pipe(node_names(), DEADLINE_NEVER, &a->stream, stream_out);
    if (!err)
        err = names_pipe(node_names(), DEADLINE_NEVER, done_out, &a->done);
    if (err) {
        os_handle_close(*stream_out);
        arrival_free(a);
        return err;
    }
    a->row = *row;
    os_mutex_lock(&runner.lock);
    a->next = offered;
    offered = a;
    os_mutex_unlock(&runner.lock);
    os_signal(job_server.runner_events, RUNNER_TASKS);
    return E_OK;
}

struct arrival *arrival_take(void)
{
    os_mutex_lock(&runner.lock);
    struct arrival *a = offered;
    if (a)
        offered = a->next;
    os_mutex_unlock(&runner.lock);
    return a;
}

/* From now on a shutdown waits for the task. False: one has begun. */
static bool insist(struct task *task)
{
    os_mutex_lock(&runner.lock);
    task->arrival->is_reported = true;
    os_mutex_unlock(&runner.lock);
    return node_takes_tasks();
}

/* A log under its number would hide that of the allocation which goes on. */
static void drop_output(struct task *task)
{
    os_mutex_lock(&runner.lock);
    output_release(&task->output, task->output.end);
    task->output.start = task->output.end = 0;
    os_mutex_unlock(&runner.lock);
}

/* Leaves the task frozen. Returns NULL, or why it failed. */
static const char *receive(struct task *task, const char *item, struct departure *d, char reason[MOVE_REASON_MAX + 1])
{
    uint32_t count = 0;
    task->keeping.stream = task->arrival->stream;
    const int status = movable_restore(task, item, 0, true, reason);
    task->keeping.stream = HANDLE_NONE;
    if (status)
        return reason;
    if (file_read(task->arrival->stream, DEADLINE_NEVER, FILE_OFFSET_OWN, sizeof *d, d, sizeof *d, &count) ||
        count != sizeof *d)
        return "its old node has kept it";
    if (losses_since_start(task))
        return "a server of this node has restarted";
    return insist(task) ? NULL : "this node shuts down";
}

bool direct_receive(struct task *task, const char *item)
{
    char reason[MOVE_REASON_MAX + 1];
    struct departure d;
    struct direct_answer answer;
    const char *failure = receive(task, item, &d, reason);
    if (!failure && !step(task, DIRECT_ARRIVE, d.usage, &answer))
        failure = "the scheduler has called the move off";
    if (failure) {
        log_failure(task, "has not arrived", failure);
        movable_abandon(task);
        drop_output(task);
        close_pipes(task->arrival);
        return false;
    }
    (void)control_freeze(task->process.control, DEADLINE_NEVER, false);
    task->keeping.base = answer.checkpoint;
    task->keeping.ran_ms = d.ran_ms;
    os_mutex_lock(&runner.lock);
    task->output.resumption = d.log;
    task->output.is_held = false;
    os_mutex_unlock(&runner.lock);
    close_pipes(task->arrival);
    /* `job logs` follows the task once it is reported as running. */
    (void)archive_flush(task, 0, LOG_MS, (char[MOVE_REASON_MAX + 1]){0});
    return true;
}

/* The old node of a direct move ends its copy after the commit, and a failed arrival ends by itself. Either may still
 * have the scratch directory and the files in /tmp when the rank is here again. */
void direct_await_copies(const struct task *task)
{
    for (bool waits = true; waits;) {
        waits = false;
        os_mutex_lock(&runner.lock);
        for (const struct task *other = runner.tasks; other != task; other = other->next)
            waits |= task_id(other) == task_id(task) && other->phase != PHASE_DONE;
        os_mutex_unlock(&runner.lock);
        if (waits)
            pause_ms(POLL_MS);
    }
}
