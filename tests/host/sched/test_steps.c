/* The nodes and CPUs that a step gets within its job. */
#include "world.h"

#include <sched/step.h>

static struct sched_step_part parts[NODES_MAX];

static struct sched_step step_of(uint32_t count, uint64_t cpus)
{
    return (struct sched_step){
        {{7, 4, 0}, {2, 4, 0}, {NODES_MAX, 128, 0}}, 3, .parts = count, .cpus = {cpus, cpus, cpus}};
}

static void test_small_steps_rotate_and_whole_ones_keep_the_order(void)
{
    struct sched_step small = step_of(2, 1), whole = step_of(3, UINT64_MAX);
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
    struct sched_step step = step_of(1, 2);
    step.nodes[0].held_cpus = 3;
    CHECK(sched_place_step(&step, parts) && parts[0].node == 2);
    step.fixed = 1;
    CHECK(!sched_place_step(&step, parts));
    step.nodes[0].held_cpus = 2;
    CHECK(sched_place_step(&step, parts) && parts[0].node == 7 && parts[0].cpus == 2);
}

static void test_a_smaller_part_takes_a_node_that_was_skipped(void)
{
    struct sched_step step = step_of(3, 2);
    step.nodes[0].held_cpus = 3;
    CHECK(!sched_place_step(&step, parts));
    step.cpus[2] = 1;
    CHECK(sched_place_step(&step, parts) && parts[2].node == 7);
}

int main(void)
{
    RUN(test_small_steps_rotate_and_whole_ones_keep_the_order);
    RUN(test_a_busy_node_is_skipped_unless_it_is_named);
    RUN(test_a_smaller_part_takes_a_node_that_was_skipped);
    return 0;
}
