/* Waiting until a node runs no tasks: `nodes drain`, `job wait --node` and `upgrade`. */
#include <unistd.h>

#include "jobs.h"

#define POLL_MS   250u
#define NEWS_MS   1000u  /* for the scheduler's node to learn of the drain */
#define SCRIPT_MS 20000u /* scripts for release 0.1 rely on `nodes drain` to return while endless jobs run */

/* Returns an exit status. Reaching the deadline gives a warning and status 0. */
static int await_idle_until(uint32_t number, uint64_t deadline, bool evicts)
{
    struct job_node_row nodes[NODES_MAX];
    const struct job_node_row *node = &nodes[number - 1];
    uint64_t informed_at = os_deadline_ms(NEWS_MS);
    for (uint32_t shown = 0;; usleep(POLL_MS * 1000)) {
        err_t err = control_job_nodes(control(), JOB_INTENT_QUERY, nodes);
        uint64_t now = os_deadline_ms(0);
        if (err)
            return err == E_NOT_FOUND ? 0 : report(err);
        if (!node->tasks && (node->drained || now >= informed_at))
            return 0;
        if (evicts)
            (void)control_node_evict(control(), number); /* a scheduler of release 0.2 cannot */
        const char *tasks = node->tasks == 1 ? "task" : "tasks";
        if (now >= deadline) {
            fail("warning: %s still runs %u %s; `nodes drain --wait %u` waits until it is empty", node->name,
                 node->tasks, tasks, number);
            return 0;
        }
        if (node->tasks && node->tasks != shown)
            fail("waiting for %u %s on %s%s", node->tasks, tasks, node->name, shown ? "" : "; see `placements`");
        shown = node->tasks;
    }
}

int await_idle_node(uint32_t node)
{
    return await_idle_until(node, DEADLINE_NEVER, false);
}

int await_node_for_reboot(uint32_t node)
{
    return await_idle_until(node, DEADLINE_NEVER, true);
}

int await_drain(uint32_t node)
{
    bool typed = isatty(STDOUT_FILENO) && getpgrp() == getpid(); /* only an interactive shell gives it its own group */
    (void)await_idle_until(node, typed ? DEADLINE_NEVER : os_deadline_ms(SCRIPT_MS), false);
    return 0;
}
