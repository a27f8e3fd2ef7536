/* Starts the ready tasks of one job: saved tasks first, then retries, the ranks that `job retry` has queued, and new
 * ranks. */
#include "../private.h"

#define RETRYING_MAX  256u   /* a job starts no new rank while this many wait for a retry */
#define OTHER_NODE_MS 30000u /* a retry waits this long for a node other than the one on which it failed */

/* A service does not wait: it only prefers another node. */
static uint32_t choose_node_again(const struct sched *s, const struct sched_task *task, struct sched_demand *demand)
{
    const struct task_row *row = &task->row;
    if (task_is_saved(task))
        return moves_choose_node(s, task, demand);
    bool failed_there = row->node && !row->stop && !is_loss(row->cause) && task_outcome(task) == ATTEMPT_FAILED;
    const struct node_set set_aside = demand->set_aside;
    struct node_set last = {0};
    node_set_add(&last, row->node);
    demand->disliked = failed_there ? row->node : 0;
    if (failed_there && !job_is_service(task->job) && !ran_out_of_node_memory(row) &&
        s->now_ms < task->due_ms + OTHER_NODE_MS && demand_has_other_node(s, demand, &last))
        node_set_add(&demand->set_aside, row->node);
    uint32_t node = choose_node(s, task->job, demand);
    demand->set_aside = set_aside;
    demand->disliked = 0;
    return node;
}

/* A saved task has met its dependencies. One with another demand needs a turn of its own. */
static bool is_to_continue(const struct sched *s, const struct sched_task *task, const struct sched_demand *demand)
{
    return task_is_saved(task) && same_demand(task_spec(task), demand->spec);
}

static bool is_to_begin(const struct sched *s, const struct sched_task *task, const struct sched_demand *demand)
{
    return task->row.state == TASK_WAITING && !task_is_saved(task) && !rank_gate(s, task->job, task->row.rank) &&
           rank_has_demand(task->job, task->row.rank, demand) && !rank_awaits(s, task->job, task->row.rank);
}

static uint32_t start_waiting(struct sched *s, struct sched_job *job, struct sched_demand *demand, uint32_t *limit,
                              bool (*is_its_turn)(const struct sched *, const struct sched_task *,
                                                  const struct sched_demand *))
{
    uint32_t unplaced = 0;
    for (struct sched_task *task = job->waiting ? job->tasks : NULL; task && *limit; task = task->next) {
        if (!is_its_turn(s, task, demand))
            continue;
        if (task->due_ms > s->now_ms) {
            if (task->due_ms < s->due_ms)
                s->due_ms = task->due_ms;
            continue;
        }
        uint32_t node = unplaced ? 0 : choose_node_again(s, task, demand);
        if (node) {
            ASSERT(sched_fit(&s->nodes[node - 1], demand) == SCHED_FITS);
            ASSERT(same_reservation(demand->spec, task_is_saved(task) ? task_spec(task) : job_fresh_spec(job)));
            task_allocate(s, task, node);
            demand_add(s, demand, task);
            --*limit;
        } else if (unplaced || !choose_node(s, job, demand)) { /* else it waits for another node, and others may pass */
            unplaced++;
        }
    }
    return unplaced;
}

/* Passes the ranks that were stopped before their turn. False: there is no next rank, or it has to wait for its
 * earlier task to end, because the job was scaled down and up again. */
static bool has_next_rank(struct sched *s, struct sched_job *job)
{
    struct sched_task *task;
    for (;;) {
        task = task_find(job, job->next_rank);
        if (!task || task->row.state != TASK_ENDED)
            break;
        job->next_rank++;
        task_give_up(s, task, TASK_STOP_RANK);
    }
    return !task && job->next_rank < job->count && !job_is_cut_short(job);
}

static struct sched_task *start_next_rank(struct sched *s, struct sched_job *job, uint32_t node)
{
    struct sched_task *task = task_add(s, job, job->next_rank++);
    if (task)
        task_allocate(s, task, node);
    return task;
}

/* Gives the next rank a waiting row, so that later ranks can pass it. */
static void defer_next_rank(struct sched *s, struct sched_job *job)
{
    struct sched_task *task = task_add(s, job, job->next_rank++);
    if (task) {
        task->row.cause = EXIT_KILLED;
        s->dependency_news = true; /* its partner may never run */
        store_task(s, task);
    }
}

/* False: no rank that could start is within reach. */
static bool pass_gated_ranks(struct sched *s, struct sched_job *job)
{
    const uint32_t open = ranks_next_open(s, job), before = job->waiting;
    if (open == NO_RANK)
        return false;
    if (job->requeued)
        (void)retry_start(s, job, 0);
    else
        while (!s->error && has_next_rank(s, job) && job->next_rank < open)
            defer_next_rank(s, job);
    job->ranks.gated_rows += job->waiting - before;
    return true;
}

/* Defers the ranks that have to wait. False: no rank without a row can start with this demand. */
static bool reach_next_start(struct sched *s, struct sched_job *job, const struct sched_demand *demand)
{
    while (job->waiting < RETRYING_MAX + job->ranks.gated_rows && !s->error &&
           (job->requeued || has_next_rank(s, job))) {
        const uint32_t rank = job->requeued ? retry_first(job) : job->next_rank;
        if (rank_gate(s, job, rank)) {
            if (!pass_gated_ranks(s, job))
                return false;
        } else if (!job->requeued && rank_awaits(s, job, rank)) {
            defer_next_rank(s, job);
        } else {
            return rank_has_demand(job, rank, demand);
        }
    }
    return false;
}

uint32_t start_tasks(struct sched *s, struct sched_job *job, struct sched_demand *demand, uint32_t *limit)
{
    uint32_t unplaced = job->spec.movable ? start_waiting(s, job, demand, limit, is_to_continue) : 0;
    if (!job_begins_tasks(s, job) || !same_demand(demand->spec, job_fresh_spec(job)) ||
        !same_demand(job_next_spec(job), job_fresh_spec(job)))
        return unplaced;
    unplaced += start_waiting(s, job, demand, limit, is_to_begin);
    if (job_awaits_history(s, job))
        return unplaced;
    struct ranking ranking = {.nodes = s->nodes, .demand = demand};
    while (reach_next_start(s, job, demand)) {
        uint32_t node = unplaced || !*limit ? 0 : ranking_choose(s, &ranking, job);
        const struct sched_task *task = NULL;
        if (node)
            task = job->requeued ? retry_start(s, job, node) : start_next_rank(s, job, node);
        if (!task)
            return *limit ? unplaced + ranks_alike(s, job, demand) : 0;
        if (!task_is_allocated(task))
            continue;
        demand_add(s, demand, task);
        --*limit;
    }
    return unplaced;
}

/* ---- A service's task that has ended keeps its place: it restarts ahead of the queue, and until then nothing else
 * gets its reservation. A task that was told to stop has no place to keep, except that an update keeps its ports. ----
 */

static bool has_place(const struct sched_task *task)
{
    const bool keeps_ports = task->row.stop == TASK_STOP_UPDATE && task->job->has_ports;
    return task->row.state == TASK_WAITING && task->row.node && (!task->row.stop || keeps_ports);
}

static void keep_place(struct sched *s, struct sched_task *task)
{
    struct sched_job *job = task->job;
    struct sched_node *last = &s->nodes[task->row.node - 1];
    struct sched_demand demand;
    demand_of(s, &job->spec, job, &demand);
    demand.held = demand.limited = (struct node_set){0};
    if (last->slots_used >= last->slots) /* the extra slots of other owners do not take its own */
        demand.extra_slots[task->row.node - 1] = last->slots_used - last->slots + 1;
    uint32_t node = task->due_ms <= s->now_ms && licenses_are_unused(s, job) ? choose_node_again(s, task, &demand) : 0;
    if (node)
        task_allocate(s, task, node);
    task->keeps_place = task->due_ms > s->now_ms && sched_fit(last, &demand) == SCHED_FITS;
    if (task->keeps_place)
        sched_reserve(last, &job->spec);
}

static struct sched_task *tasks_that_may_keep_places(const struct sched_job *job)
{
    const bool may_start = !job->stopped && !job->suspended && !job->spec.hold;
    return job->waiting && job_is_service(job) && !job->spec.mpi && may_start ? job->tasks : NULL;
}

void places_keep(struct sched *s)
{
    for (uint32_t i = 0; i < s->queue_count; i++)
        for (struct sched_task *task = tasks_that_may_keep_places(s->queue[i]); task; task = task->next)
            if (has_place(task) && !rank_awaits(s, task->job, task->row.rank))
                keep_place(s, task);
}

void places_release(struct sched *s)
{
    for (uint32_t i = 0; i < s->queue_count; i++) {
        for (struct sched_task *task = tasks_that_may_keep_places(s->queue[i]); task; task = task->next) {
            if (task->keeps_place)
                sched_release(&s->nodes[task->row.node - 1], &task->job->spec);
            task->keeps_place = false;
        }
    }
}
