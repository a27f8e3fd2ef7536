/* One pass of the planner. It depends only on the current state, so no event can be missed. */
#include <abi/info.h>

#include "private.h"

#define BACKFILL_DEPTH 128u   /* different blocked jobs after which a pass ends */
#define RETRYING_MAX   256u   /* a job starts no new rank while this many wait for a retry */
#define STARVED_MS     60000u /* without capacity for this long, a job gets a node held for it */

struct pass {
    uint64_t held;
    uint32_t blocked;
    bool starved; /* a node is already held for a starved job */
    const struct sched_job *last_blocked;
};

static bool avoids(const struct sched_spec *spec, const char *name)
{
    SCHED_EACH_ITEM(item, spec, SCHED_AVOID)
    {
        if (strcmp(item, name) == 0)
            return true;
    }
    return false;
}

void demand_of(const struct sched *s, const struct sched_spec *spec, const struct sched_job *job,
               struct sched_demand *demand)
{
    *demand = (struct sched_demand){.spec = spec, .held = job ? job->held : 0};
    for (const struct sched_task *task = job ? job->tasks : NULL; task; task = task->next)
        if (task_is_allocated(task))
            demand->own[task->row.node - 1]++;
    if (job && !s->avoiding)
        return;
    const char *name = sched_item_next(spec, SCHED_NAME, NULL);
    for (uint32_t n = 1; n <= NODES_MAX; n++)
        for (const struct sched_task *task = s->on_node[n - 1]; task; task = task->next_on_node)
            if (task->job != job && (avoids(spec, task->job->name) || avoids(&task->job->spec, name)))
                demand->avoided |= sched_node_bit(n);
}

/* A registration ends only after its node's lease, and by then the node has stopped the tasks. */
static void end_lost_tasks(struct sched *s, uint32_t node)
{
    for (struct sched_task *task = s->on_node[node - 1], *next; task; task = next) {
        next = task->next_on_node;
        if (task->row.fence != s->fences[node - 1])
            task_ended(s, task, EXIT_NODE_LOST, 0);
    }
}

/* Services leave a drained node one task at a time, and only if another node has capacity. */
static void drain(struct sched *s, uint32_t node)
{
    struct sched_task *movable = NULL;
    struct sched_demand demand;
    for (struct sched_task *task = s->on_node[node - 1]; task; task = task->next_on_node) {
        if (task->row.stop == TASK_STOP_DRAIN)
            return;
        if (movable || task->row.stop || task->job->spec.restart != JOB_RESTART_ALWAYS)
            continue;
        demand_of(s, &task->job->spec, task->job, &demand);
        movable = sched_best(s->nodes, &demand) ? task : NULL;
    }
    if (movable)
        task_request_stop(s, movable, TASK_STOP_DRAIN);
}

/* Places a waiting task or, with NULL, the next rank. Ties rotate with the job's id, so short jobs spread too. */
static bool place(struct sched *s, struct sched_job *job, struct sched_task *task, struct sched_demand *demand)
{
    uint64_t best = s->error ? 0 : sched_best(s->nodes, demand);
    if (!best)
        return false;
    for (uint64_t skip = job->spec.pack ? 0 : (job->id - 1) % (uint64_t)__builtin_popcountll(best); skip; skip--)
        best &= best - 1;
    if (!task)
        task = task_add(s, job, job->next_rank++);
    if (!task)
        return false;
    task_allocate(s, task, (uint32_t)__builtin_ctzll(best) + 1);
    demand->own[task->row.node - 1]++;
    return true;
}

/* Returns how many tasks are ready and found no node. */
static uint32_t place_ready(struct sched *s, struct sched_job *job, struct sched_demand *demand)
{
    uint32_t unplaced = 0, end = job->count;
    for (struct sched_task *task = job->tasks; task; task = task->next) {
        if (task->row.rank >= job->next_rank && task->row.rank < end)
            end = task->row.rank; /* scaled down and up again: the old task must end first */
        if (task->row.state != TASK_WAITING)
            continue;
        if (task->due_ms > s->now_ms)
            s->due_ms = task->due_ms < s->due_ms ? task->due_ms : s->due_ms;
        else if (unplaced || !place(s, job, task, demand))
            unplaced++;
    }
    if (job->waiting >= RETRYING_MAX)
        return unplaced;
    while (!unplaced && job->next_rank < end && place(s, job, NULL, demand))
        continue;
    return unplaced + end - job->next_rank;
}

static bool same_constraints(const struct sched_spec *a, const struct sched_spec *b)
{
    for (const char *x = NULL, *y = NULL;;) {
        x = sched_item_next(a, SCHED_REQUIRE, x);
        y = sched_item_next(b, SCHED_REQUIRE, y);
        if (!x || !y || strcmp(x, y) != 0)
            return !x;
    }
}

/* True if `job` cannot fit because the job `blocked` does not. This keeps a long queue of similar jobs cheap. */
static bool is_blocked_like(const struct sched *s, const struct sched_job *job, const struct sched_job *blocked)
{
    return blocked && !s->avoiding && !blocked->spec.per_node && job->spec.memory_bytes == blocked->spec.memory_bytes &&
           job->spec.millicores == blocked->spec.millicores &&
           (!blocked->constrained || same_constraints(&blocked->spec, &job->spec));
}

static void plan_job(struct sched *s, struct sched_job *job, struct pass *pass)
{
    struct sched_demand demand;
    job->held = pass->held;
    if (job->awaits || !job_pending(job) || is_blocked_like(s, job, pass->last_blocked))
        return;
    demand_of(s, &job->spec, job, &demand);
    uint32_t unplaced = place_ready(s, job, &demand);
    if (!unplaced)
        return;
    pass->blocked++;
    pass->last_blocked = job;
    if (!pass->starved && !job->allocated && s->now_ms - job->progress_ms >= STARVED_MS) {
        uint64_t held = hold_for(s, &demand);
        pass->starved = held != 0;
        pass->held |= held;
    }
    if (s->queue[s->queue_count - 1]->spec.priority < job->spec.priority)
        pass->held |= preempt_for(s, &demand, unplaced);
}

err_t sched_plan(struct sched *s)
{
    struct pass pass = {0};
    s->due_ms = UINT64_MAX;
    for (uint32_t node = 1; node <= NODES_MAX; node++)
        end_lost_tasks(s, node);
    sched_collect(s, SCHED_HISTORY_MAX);
    for (uint32_t i = 0; i < s->queue_count && pass.blocked < BACKFILL_DEPTH; i++)
        plan_job(s, s->queue[i], &pass);
    for (uint32_t node = 1; node <= NODES_MAX; node++)
        if (s->nodes[node - 1].drained)
            drain(s, node);
    return sched_commit(s);
}
