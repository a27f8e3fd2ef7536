/* MPI jobs: all ranks start together with one attempt number, and when one fails or is stopped, so are the others.
 *
 * Starting and stopping can span commits, so both are decided from the rows alone. A gang is broken if a rank has
 * failed, or waits although it has already had the attempt that the others run.
 * The members of a movable job are placed here too, but moves/members.c stops them and decides what follows. */
#include "../private.h"

#include <abi/cluster.h>

struct gang {
    uint32_t attempt, failures; /* the highest of any rank */
    uint32_t waiting_attempt;   /* the highest of a waiting rank */
    uint64_t due_ms;
};

static struct gang survey(const struct sched_job *job)
{
    struct gang g = {0};
    for (const struct sched_task *task = job->tasks; task; task = task->next) {
        if (task->row.attempt > g.attempt)
            g.attempt = task->row.attempt;
        if (task->failures > g.failures)
            g.failures = task->failures;
        if (task->row.state != TASK_WAITING)
            continue;
        if (task->row.attempt > g.waiting_attempt)
            g.waiting_attempt = task->row.attempt;
        if (task->due_ms > g.due_ms)
            g.due_ms = task->due_ms;
    }
    return g;
}

/* The submitter has chosen it at random. A node of release 0.8 gives agents to a job with a secret, and they need the
 * permission `nodes` there. */
uint32_t gang_secret(const struct sched *s, const struct sched_spec *spec)
{
    const bool suits_all_nodes = spec->classes & CLUSTER_MAY_NODES || s->level > LEVEL_PREVIOUS_RELEASE;
    return spec->mpi && !spec->allocation && suits_all_nodes ? spec->agents_secret | 1 : 0;
}

bool gang_admits(const struct sched *s, const struct node_set *among, const struct sched_spec *spec,
                 char refusal[JOB_TEXT_MAX + 1])
{
    struct sched_demand demand;
    uint32_t fit = 0;
    if (sched_has_members(spec) && (spec->restart == JOB_RESTART_ALWAYS || spec->max_nodes || spec->per_node != 1)) {
        REFUSE(refusal, "a movable job with nodes must be a batch job on a fixed number of them");
        return false;
    }
    sched_demand_begin(&demand, spec, among);
    demand.has_ports = sched_item_next(spec, SCHED_PORT, NULL);
    EACH_INDEX_OF (i, among) {
        struct sched_node node = s->nodes[i];
        node.up = true;
        node.scratch = (struct sched_scratch){.mib = UINT32_MAX}; /* the job waits for that */
        node.memory_reserved = node.drained = node.millicores_reserved = node.slots_used = 0;
        for (; node.node && fit < spec->count && sched_fit(&node, &demand) == SCHED_FITS; demand.own[i]++, fit++)
            sched_reserve(&node, spec);
    }
    if (fit < spec->count && spec->allocation)
        REFUSE(refusal, "the job needs %u nodes, and %u can run it", spec->count, fit);
    else if (fit < spec->count)
        REFUSE(refusal, "an MPI job needs all its %u ranks at once, and the cluster can run %u", spec->count, fit);
    return fit == spec->count;
}

static void stop_all(struct sched *s, struct sched_job *job)
{
    for (struct sched_task *task = job->tasks; task; task = task->next)
        if (task_is_allocated(task))
            task_request_stop(s, task, TASK_STOP_GANG);
}

/* A rank that has succeeded would run again with those that wait. If it must not, the first of those fails. */
static void refuse_unsafe_repetition(struct sched *s, struct sched_job *job)
{
    struct sched_task *waiting = NULL;
    bool is_safe = true;
    for (struct sched_task *task = job->tasks; task; task = task->next) {
        if (task->row.state == TASK_ENDED)
            is_safe &= repeat_is_safe(task);
        else if (task->row.stop == TASK_STOP_REQUEUE)
            return;
        else if (!waiting || waiting->row.stop == TASK_STOP_GANG)
            waiting = task;
    }
    if (!is_safe && waiting)
        task_give_up(s, waiting, waiting->row.stop ? TASK_STOP_GANG : TASK_STOP_NONE);
}

void gang_review(struct sched *s, struct sched_job *job)
{
    if (job->stopped || job_has_placement(job) || (!job->failed && !job->waiting))
        return;
    const struct gang g = survey(job);
    if (!job->failed && g.waiting_attempt < g.attempt)
        return;
    stop_all(s, job);
    if (!job->failed && !job->allocated && job->succeeded && !job->members)
        refuse_unsafe_repetition(s, job);
    for (struct sched_task *task = job->tasks; task && !job->allocated; task = task->next) {
        if (job->failed && task->row.state == TASK_WAITING) {
            task_give_up(s, task, task->row.stop ? TASK_STOP_GANG : TASK_STOP_NONE);
        } else if (!job->failed && task->row.state == TASK_ENDED) { /* it succeeded, and runs again with the others */
            job->succeeded--;
            task_reopen(s, task);
        }
    }
    if (job->failed && !job->allocated && job->next_rank < job->count) { /* it failed while a scheduler started it */
        job->failed += job->count - job->next_rank;
        job->next_rank = job->count;
    }
    job_finish_if_done(s, job);
}

/* All ranks run in one partition: the first that has capacity now, or else the first that will. */
static void choose_partition(struct sched *s, const struct sched_job *job, struct sched_demand *demand)
{
    struct node_set used = {0}, later = {0};
    EACH_NODE_OF (n, &s->known)
        if (demand->own[n - 1])
            node_set_add(&used, n);
    for (const char *names = job->partition; names;) {
        const struct job_partition_row *partition = partition_next(s, &names);
        const struct node_set nodes = partition ? partition_nodes(s, partition) : (struct node_set){0};
        if (!node_set_includes(&nodes, &used))
            continue;
        demand->outside = nodes_except(s, &nodes);
        if (sched_total_room(s->nodes, demand) >= job_pending(job))
            return;
        if (node_set_is_empty(&later) && fits_eventually(s, demand, job_pending(job)))
            later = nodes;
    }
    if (!node_set_is_empty(&later))
        demand->outside = nodes_except(s, &later);
}

uint32_t gang_capacity(struct sched *s, const struct sched_job *job, struct sched_demand *demand)
{
    if (job->partition && strchr(job->partition, ','))
        choose_partition(s, job, demand);
    return sched_total_room(s->nodes, demand);
}

uint32_t gang_start(struct sched *s, struct sched_job *job, struct sched_demand *demand)
{
    struct gang g = survey(job);
    bool continues = job->allocated || job->succeeded; /* an earlier scheduler has started some ranks */
    if (job->failed || (continues && job->waiting && g.waiting_attempt == g.attempt))
        return 0;
    if (g.due_ms > s->now_ms) {
        if (g.due_ms < s->due_ms)
            s->due_ms = g.due_ms;
        return 0;
    }
    const bool is_saved = job->members && job_saved_count(job);
    if (is_saved)
        demand->other_cpu = members_other_cpu(s, job);
    if (gang_capacity(s, job, demand) < job_pending(job) || (is_saved && !members_choose_nodes(s, job, demand))) {
        stop_all(s, job);
        return job_pending(job);
    }
    uint32_t attempt = continues ? g.attempt : g.attempt + 1;
    if (job->members)
        attempt = members_begin(job, g.attempt);
    struct ranking ranking = {.nodes = s->nodes, .demand = demand};
    struct sched_task *next = job->tasks; /* the first whose rank is not lower */
    for (uint32_t rank = 0; rank < job->count; rank++) {
        struct sched_task *task = next && next->row.rank == rank ? next : NULL;
        if (task)
            next = task->next;
        if (task && task->row.state != TASK_WAITING)
            continue;
        uint32_t node = task && is_saved ? task->move->next_node : ranking_choose(s, &ranking, job);
        if (!node)
            break;
        if (!task)
            task = task_add(s, job, rank);
        if (!task)
            break;
        if (rank >= job->next_rank)
            job->next_rank = rank + 1;
        task->failures = g.failures;
        task_allocate_unstored(s, task, node);
        task->row.attempt = attempt;
        store_task(s, task);
        demand_add(s, demand, task);
    }
    return 0;
}
