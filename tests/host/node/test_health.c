/* A node whose log completes no writes says so, refuses requests, and loses its locks to the others. */
#include "lab.h"

static struct cluster_node row_at(uint32_t machine, uint32_t about)
{
    struct cluster_node row;
    CHECK(node_row(lab.machines[machine].n, about + 1, &row));
    return row;
}

static bool lock_is_held(uint32_t machine)
{
    struct tables_request_view view;
    return tables_request_next(node_tables(lab.machines[machine].n), 0, &view);
}

static void stall_and_recover(bool at_leader, bool log_server_ends)
{
    struct tables_result result;
    struct tables_op lock = {.kind = TABLES_LOCK,
                             .lock = {.mode = TABLES_EXCLUSIVE, .process_id = 1, .name = {"L", 1}}};
    lab_start(3, 5);
    for (uint32_t i = 0; i < 3; i++)
        lab_power_on(i, true);
    CHECK(lab_until_members(7, 20000));
    const uint32_t sick = (lab_leader() + (at_leader ? 0 : 1)) % 3, well = (sick + 1) % 3;
    CHECK_EQUAL(lab_propose(sick, lock, &result), E_OK);
    CHECK(!lab_status(sick).cannot_commit && !row_at(well, sick).log_failing);

    if (log_server_ends)
        lab_log_restart(sick);
    lab.machines[sick].log_stuck = true;
    lab_run(log_server_ends ? 7000 : 14000);
    CHECK(lab_status(sick).cannot_commit && lab_status(sick).log_failing && !lab_status(well).log_failing);
    CHECK(row_at(well, sick).log_failing && strstr(row_at(well, sick).note, "log disk fails"));
    CHECK_EQUAL(node_propose(lab.machines[sick].n, 1, &lock), E_NOT_DELIVERED);
    CHECK_EQUAL(node_read(lab.machines[sick].n, 1), E_NOT_DELIVERED);
    lab_run(30000);
    CHECK(!lock_is_held(well));
    CHECK_EQUAL(lab_put(well, "a", "kept"), E_OK);

    lab.machines[sick].log_stuck = false;
    lab_run(5000);
    CHECK(lab_until_members(7, 30000));
    CHECK(!lab_status(sick).cannot_commit && !row_at(well, sick).log_failing && lab_has(sick, "a", "kept"));
    lab_stop();
}

static void test_a_stalled_disk(void)
{
    stall_and_recover(false, false);
    stall_and_recover(true, false);
}

static void test_a_failing_disk(void)
{
    stall_and_recover(false, true);
}

int main(void)
{
    RUN(test_a_stalled_disk);
    RUN(test_a_failing_disk);
    return 0;
}
