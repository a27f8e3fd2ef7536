/* A removed node's number goes to a new machine, and the old one is not taken for it. */
#include "lab.h"

#include <string.h>

static void replace_node_4(uint64_t seed, bool hears_its_removal)
{
    lab_start(3, seed);
    for (uint32_t i = 0; i < 4; i++)
        lab_power_on(i, i < 3);
    CHECK(lab_until_members(15, 30000));
    lab_run(500);
    if (!hears_its_removal)
        lab_power_cut(3);
    CHECK_EQUAL(lab_members(0, CLUSTER_MEMBERS_REMOVE, 4), E_OK);
    lab_run(2000);
    if (hears_its_removal)
        lab_power_cut(3);
    lab.machines[4].letter = 'd';
    lab_power_on(4, false);
    CHECK(lab_until_members(23, 30000));
    CHECK_EQUAL(lab_status(4).node, 4);
    CHECK_EQUAL(lab_put(4, "new", "yes"), E_OK);
}

static void test_the_old_machine_returns(void)
{
    for (uint64_t seed = 1; seed <= 6; seed++) {
        replace_node_4(seed, seed & 1);
        lab_power_cut(4);
        lab_power_on(3, false);
        lab_run(20000);
        CHECK_EQUAL(lab_status(3).reason, CLUSTER_REASON_REMOVED);
        CHECK(lab_status(0).nodes_known == 4 && lab_status(0).nodes_up == 3);
        for (uint32_t i = 0; i < 3; i++)
            CHECK(!(lab.machines[i].calls_up >> 4 & 1));
        lab_power_on(4, false);
        CHECK(lab_until_members(23, 30000));
        lab_run(3000);
        CHECK(lab.machines[0].calls_up >> 4 & 1);
        CHECK_EQUAL(lab_wipe(3), E_OK);
        CHECK(lab_until_members(31, 30000));
        CHECK(lab_status(3).node == 5 && lab_has(3, "new", "yes"));
        CHECK(strcmp(tables_node(node_tables(lab.machines[0].n), 5)->name, "node5") == 0);
        lab_stop();
    }
}

static void test_power_requests(void)
{
    lab_start(3, 9);
    for (uint32_t i = 0; i < 3; i++)
        lab_power_on(i, true);
    CHECK(lab_until_members(7, 30000));
    CHECK_EQUAL(node_power(lab.machines[0].n, 4, CLUSTER_POWER_OFF), E_NOT_DELIVERED);
    CHECK_EQUAL(node_power(lab.machines[0].n, 2, CLUSTER_POWER_REBOOT), E_OK);
    CHECK_EQUAL(node_power(lab.machines[0].n, 2, CLUSTER_POWER_OFF), E_OK);
    CHECK_EQUAL(node_power(lab.machines[0].n, 2, CLUSTER_POWER_REBOOT), E_OK);
    lab_run(500);
    CHECK(node_power_wanted(lab.machines[1].n) == CLUSTER_POWER_OFF && !node_power_wanted(lab.machines[2].n));
    lab_stop();
}

int main(void)
{
    RUN(test_the_old_machine_returns);
    RUN(test_power_requests);
    return 0;
}
