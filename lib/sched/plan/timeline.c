/* The nodes as they will be if every task runs up to its time limit. */
#include "../private.h"

#define LIMIT_MAX_MS (1ull << 42) /* over a century, which counts as no limit */

struct ending {
    uint64_t ms;
    const struct sched_spec *spec;
    uint32_t node, count;
};

static uint64_t grace_ms(const struct sched_spec *spec)
{
    return spec->grace_ms ? spec->grace_ms : SCHED_GRACE_MS;
}

uint64_t latest_end(const struct sched_spec *spec, uint64_t start_ms)
{
    if (!spec->timeout_ms || spec->timeout_ms > LIMIT_MAX_MS || spec->restart == JOB_RESTART_ALWAYS)
        return NEVER_MS;
    return start_ms + spec->timeout_ms + grace_ms(spec);
}

uint64_t task_latest_end(const struct sched *s, const struct sched_task *task)
{
    const uint64_t end_ms = latest_end(task_spec(task), task->placed_ms);
    if (task->row.stop && !job_is_service(task->job))
        return s->now_ms + grace_ms(task_spec(task));
    if (end_ms == NEVER_MS || task->row.flags & TASK_FROZEN)
        return NEVER_MS;
    return end_ms > s->now_ms + task->ran_ms ? end_ms - task->ran_ms : s->now_ms;
}

static void push(struct timeline *t, struct ending ending)
{
    ASSERT(t->count < t->capacity);
    uint32_t i = t->count++;
    for (; i && t->endings[(i - 1) / 2].ms > ending.ms; i = (i - 1) / 2)
        t->endings[i] = t->endings[(i - 1) / 2];
    t->endings[i] = ending;
}

static struct ending pop(struct timeline *t)
{
    const struct ending first = t->endings[0], last = t->endings[--t->count];
    uint32_t i = 0;
    for (uint32_t child = 2 * i + 1; child < t->count; child = 2 * i + 1) {
        if (child + 1 < t->count && t->endings[child + 1].ms < t->endings[child].ms)
            child++;
        if (t->endings[child].ms >= last.ms)
            break;
        t->endings[i] = t->endings[child];
        i = child;
    }
    t->endings[i] = last;
    return first;
}

/* The endings are allocated only if there are any, since most passes on a cluster without time limits come here. */
bool timeline_begin(struct sched *s, struct timeline *t, struct sched_node *nodes, uint32_t spare)
{
    *t = (struct timeline){
        .nodes = nodes_copy(s, nodes), .now_ms = s->now_ms, .horizon_ms = NEVER_MS, .capacity = spare};
    EACH_INDEX_OF (i, &s->known)
        for (const struct sched_task *task = s->on_node[i]; task; task = task->next_on_node)
            if (task_latest_end(s, task) != NEVER_MS)
                t->capacity++;
    if (!t->capacity)
        return true;
    t->endings = s->host.allocate(t->capacity * sizeof *t->endings);
    if (!t->endings)
        return false;
    EACH_INDEX_OF (i, &s->known) {
        for (const struct sched_task *task = s->on_node[i]; task; task = task->next_on_node) {
            const uint64_t end_ms = task_latest_end(s, task);
            if (end_ms != NEVER_MS)
                push(t, (struct ending){end_ms, task_spec(task), i + 1, 1});
        }
    }
    return true;
}

void timeline_end(struct sched *s, struct timeline *t)
{
    if (t->endings)
        s->host.release(t->endings);
}

bool timeline_await(struct timeline *t, const struct sched_demand *demand, uint32_t count)
{
    uint32_t rooms[CLUSTER_NODES_MAX], room = 0;
    EACH_INDEX_OF (i, demand->among) {
        rooms[i] = sched_room(&t->nodes[i], demand);
        room += rooms[i];
    }
    while (t->count && t->endings[0].ms < t->horizon_ms && (room < count || t->endings[0].ms <= t->now_ms)) {
        const struct ending ending = pop(t);
        const uint32_t i = ending.node - 1;
        for (uint32_t n = 0; n < ending.count; n++)
            sched_release(&t->nodes[i], ending.spec);
        room -= rooms[i];
        rooms[i] = sched_room(&t->nodes[i], demand);
        room += rooms[i];
        t->now_ms = ending.ms;
    }
    return room >= count;
}

bool timeline_start(struct timeline *t, uint32_t node, const struct sched_spec *spec, uint32_t count)
{
    const uint64_t end_ms = latest_end(spec, t->now_ms);
    if (t->count == t->capacity)
        return false;
    for (uint32_t n = 0; n < count; n++)
        sched_reserve(&t->nodes[node - 1], spec);
    if (end_ms != NEVER_MS)
        push(t, (struct ending){end_ms, spec, node, count});
    return true;
}

static void derive_lasting(struct sched *s)
{
    if (s->has_lasting)
        return;
    nodes_copy(s, s->lasting);
    EACH_INDEX_OF (i, &s->known)
        for (const struct sched_task *task = s->on_node[i]; task; task = task->next_on_node)
            if (!job_is_service(task->job))
                sched_release(&s->lasting[i], task_spec(task));
    s->has_lasting = true;
}

struct node_set eventual_nodes(struct sched *s, const struct sched_demand *demand, uint32_t count)
{
    struct node_set nodes = {0};
    uint32_t total = 0;
    derive_lasting(s);
    EACH_NODE_OF (node, &s->known) {
        const uint32_t room = sched_room(&s->lasting[node - 1], demand);
        if (room)
            node_set_add(&nodes, node);
        total += room;
    }
    return total >= count ? nodes : (struct node_set){0};
}

bool fits_eventually(struct sched *s, const struct sched_demand *demand, uint32_t count)
{
    const struct node_set nodes = eventual_nodes(s, demand, count);
    return !node_set_is_empty(&nodes);
}
