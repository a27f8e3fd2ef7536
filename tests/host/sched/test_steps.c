/* The nodes and CPUs that a step gets within its job. */
#include "world.h"

#include <sched/step.h>

static struct sched_step_node nodes[CLUSTER_NODES_MAX];
static struct sched_step_part parts[CLUSTER_NODES_MAX];

static struct sched_step step_of(uint32_t count, const uint64_t *cpus)
{
    memcpy(nodes, (struct sched_step_node[]){{7, 4, 0}, {2, 4, 0}, {CLUSTER_NODES_MAX, 128, 0}}, 3 * sizeof *nodes);
    return (struct sched_step){nodes, 3, .parts = count, .cpus = cpus};
}

static void test_small_steps_rotate_and_whole_ones_keep_the_order(void)
{
    struct sched_step small = step_of(2, (uint64_t[]){1, 1});
    struct sched_step whole = step_of(3, (uint64_t[]){UINT64_MAX, UINT64_MAX, UINT64_MAX});
    for (uint32_t id = 0; id < 6; id++) {
        small.id = whole.id = id;
        CHECK(sched_place_step(&small, parts));
        CHECK(parts[0].node == small.nodes[id % 3].node && parts[1].node == small.nodes[(id + 1) % 3].node);
        CHECK(sched_place_step(&whole, parts));
        for (uint32_t i = 0; i < 3; i++)
            CHECK(parts[i].node == whole.nodes[i].node && parts[i].cpus == whole.nodes[i].cpus);
    }
}

static void test_a_busy_node_is_skipped_unless_it_is_named(void)
{
    struct sched_step step = step_of(1, (uint64_t[]){2});
    nodes[0].held_cpus = 3;
    CHECK(sched_place_step(&step, parts) && parts[0].node == 2);
    step.fixed = 1;
    CHECK(!sched_place_step(&step, parts));
    nodes[0].held_cpus = 2;
    CHECK(sched_place_step(&step, parts) && parts[0].node == 7 && parts[0].cpus == 2);
}

static void test_a_smaller_part_takes_a_node_that_was_skipped(void)
{
    uint64_t cpus[] = {2, 2, 2};
    const struct sched_step step = step_of(3, cpus);
    nodes[0].held_cpus = 3;
    CHECK(!sched_place_step(&step, parts));
    cpus[2] = 1;
    CHECK(sched_place_step(&step, parts) && parts[2].node == 7);
}

static void test_a_step_takes_all_free_nodes_of_the_largest_job(void)
{
    static uint64_t cpus[CLUSTER_NODES_MAX];
    struct sched_step step = {nodes, CLUSTER_NODES_MAX, .parts = CLUSTER_NODES_MAX, .cpus = cpus};
    for (uint32_t i = 0; i < CLUSTER_NODES_MAX; i++) {
        nodes[i] = (struct sched_step_node){i + 1, 1, i == 500};
        cpus[i] = 1;
    }
    CHECK(!sched_place_step(&step, parts));
    step.parts--;
    CHECK(sched_place_step(&step, parts));
    for (uint32_t i = 0; i < step.parts; i++)
        CHECK_EQUAL(parts[i].node, i + 1 + (i >= 500));
}

int main(void)
{
    RUN(test_a_step_takes_all_free_nodes_of_the_largest_job);
    RUN(test_small_steps_rotate_and_whole_ones_keep_the_order);
    RUN(test_a_busy_node_is_skipped_unless_it_is_named);
    RUN(test_a_smaller_part_takes_a_node_that_was_skipped);
    return 0;
}
