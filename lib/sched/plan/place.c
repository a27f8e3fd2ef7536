/* Placement: filter the nodes, then rank them. */
#include <base/assert.h>
#include <base/compare.h>
#include <base/format.h>
#include <sched/node_ranges.h>
#include <sched/place.h>
#include <string.h>

void sched_demand_begin(struct sched_demand *demand, const struct sched_spec *spec, const struct node_set *among)
{
    memset(demand, 0, offsetof(struct sched_demand, own));
    demand->spec = spec;
    demand->among = among;
    demand->preferred.words[0] = spec->preferred;
    const char *higher = node_set_fits_mask(among) ? NULL : sched_item_next(spec, SCHED_PREFERRED, NULL);
    if (higher)
        (void)sched_node_ranges_read(higher, &demand->preferred);
    EACH_INDEX_OF (i, among)
        demand->own[i] = demand->extra_slots[i] = demand->most[i] = demand->busy_minutes[i] = 0;
}

void sched_demand_copy(struct sched_demand *to, const struct sched_demand *from)
{
    memcpy(to, from, offsetof(struct sched_demand, own));
    EACH_INDEX_OF (i, from->among) {
        to->own[i] = from->own[i];
        to->extra_slots[i] = from->extra_slots[i];
        to->most[i] = from->most[i];
        to->busy_minutes[i] = from->busy_minutes[i];
    }
}

static uint64_t memory_of(const struct sched_spec *spec)
{
    return spec->memory_bytes ? spec->memory_bytes : SCHED_DEFAULT_MEMORY;
}

/* Every task reserves some memory, so one that reserves all of it is alone on its node. */
static uint64_t memory_on(const struct sched_node *node, const struct sched_spec *spec)
{
    return spec->exclusive ? node->memory_bytes : memory_of(spec);
}

static uint32_t millicores_on(const struct sched_node *node, const struct sched_spec *spec)
{
    return spec->exclusive ? node->millicores : spec->millicores;
}

/* Without a disk, a task's files count in its memory. */
static uint64_t scratch_mib_on(const struct sched_node *node, const struct sched_spec *spec)
{
    const bool exceeds_memory = spec->memory_bytes && spec->memory_bytes >> 20 < spec->scratch_mib;
    return node->scratch.in_memory && exceeds_memory ? 0 : node->scratch.mib;
}

static const char *unmet_constraint(const struct sched_node *node, const struct sched_spec *spec)
{
    SCHED_EACH_ITEM(constraint, spec, SCHED_REQUIRE)
    {
        if (!sched_labels_match(&node->row, constraint))
            return constraint;
    }
    return NULL;
}

enum sched_verdict sched_fit(const struct sched_node *node, const struct sched_demand *demand)
{
    const struct sched_spec *spec = demand->spec;
    if ((!demand->is_unconstrained && unmet_constraint(node, spec)) || node_set_has(&demand->outside, node->node))
        return SCHED_CONSTRAINT;
    if (!node->millicores) /* it has never registered, so its size is unknown */
        return SCHED_DOWN;
    if (memory_of(spec) > node->memory_bytes)
        return SCHED_SMALL_MEMORY;
    if (spec->millicores > node->millicores)
        return SCHED_SMALL_CPU;
    if (node_set_has(&demand->closed, node->node))
        return SCHED_MAINTENANCE;
    if (!node->up)
        return SCHED_DOWN;
    if (node_set_has(&demand->other_cpu, node->node))
        return SCHED_OTHER_CPU;
    if (node->drained)
        return SCHED_DRAINED;
    if (spec->scratch_mib && spec->scratch_mib > scratch_mib_on(node, spec))
        return SCHED_SMALL_SCRATCH;
    if (spec->per_node && demand->own[node->node - 1] >= spec->per_node)
        return SCHED_PER_NODE;
    if (node_set_has(&demand->avoided, node->node))
        return SCHED_AVOIDED;
    if (demand->has_ports && (demand->own[node->node - 1] || node_set_has(&demand->port_taken, node->node)))
        return SCHED_PORT_TAKEN;
    if (node_set_has(&demand->held, node->node))
        return SCHED_HELD;
    if (node->memory_reserved + memory_on(node, spec) > node->memory_bytes)
        return SCHED_NO_MEMORY;
    if (node->millicores_reserved + spec->millicores > node->millicores)
        return SCHED_NO_CPU;
    if (!spec->millicores && node->slots_used >= node->slots + demand->extra_slots[node->node - 1])
        return SCHED_NO_SLOT;
    if (spec->scratch_mib && node->scratch_reserved_mib + spec->scratch_mib > node->scratch.mib)
        return SCHED_NO_SCRATCH;
    if (node_set_has(&demand->limited, node->node) && demand->own[node->node - 1] >= demand->most[node->node - 1])
        return SCHED_HELD;
    if (node_set_has(&demand->set_aside, node->node))
        return SCHED_SET_ASIDE;
    if (node_set_has(&demand->memory_in_use, node->node))
        return SCHED_MEMORY_IN_USE;
    return node_set_has(&demand->cpu_in_use, node->node) ? SCHED_CPU_IN_USE : SCHED_FITS;
}

uint32_t sched_room(const struct sched_node *node, const struct sched_demand *demand)
{
    const struct sched_spec *spec = demand->spec;
    if (!node->node || sched_fit(node, demand) != SCHED_FITS)
        return 0;
    if (demand->has_ports)
        return 1;
    const uint32_t i = node->node - 1;
    uint64_t room = (node->memory_bytes - node->memory_reserved) / memory_on(node, spec);
    if (spec->millicores)
        room = smaller(room, (node->millicores - node->millicores_reserved) / spec->millicores);
    else
        room = smaller(room, node->slots + demand->extra_slots[i] - node->slots_used);
    if (spec->scratch_mib)
        room = smaller(room, (node->scratch.mib - node->scratch_reserved_mib) / spec->scratch_mib);
    if (spec->per_node)
        room = smaller(room, spec->per_node - demand->own[i]);
    if (node_set_has(&demand->limited, node->node))
        room = smaller(room, demand->most[i] - demand->own[i]);
    return (uint32_t)room;
}

uint32_t sched_total_room(const struct sched_node *nodes, const struct sched_demand *demand)
{
    uint32_t room = 0;
    EACH_INDEX_OF (i, demand->among)
        room += sched_room(&nodes[i], demand);
    return room;
}

const char *sched_verdict_text(uint32_t verdict)
{
    static const char *const texts[SCHED_VERDICTS] = {
        [SCHED_FITS] = "has free capacity",
        [SCHED_CONSTRAINT] = "does not match the constraints",
        [SCHED_SMALL_MEMORY] = "too little memory installed",
        [SCHED_SMALL_CPU] = "too few CPUs installed",
        [SCHED_DOWN] = "down",
        [SCHED_DRAINED] = "drained",
        [SCHED_PER_NODE] = "per-node limit reached",
        [SCHED_AVOIDED] = "runs a job to avoid",
        [SCHED_HELD] = "held for a job ahead in the queue",
        [SCHED_NO_MEMORY] = "not enough free memory",
        [SCHED_NO_CPU] = "not enough free CPU",
        [SCHED_NO_SLOT] = "no free task slot",
        [SCHED_SET_ASIDE] = "set aside after failures",
        [SCHED_MEMORY_IN_USE] = "memory in use by other tasks",
        [SCHED_CPU_IN_USE] = "CPUs busy with this job",
        [SCHED_OTHER_CPU] = "has other CPU features",
        [SCHED_PORT_TAKEN] = "port in use",
        [SCHED_SMALL_SCRATCH] = "too little scratch space",
        [SCHED_NO_SCRATCH] = "scratch space reserved by other tasks",
        [SCHED_MAINTENANCE] = "reserved for maintenance",
    };
    return verdict < SCHED_VERDICTS ? texts[verdict] : "unknown";
}

/* The node that stays in use for longest anyway, and then the one with the least free CPU. */
static uint32_t gap_score(const struct sched_node *node, const struct sched_demand *demand)
{
    const uint64_t free_tenths = (node->millicores - node->millicores_reserved) / 100;
    return (uint32_t)(UINT16_MAX - demand->busy_minutes[node->node - 1]) << 16 |
           (uint32_t)smaller(free_tenths, UINT16_MAX);
}

/* Spread: fewest tasks of this job per CPU, then not disliked, then local input, then fewest tasks per
 * CPU. To fill gaps, gap_score() replaces the last, and an MPI job skips the first. Pack: not disliked, then local
 * input, then most tasks per CPU. */
uint64_t sched_score(const struct sched_node *node, const struct sched_demand *demand)
{
    if (!node->node || sched_fit(node, demand) != SCHED_FITS)
        return SCHED_NO_FIT;
    const bool spreads = !demand->fills_gaps || !demand->spec->mpi;
    uint64_t own = spreads ? demand->own[node->node - 1] * 1000000ull / node->millicores : 0;
    uint64_t load = node->tasks * 1000000ull / node->millicores;
    uint64_t rest = demand->fills_gaps ? gap_score(node, demand) : load;
    uint64_t remote = !node_set_has(&demand->preferred, node->node);
    uint64_t disliked = demand->disliked == node->node;
    uint64_t preference = disliked << 33 | remote << 32;
    return demand->spec->pack ? preference | (UINT32_MAX - load) : own << 34 | preference | rest;
}

struct node_set sched_best(const struct sched_node *nodes, const struct sched_demand *demand)
{
    struct node_set best = {0};
    uint64_t best_score = SCHED_NO_FIT;
    EACH_NODE_OF (node, demand->among) {
        const uint64_t score = sched_score(&nodes[node - 1], demand);
        if (score == SCHED_NO_FIT || score > best_score)
            continue;
        if (score < best_score)
            best = (struct node_set){0};
        node_set_add(&best, node);
        best_score = score;
    }
    return best;
}

bool sched_fits_somewhere(const struct sched_node *nodes, const struct sched_demand *demand)
{
    EACH_INDEX_OF (i, demand->among)
        if (nodes[i].node && sched_fit(&nodes[i], demand) == SCHED_FITS)
            return true;
    return false;
}

void sched_reserve(struct sched_node *node, const struct sched_spec *spec)
{
    node->tasks++;
    node->memory_reserved += memory_on(node, spec);
    node->millicores_reserved += millicores_on(node, spec);
    if (!spec->millicores)
        node->slots_used++;
    node->scratch_reserved_mib += spec->scratch_mib;
}

void sched_release(struct sched_node *node, const struct sched_spec *spec)
{
    ASSERT(node->tasks && (spec->exclusive || node->memory_reserved >= memory_of(spec)));
    node->tasks--;
    if (spec->exclusive && !node->tasks) { /* the node may have come back with another size */
        node->memory_reserved = node->millicores_reserved = 0;
    } else {
        node->memory_reserved -= memory_on(node, spec);
        node->millicores_reserved -= millicores_on(node, spec);
    }
    if (!spec->millicores)
        node->slots_used--;
    ASSERT(node->scratch_reserved_mib >= spec->scratch_mib);
    node->scratch_reserved_mib -= spec->scratch_mib;
}

bool sched_never_fits(const struct sched_node *nodes, const struct node_set *among, const struct sched_spec *spec,
                      char why[JOB_TEXT_MAX + 1])
{
    struct sched_demand demand;
    const char *constraint = "";
    uint64_t memory = 0;
    uint32_t millicores = 0;
    sched_demand_begin(&demand, spec, among);
    EACH_INDEX_OF (i, among) {
        const struct sched_node *node = &nodes[i];
        if (!node->node)
            continue;
        enum sched_verdict verdict = sched_fit(node, &demand);
        if (verdict == SCHED_CONSTRAINT) {
            constraint = unmet_constraint(node, spec);
        } else if (verdict == SCHED_SMALL_MEMORY) {
            if (node->memory_bytes > memory)
                memory = node->memory_bytes;
        } else if (verdict == SCHED_SMALL_CPU) {
            if (node->millicores > millicores)
                millicores = node->millicores;
        } else {
            return false;
        }
    }
    if (millicores)
        base_format(why, JOB_TEXT_MAX + 1, "a task needs %u.%02u CPUs, and the largest eligible node has %u",
                    spec->millicores / 1000, spec->millicores % 1000 / 10, millicores / 1000);
    else if (memory || !constraint[0])
        base_format(why, JOB_TEXT_MAX + 1, "a task needs %lluM of memory, and the largest eligible node offers %lluM",
                    (unsigned long long)(memory_of(spec) >> 20), (unsigned long long)(memory >> 20));
    else
        base_format(why, JOB_TEXT_MAX + 1, "no node meets the constraints (%s); `job nodes` lists labels", constraint);
    return true;
}

static uint64_t most_scratch_mib(const struct sched_node *nodes, const struct sched_demand *demand)
{
    uint64_t most = 0;
    EACH_INDEX_OF (i, demand->among)
        if (nodes[i].node && sched_fit(&nodes[i], demand) == SCHED_SMALL_SCRATCH)
            most = larger(most, scratch_mib_on(&nodes[i], demand->spec));
    return most;
}

void sched_obstacles(const struct sched_node *nodes, const struct sched_demand *demand, char *to, uint32_t capacity)
{
    uint32_t counts[SCHED_VERDICTS] = {0}, used = 0;
    EACH_INDEX_OF (i, demand->among)
        if (nodes[i].node)
            counts[sched_fit(&nodes[i], demand)]++;
    base_format(to, capacity, "queued behind other jobs");
    for (uint32_t v = SCHED_VERDICTS - 1; v > SCHED_FITS && !counts[SCHED_FITS] && used < capacity; v--)
        if (counts[v])
            used += (uint32_t)base_format(to + used, capacity - used, "%s%s (%u node%s)", used ? ", " : "",
                                          sched_verdict_text(v), counts[v], counts[v] == 1 ? "" : "s");
    if (counts[SCHED_SMALL_SCRATCH] && used && used < capacity)
        base_format(to + used, capacity - used, "; --scratch %uM exceeds the %lluM available",
                    demand->spec->scratch_mib, (unsigned long long)most_scratch_mib(nodes, demand));
}
