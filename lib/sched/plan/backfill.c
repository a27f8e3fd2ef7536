/* Backfill, by the rule of EASY. The first job of a pass that finds no capacity gets a reservation: the earliest time
 * at which the time limits of the running tasks make it fit, and the capacity that it will then take. A later job may
 * start a task that ends by that time, or that leaves this capacity alone.
 *
 * The job claims all nodes on which it could run. The next blocked job that can do without those, such as one in
 * another partition, gets a reservation on the others.
 *
 * If a job has to wait for tasks without a time limit, its start is unknown. Later jobs then pass it for STARVED_MS.
 * After that it holds whole nodes, on which only tasks may start that end before the last known end. No task without a
 * limit starts there, so its start becomes known. */
#include "../private.h"

#define STARVED_MS 60000u

void backfill_limit(const struct sched *s, const struct sched_job *job, struct sched_demand *demand)
{
    const struct sched_reservations *r = &s->reservations;
    const uint64_t end_ms = latest_end(demand->spec, s->now_ms);
    for (uint64_t nodes = job->behind & r->nodes; nodes; nodes &= nodes - 1) {
        const uint32_t i = (uint32_t)__builtin_ctzll(nodes);
        if (end_ms <= r->until_ms[i])
            continue;
        demand->most[i] = demand->own[i] + (r->whole & sched_node_bit(i + 1) ? 0 : sched_room(&r->later[i], demand));
        demand->limited |= sched_node_bit(i + 1);
    }
}

void backfill_note(struct sched *s, const struct sched_task *task)
{
    struct sched_reservations *r = &s->reservations;
    const uint32_t i = task->row.node - 1;
    if (r->nodes & sched_node_bit(i + 1) && latest_end(task_spec(task), s->now_ms) > r->until_ms[i])
        sched_reserve(&r->later[i], task_spec(task));
}

/* Of the nodes on which the job gains by the end of the tasks without a limit, the one with the fewest tasks. */
static uint32_t node_to_drain(const struct sched *s, const struct sched_node *later, const struct sched_demand *demand)
{
    uint32_t best = 0;
    for (uint32_t n = 1; n <= NODES_MAX; n++)
        if ((!best || later[n - 1].tasks < later[best - 1].tasks) &&
            sched_room(&s->lasting[n - 1], demand) > sched_room(&later[n - 1], demand))
            best = n;
    return best;
}

static uint64_t drain_nodes(const struct sched *s, struct sched_node *later, const struct sched_demand *demand,
                            uint32_t count)
{
    uint64_t drained = 0;
    for (uint32_t node; sched_total_room(later, demand) < count && (node = node_to_drain(s, later, demand));) {
        later[node - 1] = s->lasting[node - 1];
        drained |= sched_node_bit(node);
    }
    return drained;
}

/* It first takes what is yet to be freed, so that as much as possible of what is free now stays available. */
static uint64_t take_capacity(const struct sched *s, struct sched_node *later, struct sched_demand *demand,
                              uint32_t count)
{
    uint32_t free_now[NODES_MAX];
    uint64_t taken = 0;
    for (uint32_t i = 0; i < NODES_MAX; i++)
        free_now[i] = sched_room(&s->nodes[i], demand);
    for (uint32_t round = 0; round < 2; round++) {
        for (uint32_t i = 0; i < NODES_MAX; i++) {
            for (uint32_t room = sched_room(&later[i], demand); count && room > (round ? 0 : free_now[i]); room--) {
                sched_reserve(&later[i], demand->spec);
                demand->own[i]++;
                taken |= sched_node_bit(i + 1);
                count--;
            }
        }
    }
    return taken;
}

static void keep(struct sched *s, struct sched_job *job, const struct sched_node *later, uint64_t nodes,
                 uint64_t until_ms)
{
    struct sched_reservations *r = &s->reservations;
    ASSERT(!(r->nodes & nodes));
    r->nodes |= nodes;
    r->last_ms = until_ms > r->last_ms ? until_ms : r->last_ms;
    job->keeps_turn |= nodes != 0;
    for (; nodes; nodes &= nodes - 1) {
        const uint32_t i = (uint32_t)__builtin_ctzll(nodes);
        r->later[i] = later[i];
        r->until_ms[i] = until_ms;
    }
}

static void claim(struct sched *s, struct sched_job *job, uint64_t nodes)
{
    s->reservations.claimed |= nodes;
    job->is_first = true;
    job->keeps_turn |= job_width(job) > 1;
}

void backfill_reserve(struct sched *s, struct sched_job *job, const struct sched_demand *given)
{
    struct sched_reservations *r = &s->reservations;
    struct sched_demand demand = *given;
    struct timeline t;
    const uint32_t count = job_width(job);
    const bool is_starved = !job->allocated && s->now_ms - job->progress_ms >= STARVED_MS;
    if (job->allocated && latest_end(&job->spec, s->now_ms) == NEVER_MS) /* its own tasks will make space */
        return;
    demand.held |= r->claimed;
    const uint64_t usable = eventual_nodes(s, &demand, count);
    if (!usable)
        return;
    demand.held = ~usable;
    if (sched_total_room(s->nodes, &demand) >= count) { /* only measured use keeps it out */
        const uint64_t node = is_starved ? hold_for(s, &demand) : 0;
        r->whole |= node;
        keep(s, job, s->nodes, node, 0);
        if (node)
            claim(s, job, usable);
        return;
    }
    if (!timeline_begin(s, &t, s->scratch, 0))
        return;
    const bool is_known = windows_await(s, &t, &demand, count);
    timeline_end(s, &t);
    if (is_known || !job->allocated)
        claim(s, job, usable);
    if (!is_known && !is_starved)
        return;
    const uint64_t drained = drain_nodes(s, t.nodes, &demand, count);
    r->whole |= drained;
    keep(s, job, t.nodes, drained | take_capacity(s, t.nodes, &demand, count), t.now_ms);
}
