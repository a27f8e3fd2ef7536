/* Rolling upgrades, rollbacks and finalizing, with nodes that act as older images. */
#include "lab.h"

#include "node_state.h"

#define OLD LEVEL_PREVIOUS_RELEASE
#define NEW TABLES_LEVEL_NOW

static void boot(uint32_t machine, uint32_t level)
{
    lab_power_cut(machine);
    lab.machines[machine].level = level;
    lab_power_on(machine, false);
}

static void create(uint32_t level)
{
    lab_start(3, 7);
    lab.window_entries = 256;
    for (uint32_t i = 0; i < 3; i++) {
        lab.machines[i].level = level;
        lab_power_on(i, true);
    }
    CHECK(lab_until_members(7, 20000));
    CHECK_EQUAL(lab_put(0, "colour", "blue"), E_OK);
}

static void roll(uint32_t level)
{
    for (uint32_t i = 0; i < 3; i++) {
        boot(i, level);
        CHECK(lab_until_members(7, 20000));
    }
    lab_run(3000);
}

static void check_after_restart(uint32_t level)
{
    for (uint32_t i = 0; i < 3; i++)
        boot(i, lab.machines[i].level);
    CHECK(lab_until_members(7, 20000));
    for (uint32_t i = 0; i < 3; i++) {
        CHECK(lab_has(i, "colour", "blue"));
        CHECK_EQUAL(tables_level(node_tables(lab.machines[i].n)), level);
    }
    lab_check_equal(7);
}

static void test_keys_survive_upgrade_and_rollback(void)
{
    for (int snapshot = 0; snapshot < 2; snapshot++) {
        create(OLD);
        roll(NEW);
        for (int i = 0; i < 200 * snapshot; i++)
            CHECK_EQUAL(lab_put(0, "filler", "x"), E_OK);
        check_after_restart(OLD);
        roll(OLD);
        check_after_restart(OLD);
        roll(NEW);
        CHECK_EQUAL(node_finalize(lab.machines[1].n), E_OK);
        lab_run(1000);
        CHECK_EQUAL(lab.machines[0].disk.snapshot_index != 0, snapshot);
        check_after_restart(NEW);
        lab_stop();
    }
}

static void test_finalize_needs_every_node(void)
{
    create(OLD);
    roll(NEW);
    lab_power_cut(2);
    lab_run(8000);
    CHECK_EQUAL(node_finalize(lab.machines[0].n), E_BUSY);
    boot(2, OLD);
    CHECK(lab_until_members(7, 20000));
    lab_run(1000);
    CHECK_EQUAL(node_finalize(lab.machines[0].n), E_BUSY);
    lab_stop();
}

static void test_one_boot_without_the_disk_does_not_prevent_finalizing(void)
{
    create(OLD);
    roll(NEW);
    for (int has_disk = 0; has_disk < 2; has_disk++) {
        lab_power_cut(2);
        lab.machines[2].has_disk = has_disk;
        lab_power_on(2, false);
        CHECK(lab_until_members(7, 20000));
    }
    lab_run(3000);
    CHECK_EQUAL(raft_conf_now(lab.machines[0].n->raft)->count, 4);
    CHECK_EQUAL(node_finalize(lab.machines[0].n), E_OK);
    lab_run(1000);
    check_after_restart(NEW);
    lab_stop();
}

static void test_a_newer_disk_is_refused_untouched(void)
{
    static struct disk before;
    const struct machine *m = &lab.machines[2];
    create(NEW);
    boot(2, OLD);
    disk_copy(&before, &m->disk);
    lab_run(30000);
    CHECK(strstr(m->log, NODE_DISK_TOO_NEW));
    CHECK(node_stopped(m->n));
    CHECK(!memcmp(before.payload, m->disk.payload, sizeof(before.payload)));
    CHECK_EQUAL(m->disk.record_count, before.record_count);
    boot(2, NEW);
    CHECK(lab_until_members(7, 20000));
    CHECK(lab_status(2).voter);
    disk_blank(&before);
    lab_stop();
}

static void test_an_older_image_does_not_join(void)
{
    create(NEW);
    boot(3, OLD);
    lab_run(10000);
    CHECK(strstr(lab.machines[3].log, NODE_TOO_OLD));
    CHECK_EQUAL(lab.machines[3].disk.state, LOG_BLANK);
    lab_stop();
}

static void test_older_disks_open_after_a_stop(void)
{
    for (uint32_t level = NODE_LEVEL_OLDEST; level < OLD; level += OLD - 1 - NODE_LEVEL_OLDEST) {
        create(level);
        for (uint32_t i = 0; i < 3; i++)
            lab.machines[i].level = NEW;
        check_after_restart(level);
        CHECK_EQUAL(lab_status(0).reason, CLUSTER_REASON_NOT_FINALIZED);
        lab_run(3000);
        CHECK_EQUAL(node_finalize(lab.machines[1].n), E_OK);
        lab_run(1000);
        CHECK_EQUAL(lab_status(0).reason, CLUSTER_REASON_NONE);
        check_after_restart(NEW);
        lab_stop();
    }
}

/* The others run an earlier release, or the previous one without having finalized it. */
static void test_no_node_joins_a_running_cluster_below_the_previous_level(void)
{
    for (uint32_t others = OLD - 1; others <= OLD; others++) {
        create(OLD - 1);
        roll(others);
        boot(2, NEW);
        boot(3, NEW);
        lab_run(5000);
        const uint64_t last_index = lab_status(2).last_index;
        CHECK_EQUAL(lab_put(0, "later", "yes"), E_OK);
        lab_run(20000);
        for (uint32_t i = 2; i <= 3; i++) {
            CHECK_EQUAL(lab_status(i).reason, CLUSTER_REASON_EARLIER_RELEASE);
            CHECK(strstr(lab.machines[i].log, NODE_EARLIER_RELEASE));
        }
        CHECK_EQUAL(lab_status(2).last_index, last_index);
        CHECK_EQUAL(lab.machines[3].disk.state, LOG_BLANK);
        CHECK(!strstr(lab.machines[0].log, NODE_TOO_OLD));
        boot(2, others);
        CHECK(lab_until_members(7, 20000) && lab_has(2, "later", "yes"));
        lab_stop();
    }
}

static void test_a_cluster_in_memory_is_not_replaced_node_by_node(void)
{
    lab_start(3, 7);
    for (uint32_t i = 0; i < 3; i++) {
        lab.machines[i].level = OLD - 1;
        lab.machines[i].has_disk = false;
        lab_power_on(i, true);
    }
    CHECK(lab_until_members(7, 20000));
    CHECK_EQUAL(lab_put(0, "colour", "blue"), E_OK);
    lab_power_cut(2);
    lab.machines[2].level = NEW;
    lab_power_on(2, true);
    lab_run(20000);
    CHECK_EQUAL(lab_status(2).reason, CLUSTER_REASON_EARLIER_RELEASE);
    CHECK(lab_status(0).quorum && lab_has(0, "colour", "blue"));
    lab_stop();
}

static void test_a_waiting_cluster_refuses_an_older_node(void)
{
    struct cluster_node row;
    create(OLD - 1);
    boot(0, NEW);
    boot(1, NEW);
    CHECK(lab_until_members(3, 20000));
    lab_run(40000);
    CHECK(strstr(lab.machines[2].log, NODE_TOO_OLD) && lab_status(2).state != CLUSTER_MEMBER);
    CHECK(node_row(lab.machines[0].n, 3, &row) && strstr(row.note, "its image is too old"));
    CHECK_EQUAL(lab_status(0).reason, CLUSTER_REASON_NOT_FINALIZED);
    CHECK_EQUAL(node_finalize(lab.machines[0].n), E_BUSY);
    CHECK_EQUAL(lab_members(0, CLUSTER_MEMBERS_REMOVE, 3), E_OK);
    CHECK_EQUAL(node_finalize(lab.machines[0].n), E_OK);
    lab_run(1000);
    CHECK_EQUAL(tables_level(node_tables(lab.machines[1].n)), NEW);
    lab_stop();
}

int main(void)
{
    RUN(test_keys_survive_upgrade_and_rollback);
    RUN(test_finalize_needs_every_node);
    RUN(test_one_boot_without_the_disk_does_not_prevent_finalizing);
    RUN(test_a_newer_disk_is_refused_untouched);
    RUN(test_an_older_image_does_not_join);
    RUN(test_older_disks_open_after_a_stop);
    RUN(test_no_node_joins_a_running_cluster_below_the_previous_level);
    RUN(test_a_cluster_in_memory_is_not_replaced_node_by_node);
    RUN(test_a_waiting_cluster_refuses_an_older_node);
    return 0;
}
