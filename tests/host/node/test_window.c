/* The log's window does not fill for good, whatever a follower does: what is kept for it is bounded, in entries and in
 * bytes, and so is the patience with it. */
#include "lab.h"

#include "node_state.h"

#define VALUE 2000u /* so big that bytes fill the window, not entries */

static char value[VALUE + 1];

/* `records`: so many fit on a disk; 0: any number. */
static void begin(uint64_t seed, bool disks, uint32_t records)
{
    lab_start(3, seed);
    lab.window_entries = 2048;
    memset(value, 'v', VALUE);
    for (uint32_t i = 0; i < 3; i++) {
        lab.machines[i].has_disk = disks;
        lab.machines[i].disk.records_room = records;
        lab_power_on(i, true);
    }
    CHECK(lab_until_members(7, 20000));
}

/* Refused is asked again, for at most so long. */
static bool put_within(uint32_t machine, const char *key, uint64_t ms)
{
    uint64_t end = lab.now_ns + ms * MS;
    err_t err;
    while ((err = lab_put(machine, key, value)) == E_FULL && lab.now_ns < end)
        lab_run(20);
    return err == E_OK && lab.now_ns < end;
}

static void put_many(uint32_t machine, uint32_t count, uint64_t ms_each)
{
    char key[16];
    for (uint32_t i = 0; i < count; i++) {
        snprintf(key, sizeof(key), "key%u", i % 20);
        CHECK(put_within(machine, key, ms_each));
    }
}

/* A follower that was away gets a snapshot, but its log hangs: it takes all chunks, says that it is there, and is never
 * done. */
static void never_done(uint64_t seed, uint32_t records)
{
    begin(seed, true, records);
    uint32_t leader = lab_leader(), stuck = (leader + 1) % 3;
    lab_power_cut(stuck);
    put_many(leader, 350, 5000);
    lab_power_on(stuck, false);
    for (int i = 0; i < 3000 && !lab.machines[stuck].n->snapshot.incoming.bytes; i++)
        lab_run(1);
    CHECK(lab.machines[stuck].n->snapshot.incoming.bytes);
    lab.machines[stuck].log_stuck = true;
    put_many(leader, 550, 5000);
    lab.machines[stuck].log_stuck = false;
    CHECK(lab_until_members(7, 30000));
    lab_check_equal(7);
    lab_stop();
}

static void test_a_follower_that_is_never_done(void)
{
    never_done(1, 0);
    never_done(2, 100);
}

/* The same while it gets entries one by one. */
static void test_a_follower_whose_log_hangs(void)
{
    begin(3, true, 0);
    uint32_t leader = lab_leader(), stuck = (leader + 1) % 3;
    put_many(leader, 10, 5000);
    lab.machines[stuck].log_stuck = true;
    put_many(leader, 700, 5000);
    lab.machines[stuck].log_stuck = false;
    CHECK(lab_until_members(7, 30000));
    lab_check_equal(7);
    lab_stop();
}

static uint64_t kept_bytes(const struct raft *r)
{
    return r->last == r->base ? 0 : r->bytes_head - r->memory.slots[(r->base + 1) & (r->memory.slot_count - 1)].start;
}

/* A snapshot is taken when the window is half full again, and leaves a quarter. */
static void test_what_is_kept_is_bounded_in_bytes(void)
{
    for (uint32_t disks = 0; disks < 2; disks++) {
        uint64_t last = 0;
        uint32_t taken = 0;
        begin(10, disks, 0);
        uint32_t leader = lab_leader();
        struct node *n = lab.machines[leader].n;
        for (uint32_t i = 0; i < 600; i++) {
            put_many(leader, 1, 5000);
            uint64_t now = n->raft->saved.index;
            if (now == last)
                continue;
            CHECK(kept_bytes(n->raft) <= n->config.window_bytes / 4 + 4 * VALUE);
            CHECK(!last || now - last >= n->config.window_bytes / 8 / VALUE);
            taken++;
            last = now;
        }
        CHECK(taken >= 3 && taken <= 6);
        lab_stop();
    }
}

/* Proposes without waiting for answers. How many were taken. */
static uint32_t load(uint32_t machine, uint32_t count)
{
    static uint32_t next;
    char key[16];
    uint32_t taken = 0;
    for (uint32_t i = 0; i < count; i++) {
        snprintf(key, sizeof(key), "load%u", next++ % 400);
        struct tables_op op = {.kind = TABLES_KEY_PUT,
                               .key_put = {.if_revision = TABLES_ANY_REVISION,
                                           .name = {key, (uint32_t)strlen(key)},
                                           .value = {value, VALUE}}};
        taken += node_propose(lab.machines[machine].n, UINT64_MAX, &op) == E_OK;
    }
    return taken;
}

/* Who was away catches up although the others go on writing as fast as they can. */
static void test_catching_up_under_load(void)
{
    begin(20, true, 0);
    uint32_t leader = lab_leader(), late = (leader + 1) % 3, taken = 0, ms = 0;
    lab_power_cut(late);
    for (int i = 0; i < 1000; i++) {
        load(leader, 2);
        lab_run(1);
    }
    lab_power_on(late, false);
    for (; ms < 10000 && !lab_all_members(7); ms++) {
        load(leader, 2);
        lab_run(1);
    }
    CHECK(lab_all_members(7));
    for (int i = 0; i < 2000; i++) {
        taken += load(leader, 2);
        lab_run(1);
    }
    CHECK(taken > 500);
    printf("after %u ms; then %u proposals in 2 s\n", ms, taken);
    lab_stop();
}

int main(void)
{
    RUN(test_a_follower_that_is_never_done);
    RUN(test_a_follower_whose_log_hangs);
    RUN(test_what_is_kept_is_bounded_in_bytes);
    RUN(test_catching_up_under_load);
    return 0;
}
