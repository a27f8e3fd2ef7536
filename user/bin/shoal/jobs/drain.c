/* Waiting until a node runs no tasks: `nodes drain`, `job wait --node` and `upgrade`. */
#include <control/moves.h>
#include <unistd.h>

#include "jobs.h"

#define POLL_MS        250u
#define OBSTACLE_POLLS 8u
#define NEWS_MS        1000u /* for the scheduler's node to learn of the drain */

struct obstacles {
    uint32_t node;
    const struct job_row *job;
    uint32_t count;
    bool prints;
};

static void note_obstacle(const struct move_row *row, void *context)
{
    struct obstacles *o = context;
    if (row->node != o->node || row->state != TASK_RUNNING || !row->refused || !row->reason[0])
        return;
    o->count++;
    if (o->prints)
        fail("%s: rank %u cannot move yet: %s", o->job->name, row->rank, row->reason);
}

static void note_obstacles_of(const struct job_row *job, void *context)
{
    struct obstacles *o = context;
    bool suspended;
    o->job = job;
    const bool may_run_there = o->node > NODES_MAX ? job->running : job->nodes & sched_node_bit(o->node);
    if (may_run_there && job->reason[0])
        (void)control_moves_each(control(), job->id, &suspended, note_obstacle, o);
}

/* Counts the movable tasks that a node has failed to save. */
static uint32_t obstacles_on(uint32_t node, bool prints)
{
    struct obstacles o = {.node = node, .prints = prints};
    (void)control_jobs_each(control(), note_obstacles_of, &o);
    return o.count;
}

/* Returns an exit status. */
static int await_idle(uint32_t number, bool evicts)
{
    static struct control_job_nodes nodes; /* each poll reuses the rows */
    uint64_t informed_at = os_deadline_ms(NEWS_MS);
    for (uint32_t shown = 0, obstacles = 0, polls = 1;; polls++, usleep(POLL_MS * 1000)) {
        err_t err = control_job_nodes(control(), JOB_INTENT_QUERY, &nodes);
        const struct job_node_row *node = control_job_node(&nodes, number);
        uint64_t now = os_deadline_ms(0);
        if (err)
            return err == E_NOT_FOUND ? 0 : report(err);
        if (!node->tasks && (node->drained || now >= informed_at))
            return 0;
        if (evicts)
            (void)control_node_evict(control(), number);
        const char *tasks = node->tasks == 1 ? "task" : "tasks";
        if (node->tasks && node->tasks != shown)
            fail("waiting for %u %s on %s%s", node->tasks, tasks, node->name, shown ? "" : "; see `placements`");
        shown = node->tasks;
        if (polls % OBSTACLE_POLLS == 0 && obstacles_on(number, false) > obstacles)
            obstacles = obstacles_on(number, true);
    }
}

int await_idle_node(uint32_t node)
{
    return await_idle(node, false);
}

int await_node_for_reboot(uint32_t node)
{
    return await_idle(node, true);
}
