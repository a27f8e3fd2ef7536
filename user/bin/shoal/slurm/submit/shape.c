/* From tasks, CPUs and memory to a number of nodes. An allocation reserves the same on each of its nodes. */
#include "waiting.h"

#define NOT_AVAILABLE "Requested node configuration is not available"
#define CPUS_MAX      4096u

static uint64_t mask_of(const char *list)
{
    uint32_t nodes[NODES_MAX];
    uint64_t mask = 0;
    for (uint32_t i = list ? slurm_read_nodes(list, nodes) : 0; i--;)
        mask |= sched_node_bit(nodes[i]);
    return mask;
}

/* The nodes that meet one constraint; NULL: all members. */
static uint64_t nodes_with(const char *constraint)
{
    uint64_t mask = 0;
    for (const struct job_node_row *node = slurm_nodes(); node < slurm_nodes() + NODES_MAX; node++)
        if (node->node && (!constraint || sched_labels_match(node, constraint)))
            mask |= sched_node_bit(node->node);
    return mask;
}

/* A feature is a label. */
static void add_features(struct sched_draft *draft, const char *list)
{
    if (strpbrk(list, "|[]()*"))
        slurm_die("--constraint=%s is not supported: only features joined by & are", list);
    for (char **feature = split_list(list, "&,"); *feature; feature++) {
        if (!sched_draft_option(draft, "require", *feature) || !nodes_with(*feature))
            slurm_submission_fails("Invalid feature specification");
    }
}

/* Returns the nodes that the job may use. */
static uint64_t add_constraints(struct sched_draft *draft, uint64_t listed)
{
    uint64_t excluded = mask_of(request.exclude), eligible = nodes_with(NULL);
    if (request.constraint)
        add_features(draft, request.constraint);
    if (__builtin_popcountll(listed) == 1)
        draft_set(draft, "require", "node=%u", (uint32_t)__builtin_ctzll(listed) + 1);
    else if (listed)
        excluded |= eligible & ~listed;
    for (; excluded; excluded &= excluded - 1)
        draft_set(draft, "require", "node!=%u", (uint32_t)__builtin_ctzll(excluded) + 1);
    SCHED_EACH_ITEM(constraint, &draft->spec, SCHED_REQUIRE)
    {
        eligible &= nodes_with(constraint);
    }
    return eligible;
}

/* A node that has never registered may have any size. */
static uint32_t count_fitting(uint64_t eligible, uint32_t cpus, uint64_t mib)
{
    uint32_t count = 0;
    for (; eligible; eligible &= eligible - 1) {
        const struct job_node_row *node = &slurm_nodes()[__builtin_ctzll(eligible)];
        count += !node->millicores || (node->millicores / 1000 >= cpus && node->memory_bytes >> 20 >= mib);
    }
    return count;
}

static uint64_t size_of(const char *option, const char *text)
{
    uint64_t mib = 0;
    if (text && !slurm_read_size(text, &mib))
        slurm_die("Invalid %s specification", option);
    return mib;
}

static void fit_to(struct slurm_shape *shape, uint32_t nodes)
{
    const uint64_t cpus =
        (uint64_t)shape->cpus_per_task * (request.overcommits ? 1 : tasks_on_node(shape->tasks, nodes, 0));
    const uint32_t least = request.min_cpus ? number_of("--mincpus", request.min_cpus, 1, CPUS_MAX) : 1;
    shape->nodes = nodes;
    shape->node_cpus = cpus > CPUS_MAX ? CPUS_MAX + 1 : (uint32_t)cpus;
    shape->node_cpus = shape->node_cpus < least ? least : shape->node_cpus;
    shape->node_mib = size_of("--mem", request.mem) + size_of("--mem-per-cpu", request.mem_per_cpu) * shape->node_cpus;
}

static _Noreturn void refuse(const struct slurm_shape *shape, uint64_t eligible, uint32_t cpus)
{
    const uint32_t count = (uint32_t)__builtin_popcountll(eligible);
    if (count < shape->nodes)
        slurm_error("Node count specification invalid: the job needs %u, and may use %u", shape->nodes, count);
    else if (count_fitting(eligible, cpus, 0) < shape->nodes)
        slurm_error("CPU count per node can not be satisfied");
    else
        slurm_error("Memory specification can not be satisfied");
    slurm_submission_fails(NOT_AVAILABLE);
}

/* A given number of tasks gains no CPUs from more nodes. The other jobs here cannot be allocations with a range. */
static bool may_grow(const struct sched_draft *draft)
{
    static const char *const keys[] = {"indices",    "each",   "per-node",    "mpi",       "movable",
                                       "checkpoint", "health", "max-running", "max-fails", "after-rank"};
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
        if (sched_draft_has(draft, keys[i]))
            return false;
    return request.nodes && !request.tasks && !request.uses_min_nodes && draft->spec.restart != JOB_RESTART_ALWAYS &&
           slurm_has_ranges();
}

struct slurm_shape shape_choose(struct sched_draft *draft, uint64_t partition)
{
    const uint64_t listed = mask_of(request.node_list), eligible = add_constraints(draft, listed) & partition;
    const uint32_t named = (uint32_t)__builtin_popcountll(listed), usable = (uint32_t)__builtin_popcountll(eligible);
    const uint32_t per_node =
        request.tasks_per_node ? number_of("--ntasks-per-node", request.tasks_per_node, 1, UINT16_MAX) : 0;
    struct slurm_shape shape = {.cpus_per_task = 1};
    uint32_t min, max;
    request_node_range(&min, &max);
    if (min > named && named)
        slurm_die("--nodelist with fewer nodes than --nodes is not supported");
    if (!min) {
        min = named ? named : 1;
        max = named ? named : NODES_MAX;
    }
    if (request.cpus_per_task)
        shape.cpus_per_task = number_of("--cpus-per-task", request.cpus_per_task, 1, UINT16_MAX);
    if (request.tasks)
        shape.tasks = number_of("--ntasks", request.tasks, 1, JOB_TASKS_MAX);
    else
        shape.tasks = min * (per_node ? per_node : 1);
    if (shape.tasks < min) {
        slurm_warn("Warning: can't run %u processes on %u nodes, setting nnodes to %u", shape.tasks, min, shape.tasks);
        min = shape.tasks;
    }
    if (per_node && (shape.tasks - 1) / per_node + 1 > min)
        min = (shape.tasks - 1) / per_node + 1;
    if (min > max)
        slurm_submission_fails("More processors requested than permitted");
    request.is_exclusive |= request.mem && !size_of("--mem", request.mem); /* --mem=0 asks for all of a node's */
    if (size_of("--tmp", request.tmp)) {
        draft_set(draft, "scratch", "%lluM", (unsigned long long)size_of("--tmp", request.tmp));
        draft_set(draft, "note", SCHED_NOTE_TMP "=yes");
    }
    for (fit_to(&shape, min);; fit_to(&shape, shape.nodes + 1)) {
        const uint32_t cpus = sched_draft_has(draft, "cpu") ? 0 : shape.node_cpus;
        if (count_fitting(eligible, cpus, shape.node_mib) >= shape.nodes)
            break;
        if (shape.nodes >= max || shape.nodes >= usable || shape.nodes >= shape.tasks)
            refuse(&shape, eligible, cpus);
    }
    if (shape.nodes == min && min < max && min < usable && may_grow(draft))
        shape.max_nodes = max < NODES_MAX ? max : NODES_MAX;
    return shape;
}
