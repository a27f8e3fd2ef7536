/* A cluster of 1,000 nodes, and node numbers that no mask and no byte holds. */
#include "world.h"

#include <sched/node_ranges.h>

#define ALL CLUSTER_NODES_MAX

static void reset(uint32_t first, uint32_t step)
{
    struct node_set nodes = {0};
    for (uint32_t n = first; n <= ALL; n += step)
        node_set_add(&nodes, n);
    world_reset();
    s->level = TABLES_LEVEL_NOW;
    world_use_nodes(&nodes);
}

static struct job_node_list list_of(uint32_t first, uint32_t last)
{
    struct job_node_list list = {.is_listed = true};
    for (uint32_t n = first; n <= last; n++)
        list.numbers[list.count++] = (uint16_t)n;
    return list;
}

static void test_an_array_spreads_over_all_nodes_and_survives_a_failover(void)
{
    reset(1, 1);
    const uint64_t id = submit("count=2500;cpu=0.5");
    failover();
    for (uint32_t n = 1; n <= ALL; n++)
        CHECK_EQUAL(tasks_on(n, id), 2);
    CHECK(strstr(job(id).reason, "not enough free CPU (1000 nodes)"));
    CHECK(exit_on(777, id, 0) == 2 && tasks_on(777, id) == 2);
    world.fences[ALL] = 0;
    plan();
    CHECK(job(id).lost == 2 && !tasks_on(ALL, id));
}

static void test_ties_rotate_with_the_job(void)
{
    reset(100, 100);
    for (uint32_t i = 0; i < 25; i++) {
        const uint64_t id = submit("");
        CHECK_EQUAL(sched_find(s, id)->tasks->row.node, 100 + i % 10 * 100);
        exit_all(id, 0);
    }
}

static void test_a_wide_job_keeps_its_reservation_on_high_nodes(void)
{
    reset(1, 1);
    const uint64_t first = submit("cpu=1;timeout=100;node=1");
    const uint64_t wide = submit("mpi=yes;count=1000;cpu=1");
    const uint64_t longer = submit("cpu=1;timeout=1000;node=1000"), shorter = submit("cpu=1;timeout=10;node=999");
    CHECK(job(wide).state == JOB_PENDING && job(longer).state == JOB_PENDING && tasks_on(999, shorter) == 1);
    CHECK(exit_all(shorter, 0) == 1 && exit_all(first, 0) == 1);
    CHECK(job(wide).running == ALL && job(longer).state == JOB_PENDING);
}

static void test_preemption_holds_a_high_node(void)
{
    reset(500, 500);
    const uint64_t low = submit("count=9;cpu=0.5;priority=-1"), high = submit("cpu=1;node=1000");
    CHECK(obey_stops() == 2 && tasks_on(ALL, high) == 1 && !tasks_on(ALL, low));
}

static void test_lists_of_nodes_are_stored_whole(void)
{
    reset(1, 1);
    struct job_partition_plan partition = {.row.name = "high", .nodes = list_of(2, ALL)};
    struct job_window_row window = {.name = "most", .start_s = 1, .nodes = list_of(1, ALL - 1)};
    s->now_s = 10;
    sched_set_partition_plan(s, &partition, false, world.refusal);
    sched_set_window(s, &window, false, world.refusal);
    CHECK(!world.refusal[0] && plan());
    failover();
    const struct node_set members = sched_partition_members(s, "high");
    CHECK(node_set_count(&members) == ALL - 1 && sched_window(s, 0, &window) && window.nodes.count == ALL - 1);
    const uint64_t id = submit("count=3;cpu=1;partition=high");
    CHECK(job(id).running == 1 && tasks_on(ALL, id) == 1);
    s->nodes[499].node = 0;
    sched_forget_removed(s);
    CHECK(sched_partition_plan(s, 0, &partition) && partition.nodes.count == ALL - 2);
}

static void test_the_target_of_a_move_is_stored_whole(void)
{
    static const uint32_t targets[] = {65, 255, 256, 257, ALL};
    for (size_t i = 0; i < sizeof targets / sizeof targets[0]; i++) {
        reset(1, 1);
        const uint64_t id = submit("movable=yes");
        sched_move(s, sched_find(s, id), 0, targets[i], false, world.refusal);
        CHECK(!world.refusal[0] && plan());
        failover();
        const struct sched_task *task = sched_find(s, id)->tasks;
        CHECK(task->move->target == targets[i] && sched_move_row(task).target);
        tell(task, (struct task_news){0});
        struct direct_answer answer;
        const struct direct_report report = {.fence = 1, .job = id, .node = 1, .allocation = 1, .event = DIRECT_BEGIN};
        CHECK(sched_direct_step(s, &report, &answer) == E_OK && answer.arrival.node == targets[i]);
    }
}

static void test_a_high_node_that_fails_tasks_is_set_aside(void)
{
    reset(500, 500);
    const uint64_t id = submit("count=100;cpu=1");
    exit_on(500, id, 0);
    for (uint32_t i = 0; i < 3; i++)
        CHECK_EQUAL(exit_on(ALL, id, 1), 1);
    CHECK(!tasks_on(ALL, id) && strstr(job(id).reason, "set aside"));
}

static void test_the_head_excludes_only_the_nodes_of_its_mask(void)
{
    const uint8_t head[17] = {1, [9] = 2};
    CHECK(!sched_head_may_concern(head, sizeof head, 1) && sched_head_may_concern(head, sizeof head, 2));
    CHECK(!sched_head_may_concern(head, sizeof head, 64) && sched_head_may_concern(head, sizeof head, 65));
}

static void test_an_allocation_can_have_all_nodes(void)
{
    reset(1, 1);
    const uint64_t busy = submit("cpu=1;node=500"), range = submit("nodes=66-1000;cpu=1");
    const uint64_t all = submit("nodes=1000;cpu=1");
    failover();
    CHECK(job(range).running == ALL - 1 && !tasks_on(500, range) && job(all).state == JOB_PENDING);
    CHECK(exit_all(range, 0) == ALL - 1 && exit_all(busy, 0) == 1 && job(all).running == ALL);
    world.fences[ALL] = 0;
    plan();
    CHECK(obey_stops() == ALL - 1 && job(all).state == JOB_FAILED);
}

static void test_constraints_have_ranges_of_nodes(void)
{
    static const char *const invalid[] = {"node=@", "node=@0", "node=@1001", "node=@2,1", "node!=@1,", "rack=@1"};
    reset(1, 1);
    const uint64_t id = submit("count=9;cpu=1;require=node=@2,64-66,999-1000;require=node!=@1-2,65");
    CHECK(job(id).running == 4 && tasks_on(64, id) && tasks_on(66, id) && tasks_on(999, id) && tasks_on(ALL, id));
    for (size_t i = 0; i < sizeof invalid / sizeof *invalid; i++) {
        struct sched_draft draft;
        sched_draft_init(&draft);
        CHECK(!sched_draft_option(&draft, "require", invalid[i]));
    }
}

static void test_any_set_of_nodes_fits_a_small_specification(void)
{
    for (uint32_t period = 2; period <= 5; period++) {
        struct node_set nodes = {0}, read = {0};
        char text[SCHED_NODE_RANGES_BYTES];
        for (uint32_t node = 1; node <= ALL; node++)
            if (node % period)
                node_set_add(&nodes, node);
        sched_node_ranges_write(&nodes, text);
        CHECK(strlen(text) < 2700 && sched_node_ranges_read(text, &read) && memcmp(&read, &nodes, sizeof read) == 0);
        for (uint32_t node = 1; node <= ALL; node++)
            CHECK_EQUAL(sched_node_ranges_have(text, node), node % period != 0);
    }
}

static void test_input_on_a_high_node_is_preferred(void)
{
    struct sched_draft draft;
    struct sched_demand demand;
    reset(1, 1);
    sched_draft_init(&draft);
    draft.spec.preferred = sched_node_bit(2);
    CHECK(sched_draft_add(&draft, SCHED_PREFERRED, "65,1000"));
    sched_demand_begin(&demand, &draft.spec, &s->known);
    const struct node_set best = sched_best(s->nodes, &demand);
    CHECK(node_set_count(&best) == 3 && node_set_has(&best, 2) && node_set_has(&best, 65) && node_set_has(&best, ALL));
}

int main(void)
{
    RUN(test_an_allocation_can_have_all_nodes);
    RUN(test_constraints_have_ranges_of_nodes);
    RUN(test_any_set_of_nodes_fits_a_small_specification);
    RUN(test_input_on_a_high_node_is_preferred);
    RUN(test_an_array_spreads_over_all_nodes_and_survives_a_failover);
    RUN(test_ties_rotate_with_the_job);
    RUN(test_a_wide_job_keeps_its_reservation_on_high_nodes);
    RUN(test_preemption_holds_a_high_node);
    RUN(test_lists_of_nodes_are_stored_whole);
    RUN(test_the_target_of_a_move_is_stored_whole);
    RUN(test_a_high_node_that_fails_tasks_is_set_aside);
    RUN(test_the_head_excludes_only_the_nodes_of_its_mask);
    return 0;
}
