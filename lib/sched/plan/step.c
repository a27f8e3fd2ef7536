/* Places a step as a job with one task per node, on nodes that have the size of its allocation. */
#include <base/assert.h>
#include <sched/step.h>

#define MILLICORES 1000u

/* Memory is limited for the whole job, so it is no obstacle. */
static struct sched_node node_of(const struct sched_step_node *share)
{
    ASSERT(share->cpus && share->cpus <= UINT16_MAX);
    return (struct sched_node){.node = share->node,
                               .up = true,
                               .memory_bytes = SCHED_DEFAULT_MEMORY,
                               .millicores = share->cpus * MILLICORES,
                               .millicores_reserved = share->held_cpus * MILLICORES};
}

/* Steps begin their search at different nodes, so that parallel ones spread. NULL: the part has no more. */
static const struct sched_step_node *candidate(const struct sched_step *step, uint32_t part, uint32_t attempt)
{
    const uint32_t others = step->node_count - step->fixed, first = step->parts < step->node_count ? step->id : 0;
    if (part < step->fixed)
        return attempt ? NULL : &step->nodes[part];
    return attempt < others ? &step->nodes[step->fixed + (first % others + attempt) % others] : NULL;
}

bool sched_place_step(const struct sched_step *step, struct sched_step_part *parts)
{
    struct sched_spec spec = {.per_node = 1, .items = ""};
    struct sched_demand demand;
    struct node_set among = {0};
    for (uint32_t i = 0; i < step->node_count; i++)
        node_set_add(&among, step->nodes[i].node);
    sched_demand_begin(&demand, &spec, &among);
    demand.is_unconstrained = true;
    ASSERT(step->fixed <= step->node_count && step->parts <= step->node_count);
    for (uint32_t part = 0, attempt = 0; part < step->parts;) {
        const struct sched_step_node *share = candidate(step, part, attempt++);
        if (!share)
            return false;
        ASSERT(share->node >= 1 && share->node <= CLUSTER_NODES_MAX);
        if (demand.own[share->node - 1])
            continue;
        const struct sched_node node = node_of(share);
        const uint32_t cpus = step->cpus[part] < share->cpus ? (uint32_t)step->cpus[part] : share->cpus;
        spec.millicores = cpus * MILLICORES;
        if (sched_fit(&node, &demand) != SCHED_FITS)
            continue;
        demand.own[node.node - 1]++;
        parts[part++] = (struct sched_step_part){node.node, cpus};
        attempt = 0;
    }
    return true;
}
