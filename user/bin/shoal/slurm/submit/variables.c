/* The SLURM_ variables of a job. */
#include "submit.h"

#include <abi/info.h>
#include <shoal/mounts.h>
#include <sys/resource.h>
#include <unistd.h>

#define DEPENDENCY_TEXT_MAX (16u << 10) /* a longer list would crowd out the job's own variables */

const char *slurm_task_counts(uint32_t tasks, uint32_t nodes)
{
    uint32_t counts[CLUSTER_NODES_MAX];
    for (uint32_t i = 0; i < nodes; i++)
        counts[i] = tasks_on_node(tasks, nodes, i);
    FILE *out = collect_begin();
    slurm_counts_write(out, counts, nodes);
    return collect_end(out);
}

static bool describes_job(const char *name)
{
    static const char names[] =
        "ARRAY_JOB_ID,ARRAY_TASK_COUNT,ARRAY_TASK_ID,ARRAY_TASK_MAX,ARRAY_TASK_MIN,ARRAY_TASK_STEP,CPUS_PER_TASK,"
        "DISTRIBUTION,GTIDS,HOSTFILE,JOBID,JOB_CPUS_PER_NODE,JOB_DEPENDENCY,JOB_ID,JOB_NODELIST,JOB_NUM_NODES,LOCALID,"
        "MEM_PER_CPU,MEM_PER_NODE,NNODES,NODEID,NODELIST,NPROCS,NTASKS,NTASKS_PER_CORE,NTASKS_PER_NODE,OVERCOMMIT,"
        "PROCID,RESTART_COUNT,LAUNCH_NODE_IPADDR,SRUN_COMM_HOST,SRUN_COMM_PORT,"
        "TASK_PID,THREADS_PER_CORE,TOPOLOGY_ADDR";
    if (export_names(name))
        return false;
    if (strncmp(name, "SLURM_", strlen("SLURM_")) == 0)
        return list_has(names, name + strlen("SLURM_")) || strncmp(name, "SLURM_STEP", strlen("SLURM_STEP")) == 0;
    const char *value = getenv(name), *scratch = getenv("SHOAL_SCRATCH");
    if (strcmp(name, "TMPDIR") == 0)
        return value && scratch && strcmp(value, scratch) == 0;
    return strcmp(name, "SLURMD_NODENAME") == 0;
}

void slurm_forget_enclosing_job(void)
{
    if (getenv("SLURM_JOB_ID"))
        slurm_unset_variables(describes_job);
}

void slurm_unset_variables(bool (*matches)(const char *name))
{
    for (size_t i = 0; environ[i];) {
        const char *variable = environ[i], *name = brief_text("%.*s", (int)strcspn(variable, "="), variable);
        if (matches(name))
            unsetenv(name);
        if (environ[i] == variable)
            i++;
    }
}

/* The CPUs of an exclusive job are known once it has nodes. */
void slurm_set_request_variables(const struct slurm_shape *shape, const char *name, const char *partition,
                                 bool is_exclusive)
{
    char directory[1024];
    const uint32_t user = slurm_own_user();
    const bool counts_tasks = request.tasks || request.tasks_per_node;
    unsetenv("SLURM_CPUS_ON_NODE");
    unsetenv("SLURM_TASKS_PER_NODE");
    unsetenv("SLURM_MEM_PER_CPU");
    unsetenv("SLURM_MEM_PER_NODE");
    options_set_variables();
    set_variable("SLURM_NODE_ALIASES", "(null)");
    set_variable("SLURM_PRIO_PROCESS", "%d", getpriority(PRIO_PROCESS, 0));
    set_variable("SLURM_CLUSTER_NAME", "%s", slurm_cluster_name());
    set_variable("SLURM_JOB_NAME", "%s", name);
    set_variable("SLURM_JOB_PARTITION", "%s", partition);
    set_variable("SLURM_JOB_ACCOUNT", "%s", request.account ? request.account : slurm_user_name(user));
    set_variable("SLURM_JOB_QOS", "%s", request.qos ? request.qos : "normal");
    set_variable("SLURM_JOB_USER", "%s", slurm_user_name(user));
    set_variable("SLURM_JOB_UID", "%u", user);
    set_variable("SLURM_JOB_GID", "%u", user);
    set_variable("SLURM_SUBMIT_DIR", "%s", shoal_directory_name(directory));
    set_variable("SLURM_SUBMIT_HOST", "%s", slurm_own_node_name());
    if (counts_tasks) {
        set_variable("SLURM_NTASKS", "%u", shape->tasks);
        set_variable("SLURM_NPROCS", "%u", shape->tasks);
    }
    if (counts_tasks || !is_exclusive)
        set_variable("SLURM_TASKS_PER_NODE", "%s", slurm_task_counts(shape->tasks, shape->nodes));
    if (!is_exclusive) {
        set_variable("SLURM_CPUS_ON_NODE", "%u", shape->node_cpus);
        set_variable("SLURM_JOB_CPUS_PER_NODE", "%s", slurm_task_counts(shape->node_cpus * shape->nodes, shape->nodes));
    }
    if (request.tasks_per_node)
        set_variable("SLURM_NTASKS_PER_NODE", "%s", request.tasks_per_node);
    if (request.cpus_per_task)
        set_variable("SLURM_CPUS_PER_TASK", "%u", shape->cpus_per_task);
    if (request.mem)
        set_variable("SLURM_MEM_PER_NODE", "%llu", (unsigned long long)shape->node_mib);
    if (request.mem_per_cpu)
        set_variable("SLURM_MEM_PER_CPU", "%llu", (unsigned long long)(shape->node_mib / shape->node_cpus));
    if (request.dependency && strlen(request.dependency) <= DEPENDENCY_TEXT_MAX)
        set_variable("SLURM_JOB_DEPENDENCY", "%s", request.dependency);
    if (shape->max_nodes)
        set_variable(MIN_NODES_VARIABLE, "%u", shape->nodes);
    if (request.overcommits)
        set_variable("SLURM_OVERCOMMIT", "1");
}

static void set_whole_nodes(const uint32_t *nodes, uint32_t count)
{
    uint32_t cpus[CLUSTER_NODES_MAX] = {0}, tasks[CLUSTER_NODES_MAX] = {0};
    const char *given = getenv("SLURM_CPUS_PER_TASK");
    const uint32_t per_task = given ? number_of("SLURM_CPUS_PER_TASK", given, 1, UINT16_MAX) : 1;
    for (uint32_t i = 0; i < count; i++) {
        cpus[i] = slurm_node(nodes[i])->millicores / 1000;
        tasks[i] = cpus[i] / per_task;
    }
    set_variable("SLURM_CPUS_ON_NODE", "%u", cpus[0]);
    FILE *out = collect_begin();
    slurm_counts_write(out, cpus, count);
    set_variable("SLURM_JOB_CPUS_PER_NODE", "%s", collect_end(out));
    if (getenv("SLURM_TASKS_PER_NODE"))
        return;
    slurm_counts_write(out = collect_begin(), tasks, count);
    set_variable("SLURM_TASKS_PER_NODE", "%s", collect_end(out));
}

/* Each node of a range has the same tasks and CPUs. */
static void scale_to_nodes(uint32_t count)
{
    const uint32_t min = number_of(MIN_NODES_VARIABLE, getenv(MIN_NODES_VARIABLE), 1, CLUSTER_NODES_MAX);
    for (char **name = split_list("SLURM_NTASKS,SLURM_NPROCS", ","); *name; name++)
        if (getenv(*name) && getenv("SLURM_NTASKS_PER_NODE"))
            set_variable(*name, "%lu", strtoul(getenv(*name), NULL, 10) / min * count);
    for (char **name = split_list("SLURM_TASKS_PER_NODE,SLURM_JOB_CPUS_PER_NODE", ","); *name; name++)
        if (getenv(*name))
            set_variable(*name, "%s", slurm_task_counts((uint32_t)strtoul(getenv(*name), NULL, 10) * count, count));
    unsetenv(MIN_NODES_VARIABLE);
}

void slurm_set_allocation_variables(uint64_t id, const uint32_t *nodes, uint32_t count)
{
    const char *list =
        count == 1 && nodes[0] == slurm_own_node() ? slurm_own_node_name() : slurm_node_list(nodes, count);
    set_variable("SLURM_JOB_ID", "%llu", (unsigned long long)id);
    set_variable("SLURM_JOBID", "%llu", (unsigned long long)id);
    set_variable("SLURM_JOB_NODELIST", "%s", list);
    set_variable("SLURM_NODELIST", "%s", list);
    set_variable("SLURM_JOB_NUM_NODES", "%u", count);
    set_variable("SLURM_NNODES", "%u", count);
    if (getenv(MIN_NODES_VARIABLE))
        scale_to_nodes(count);
    if (!getenv("SLURM_CPUS_ON_NODE"))
        set_whole_nodes(nodes, count);
}

/* An update may have changed the job's memory, which is this process's limit. */
static void correct_memory(void)
{
    const char *per_cpu = getenv("SLURM_MEM_PER_CPU"), *asked = per_cpu ? per_cpu : getenv("SLURM_MEM_PER_NODE");
    struct budget_info budget;
    uint64_t cpus = 1;
    if (!asked || strcmp(asked, "0") == 0 || os_control(os_budget(), OP_BUDGET_INFO, (uint64_t)&budget, 0, 0, 0).err ||
        budget.limit_bytes == UINT64_MAX)
        return;
    if (per_cpu && !getenv("SLURM_CPUS_ON_NODE")) /* an exclusive job has more CPUs than it has asked for */
        return;
    if (per_cpu)
        cpus = number_of("SLURM_CPUS_ON_NODE", getenv("SLURM_CPUS_ON_NODE"), 1, UINT32_MAX);
    set_variable(per_cpu ? "SLURM_MEM_PER_CPU" : "SLURM_MEM_PER_NODE", "%llu",
                 (unsigned long long)((budget.limit_bytes >> 20) / cpus));
}

void slurm_use_scratch(const char *scratch)
{
    const char *given = getenv("TMPDIR"), *before = getenv("SHOAL_SCRATCH");
    if (!given || strcmp(given, "/tmp") == 0 || (before && strcmp(given, before) == 0))
        set_variable("TMPDIR", "%s", scratch);
    set_variable("SHOAL_SCRATCH", "%s", scratch);
}

/* An image's /tmp is in the scratch space, but a node's own is in memory. */
static void set_temporary_directory(void)
{
    const char *scratch = getenv(WANTS_SCRATCH_VARIABLE) && !shoal_root() ? getenv("SHOAL_SCRATCH") : NULL;
    if (scratch)
        slurm_use_scratch(scratch);
    else if (!getenv("TMPDIR"))
        set_variable("TMPDIR", "/tmp");
    unsetenv(WANTS_SCRATCH_VARIABLE);
}

void slurm_set_batch_variables(const struct pattern_values *task, const struct control_allocation *allocation)
{
    uint32_t nodes[CLUSTER_NODES_MAX];
    nodes[0] = slurm_own_node();
    const uint64_t attempt = getenv("SHOAL_ATTEMPT") ? sched_job_id(getenv("SHOAL_ATTEMPT")) : 1;
    for (uint32_t rank = 0; allocation && rank < allocation->count; rank++)
        nodes[rank] = allocation->ranks[rank].node;
    correct_memory();
    slurm_set_allocation_variables(task->id, nodes, allocation ? allocation->count : 1);
    set_variable("SLURM_JOB_NAME", "%s", task->name); /* an update may have changed it */
    set_variable("SLURMD_NODENAME", "%s", task->node);
    set_variable("SLURM_TOPOLOGY_ADDR", "%s", task->node);
    set_variable("SLURM_TOPOLOGY_ADDR_PATTERN", "node");
    set_variable("SLURM_TASK_PID", "%d", (int)getpid());
    for (char **name = split_list("SLURM_NODEID,SLURM_PROCID,SLURM_LOCALID,SLURM_GTIDS", ","); *name; name++)
        set_variable(*name, "0");
    if (task->id != task->job) {
        set_variable("SLURM_ARRAY_JOB_ID", "%llu", (unsigned long long)task->job);
        set_variable("SLURM_ARRAY_TASK_ID", "%u", task->index);
    }
    if (attempt > 1)
        set_variable("SLURM_RESTART_COUNT", "%llu", (unsigned long long)attempt - 1);
    set_temporary_directory();
}
