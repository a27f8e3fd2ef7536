/* Which nodes of its job a step uses, and which tasks run on each. */
#include "srun.h"

#include <base/assert.h>
#include <base/compare.h>
#include <base/crc32c.h>
#include <base/vector.h>
#include <sched/step.h>

static struct {
    uint32_t *nodes, count; /* that the step may use */
    uint32_t fixed;         /* it must use this many of the first */
    uint32_t cpus_per_task;
} usable;

static uint32_t plane;         /* tasks that a node gets in its turn; 0: all of its own */
static VECTOR(uint32_t) hosts; /* of an arbitrary distribution, by rank */

uint32_t layout_job_nodes(uint32_t nodes[CLUSTER_NODES_MAX])
{
    for (uint32_t index = 0; index < slurm_members.count; index++)
        nodes[index] = index + 1;
    if (slurm_members.count)
        return slurm_members.count;
    const struct control_allocation *allocation = allocation_current();
    nodes[0] = slurm_own_node();
    for (uint32_t rank = 0; allocation && rank < allocation->count; rank++)
        nodes[rank] = allocation->ranks[rank].node;
    return allocation ? allocation->count : 1;
}

/* The inverse of a list of nodes. */
struct positions {
    struct node_set nodes;
    uint16_t of[CLUSTER_NODES_MAX + 1];
};

static struct positions positions_in(const uint32_t *nodes, uint32_t count)
{
    struct positions positions = {0};
    for (uint32_t i = 0; i < count; i++) {
        node_set_add(&positions.nodes, nodes[i]);
        positions.of[nodes[i]] = (uint16_t)i;
    }
    return positions;
}

/* ---- the distribution ---- */

/* NAME or NAME*COUNT */
static void add_host(const char *name, void *context)
{
    uint32_t nodes[CLUSTER_NODES_MAX];
    const size_t length = strcspn(name, "*");
    const uint32_t count = name[length] ? number_of("--nodelist", name + length + 1, 1, JOB_TASKS_MAX) : 1;
    if (!slurm_read_nodes(brief_text("%.*s", (int)length, name), nodes) || hosts.count + count > JOB_TASKS_MAX)
        slurm_die("Invalid node list: %s", request.node_list);
    for (uint32_t i = 0; i < count; i++)
        *VECTOR_ADD(&hosts, resize) = nodes[0];
}

static void read_hosts(bool is_arbitrary)
{
    uint32_t nodes[CLUSTER_NODES_MAX], count = 0;
    struct node_set seen = {0};
    if (!slurm_hosts_each(request.node_list, add_host, NULL) || !hosts.count)
        slurm_die("Invalid node list: %s", request.node_list);
    const uint32_t host_count = (uint32_t)hosts.count;
    const uint32_t tasks =
        is_arbitrary && request.tasks ? number_of("--ntasks", request.tasks, 1, JOB_TASKS_MAX) : host_count;
    if (tasks > host_count)
        slurm_die("%u tasks need as many hosts, but the list has %u", tasks, host_count);
    for (uint32_t rank = 0; rank < tasks; rank++) {
        if (!node_set_has(&seen, hosts.at[rank]))
            nodes[count++] = hosts.at[rank];
        node_set_add(&seen, hosts.at[rank]);
    }
    request.node_list = text_of("%s", slurm_node_list(nodes, count));
    hosts.count = is_arbitrary ? tasks : 0;
    if (is_arbitrary) {
        request.tasks = text_of("%u", tasks);
        request.nodes = text_of("%u", count);
    }
}

/* What follows a colon or a comma is about the CPUs within a node. */
void layout_read_distribution(void)
{
    const char *text = srun.distribution ? srun.distribution : "";
    const char *kind = text_of("%.*s", (int)strcspn(text, ":,"), text);
    const bool is_arbitrary = list_has("arbitrary,hostfile", kind) && request.node_list;
    if (strcasecmp(kind, "cyclic") == 0)
        plane = 1;
    else if (strncmp(kind, "plane=", strlen("plane=")) == 0)
        plane = number_of("--distribution", kind + strlen("plane="), 1, JOB_TASKS_MAX);
    else if (strcmp(kind, "plane") == 0)
        plane = srun_number_in("SLURM_DIST_PLANESIZE");
    if (!plane && !is_arbitrary && kind[0] && !list_has("block,*", kind))
        slurm_die(
            "Invalid --distribution specification: %s; use block, cyclic, plane=SIZE, or arbitrary with a node list",
            kind);
    if (request.node_list && request.node_list[0])
        read_hosts(is_arbitrary);
}

static void place(uint32_t position, uint32_t count)
{
    ASSERT(step.layout.ranks + count <= step.tasks && position < step.node_count);
    agent_layout_add(&step.layout, position, count);
    step.node_tasks[position] += count;
}

static void distribute(void)
{
    const size_t bytes = step.node_count * sizeof(uint32_t);
    step.nodes = memset(resize(NULL, bytes), 0, bytes);
    step.node_tasks = memset(resize(NULL, bytes), 0, bytes);
    const struct positions positions = positions_in(usable.nodes, usable.count);
    for (size_t rank = 0; rank < hosts.count; rank++)
        place(positions.of[hosts.at[rank]], 1);
    for (uint32_t position = 0; step.layout.ranks < step.tasks; position = (position + 1) % step.node_count) {
        const uint32_t left = tasks_on_node(step.tasks, step.node_count, position) - step.node_tasks[position];
        if (left)
            place(position, plane && plane < left ? plane : left);
    }
    ASSERT(step.layout.positions == step.node_count);
}

/* ---- the shape ---- */

/* The variables of such a task still name that node, and mpirun passes it on. */
static bool is_first_node_of_moved_task(uint32_t node)
{
    const char *list = getenv("SLURM_JOB_NODELIST");
    return step.details.is_saved && !slurm_members.count && list && strcmp(slurm_node_name(node), list) == 0;
}

/* Returns how many --nodelist names. They come first. */
static uint32_t find_usable(void)
{
    uint32_t all[CLUSTER_NODES_MAX], listed[CLUSTER_NODES_MAX];
    const uint32_t count = layout_job_nodes(all);
    usable.nodes = resize(NULL, count * sizeof *usable.nodes);
    const struct node_set excluded = slurm_read_node_set(request.exclude);
    const uint32_t first = srun.relative ? number_of("--relative", srun.relative, 0, count - 1) : 0;
    const uint32_t named = usable.count = request.node_list ? slurm_read_nodes(request.node_list, listed) : 0;
    if (named == 1 && is_first_node_of_moved_task(listed[0]))
        listed[0] = all[0];
    const struct node_set of_job = positions_in(all, count).nodes, of_list = positions_in(listed, named).nodes;
    for (uint32_t i = 0; i < named; i++) {
        if (!node_set_has(&of_job, listed[i]) || node_set_has(&excluded, listed[i]))
            srun_refuse("Requested node configuration is not available");
        usable.nodes[i] = listed[i];
    }
    for (uint32_t i = 0; i < count; i++) {
        const uint32_t node = all[(first + i) % count];
        if (!node_set_has(&of_list, node) && !node_set_has(&excluded, node))
            usable.nodes[usable.count++] = node;
    }
    usable.fixed = srun.relative ? usable.count : named;
    return named;
}

static uint64_t count_tasks(uint32_t per_node)
{
    if (request.tasks)
        return number_of("--ntasks", request.tasks, 1, JOB_TASKS_MAX);
    if (per_node)
        return (uint64_t)step.node_count * per_node;
    const uint32_t of_job = srun_number_in("SLURM_NTASKS");
    const uint64_t of_nodes = (uint64_t)step.node_count * srun_number_in("SLURM_NTASKS_PER_NODE");
    if (of_job)
        return of_nodes ? smaller(of_job, of_nodes) : of_job;
    return of_nodes ? of_nodes : step.node_count;
}

static void refuse_excess(uint64_t tasks, uint32_t most)
{
    const char *cause = shape_excess(tasks, most);
    if (cause)
        srun_refuse(cause);
}

void layout_choose_shape(void)
{
    uint32_t min, max;
    const uint32_t named = find_usable();
    const uint32_t cpus =
        request.cpus_per_task ? number_of("--cpus-per-task", request.cpus_per_task, 1, UINT16_MAX) : 1;
    const uint32_t per_node =
        request.tasks_per_node ? number_of("--ntasks-per-node", request.tasks_per_node, 1, UINT16_MAX) : 0;
    request_node_range(&min, &max);
    if (min > usable.count || !usable.count)
        slurm_die("Only allocated %u nodes asked for %u", usable.count, min ? min : 1);
    step.node_count = named ? named : usable.count;
    if (max)
        step.node_count = max < usable.count ? max : usable.count;
    const uint64_t tasks = count_tasks(per_node);
    refuse_excess(tasks, 0);
    step.tasks = (uint32_t)tasks;
    if (per_node && !min && !named && (step.tasks - 1) / per_node + 1 < step.node_count)
        step.node_count = (step.tasks - 1) / per_node + 1;
    if (step.tasks < step.node_count)
        step.node_count = step.tasks;
    const uint32_t most = tasks_on_node(step.tasks, step.node_count, 0),
                   node_cpus = srun_number_in("SLURM_CPUS_ON_NODE");
    const bool is_limited = node_cpus && !request.overcommits && !getenv("SLURM_OVERCOMMIT");
    if ((per_node && most > per_node) || (is_limited && (uint64_t)most * cpus > node_cpus))
        srun_refuse("More processors requested than permitted");
    usable.cpus_per_task =
        !request.cpus_per_task && srun_number_in("SLURM_CPUS_PER_TASK") ? srun_number_in("SLURM_CPUS_PER_TASK") : cpus;
    distribute();
    uint32_t fullest = 0; /* which exceeds `most` with an arbitrary distribution */
    for (uint32_t position = 0; position < step.node_count; position++)
        fullest = (uint32_t)larger(fullest, step.node_tasks[position]);
    refuse_excess(step.tasks, fullest);
}

/* ---- the nodes ---- */

/* Of the job on its node at this position. The variable looks like 4(x2),8. */
static uint32_t job_cpus(uint32_t position)
{
    unsigned long cpus = step.job_cpus, end = 0;
    for (char *at = cpus ? NULL : getenv("SLURM_JOB_CPUS_PER_NODE"); at && end <= position; at = strchr(at, ',')) {
        cpus = strtoul(at + (*at == ','), &at, 10);
        end += strncmp(at, "(x", 2) == 0 ? strtoul(at + 2, NULL, 10) : 1;
    }
    return cpus && cpus <= UINT16_MAX ? (uint32_t)cpus : 1;
}

/* UINT64_MAX: all that the job has on the node. */
static uint64_t wanted_cpus(uint32_t tasks)
{
    if (srun.is_whole || !(srun.is_exact || request.cpus_per_task))
        return UINT64_MAX;
    return (uint64_t)(request.overcommits || !tasks ? 1 : tasks) * usable.cpus_per_task;
}

bool layout_choose_nodes(const uint32_t *held, uint16_t *own_out, struct step_record *record)
{
    uint32_t all[CLUSTER_NODES_MAX];
    const uint32_t count = layout_job_nodes(all);
    const struct positions positions = positions_in(all, count);
    struct sched_step_node *nodes = resize(NULL, usable.count * sizeof *nodes);
    struct sched_step_part *parts = resize(NULL, step.node_count * sizeof *parts);
    uint64_t *cpus = resize(NULL, step.node_count * sizeof *cpus);
    for (uint32_t i = 0; i < usable.count; i++) {
        const uint32_t position = positions.of[usable.nodes[i]];
        nodes[i] = (struct sched_step_node){usable.nodes[i], job_cpus(position), held[position]};
    }
    for (uint32_t i = 0; i < step.node_count; i++)
        cpus[i] = wanted_cpus(step.node_tasks[i]);
    const struct sched_step wanted = {.nodes = nodes,
                                      .node_count = usable.count,
                                      .fixed = usable.fixed,
                                      .id = step.details.id,
                                      .parts = step.node_count,
                                      .cpus = cpus};
    const bool fits = sched_place_step(&wanted, parts);
    struct node_set chosen = {0};
    memset(own_out, 0, count * sizeof *own_out);
    record->cpus = 0;
    for (uint32_t i = 0; fits && i < step.node_count; i++) {
        step.nodes[i] = parts[i].node;
        own_out[positions.of[parts[i].node]] = step.holds_cpus ? (uint16_t)parts[i].cpus : 0;
        record->cpus += parts[i].cpus;
        node_set_add(&chosen, slurm_cluster_node(parts[i].node));
    }
    step_record_set_nodes(record, &chosen);
    free(nodes);
    free(parts);
    free(cpus);
    return fits;
}

uint32_t layout_kind(void)
{
    const uint32_t numbers[] = {srun.is_whole, request.overcommits, usable.count, usable.fixed, usable.cpus_per_task};
    const uint32_t crc = crc32c(crc32c(0, numbers, sizeof numbers), usable.nodes, usable.count * sizeof *usable.nodes);
    return crc32c(crc, step.node_tasks, step.node_count * sizeof *step.node_tasks);
}
