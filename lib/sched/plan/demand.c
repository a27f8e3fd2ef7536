/* What placement knows of a job beyond its specification: where its tasks are, which nodes fail them, and which nodes
 * are full by measured use. None of this is stored; the next scheduler learns it again. */
#include "../private.h"

#define UNKNOWN_TASK_BYTES (1ull << 20)
#define BUSY_TASKS_PER_CPU 2u /* of one job; more would only slow each other down */
#define FAILURES_UNPROVEN  3u /* in a row set a node aside on which no task of the job has succeeded */
#define FAILURES_PROVEN    10u
#define OWNERS_MAX         32u     /* that are told apart on one node */
#define SET_ASIDE_MS       600000u /* after the job's last failure */

/* 0: the task is not being sent to another node. */
static uint32_t arrival_node(const struct sched_task *task)
{
    return task->move ? task->move->arrival.node : 0;
}

/* Accounts choose the names of their batch jobs independently, so a name never means another account's. */
static bool avoids(const struct sched_spec *spec, const struct sched_spec *other)
{
    const uint32_t account = cluster_account(other->classes);
    if (account && account != cluster_account(spec->classes) && other->restart != JOB_RESTART_ALWAYS)
        return false;
    SCHED_EACH_ITEM(item, spec, SCHED_AVOID)
    {
        if (strcmp(item, sched_item_next(other, SCHED_NAME, NULL)) == 0)
            return true;
    }
    return false;
}

static struct node_set nodes_to_avoid(const struct sched *s, const struct sched_spec *spec, const struct sched_job *job)
{
    struct node_set nodes = {0};
    EACH_NODE_OF (n, &s->known)
        for (const struct sched_task *task = s->on_node[n - 1]; task; task = task->next_on_node)
            if (task->job != job && (avoids(spec, &task->job->spec) || avoids(&task->job->spec, spec)))
                node_set_add(&nodes, n);
    return nodes;
}

/* ---- measured use ---- */

static uint64_t estimate_of(const struct sched_job *job)
{
    return job && job->estimate_bytes ? job->estimate_bytes : UNKNOWN_TASK_BYTES;
}

/* A task that is smaller than its job's estimate may still grow to it. */
static void add_to_load(const struct sched *s, struct sched_load *load, const struct sched_task *task)
{
    uint64_t reserved = task_spec(task)->memory_bytes, estimate = estimate_of(task->job);
    bool is_service = job_is_service(task->job);
    if (reserved)
        load->expected_bytes += reserved;
    else
        load->expected_bytes +=
            task->memory_bytes > estimate || (is_service && task->memory_bytes) ? task->memory_bytes : estimate;
    if (!reserved && !is_service)
        load->unreserved++;
    const uint64_t end_ms = is_service ? 0 : task_latest_end(s, task);
    if (end_ms > load->busy_until_ms)
        load->busy_until_ms = end_ms;
}

void loads_derive(struct sched *s)
{
    EACH_INDEX_OF (i, &s->known) {
        s->loads[i].expected_bytes = s->loads[i].busy_until_ms = s->loads[i].unreserved = 0;
        for (const struct sched_task *task = s->on_node[i]; task; task = task->next_on_node)
            add_to_load(s, &s->loads[i], task);
    }
    EACH_INDEX_OF (i, &s->known)
        for (const struct sched_task *task = s->on_node[i]; task; task = task->next_on_node)
            if (arrival_node(task))
                add_to_load(s, &s->loads[arrival_node(task) - 1], task);
}

static uint16_t busy_minutes(const struct sched *s, const struct sched_spec *spec, const struct sched_load *load)
{
    const uint64_t end_ms = latest_end(spec, s->now_ms);
    const uint64_t until_ms = end_ms < load->busy_until_ms ? end_ms : load->busy_until_ms;
    const uint64_t minutes = until_ms > s->now_ms ? (until_ms - s->now_ms) / 60000 : 0;
    return minutes < UINT16_MAX ? (uint16_t)minutes : UINT16_MAX;
}

/* Measured use only ever delays a task until batch tasks end, so a wrong estimate cannot keep it pending forever. */
static void mark_use(const struct sched *s, const struct sched_job *job, struct sched_demand *demand, uint32_t node)
{
    const struct sched_load *load = &s->loads[node - 1];
    const struct sched_node *row = &s->nodes[node - 1];
    uint64_t capacity = load->memory_bytes ? load->memory_bytes : row->memory_bytes;
    if (demand->fills_gaps)
        demand->busy_minutes[node - 1] = busy_minutes(s, demand->spec, load);
    if (demand->spec->restart == JOB_RESTART_ALWAYS || demand->spec->mpi)
        return;
    if (!demand->spec->memory_bytes && load->unreserved && load->expected_bytes + estimate_of(job) > capacity)
        node_set_add(&demand->memory_in_use, node);
    if (!demand->spec->millicores && load->saturated &&
        demand->own[node - 1] * 1000 >= BUSY_TASKS_PER_CPU * row->millicores)
        node_set_add(&demand->cpu_in_use, node);
}

/* ---- slots ---- */

/* Slots are only a count, and tasks that hold them may be idle for days. So an owner can always have half of an equal
 * part of a node's slots, and no task is stopped for that. Preemption goes first, in either direction. */
static uint32_t extra_slots(const struct sched *s, const struct sched_spec *spec, uint32_t node)
{
    uint32_t owners[OWNERS_MAX] = {cluster_user(spec->classes)}, count = 1, held_by_others = 0;
    for (const struct sched_task *task = s->on_node[node - 1]; task; task = task->next_on_node) {
        uint32_t owner = cluster_user(task->job->spec.classes), known = 0;
        if (owner == owners[0] || task_spec(task)->millicores)
            continue;
        if (may_preempt(spec, &task->job->spec) || (may_preempt(&task->job->spec, spec) && job_pending(task->job)))
            return 0;
        held_by_others++;
        while (known < count && owners[known] != owner)
            known++;
        if (known == count && count < OWNERS_MAX)
            owners[count++] = owner;
    }
    uint32_t slots = s->nodes[node - 1].slots, limit = held_by_others + (slots + 2 * count - 1) / (2 * count);
    return limit > slots ? limit - slots : 0;
}

/* ---- nodes that fail tasks ---- */

bool demand_has_other_node(const struct sched *s, const struct sched_demand *demand, const struct node_set *nodes)
{
    EACH_NODE_OF (n, &s->known) {
        const struct sched_node *node = &s->nodes[n - 1];
        if (!node->node || node_set_has(nodes, n) || node_set_has(&demand->set_aside, n))
            continue;
        enum sched_verdict verdict = sched_fit(node, demand);
        if (verdict == SCHED_FITS ||
            (verdict > SCHED_DRAINED && verdict != SCHED_SMALL_SCRATCH && verdict != SCHED_MAINTENANCE))
            return true;
    }
    return false;
}

/* A node is set aside only while another, which has run a task of the job successfully, remains. */
static void set_nodes_aside(const struct sched *s, const struct sched_job *job, struct sched_demand *demand)
{
    const struct sched_experience *e = &job->experience;
    if (s->now_ms >= e->until_ms)
        return;
    struct node_set failing = {0}, unreliable = s->known;
    EACH_NODE_OF (n, &s->known) {
        const struct sched_node_experience on = n <= e->highest ? e->nodes[n - 1] : (struct sched_node_experience){0};
        if (on.failures >= (on.has_succeeded ? FAILURES_PROVEN : FAILURES_UNPROVEN))
            node_set_add(&failing, n);
        else if (on.has_succeeded)
            node_set_remove(&unreliable, n);
    }
    if (!node_set_is_empty(&failing) && demand_has_other_node(s, demand, &unreliable))
        demand->set_aside = failing;
}

/* NULL: memory is short, so nothing is learned. */
static struct sched_node_experience *experience_on(const struct sched *s, struct sched_experience *e, uint32_t node)
{
    if (node > e->highest) {
        struct sched_node_experience *nodes = s->host.allocate(s->node_capacity * sizeof *nodes);
        if (!nodes)
            return NULL;
        memset(nodes, 0, s->node_capacity * sizeof *nodes);
        if (e->nodes) {
            memcpy(nodes, e->nodes, e->highest * sizeof *nodes);
            s->host.release(e->nodes);
        }
        e->nodes = nodes;
        e->highest = s->node_capacity;
    }
    return &e->nodes[node - 1];
}

void learn_from(const struct sched *s, const struct sched_task *task)
{
    struct sched_job *job = task->job;
    uint64_t peak = task->usage.peak_bytes;
    if (ran_out_of_node_memory(&task->row))
        peak += peak / 2; /* it wanted more than it got */
    if (peak)
        job->estimate_bytes =
            peak > job->estimate_bytes ? peak : job->estimate_bytes - (job->estimate_bytes - peak) / 8;
    if (job_is_service(job) || job->spec.mpi || ran_out_of_node_memory(&task->row))
        return;
    struct sched_node_experience *on = experience_on(s, &job->experience, task->row.node);
    if (!on)
        return;
    if (task_outcome(task) == ATTEMPT_SUCCEEDED) {
        *on = (struct sched_node_experience){.has_succeeded = true};
    } else {
        job->experience.until_ms = s->now_ms + SET_ASIDE_MS;
        if (on->failures < UINT8_MAX)
            on->failures++;
    }
}

/* ---- the demand ---- */

void demand_init(const struct sched *s, const struct sched_spec *spec, const struct sched_job *job,
                 struct sched_demand *demand)
{
    const bool is_current = job && spec->items == job->spec.items;
    const char *names = is_current ? job->partition : sched_item_next(spec, SCHED_PARTITION, NULL);
    sched_demand_begin(demand, spec, &s->known);
    demand->is_unconstrained = is_current && !job->constrained;
    demand->has_ports = is_current ? job->has_ports : sched_item_next(spec, SCHED_PORT, NULL) != NULL;
    if (s->has_windows)
        demand->closed = windows_closed(s, spec, s->now_s);
    if (names)
        demand->outside = s->known;
    while (names) {
        const struct job_partition_row *partition = partition_next(s, &names);
        const struct node_set inside = partition ? partition_nodes(s, partition) : s->known;
        node_set_subtract(&demand->outside, &inside);
    }
}

void demand_of(const struct sched *s, const struct sched_spec *spec, const struct sched_job *job,
               struct sched_demand *demand)
{
    demand_init(s, spec, job, demand);
    if (job && job->held)
        demand->held = growing_set_at(&s->held, job->held);
    demand->fills_gaps = s->has_backlog && spec->millicores && spec->restart != JOB_RESTART_ALWAYS;
    for (const struct sched_task *task = job ? job->tasks : NULL; task; task = task->next) {
        if (task_is_allocated(task))
            demand->own[task->row.node - 1]++;
        if (arrival_node(task))
            demand->own[arrival_node(task) - 1]++;
    }
    if (!job || s->avoiding)
        demand->avoided = nodes_to_avoid(s, spec, job);
    if (demand->has_ports)
        demand->port_taken = ports_taken(s, spec, job, NULL);
    if (job)
        set_nodes_aside(s, job, demand);
    EACH_NODE_OF (n, &s->known) {
        if (!s->on_node[n - 1])
            continue;
        mark_use(s, job, demand, n);
        demand->extra_slots[n - 1] = spec->millicores ? 0 : extra_slots(s, spec, n);
    }
    if (job)
        backfill_limit(s, job, demand);
}

void demand_add(struct sched *s, struct sched_demand *demand, const struct sched_task *task)
{
    demand->own[task->row.node - 1]++;
    add_to_load(s, &s->loads[task->row.node - 1], task);
    mark_use(s, task->job, demand, task->row.node);
    backfill_note(s, task);
}
