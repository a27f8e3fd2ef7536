/* Making capacity for a blocked job: by stopping tasks of lower priority, or by letting a node run empty. */
#include "../private.h"

/* Only an admin's job preempts an admin's. Between other owners, only a job that has lowered its priority yields. */
bool may_preempt(const struct sched_spec *spec, const struct sched_spec *other)
{
    uint32_t owner = cluster_user(spec->classes), victim = cluster_user(other->classes);
    if (owner && !victim)
        return false;
    return other->priority < (owner == victim ? spec->priority : priority_among_owners(spec));
}

static bool is_victim(const struct sched_task *task, const struct sched_spec *spec)
{
    return !task->row.stop && may_preempt(spec, &task->job->spec);
}

static bool is_batch(const struct sched_task *task, const struct sched_spec *spec)
{
    return task->job->spec.restart != JOB_RESTART_ALWAYS;
}

/* The node with the fewest tasks on which the job would fit without the tasks that `leaves` selects; 0: none. */
static uint32_t node_without(const struct sched *s, const struct sched_node *nodes, const struct sched_demand *demand,
                             task_filter *leaves)
{
    uint32_t best = 0;
    EACH_INDEX_OF (i, &s->known) {
        if (!nodes[i].node || (best && nodes[i].tasks >= nodes[best - 1].tasks))
            continue;
        struct sched_node node = nodes[i];
        for (const struct sched_task *task = s->on_node[i]; task; task = task->next_on_node)
            if (leaves(task, demand->spec))
                sched_release(&node, task_spec(task));
        if (sched_fit(&node, demand) == SCHED_FITS)
            best = node.node;
    }
    return best;
}

struct node_set hold_for(const struct sched *s, const struct sched_demand *demand)
{
    struct node_set held = {0};
    node_set_add(&held, node_without(s, s->nodes, demand, is_batch));
    return held;
}

static bool frees(const struct sched_task *task, enum sched_verdict shortage)
{
    if (shortage == SCHED_NO_SCRATCH)
        return task_spec(task)->scratch_mib != 0;
    return shortage == SCHED_NO_MEMORY || (shortage == SCHED_NO_CPU) == (task_spec(task)->millicores != 0);
}

/* Stops tasks until one of the job's fits: the lowest priority first, and among those the newest. */
static void evict(struct sched *s, struct sched_node *node, const struct sched_demand *demand)
{
    for (;;) {
        const enum sched_verdict shortage = sched_fit(node, demand);
        if (shortage == SCHED_FITS)
            break;
        struct sched_task *victim = NULL;
        for (struct sched_task *task = s->on_node[node->node - 1]; task; task = task->next_on_node)
            if (is_victim(task, demand->spec) && frees(task, shortage) &&
                (!victim || task->job->spec.priority <= victim->job->spec.priority))
                victim = task;
        ASSERT(victim);
        sched_release(node, task_spec(victim));
        task_request_stop(s, victim, TASK_STOP_PREEMPT);
    }
}

static uint32_t room_without_victims(const struct sched *s, const struct sched_node *nodes,
                                     const struct sched_demand *demand)
{
    uint32_t room = 0;
    EACH_INDEX_OF (i, &s->known) {
        struct sched_node node = nodes[i];
        for (const struct sched_task *task = s->on_node[i]; task; task = task->next_on_node)
            if (is_victim(task, demand->spec))
                sched_release(&node, task_spec(task));
        room += sched_room(&node, demand);
    }
    return room;
}

static bool is_stopping(const struct sched_task *task, const struct sched_spec *spec)
{
    return task->row.stop != TASK_STOP_NONE;
}

static bool may_leave(const struct sched_task *task, const struct sched_spec *spec)
{
    return is_stopping(task, spec) || is_victim(task, spec);
}

static void evict_port_holders(struct sched *s, struct sched_node *node, const struct sched_spec *spec)
{
    for (struct sched_task *task = s->on_node[node->node - 1], *next; task; task = next) {
        next = task->next_on_node; /* a stop moves the task to the end of the list */
        if (is_victim(task, spec) && port_in_common(task->job, spec)) {
            sched_release(node, task_spec(task));
            task_request_stop(s, task, TASK_STOP_PREEMPT);
        }
    }
}

struct node_set preempt_for(struct sched *s, const struct sched_job *job, const struct sched_demand *before,
                            uint32_t count)
{
    struct sched_demand trial, *demand = &trial;
    struct sched_node *future = nodes_copy(s, s->scratch);
    struct node_set held = {0}, taken_soon = {0}, taken_anyway = {0};
    sched_demand_copy(demand, before);
    EACH_INDEX_OF (i, &s->known)
        for (const struct sched_task *task = s->on_node[i]; task; task = task->next_on_node)
            if (task->row.stop)
                sched_release(&future[i], task_spec(task));
    if (!node_set_is_empty(&before->port_taken))
        taken_soon = ports_taken(s, demand->spec, job, is_stopping);
    if (!node_set_is_empty(&taken_soon))
        taken_anyway = ports_taken(s, demand->spec, job, may_leave);
    demand->port_taken = taken_anyway;
    if (demand->spec->mpi && room_without_victims(s, future, demand) < count) /* a part is of no use to it */
        return held;
    for (;;) {
        demand->port_taken = taken_soon;
        count -= fill_nodes(s, future, demand, count);
        demand->port_taken = taken_anyway;
        uint32_t node = count ? node_without(s, future, demand, is_victim) : 0;
        if (!node)
            break;
        if (node_set_has(&taken_soon, node))
            evict_port_holders(s, &future[node - 1], demand->spec);
        node_set_remove(&taken_soon, node);
        evict(s, &future[node - 1], demand);
    }
    EACH_INDEX_OF (i, &s->known)
        if (demand->own[i] > before->own[i])
            node_set_add(&held, i + 1);
    return held;
}
