/* One pass of the planner. It depends only on the current state, so no event can be missed.
 *
 * Each owner's jobs form a queue by priority and age. The next task goes to the owner whose first job has the highest
 * priority_among_owners(), and among those to the one who uses the smallest part of the cluster. */
#include "private.h"

#define BACKFILL_DEPTH 128u   /* different blocked jobs of one owner after which the pass leaves that owner */
#define STARVED_MS     60000u /* without capacity for this long, a job gets a node held for it */
#define WHOLE          1000000ull

struct pass {
    uint64_t held;
    bool starved; /* a node is already held for a starved job */
    struct sched_share *shares;
    uint64_t memory_bytes, millicores, slots; /* of the nodes that are up */
};

/* A registration ends only after its node's lease, and by then the node has stopped the tasks. */
static void end_lost_tasks(struct sched *s, uint32_t node)
{
    for (struct sched_task *task = s->on_node[node - 1], *next; task; task = next) {
        next = task->next_on_node;
        if (task->row.fence != s->fences[node - 1])
            task_ended(s, task, EXIT_NODE_LOST, 0);
    }
}

/* ---- shares ---- */

/* The part of the cluster that one task takes, by the resource of which it takes most. */
static uint64_t weight_of(const struct pass *pass, const struct sched_job *job)
{
    const struct sched_spec *spec = &job->spec;
    uint64_t cpu = spec->millicores ? spec->millicores * WHOLE / pass->millicores : WHOLE / pass->slots;
    uint64_t memory =
        ((spec->memory_bytes ? spec->memory_bytes : job->estimate_bytes) >> 10) * WHOLE / (pass->memory_bytes >> 10);
    return cpu > memory ? cpu : memory;
}

static void add_to_share(struct pass *pass, struct sched_job *job)
{
    uint32_t owner = cluster_user(job->spec.classes);
    struct sched_share **link = &pass->shares;
    while (*link && (*link)->owner != owner)
        link = &(*link)->next;
    if (*link) {
        (*link)->last_job->next_of_owner = job;
    } else {
        job->share = (struct sched_share){.owner = owner, .job = job};
        *link = &job->share;
    }
    (*link)->last_job = job;
    job->next_of_owner = NULL;
    if (job->allocated)
        (*link)->used += job->allocated * weight_of(pass, job);
}

static void share_out(struct sched *s, struct pass *pass)
{
    *pass = (struct pass){.memory_bytes = 1024, .millicores = 1, .slots = 1}; /* never 0 */
    for (const struct job_node_row *node = s->nodes; node < s->nodes + NODES_MAX; node++) {
        pass->memory_bytes += node->up ? node->memory_bytes : 0;
        pass->millicores += node->up ? node->millicores : 0;
        pass->slots += node->up ? node->slots : 0;
    }
    for (uint32_t i = 0; i < s->queue_count; i++)
        add_to_share(pass, s->queue[i]);
}

static bool is_served_before(const struct sched_share *a, const struct sched_share *b)
{
    int32_t own = priority_among_owners(&a->job->spec), other = priority_among_owners(&b->job->spec);
    if (own != other)
        return own > other;
    return a->used != b->used ? a->used < b->used : a->job->progress_ms < b->job->progress_ms;
}

/* NULL: the pass is over. *alone_out: no other owner has jobs left. */
static struct sched_share *next_share(const struct pass *pass, bool *alone_out)
{
    struct sched_share *best = NULL;
    *alone_out = true;
    for (struct sched_share *share = pass->shares; share; share = share->next) {
        if (!share->job || share->blocked == BACKFILL_DEPTH)
            continue;
        *alone_out = !best;
        if (!best || is_served_before(share, best))
            best = share;
    }
    return best;
}

/* ---- one job ---- */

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

static void make_capacity(struct sched *s, struct sched_job *job, struct pass *pass, struct sched_demand *demand,
                          uint32_t unplaced)
{
    demand->memory_in_use = demand->cpu_in_use = 0; /* only reservations preempt */
    if (!pass->starved && !job->allocated && s->now_ms - job->progress_ms >= STARVED_MS) {
        uint64_t held = job->spec.mpi ? gang_hold(s, job, demand) : hold_for(s, demand);
        pass->starved = held != 0;
        pass->held |= held;
    }
    if (s->queue[s->queue_count - 1]->spec.priority < job->spec.priority && !job->spec.mpi)
        pass->held |= preempt_for(s, demand, unplaced);
}

/* Starts up to `turn` tasks of an owner's first job. True: it may have more. */
static bool plan_job(struct sched *s, struct pass *pass, struct sched_share *share, uint32_t turn)
{
    struct sched_job *job = share->job;
    struct sched_demand demand;
    uint32_t before = job->allocated, most = job->spec.max_running ? job->spec.max_running : UINT32_MAX;
    job->held = pass->held;
    if (job_gate(s, job) || job->suspended || !job_pending(job) || is_blocked_like(s, job, share->last_blocked))
        return false;
    uint32_t limit = turn < most - before ? turn : most - before;
    demand_of(s, &job->spec, job, &demand);
    uint32_t unplaced = job->spec.mpi ? gang_start(s, job, &demand) : start_tasks(s, job, &demand, &limit);
    share->used += (job->allocated - before) * weight_of(pass, job);
    job_finish_if_done(s, job); /* its last ranks may have been stopped */
    if (!unplaced)
        return !limit;
    share->blocked++;
    if (!(demand.set_aside | demand.memory_in_use | demand.cpu_in_use) && !job->spec.mpi)
        share->last_blocked = job;
    most -= job->allocated;
    make_capacity(s, job, pass, &demand, unplaced < most ? unplaced : most);
    return false;
}

/* Backwards, because a job may leave the queue or move in it. */
static void review_jobs(struct sched *s)
{
    for (uint32_t i = s->queue_count; i--;) {
        struct sched_job *job = s->queue[i];
        if (job->spec.movable) {
            moves_review(s, job);
            overdue_review(s, job);
        }
        if (job->spec.mpi)
            gang_review(s, job);
        else if (job->previous || job->successor)
            service_review(s, job);
    }
}

err_t sched_plan(struct sched *s)
{
    struct pass pass;
    bool alone;
    s->due_ms = UINT64_MAX;
    for (uint32_t node = 1; node <= NODES_MAX; node++)
        end_lost_tasks(s, node);
    periodic_run(s);
    loads_derive(s);
    review_jobs(s);
    sched_collect(s, SCHED_HISTORY_MAX);
    places_keep(s);
    for (uint32_t node = 1; node <= NODES_MAX; node++)
        if (s->nodes[node - 1].drained)
            services_drain(s, node);
    share_out(s, &pass);
    for (struct sched_share *share; (share = next_share(&pass, &alone));)
        if (!plan_job(s, &pass, share, alone ? UINT32_MAX : 1))
            share->job = share->job->next_of_owner;
    places_release(s);
    moves_balance(s);
    return sched_commit(s);
}
