/* From tasks, CPUs and memory to a number of nodes. An allocation reserves the same on each of its nodes. */
#include "waiting.h"

#include <base/compare.h>
#include <base/process_table.h>
#include <base/shares.h>
#include <sched/node_ranges.h>

#define NOT_AVAILABLE   "Requested node configuration is not available"
#define CPUS_MAX        4096u
#define OTHER_PROCESSES 40u /* the script, srun and the agent, and the entries that a node keeps for new sessions */

uint32_t shape_node_tasks_max(void)
{
    const struct share_use use = {.capacity = PROCESS_TABLE_MAX, .used = OTHER_PROCESSES, .held = OTHER_PROCESSES};
    return (uint32_t)share_left(slurm_own_user(), use);
}

const char *shape_excess(uint64_t tasks, uint32_t most)
{
    if (tasks > JOB_TASKS_MAX)
        return brief_text("%llu tasks are too many: a job has at most %u", (unsigned long long)tasks, JOB_TASKS_MAX);
    if (most > shape_node_tasks_max())
        return brief_text("%u tasks on one node are too many: your share of its processes allows %u", most,
                          shape_node_tasks_max());
    return NULL;
}

static struct node_set nodes_with(const char *constraint)
{
    struct node_set nodes = {0};
    EACH_NODE_OF (node, slurm_nodes())
        if (sched_labels_match(slurm_node(node), constraint))
            node_set_add(&nodes, node);
    return nodes;
}

/* A feature is a label. */
static void add_features(struct sched_draft *draft, const char *list)
{
    if (strpbrk(list, "|[]()*"))
        slurm_die("--constraint=%s is not supported: only features joined by & are", list);
    for (char **feature = split_list(list, "&,"); *feature; feature++) {
        const struct node_set nodes =
            sched_draft_option(draft, "require", *feature) ? nodes_with(*feature) : (struct node_set){0};
        if (node_set_is_empty(&nodes))
            slurm_submission_fails("Invalid feature specification");
    }
}

static bool has_high_nodes(void)
{
    return !node_set_fits_mask(slurm_nodes());
}

static void require_ranges(struct sched_draft *draft, const char *relation, const struct node_set *nodes)
{
    char ranges[SCHED_NODE_RANGES_BYTES];
    sched_node_ranges_write(nodes, ranges);
    draft_set(draft, "require", "node%s" SCHED_NODE_RANGES_MARK "%s", relation, ranges);
}

static void exclude(struct sched_draft *draft, const struct node_set *nodes)
{
    if (has_high_nodes() && node_set_count(nodes) > 1)
        require_ranges(draft, "!=", nodes);
    else
        EACH_NODE_OF (node, nodes)
            draft_set(draft, "require", "node!=%u", node);
}

/* Returns the nodes that the job may use. */
static struct node_set add_constraints(struct sched_draft *draft, const struct node_set *listed)
{
    struct node_set excluded = slurm_read_node_set(request.exclude), eligible = *slurm_nodes(), unlisted = eligible;
    if (request.constraint)
        add_features(draft, request.constraint);
    node_set_subtract(&unlisted, listed);
    if (node_set_count(listed) == 1)
        draft_set(draft, "require", "node=%u", node_set_next(listed, 0));
    else if (!node_set_is_empty(listed) && has_high_nodes())
        require_ranges(draft, "=", listed);
    else if (!node_set_is_empty(listed))
        node_set_unite(&excluded, &unlisted);
    exclude(draft, &excluded);
    SCHED_EACH_ITEM(constraint, &draft->spec, SCHED_REQUIRE)
    {
        const struct node_set nodes = nodes_with(constraint);
        node_set_intersect(&eligible, &nodes);
    }
    return eligible;
}

/* A node that has never registered may have any size. */
static uint32_t count_fitting(const struct node_set *eligible, uint32_t cpus, uint64_t mib)
{
    uint32_t count = 0;
    EACH_NODE_OF (number, eligible) {
        const struct job_node_row *node = slurm_node(number);
        if (!node->millicores || (node->millicores / 1000 >= cpus && node->memory_bytes >> 20 >= mib))
            count++;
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
    if (shape->node_cpus < least)
        shape->node_cpus = least;
    shape->node_mib = size_of("--mem", request.mem) + size_of("--mem-per-cpu", request.mem_per_cpu) * shape->node_cpus;
}

static const char *excess_of(const struct slurm_shape *shape)
{
    return shape_excess(shape->tasks, tasks_on_node(shape->tasks, shape->nodes, 0));
}

static _Noreturn void refuse(const struct slurm_shape *shape, const struct node_set *eligible, uint32_t cpus)
{
    const uint32_t count = node_set_count(eligible);
    if (count_fitting(eligible, cpus, shape->node_mib) >= shape->nodes)
        slurm_submission_fails(excess_of(shape));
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
    return request.nodes && !request.tasks && !request.uses_min_nodes && draft->spec.restart != JOB_RESTART_ALWAYS;
}

struct slurm_shape shape_choose(struct sched_draft *draft, struct node_set partition)
{
    const struct node_set listed = slurm_read_node_set(request.node_list);
    struct node_set eligible = add_constraints(draft, &listed);
    node_set_intersect(&eligible, &partition);
    const uint32_t named = node_set_count(&listed), usable = node_set_count(&eligible);
    const uint32_t per_node =
        request.tasks_per_node ? number_of("--ntasks-per-node", request.tasks_per_node, 1, UINT16_MAX) : 0;
    struct slurm_shape shape = {.cpus_per_task = 1};
    const uint32_t most = has_high_nodes() ? CLUSTER_NODES_MAX : NODES_MAX;
    uint32_t min, max;
    request_node_range(&min, &max);
    if (min > named && named)
        slurm_die("--nodelist with fewer nodes than --nodes is not supported");
    if (!min) {
        min = named ? named : 1;
        max = named ? named : most;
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
        const bool fits = count_fitting(&eligible, cpus, shape.node_mib) >= shape.nodes;
        const bool is_widest = shape.nodes >= max || shape.nodes >= usable || shape.nodes >= shape.tasks;
        if (fits && (!excess_of(&shape) || (is_widest && shape.tasks <= JOB_TASKS_MAX)))
            break;
        if (is_widest)
            refuse(&shape, &eligible, cpus);
    }
    if (excess_of(&shape)) /* a script that only runs smaller steps works, as it did in earlier releases */
        slurm_warn("warning: one step cannot start all tasks: %s", excess_of(&shape));
    max = (uint32_t)smaller(smaller(max, most), JOB_TASKS_MAX / tasks_on_node(shape.tasks, shape.nodes, 0));
    if (shape.nodes == min && min < max && min < usable && may_grow(draft))
        shape.max_nodes = max;
    return shape;
}
