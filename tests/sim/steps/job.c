/* The job around a step, as `sbatch -N NODES --ntasks-per-node RANKS` makes it: an allocation with a task on each node.
 */
#include "sim.h"

#include <base/levels.h>

#include "world.h"

static void make_cluster(uint32_t count, uint32_t cpus)
{
    struct node_set nodes = {0};
    for (uint32_t node = 1; node <= count; node++)
        node_set_add(&nodes, node);
    world_with_history();
    s->level = TABLES_LEVEL_NOW;
    world.cpus = cpus;
    world_use_nodes(&nodes);
    CHECK(plan());
}

struct job_outcome run_job(struct scenario *scenario)
{
    static uint32_t nodes[CLUSTER_NODES_MAX];
    char options[64];
    const uint32_t count = scenario->layout.positions, cpus = scenario->layout.ranks / count;
    make_cluster(count, cpus);
    const uint32_t commits_before = world.commits;
    snprintf(options, sizeof options, "nodes=%u;cpu=%u", count, cpus);
    const uint64_t id = submit(options);
    REQUIRE(id && job(id).running == count, "the job has not got its nodes: %s", world.refusal);
    for (const struct sched_task *task = sched_find(s, id)->tasks; task; task = task->next)
        nodes[task->row.rank] = task->row.node;
    scenario->nodes = nodes;
    struct job_outcome result = {.step = run_step(scenario)};
    if (result.step.first_failure.kind == AGENT_LOST) {
        world.fences[result.step.first_failure.end.node] = 0;
        CHECK(plan());
        REQUIRE(obey_stops() == count - 1, "the scheduler does not stop the job on its other nodes");
    }
    (void)exit_all(id, result.step.first_failure.kind ? 1 : 0);
    REQUIRE(job(id).state == JOB_SUCCEEDED || job(id).state == JOB_FAILED, "the job has not finished");
    result.has_succeeded = job(id).state == JOB_SUCCEEDED;
    archive();
    REQUIRE(world.stored_jobs == 1, "the history lacks the job");
    result.commits = world.commits - commits_before;
    return result;
}
