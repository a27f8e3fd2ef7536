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
    for (uint32_t at = 0; at < job->behind && at < r->nodes.count; at++) {
        const uint32_t i = r->nodes.order[at] - 1u;
        if (end_ms <= r->until_ms[i])
            continue;
        demand->most[i] = demand->own[i] + (node_set_has(&r->whole, i + 1) ? 0 : sched_room(&r->later[i], demand));
        node_set_add(&demand->limited, i + 1);
    }
}

void backfill_note(struct sched *s, const struct sched_task *task)
{
    struct sched_reservations *r = &s->reservations;
    const uint32_t i = task->row.node - 1;
    if (node_set_has(&r->nodes.all, i + 1) && latest_end(task_spec(task), s->now_ms) > r->until_ms[i])
        sched_reserve(&r->later[i], task_spec(task));
}

/* Of the nodes on which the job gains by the end of the tasks without a limit, the one with the fewest tasks. */
static uint32_t node_to_drain(const struct sched *s, const struct sched_node *later, const struct sched_demand *demand)
{
    uint32_t best = 0;
    EACH_NODE_OF (n, &s->known)
        if ((!best || later[n - 1].tasks < later[best - 1].tasks) &&
            sched_room(&s->lasting[n - 1], demand) > sched_room(&later[n - 1], demand))
            best = n;
    return best;
}

static struct node_set drain_nodes(const struct sched *s, struct sched_node *later, const struct sched_demand *demand,
                                   uint32_t count)
{
    struct node_set drained = {0};
    for (uint32_t room = sched_total_room(later, demand); room < count;) {
        const uint32_t node = node_to_drain(s, later, demand);
        if (!node)
            break;
        room += sched_room(&s->lasting[node - 1], demand) - sched_room(&later[node - 1], demand);
        later[node - 1] = s->lasting[node - 1];
        node_set_add(&drained, node);
    }
    return drained;
}

/* It first takes what is yet to be freed, so that as much as possible of what is free now stays available. */
static void take_capacity(const struct sched *s, struct sched_node *later, struct sched_demand *demand, uint32_t count,
                          struct node_set *taken)
{
    for (uint32_t round = 0; round < 2; round++) {
        EACH_INDEX_OF (i, &s->known) {
            const uint32_t spared = round || !count ? 0 : sched_room(&s->nodes[i], demand);
            for (uint32_t room = count ? sched_room(&later[i], demand) : 0; count && room > spared; room--) {
                sched_reserve(&later[i], demand->spec);
                demand->own[i]++;
                node_set_add(taken, i + 1);
                count--;
            }
        }
    }
}

static void keep(struct sched *s, struct sched_job *job, const struct sched_node *later, const struct node_set *nodes,
                 uint64_t until_ms)
{
    struct sched_reservations *r = &s->reservations;
    ASSERT(!node_set_overlaps(&r->nodes.all, nodes));
    growing_set_add(&r->nodes, nodes);
    if (until_ms > r->last_ms)
        r->last_ms = until_ms;
    job->keeps_turn |= !node_set_is_empty(nodes);
    EACH_INDEX_OF (i, nodes) {
        r->later[i] = later[i];
        r->until_ms[i] = until_ms;
    }
}

static void claim(struct sched *s, struct sched_job *job, const struct node_set *nodes)
{
    node_set_unite(&s->reservations.claimed, nodes);
    job->is_first = true;
    job->keeps_turn |= job_width(job) > 1;
}

void backfill_reserve(struct sched *s, struct sched_job *job, const struct sched_demand *given)
{
    struct sched_reservations *r = &s->reservations;
    struct sched_demand demand;
    struct timeline t;
    const uint32_t count = job_width(job);
    const bool is_starved = !job->allocated && s->now_ms - job->progress_ms >= STARVED_MS;
    if (job->allocated && latest_end(&job->spec, s->now_ms) == NEVER_MS) /* its own tasks will make space */
        return;
    sched_demand_copy(&demand, given);
    node_set_unite(&demand.held, &r->claimed);
    const struct node_set usable = eventual_nodes(s, &demand, count);
    if (node_set_is_empty(&usable))
        return;
    demand.held = nodes_except(s, &usable);
    if (sched_total_room(s->nodes, &demand) >= count) { /* only measured use keeps it out */
        const struct node_set node = is_starved ? hold_for(s, &demand) : (struct node_set){0};
        node_set_unite(&r->whole, &node);
        keep(s, job, s->nodes, &node, 0);
        if (!node_set_is_empty(&node))
            claim(s, job, &usable);
        return;
    }
    if (!timeline_begin(s, &t, s->scratch, 0))
        return;
    const bool is_known = windows_await(s, &t, &demand, count);
    timeline_end(s, &t);
    if (is_known || !job->allocated)
        claim(s, job, &usable);
    if (!is_known && !is_starved)
        return;
    struct node_set taken = drain_nodes(s, t.nodes, &demand, count);
    node_set_unite(&r->whole, &taken);
    take_capacity(s, t.nodes, &demand, count, &taken);
    keep(s, job, t.nodes, &taken, t.now_ms);
}
