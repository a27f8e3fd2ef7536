/* The root of `run --job --mpi`, which is a child of rank 0. The rules are in job_link.h. */
#include "job_link.h"
#include "steps.h"

#include <idl/control.h>
#include <idl/process.h>
#include <signal.h>
#include <unistd.h>

#define POLL_FIRST_US 10000u
#define POLL_MAX_US   500000u
#define PATIENCE_S    120u /* in which the scheduler notices a lost node, also after a failover */

static struct {
    struct agent_layout layout;
    struct agent_site sites[CLUSTER_NODES_MAX]; /* by position */
    uint16_t positions[CLUSTER_NODES_MAX + 1];  /* by node: its position plus 1 */
    uint32_t attempt;
} job;

/* The layout grows only by the next rank, once that runs. */
static void add_rank(const struct task_row *task, void *unused)
{
    if (task->rank != job.layout.ranks || task->attempt != job.attempt || task->state != TASK_RUNNING ||
        !task->process_id || !node_number_is_valid(task->node))
        return;
    uint16_t *position = &job.positions[task->node];
    if (!*position) {
        job_require_agent_on(task);
        job.sites[job.layout.positions] = (struct agent_site){task->node, task->allocation, task->process_id};
        *position = (uint16_t)(job.layout.positions + 1);
    }
    agent_layout_add(&job.layout, *position - 1u, 1);
}

/* If a rank cannot start, the scheduler stops this one. */
static err_t await_ranks(void)
{
    const uint64_t count = job_number_in("SHOAL_COUNT");
    job.attempt = (uint32_t)job_number_in("SHOAL_ATTEMPT");
    for (uint32_t pause_us = POLL_FIRST_US;; pause_us += pause_us < POLL_MAX_US ? pause_us / 2 : 0) {
        const uint32_t before = job.layout.ranks;
        const err_t err = control_tasks_from(control(), job_number_in("SHOAL_JOB"), before, add_rank, NULL);
        if (err == E_NO_RIGHT)
            return err;
        if (job.layout.ranks == count)
            return E_OK;
        if (job.layout.ranks == before)
            usleep(pause_us);
        else
            pause_us = POLL_FIRST_US;
    }
}

/* Whether the task in which a node's agent has run is known to run on. */
static bool still_runs(uint32_t node)
{
    handle_t service, task;
    uint64_t memory_bytes = 0;
    if (!node_number_is_valid(node) || !job.positions[node] || job_node_processes(node, &service))
        return false;
    if (!process_find(service, soon(), job.sites[job.positions[node] - 1].task, &task)) {
        (void)control_usage(task, soon(), &memory_bytes, NULL, NULL);
        os_handle_close(task);
    }
    os_handle_close(service);
    return memory_bytes != 0;
}

/* The scheduler stops rank 0 after another task has failed or a node is lost, and that is then the job's cause. With
 * another stop signal than SIGTERM, this process ends at the end of the grace period. */
static bool is_stopped_in_time(void)
{
    sigset_t stops;
    sigemptyset(&stops);
    sigaddset(&stops, SIGTERM);
    return sigtimedwait(&stops, NULL, &(struct timespec){.tv_sec = PATIENCE_S}) == SIGTERM;
}

static int tell_fault(const struct agent_event *fault)
{
    const struct group_end ended = root_end_of(fault);
    if (!still_runs(ended.node) && is_stopped_in_time())
        return 0;
    if (fault->kind == AGENT_NOT_STARTED)
        return tell_start(node_text(ended.node), "step-agent", ended.err);
    const int status = tell_end(node_text(ended.node), "step-agent", ended.err, &ended.end);
    return status ? status : 1;
}

int job_root_run(const char *world, char **words)
{
    struct agent_event event;
    uint32_t failed = UINT32_MAX;
    sigset_t all;
    signal(SIGUSR1, SIG_IGN);
    signal(SIGUSR2, SIG_IGN);
    if (await_ranks())
        return fail("cannot find the other ranks: %s", control()->error), STATUS_NO_NODE;
    control_close(control());
    sigfillset(&all); /* the ranks may still need their agents after a signal to stop */
    sigprocmask(SIG_SETMASK, &all, NULL);
    root_start_at(&job.layout, job.sites, (struct step_details){.is_of_job = true, .world = world}, words);
    while (root_next(&event) && event.kind != AGENT_DONE) {
        if (event.kind == AGENT_LOST || event.kind == AGENT_NOT_STARTED)
            return tell_fault(&event);
        if (event.kind == AGENT_FAILED)
            failed = event.end.rank;
    }
    if (failed == UINT32_MAX || is_stopped_in_time())
        return 0;
    return fail("rank %u has lost its connection to its agent", failed), STATUS_NO_NODE;
}
