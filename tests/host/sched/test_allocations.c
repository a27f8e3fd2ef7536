/* Exclusive nodes, allocations, the ids of an array's tasks, and tasks that run again after a loss. */
#include "world.h"

#include <abi/cluster.h>

static void begin(void)
{
    world_with_history();
}

static void test_an_exclusive_task_has_its_node_to_itself(void)
{
    begin();
    const uint64_t small = submit("node=1"), alone = submit("count=3;exclusive=yes");
    CHECK(job(alone).running == 2 && !tasks_on(1, alone));
    failover();
    const uint64_t later = submit("node=2");
    CHECK_EQUAL(job(later).running, 0);
    exit_all(small, 0);
    CHECK_EQUAL(tasks_on(1, alone), 1);
    exit_all(alone, 0);
    CHECK_EQUAL(exit_all(later, 0), 1);
    for (uint32_t i = 0; i < NODES; i++)
        CHECK(!s->nodes[i].memory_reserved && !s->nodes[i].millicores_reserved && !s->nodes[i].slots_used);
}

static void test_an_allocation_gets_all_its_nodes_at_once(void)
{
    begin();
    const uint64_t first = submit("cpu=1"), wide = submit("nodes=3;cpu=1");
    CHECK_EQUAL(job(wide).running, 0);
    exit_all(first, 0);
    CHECK(tasks_on(1, wide) == 1 && tasks_on(2, wide) == 1 && tasks_on(3, wide) == 1);
    CHECK(!submit("nodes=4") && strstr(world.refusal, "needs 4 nodes"));
}

static void test_the_tasks_of_an_array_with_indices_have_ids(void)
{
    begin();
    const uint64_t array = submit("indices=1-7:2");
    CHECK_EQUAL(job(array).count, 4);
    failover();
    CHECK_EQUAL(submit(""), array + 5);
}

static void test_rerun_lost_repeats_only_a_loss(void)
{
    begin();
    const uint64_t id = submit("rerun-lost=yes");
    world.fences[sched_find(s, id)->tasks->row.node] = 0;
    plan();
    CHECK(job(id).running == 1 && sched_find(s, id)->tasks->row.attempt == 2);
    exit_all(id, 1);
    CHECK_EQUAL(job(id).state, JOB_FAILED);
}

static void test_a_node_of_release_0_8_gets_no_secret_that_it_cannot_use(void)
{
    begin();
    CHECK(!sched_find(s, submit("mpi=yes"))->spec.agents_secret);
    world.classes = CLUSTER_MAY_NODES;
    CHECK(sched_find(s, submit("mpi=yes"))->spec.agents_secret);
}

static void test_an_mpi_job_with_agents_can_fill_the_cluster(void)
{
    struct node_set nodes = {0};
    for (uint32_t node = 1; node <= 100; node++)
        node_set_add(&nodes, node);
    begin();
    world.cpus = 128;
    world_use_nodes(&nodes);
    s->level = TABLES_LEVEL_NOW;
    const uint64_t full = submit("mpi=yes;count=12798;cpu=1;restart=on-failure");
    failover();
    CHECK(sched_find(s, full)->spec.agents_secret);
    CHECK_EQUAL(job(full).running, 12798);
    exit_on(50, full, 1);
    obey_stops();
    pass_time(60000);
    CHECK(job(full).running == 12798 && sched_find(s, full)->last_task->row.attempt == 2);
    exit_all(full, 0);
    CHECK_EQUAL(job(full).state, JOB_SUCCEEDED);
}

static const char *refusal_of(const char *nodes, const char *key, const char *value)
{
    static struct sched_draft draft;
    sched_draft_init(&draft);
    CHECK(sched_draft_option(&draft, "checkpoint", "1m") && sched_draft_option(&draft, key, value));
    CHECK(!nodes || sched_draft_option(&draft, "nodes", nodes));
    return sched_draft_check(&draft) ? "" : draft.error;
}

static void test_a_movable_allocation_has_members(void)
{
    world_with_history();
    CHECK(sched_has_members(&sched_find(s, submit("nodes=2;checkpoint=1m"))->spec));
    CHECK(!sched_has_members(spec_of("nodes=2")) && !sched_has_members(spec_of("count=2;movable=yes")));
    CHECK(!refusal_of("64", "cpu", "1")[0]);
    CHECK(strstr(refusal_of("65", "cpu", "1"), "at most 64 nodes"));
    CHECK(strstr(refusal_of("2-3", "cpu", "1"), "not a range"));
    CHECK(strstr(refusal_of("2", "restart", "always"), "a service"));
    CHECK(strstr(refusal_of(NULL, "mpi", "yes"), "use nodes"));
}

int main(void)
{
    test_a_movable_allocation_has_members();
    test_a_node_of_release_0_8_gets_no_secret_that_it_cannot_use();
    test_an_mpi_job_with_agents_can_fill_the_cluster();
    test_an_exclusive_task_has_its_node_to_itself();
    test_an_allocation_gets_all_its_nodes_at_once();
    test_the_tasks_of_an_array_with_indices_have_ids();
    test_rerun_lost_repeats_only_a_loss();
    return 0;
}
