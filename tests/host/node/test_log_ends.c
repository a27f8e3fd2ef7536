/* The log server is a process and may end at any moment: each of these runs is done again and again, and each time it
 * ends at the next of the messages between it and the kernel. Nothing that was acknowledged is lost, and all goes on.
 */
#include "lab.h"

#include "node_state.h"

#define RUNS_MAX 400u

static struct disk images[LAB_NODES];

static void keep(uint32_t machines)
{
    for (uint32_t i = 0; i < machines; i++) {
        lab_power_cut(i);
        disk_copy(&images[i], &lab.machines[i].disk);
    }
}

static void begin(uint32_t voters, uint64_t seed)
{
    lab_start(voters, seed);
    lab.window_entries = 32;
}

static void begin_from_images(uint32_t voters, uint64_t seed)
{
    begin(voters, seed);
    for (uint32_t i = 0; i < voters; i++) {
        lab.machines[i].boot = 100; /* not one that the images know */
        disk_copy(&lab.machines[i].disk, &images[i]);
    }
}

static void drop_images(void)
{
    for (uint32_t i = 0; i < LAB_NODES; i++)
        disk_blank(&images[i]);
}

static void on(uint32_t mask, bool genesis)
{
    for (uint32_t i = 0; i < LAB_NODES; i++) {
        if (mask >> i & 1)
            lab_power_on(i, genesis);
    }
}

static void off(uint32_t mask)
{
    for (uint32_t i = 0; i < LAB_NODES; i++) {
        if (mask >> i & 1)
            lab_power_cut(i);
    }
}

static void put_many(uint32_t machine, int count)
{
    char value[16];
    for (int i = 1; i <= count; i++) {
        snprintf(value, sizeof(value), "%d", i);
        err_t err;
        while ((err = lab_put(machine, "last", value)) == E_FULL)
            lab_run(20);
        CHECK_EQUAL(err, E_OK);
    }
}

/* All are members with a whole log, and have what was acknowledged, also after a power cut of all. */
static void check_well(uint32_t mask, uint32_t asked, const char *last)
{
    for (uint32_t i = 0; i < 2; i++) {
        CHECK(lab_until_members(mask, 30000));
        CHECK(lab_has(asked, "last", last));
        for (uint32_t m = 0; m < LAB_NODES; m++)
            CHECK(!(mask >> m & 1) || !lab.machines[m].n->problem);
        off(i ? 0 : mask);
        on(i ? 0 : mask, false);
    }
}

/* Does it for every request, then for every answer, until a run comes to its end without that message. */
static void at_each(bool (*run)(uint32_t request, uint32_t answer))
{
    uint32_t at[2] = {1, 1};
    while (run(at[0], 0))
        CHECK(++at[0] < RUNS_MAX);
    while (run(0, at[1]))
        CHECK(++at[1] < RUNS_MAX);
    CHECK(at[0] > 2 && at[1] > 2);
    printf("  at %u requests and %u answers\n", at[0] - 1, at[1] - 1);
}

/* ---- a cluster begins ---- */

static bool genesis(uint32_t victim, uint32_t request, uint32_t answer)
{
    begin(2, 1);
    lab_log_end(victim, request, answer);
    on(3, true);
    CHECK(lab_until_members(3, 30000));
    put_many(1, 1);
    bool ended = lab_log_ended(victim);
    check_well(3, 0, "1");
    lab_stop();
    return ended;
}

static bool genesis_of_the_first(uint32_t request, uint32_t answer)
{
    return genesis(0, request, answer);
}

static bool genesis_of_the_second(uint32_t request, uint32_t answer)
{
    return genesis(1, request, answer);
}

static void test_genesis(void)
{
    at_each(genesis_of_the_first);
    at_each(genesis_of_the_second);
}

/* ---- a log is read ---- */

static bool start(uint32_t request, uint32_t answer)
{
    begin_from_images(1, 2);
    lab_log_end(0, request, answer);
    on(1, false);
    CHECK(lab_until_members(1, 30000));
    bool ended = lab_log_ended(0);
    check_well(1, 0, "last");
    lab_stop();
    return ended;
}

static void test_start(void)
{
    for (int entries = 3; entries < 50; entries += 30) { /* without a snapshot, and with one */
        begin(1, 2);
        on(1, true);
        CHECK(lab_until_members(1, 30000));
        put_many(0, entries);
        CHECK_EQUAL(lab_put(0, "last", "last"), E_OK);
        keep(1);
        CHECK((images[0].snapshot_index != 0) == (entries > 30));
        lab_stop();
        at_each(start);
    }
}

/* ---- entries are written, and snapshots ---- */

static bool writing(uint32_t request, uint32_t answer)
{
    begin_from_images(1, 3);
    on(1, false);
    CHECK(lab_until_members(1, 30000));
    lab_log_end(0, request, answer);
    put_many(0, 14);
    bool ended = lab_log_ended(0);
    CHECK(lab.machines[0].disk.snapshot_index > images[0].snapshot_index);
    check_well(1, 0, "14");
    lab_stop();
    return ended;
}

static void test_writing(void)
{
    at_each(writing); /* on what is left of the test before: with a snapshot, and another to come */
}

/* ---- entries are replaced ---- */

static void propose_blindly(uint32_t machine, uint32_t count)
{
    const struct tables_op op = {.kind = TABLES_RENEW};
    for (uint32_t i = 0; i < count; i++)
        CHECK(node_propose_once(lab.machines[machine].n, &op));
    lab_run(20);
}

static void cut_off(uint32_t machine, bool cut)
{
    for (uint32_t i = 0; i < 3; i++)
        lab.cut[machine][i] = lab.cut[i][machine] = cut && i != machine;
}

static void unanswered(void *context, const struct log_message *answer, const uint8_t *data) {}

/* A leader is cut off and its disk stalls during an append. The next leader replaces those entries and some before
 * them. Then logstore does all that it was asked, and ends without an answer. */
static void test_replacing(void)
{
    for (uint32_t written = 1; written <= 10; written++) {
        lab_start(3, written);
        on(7, true);
        CHECK(lab_until_members(7, 30000));
        const uint32_t first = lab_leader();
        struct machine *m = &lab.machines[first];
        put_many(first, 1);
        cut_off(first, true);
        propose_blindly(first, written);
        m->log_stuck = true;
        propose_blindly(first, 2);
        lab_run(2000);
        put_many((first + 1) % 3, 2);
        cut_off(first, false);
        lab_run(1500);
        CHECK(lab_status(first).last_index == lab_status(lab_leader()).last_index);
        while (disk_work(&m->disk, unanswered, NULL))
            continue;
        lab_log_restart(first);
        m->log_stuck = false;
        check_well(7, first, "2");
        lab_stop();
    }
}

/* ---- a log is repaired ---- */

static bool repair(uint32_t request, uint32_t answer)
{
    begin_from_images(3, 4);
    lab_log_end(2, request, answer);
    on(7, false);
    for (int i = 0; i < 200 && (images[2].damaged_index && lab.machines[2].disk.damaged_index); i++)
        lab_run(100);
    CHECK(!lab.machines[2].disk.damaged_index);
    bool ended = lab_log_ended(2);
    check_well(7, 2, "10");
    lab_stop();
    return ended;
}

static void test_repair(void)
{
    begin(3, 4);
    on(7, true);
    CHECK(lab_until_members(7, 30000));
    put_many(0, 10);
    lab_run(1000);
    keep(3);
    lab_stop();
    disk_harm(&images[2], images[2].records[images[2].record_count - 6].index);
    at_each(repair);
}

/* ---- a recovery by hand ---- */

static bool recovery(uint32_t request, uint32_t answer)
{
    begin_from_images(3, 5);
    on(1, false);
    lab_run(11000);
    lab_log_end(0, request, answer);
    CHECK_EQUAL(lab_recover(0, RECOVER_DO), E_OK);
    CHECK(lab_until_members(1, 30000));
    bool ended = lab_log_ended(0);
    check_well(1, 0, "10");
    lab_stop();
    return ended;
}

static void test_recovery(void)
{
    at_each(recovery); /* of the cluster before */
}

/* ---- a log is given up, and its node restarts and joins anew ---- */

/* What the disk did not take is there after a restart, or it is given up all the same: one of the two. */
static void give_up(uint32_t machine)
{
    if (lab_wipe(machine) == E_OK)
        return;
    CHECK(strstr(lab_status(machine).waiting, "manual reboot"));
    CHECK_EQUAL(lab_recover(machine, WIPE_LOOK), E_CONFLICT);
    lab_power_cut(machine);
    lab_power_on(machine, false);
    lab_run(2000);
    if (lab_recover(machine, WIPE_LOOK) == E_OK)
        CHECK_EQUAL(lab_wipe(machine), E_OK);
}

static bool wipe(uint32_t request, uint32_t answer)
{
    begin_from_images(3, 6);
    on(2, false);
    lab_run(2000);
    uint64_t old = lab.machines[1].n->log_id[0];
    lab_log_end(1, request, answer);
    give_up(1);
    lab_run(1000);
    on(1, false);
    CHECK(lab_until_members(3, 30000));
    bool ended = lab_log_ended(1);
    check_well(3, 1, "10");
    CHECK(lab.machines[1].n->log_id[0] != old);
    lab_stop();
    return ended;
}

static void test_wipe(void)
{
    begin_from_images(3, 6);
    on(1, false);
    lab_run(11000);
    CHECK_EQUAL(lab_recover(0, RECOVER_DO), E_OK);
    CHECK(lab_until_members(1, 30000));
    lab_power_cut(0);
    disk_copy(&images[0], &lab.machines[0].disk);
    lab_stop();
    at_each(wipe);
    images[1].state = LOG_DAMAGED;
    at_each(wipe);
    drop_images();
}

int main(void)
{
    RUN(test_genesis);
    RUN(test_start);
    RUN(test_writing);
    RUN(test_replacing);
    RUN(test_repair);
    RUN(test_recovery);
    RUN(test_wipe);
    return 0;
}
