/* `upgrade` of many nodes. world.c checks each reboot. */
#include "world.h"

static void check_all_upgraded_but(uint32_t left_out)
{
    for (uint32_t node = 1; node <= CLUSTER_NODES_MAX; node++) {
        CHECK_EQUAL(world.nodes[node].boots, world.nodes[node].exists && node != left_out);
        CHECK(world.nodes[node].role != CLUSTER_MEMBERS_DRAIN);
    }
}

static void a_thousand_nodes_go_in_batches(void)
{
    world_begin(1000, 8);
    world.self = 500;
    world.nodes[65].has_store = world.nodes[1000].has_store = world.nodes[256].votes = true;
    world.nodes[999].role = CLUSTER_MEMBERS_DEMOTE;
    CHECK_EQUAL(command(upgrade_run, "upgrade"), 0);
    check_all_upgraded_but(0);
    CHECK_EQUAL(world.nodes[999].role, CLUSTER_MEMBERS_DEMOTE);
    CHECK_EQUAL(world.most_away, 50);
    CHECK_EQUAL(world.most_drained, 50);
    CHECK_EQUAL(world.last_rebooted, 500);
    CHECK_OUTPUT("988 of 1000 nodes are upgraded\n");
}

static void a_small_cluster_goes_node_by_node(void)
{
    world_begin(3, 3);
    world.self = 2;
    world.nodes[1000] = (struct mock_node){.exists = true, .role = CLUSTER_MEMBERS_ADD, .image = 1};
    CHECK_EQUAL(command(upgrade_run, "upgrade 1000 1"), 0);
    CHECK_STRING(world.output, "node 1000: draining\nnode 1000: rebooting\nnode 1000: runs 0.7+00000002\n"
                               "node 1: draining\nnode 1: rebooting\nnode 1: runs 0.7+00000002\n");
    world.nodes[1000].is_down = true;
    CHECK_EQUAL(command(upgrade_run, "upgrade"), 1);
    CHECK_OUTPUT("node 1000 is not ready");
}

static void an_image_that_does_not_boot_costs_one_node(void)
{
    world_begin(1000, 5);
    for (uint32_t node = 1; node <= 1000; node++)
        world.nodes[node].never_returns = true;
    CHECK_EQUAL(command(upgrade_run, "upgrade --wait 6"), 1);
    CHECK_EQUAL(world.reboots, 1);
    CHECK_OUTPUT("node 6 did not rejoin within 6 s");
    CHECK_OUTPUT("run `nodes undrain 6`");
    CHECK_OUTPUT("run `upgrade 1-1000`");
}

static void the_printed_commands_finish_a_failed_upgrade(void)
{
    char line[SCHED_NODE_RANGES_BYTES];
    world_begin(100, 5);
    world.nodes[80].never_returns = true;
    CHECK_EQUAL(command(upgrade_run, "upgrade --wait 6 --batch 20"), 1);
    CHECK_OUTPUT("node 80 stays drained");
    CHECK_EQUAL(sscanf(strstr(world.output, "to go on"), "to go on, run `%3999[^`]", line), 1);
    world.nodes[80] = (struct mock_node){.exists = true, .role = CLUSTER_MEMBERS_DRAIN};
    world.reboots = 0;
    CHECK_EQUAL(command(nodes_run, "nodes undrain 79-81"), 0);
    CHECK_EQUAL(command(upgrade_run, line), 0);
    check_all_upgraded_but(0);
}

static void a_dead_node_is_skipped_unless_it_is_essential(void)
{
    world_begin(100, 5);
    world.nodes[90].is_down = world.nodes[90].has_store = true;
    CHECK_EQUAL(command(upgrade_run, "upgrade"), 1);
    CHECK_OUTPUT("node 90 is not ready");
    CHECK_EQUAL(world.reboots, 0);
    world.nodes[90].has_store = false;
    CHECK_EQUAL(command(upgrade_run, "upgrade"), 1);
    check_all_upgraded_but(90);
}

static void surprise(uint32_t node)
{
    world.nodes[node].has_store |= node == 70;
    world.nodes[node].votes |= node == 71;
    world.nodes[node].is_down |= node == 72;
}

static void a_node_can_change_during_its_drain(void)
{
    world_begin(100, 5);
    world.on_drain = surprise;
    CHECK_EQUAL(command(upgrade_run, "upgrade --batch 30"), 1);
    check_all_upgraded_but(72);
}

static void remove_one(uint32_t node)
{
    if (node == 70)
        world.nodes[node].role = CLUSTER_MEMBERS_REMOVE;
}

static void a_node_that_is_removed_meanwhile_stays_removed(void)
{
    world_begin(100, 2);
    world.on_drain = remove_one;
    CHECK_EQUAL(command(upgrade_run, "upgrade --batch 30 6-100"), 0);
    CHECK_EQUAL(world.nodes[70].role, CLUSTER_MEMBERS_REMOVE);
    CHECK_EQUAL(world.reboots, 94);
}

static void undraining_a_set_keeps_other_roles(void)
{
    world_begin(100, 5);
    world.nodes[10].role = world.nodes[40].role = CLUSTER_MEMBERS_DRAIN;
    world.nodes[11].role = CLUSTER_MEMBERS_PROMOTE;
    world.nodes[12].role = CLUSTER_MEMBERS_DEMOTE;
    world.nodes[50].role = CLUSTER_MEMBERS_REMOVE;
    CHECK_EQUAL(command(nodes_run, "nodes undrain 10-40,50"), 0);
    CHECK(world.nodes[10].role == CLUSTER_MEMBERS_ADD && world.nodes[40].role == CLUSTER_MEMBERS_ADD);
    CHECK_EQUAL(world.nodes[11].role, CLUSTER_MEMBERS_PROMOTE);
    CHECK_EQUAL(world.nodes[12].role, CLUSTER_MEMBERS_DEMOTE);
    CHECK_EQUAL(world.nodes[50].role, CLUSTER_MEMBERS_REMOVE);
}

static void a_long_task_holds_up_only_its_node(void)
{
    world_begin(100, 5);
    world.nodes[53].busy_until_ns = world.now_ns + 400 * SECOND_NS;
    CHECK_EQUAL(command(upgrade_run, "upgrade --batch 10"), 0);
    check_all_upgraded_but(0);
    for (uint32_t node = 6; node <= 100; node++)
        CHECK(node == 53 || world.nodes[node].back_ns < world.nodes[53].busy_until_ns);
    CHECK_OUTPUT("waiting for 1 task on node 53");
}

static void a_confined_service_keeps_a_task(void)
{
    world_begin(100, 5);
    for (uint32_t node = 97; node <= 100; node++)
        world.nodes[node].has_service = true;
    world.nodes[98].busy_until_ns = world.nodes[99].busy_until_ns = world.nodes[100].busy_until_ns =
        world.now_ns + 100 * SECOND_NS;
    CHECK_EQUAL(command(upgrade_run, "upgrade --batch 50"), 0);
    check_all_upgraded_but(0);
}

static void nodes_with_members_follow_the_others(uint32_t count, const char *line)
{
    world_begin(count, 5);
    world.nodes[2].has_member = world.nodes[6].has_member = world.nodes[7].has_member = true;
    CHECK_EQUAL(command(upgrade_run, line), 0);
    check_all_upgraded_but(0);
    CHECK_EQUAL(world.last_rebooted, world.self);
    for (const struct mock_node *late = &world.nodes[2]; late <= &world.nodes[count]; late++)
        for (const struct mock_node *other = &world.nodes[2]; other <= &world.nodes[count]; other++)
            CHECK(!late->has_member || other->has_member || other->back_ns < late->gone_ns);
}

static void members_come_late_node_by_node(void)
{
    nodes_with_members_follow_the_others(8, "upgrade");
}

static void members_come_late_in_batches(void)
{
    nodes_with_members_follow_the_others(100, "upgrade --batch 10");
}

static void without_a_report_of_data_no_batch_goes(void)
{
    world_begin(70, 5);
    world.hides_storage = true;
    CHECK_EQUAL(command(upgrade_run, "upgrade --force --batch 10 66-70"), 0);
    CHECK_EQUAL(world.reboots, 5);
    CHECK_EQUAL(world.most_away, 1);
}

static void one_old_node_is_not_overlooked(void)
{
    world_begin(1000, 5);
    for (uint32_t node = 1; node < 1000; node++)
        world.nodes[node].image = 2;
    CHECK_EQUAL(command(upgrade_run, "upgrade status --summary"), 0);
    CHECK_OUTPUT("  999  0.7+00000002       9    2  ready  1-999\n    1  0.7+00000001       8    2  ready  1000\n");
    CHECK_OUTPUT("Some nodes still run the previous image.");
    CHECK_EQUAL(command(upgrade_run, "upgrade finalize"), 1);
    CHECK_OUTPUT("node 1000 supports only format level 8");
}

int main(void)
{
    RUN_ALONE(a_thousand_nodes_go_in_batches);
    RUN_ALONE(a_small_cluster_goes_node_by_node);
    RUN_ALONE(an_image_that_does_not_boot_costs_one_node);
    RUN_ALONE(the_printed_commands_finish_a_failed_upgrade);
    RUN_ALONE(a_dead_node_is_skipped_unless_it_is_essential);
    RUN_ALONE(a_node_can_change_during_its_drain);
    RUN_ALONE(a_node_that_is_removed_meanwhile_stays_removed);
    RUN_ALONE(undraining_a_set_keeps_other_roles);
    RUN_ALONE(a_long_task_holds_up_only_its_node);
    RUN_ALONE(a_confined_service_keeps_a_task);
    RUN_ALONE(members_come_late_node_by_node);
    RUN_ALONE(members_come_late_in_batches);
    RUN_ALONE(without_a_report_of_data_no_batch_goes);
    RUN_ALONE(one_old_node_is_not_overlooked);
    return 0;
}
