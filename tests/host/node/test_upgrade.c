/* Rolling upgrades, rollbacks and finalizing, with nodes that act as the previous image. */
#include "lab.h"

#include "node_state.h"

#define OLD NODE_LEVEL_OLDEST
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
    CHECK_EQUAL(node_peer_protocol(lab.machines[0].n, 2), NEW);
    CHECK_EQUAL(node_peer_protocol(lab.machines[0].n, 3), OLD);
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

int main(void)
{
    RUN(test_keys_survive_upgrade_and_rollback);
    RUN(test_finalize_needs_every_node);
    RUN(test_a_newer_disk_is_refused_untouched);
    RUN(test_an_older_image_does_not_join);
    return 0;
}
