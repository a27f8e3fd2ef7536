/* Disks that lose what they had, have no room, or are not what they should be. */
#include "lab.h"

#include "node_state.h"

static struct disk image;

static void begin(uint64_t seed, uint32_t window)
{
    lab_start(3, seed);
    lab.window_entries = window;
    for (uint32_t i = 0; i < 3; i++)
        lab_power_on(i, true);
    CHECK(lab_until_members(7, 20000));
}

static void put_many(uint32_t machine, int count)
{
    char key[16];
    for (int i = 0; i < count; i++) {
        snprintf(key, sizeof(key), "key%d", i % 50);
        err_t err;
        while ((err = lab_put(machine, key, "some value")) == E_FULL)
            lab_run(20); /* refused: it can be asked again */
        CHECK_EQUAL(err, E_OK);
    }
}

static uint64_t last_on_disk(uint32_t machine)
{
    const struct disk *d = &lab.machines[machine].disk;
    return d->record_count ? d->records[d->record_count - 1].index : d->compacted;
}

static bool note_says(uint32_t on, uint32_t about, const char *words)
{
    struct cluster_node row;
    return node_row(lab.machines[on].n, about + 1, &row) && strstr(row.note, words);
}

static bool until_whole(uint32_t machine, uint64_t ms)
{
    uint64_t end = lab.now_ns + ms * MS;
    while (lab.now_ns < end && (lab.machines[machine].disk.damaged_index || !lab_all_members(7)))
        lab_run(50);
    return !lab.machines[machine].disk.damaged_index && lab_all_members(7);
}

static uint32_t follower(void)
{
    return (lab_leader() + 1) % 3;
}

/* Whatever is wrong: it waits for something, and does not turn round and round. */
static bool rests(uint32_t machine)
{
    struct node *n = lab.machines[machine].n;
    static uint8_t frame[SEAL_FRAME_MAX];
    struct link_address to;
    node_run(n, lab.now_ns);
    while (node_output(n, lab.now_ns, &to, frame))
        ;
    return node_deadline(n) > lab.now_ns;
}

/* Fetched from the leader, written, and then it votes again. */
static void test_lost_entries_are_fetched(void)
{
    for (uint64_t seed = 1; seed <= 6; seed++) {
        begin(seed, 1024);
        put_many(0, 40);
        uint32_t victim = seed % 2 ? follower() : lab_leader();
        lab_power_cut(victim);
        disk_harm(&lab.machines[victim].disk, last_on_disk(victim) - 5 * seed);
        lab_power_on(victim, false);
        CHECK(until_whole(victim, 20000));
        CHECK(!lab_status(victim).waiting[0] && lab_status(victim).voter);
        lab_check_equal(7);
        lab_power_cut((victim + 1) % 3); /* its vote counts */
        CHECK_EQUAL(lab_put(victim, "more", "yes"), E_OK);
        lab_stop();
    }
}

static void test_too_much_was_lost_for_the_log(void)
{
    begin(11, 256);
    put_many(0, 30);
    uint32_t victim = follower();
    lab_power_cut(victim);
    disk_harm(&lab.machines[victim].disk, 3);
    put_many((victim + 1) % 3, 600);
    lab_power_on(victim, false);
    CHECK(until_whole(victim, 30000));
    CHECK(lab.machines[victim].disk.snapshot_index > 0);
    lab_check_equal(7);
    lab_stop();
}

/* The only one that has what was acknowledged is off. The one that lost it and the one that never had it wait. */
static void test_no_vote_on_that_basis(void)
{
    begin(12, 1024);
    uint32_t leader = lab_leader(), victim = (leader + 1) % 3, behind = (leader + 2) % 3;
    lab_power_cut(behind);
    CHECK_EQUAL(lab_put(leader, "kept", "yes"), E_OK);
    lab_power_cut(leader);
    lab_power_cut(victim);
    disk_harm(&lab.machines[victim].disk, last_on_disk(victim) - 3);
    lab_power_on(victim, false);
    lab_power_on(behind, false);
    lab_run(20000);
    CHECK(lab_leader() == LAB_NODES);
    CHECK(note_says(victim, victim, "repairing its log") && note_says(behind, victim, "repairing its log"));
    lab_power_on(leader, false);
    CHECK(until_whole(victim, 30000));
    CHECK(lab_has(victim, "kept", "yes") && note_says(behind, victim, "") && !note_says(behind, victim, "lost"));
    lab_stop();
}

static void spoil_snapshot(struct disk *d)
{
    CHECK(d->snapshot_bytes > 100);
    d->snapshot[d->snapshot_bytes / 2] ^= 0x10;
}

static void test_a_damaged_snapshot_is_fetched(void)
{
    begin(13, 256);
    put_many(0, 600);
    uint32_t victim = follower();
    struct disk *d = &lab.machines[victim].disk;
    lab_power_cut(victim);
    spoil_snapshot(d);
    lab_power_on(victim, false);
    lab_run(1000);
    CHECK(lab_until_members(7, 30000));
    lab_check_equal(7);
    lab_power_cut(victim);
    lab_power_on(victim, false); /* and written */
    CHECK(lab_until_members(7, 20000));
    CHECK(!lab_status(victim).waiting[0] && lab_status(victim).voter);
    lab_stop();
}

/* The power goes when another snapshot is there, and what followed the harmed one is not: that is not forgotten. The
 * leader's may also be the older one. */
static void test_a_cut_while_a_snapshot_is_fetched(void)
{
    uint32_t older = 0;
    for (uint64_t seed = 20; seed < 30; seed++) {
        begin(seed, 256);
        uint32_t victim = follower();
        struct disk *d = &lab.machines[victim].disk;
        lab_power_cut(victim);
        put_many((victim + 1) % 3, 400); /* from then on it takes its snapshots at other times than the others */
        lab_power_on(victim, false);
        put_many((victim + 1) % 3, 20 * (int)(seed - 10));
        lab_power_cut(victim);
        spoil_snapshot(d);
        uint64_t reached = last_on_disk(victim), harmed = d->snapshot_index;
        lab_power_on(victim, false);
        while (d->snapshot_index == harmed)
            lab_run(1);
        older += d->snapshot_index < harmed;
        bool whole = last_on_disk(victim) >= reached;
        lab_power_cut(victim);
        lab_power_on(victim, false);
        CHECK(whole || d->damaged_index >= reached);
        CHECK(until_whole(victim, 20000));
        lab_check_equal(7);
        lab_stop();
    }
    CHECK(older > 0);
}

/* Much smaller than the window: the log finds no room again and again, and nobody notices but by the wait. */
static void test_a_full_disk_makes_room(void)
{
    char key[16];
    lab_start(3, 14);
    lab.window_entries = 1024;
    for (uint32_t i = 0; i < 3; i++) {
        lab.machines[i].disk.records_room = 60 + 10 * i;
        lab_power_on(i, true);
    }
    CHECK(lab_until_members(7, 20000));
    for (int i = 0; i < 400; i++) {
        snprintf(key, sizeof(key), "key%d", i % 50);
        err_t err;
        while ((err = lab_put((uint32_t)i % 3, key, "some value")) == E_FULL)
            lab_run(20); /* refused: it can be asked again */
        CHECK_EQUAL(err, E_OK);
        if (i % 70 == 0)
            lab_log_restart((uint32_t)i % 3);
    }
    for (uint32_t i = 0; i < 3; i++)
        CHECK(lab.machines[i].disk.full_answers > 3 && lab.machines[i].disk.record_count <= 80);
    CHECK(lab_until_members(7, 20000));
    lab_check_equal(7);
    for (uint32_t i = 0; i < 3; i++)
        lab_power_cut(i);
    for (uint32_t i = 0; i < 3; i++)
        lab_power_on(i, false);
    CHECK(lab_until_members(7, 20000));
    CHECK(lab_has(0, "key49", "some value"));
    lab_stop();
}

static err_t delete_key(uint32_t machine, const char *key)
{
    struct tables_result result;
    return lab_propose(machine,
                       (struct tables_op){.kind = TABLES_KEY_DELETE,
                                          .key_delete = {TABLES_ANY_REVISION, {key, (uint32_t)strlen(key)}}},
                       &result);
}

/* A transaction of one step, done unless there is a key of that name. */
static err_t transact(uint32_t machine, uint8_t kind)
{
    const struct txn_step steps[2] = {{.section = TXN_IF, .kind = TXN_ABSENT, .name_bytes = 8},
                                      {.section = TXN_THEN, .kind = kind, .name_bytes = 8}};
    uint8_t bytes[2 * (sizeof(struct txn_step) + 8)];
    struct tables_result result;
    for (int i = 0; i < 2; i++) {
        memcpy(bytes + 24 * i, &steps[i], sizeof(struct txn_step));
        memcpy(bytes + 24 * i + sizeof(struct txn_step), "txn-name", 8);
    }
    return lab_propose(machine, (struct tables_op){.kind = TABLES_TXN, .txn = {.steps = {bytes, sizeof(bytes)}}},
                       &result);
}

/* The tables stay so small that a snapshot fits on each voter's disk, and into its memory: what is new is refused in
 * words, what makes them smaller is taken, and then all is well. No log is ever one that cannot be cut. */
static void stay_small_enough(bool memory)
{
    static char value[2000];
    char key[16];
    int stored = 0;
    memset(value, 'v', sizeof(value) - 1);
    lab_start(3, 15);
    lab.window_entries = 256;
    for (uint32_t i = 0; i < 3; i++) {
        lab.machines[i].disk.snapshot_room = i == 1 && !memory ? 100000 : 500000;
        lab.machines[i].snapshot_memory = i == 1 && memory ? 100000 : 0;
        lab_power_on(i, true);
    }
    CHECK(lab_until_members(7, 20000));
    err_t err = E_OK;
    for (; stored < 400 && err == E_OK; stored++) {
        snprintf(key, sizeof(key), "big%d", stored);
        err = lab_propose(0,
                          (struct tables_op){.kind = TABLES_KEY_PUT,
                                             .key_put = {.if_revision = TABLES_ANY_REVISION,
                                                         .name = {key, (uint32_t)strlen(key)},
                                                         .value = {value, sizeof(value) - 1}}},
                          &(struct tables_result){0});
    }
    CHECK_EQUAL(err, E_FULL);
    lab_run(3000);
    CHECK(stored > 24 && stored < 38);
    for (uint32_t i = 0; i < 3; i++) {
        CHECK(strstr(lab_status(i).waiting, "keys to be removed"));
        CHECK_EQUAL(transact(i, TXN_PUT), E_FULL);
        CHECK_EQUAL(transact(i, TXN_DELETE), E_OK);
    }
    lab_run(6000);
    for (uint32_t i = 0; i < 3; i++)
        CHECK(rests(i));
    for (int i = 0; i < 300; i++) { /* the log goes on, and is cut */
        err = delete_key(i % 3, "none");
        CHECK_EQUAL(err, E_NOT_FOUND);
    }
    for (uint32_t i = 0; i < 3; i++)
        CHECK(!lab.machines[i].disk.full_answers && lab.machines[i].disk.snapshot_index > 100);
    for (int i = 0; i < stored; i++) {
        snprintf(key, sizeof(key), "big%d", i);
        err = delete_key(1, key);
        CHECK(err == E_OK || err == E_NOT_FOUND);
    }
    lab_run(100); /* the followers may have written the last entry before the leader */
    CHECK(!lab_status(lab_leader()).waiting[0]);
    put_many(2, 300);
    lab_check_equal(7);
    lab_stop();
}

static void test_tables_stay_small_enough(void)
{
    stay_small_enough(false);
    stay_small_enough(true);
}

static err_t put_big(uint32_t machine, int which)
{
    static char value[500];
    char key[16];
    memset(value, 'v', sizeof(value) - 1);
    snprintf(key, sizeof(key), "big%d", which);
    return lab_put(machine, key, value);
}

/* A learner's snapshot may not fit on its disk: it says so, gets no vote, and holds up nobody. */
static void test_a_learner_with_a_small_disk(void)
{
    begin(18, 256);
    lab.machines[3].disk.snapshot_room = 12000;
    lab_power_on(3, false);
    CHECK(lab_until_members(15, 20000));
    for (int i = 0; i < 40; i++)
        CHECK_EQUAL(put_big(0, i), E_OK);
    put_many(1, 300);
    lab_run(6000);
    CHECK(strstr(lab_status(3).waiting, "the tables do not fit on it"));
    CHECK(note_says(1, 3, "full") && rests(3));
    CHECK_EQUAL(lab_members(1, CLUSTER_MEMBERS_PROMOTE, 4), E_CONFLICT);
    CHECK(strstr(lab.machines[1].members.words, "its log disk is too small for the tables"));
    CHECK_EQUAL(put_big(1, 40), E_OK);
    for (int i = 0; i <= 40; i++) {
        char key[16];
        snprintf(key, sizeof(key), "big%d", i);
        CHECK_EQUAL(delete_key(1, key), E_OK);
    }
    lab_run(12000);
    CHECK(!lab_status(3).waiting[0]);
    lab_check_equal(15);
    lab_stop();
}

/* A restored copy: the leader knows of entries that this disk had and has not. */
static void test_an_older_image_is_refused(void)
{
    begin(16, 1024);
    put_many(0, 10);
    uint32_t victim = follower();
    lab_power_cut(victim);
    disk_copy(&image, &lab.machines[victim].disk);
    lab_power_on(victim, false);
    CHECK(lab_until_members(7, 20000));
    put_many(0, 10);
    lab_run(1000);
    lab_power_cut(victim);
    disk_copy(&lab.machines[victim].disk, &image);
    lab_power_on(victim, false);
    lab_run(5000);
    CHECK(strstr(lab_status(victim).waiting, "older image"));
    CHECK(note_says(lab_leader(), victim, "older image"));
    CHECK_EQUAL(lab_put(lab_leader(), "on", "it goes"), E_OK);
    disk_blank(&image);
    lab_stop();
}

static struct disk images[3];

/* Also when who leads now was told nothing by those logs: everybody saw how far they reached. */
static void test_two_older_images_under_another_leader(void)
{
    lab_start(5, 19);
    for (uint32_t i = 0; i < 5; i++)
        lab_power_on(i, true);
    CHECK(lab_until_members(31, 20000));
    put_many(0, 5);
    uint32_t leader = lab_leader(), next = (leader + 1) % 5, victims[2] = {(leader + 2) % 5, (leader + 3) % 5};
    for (uint32_t i = 0; i < 2; i++) {
        lab_power_cut(victims[i]);
        disk_copy(&images[i], &lab.machines[victims[i]].disk);
        lab_power_on(victims[i], false);
        CHECK(lab_until_members(31, 20000));
    }
    put_many(victims[0], 10);
    lab_run(2500);
    for (uint32_t i = 0; i < 2; i++) {
        lab_power_cut(victims[i]);
        disk_copy(&lab.machines[victims[i]].disk, &images[i]);
        disk_blank(&images[i]);
    }
    CHECK_EQUAL(lab_members(next, CLUSTER_MEMBERS_TRANSFER, next + 1), E_OK);
    lab_power_cut(leader);
    lab_power_on(leader, false);
    CHECK(lab_until_members(31u & ~(1u << victims[0]) & ~(1u << victims[1]), 20000));
    for (uint32_t i = 0; i < 2; i++)
        lab_power_on(victims[i], false);
    lab_run(5000);
    for (uint32_t i = 0; i < 2; i++) {
        CHECK(strstr(lab_status(victims[i]).waiting, "older image"));
        CHECK(note_says(next, victims[i], "older image"));
    }
    CHECK_EQUAL(lab_put(next, "on", "it goes"), E_OK);
    lab_stop();
}

static bool renewal_on_disk(uint32_t machine)
{
    const struct disk *d = &lab.machines[machine].disk;
    struct tables_op op;
    for (uint32_t i = 0; i < d->record_count; i++) {
        const struct disk_record *r = &d->records[i];
        struct logformat_record record;
        uint32_t used;
        CHECK_EQUAL(logformat_check(r->bytes, r->count, &record, &used), E_OK);
        if (tables_decode(record.payload, record.bytes, &op) == E_OK && op.kind == TABLES_RENEW)
            return true;
    }
    return false;
}

/* All are off, so nobody remembers how far that log came: the others' logs and snapshots do. Only who is not back yet
 * has the newest decided entry. */
static void older_image_when_all_were_off(uint64_t seed, bool by_snapshot)
{
    begin(seed, by_snapshot ? 64 : 1024);
    uint32_t victim = follower();
    lab_power_cut(victim);
    disk_copy(&image, &lab.machines[victim].disk);
    lab_power_on(victim, false);
    CHECK(lab_until_members(7, 20000));
    uint32_t leader = lab_leader(), behind = 3 - leader - victim;
    put_many(0, 10);
    lab_run(5000);
    for (int i = 0; by_snapshot && renewal_on_disk(behind); i++) {
        CHECK(i < 1000);
        put_many(leader, 1);
    }
    lab_power_cut(behind);
    CHECK_EQUAL(lab_put(leader, "kept", "yes"), E_OK);
    lab_power_cut(leader);
    lab_power_cut(victim);
    disk_copy(&lab.machines[victim].disk, &image);
    lab_power_on(seed % 3 ? victim : behind, false);
    lab_run(random_below(&lab.random, 2000));
    lab_power_on(seed % 3 ? behind : victim, false);
    lab_run(20000);
    CHECK(lab_leader() == LAB_NODES);
    CHECK(strstr(lab_status(victim).waiting, "older image") && note_says(behind, victim, "older image"));
    lab_power_on(leader, false);
    CHECK(lab_until_members(1u << leader | 1u << behind, 20000));
    CHECK(lab_has(behind, "kept", "yes"));
    disk_blank(&image);
    lab_stop();
}

static void test_an_older_image_when_all_were_off(void)
{
    for (uint64_t seed = 1; seed <= 12; seed++)
        older_image_when_all_were_off(seed, seed % 2);
}

/* What was applied is durable: whoever loses power at any moment is never taken for an older image. */
static void test_power_cuts_are_no_older_images(void)
{
    for (uint64_t seed = 20; seed < 26; seed++) {
        begin(seed, 256);
        for (int i = 0; i < 12; i++) {
            uint32_t victim = random_below(&lab.random, 3);
            uint32_t victims = i % 3 ? 1 : 3;
            put_many(victim, 30);
            for (uint32_t v = 0; v < victims; v++) {
                lab_run(random_below(&lab.random, 1500));
                lab_power_cut((victim + v) % 3);
            }
            for (uint32_t v = 0; v < victims; v++) {
                lab_run(random_below(&lab.random, 1500));
                lab_power_on((victim + v) % 3, false);
            }
            CHECK(lab_until_members(7, 30000));
            for (uint32_t m = 0; m < 3; m++)
                CHECK(!note_says(m, victim, "older"));
        }
        lab_check_equal(7);
        lab_stop();
    }
}

static void test_anothers_disk_is_refused(void)
{
    begin(17, 1024);
    lab_power_cut(2);
    disk_copy(&lab.machines[3].disk, &lab.machines[2].disk); /* cloned into a machine that was never there */
    lab_power_on(2, false);
    lab_power_on(3, false);
    CHECK(lab_until_members(7, 20000));
    lab_run(3000);
    CHECK(strstr(lab_status(3).waiting, "another machine") && !lab_status(3).voter && rests(3));
    CHECK_EQUAL(lab_put(2, "mine", "yes"), E_OK);
    for (uint32_t i = 0; i < 3; i++) {
        lab_power_cut(i);
        disk_blank(&lab.machines[i].disk);
    }
    for (uint32_t i = 0; i < 3; i++)
        lab_power_on(i, true);
    CHECK(lab_until_members(7, 20000)); /* what a refused disk says of a cluster keeps nobody from beginning one */
    lab_stop();
}

/* Its machine is off, and somebody says that the disk was moved: the node goes on in the other machine, also after that
 * restarts. The machine that it came from is known by a copy that it still has, and disturbs nobody. */
static void test_a_moved_disk_goes_on(void)
{
    begin(30, 1024);
    put_many(0, 10);
    lab_power_cut(2);
    disk_copy(&lab.machines[3].disk, &lab.machines[2].disk);
    lab_power_on(2, false);
    lab_power_on(3, false);
    CHECK(lab_until_members(7, 20000));
    CHECK(strstr(lab_status(3).waiting, "raft moved"));
    CHECK_EQUAL(lab_recover(3, MOVED_DO), E_CONFLICT);
    CHECK(strstr(lab.text, "still looking for other nodes"));
    lab_run(11000);
    CHECK_EQUAL(lab_recover(3, MOVED_DO), E_CONFLICT);
    CHECK(strstr(lab.text, "this is a copy"));
    CHECK_EQUAL(lab_recover(2, MOVED_LOOK), E_CONFLICT);
    lab_power_cut(3);
    lab_power_cut(2);
    disk_copy(&lab.machines[3].disk, &lab.machines[2].disk);
    put_many(0, 10);
    lab_power_on(3, false);
    lab_run(11000);
    CHECK_EQUAL(lab_recover(3, MOVED_LOOK), E_OK);
    CHECK(strstr(lab.text, "node 3") && !lab_status(3).voter);
    for (int boots = 0; boots < 3; boots++) {
        if (boots == 0)
            CHECK_EQUAL(lab_recover(3, MOVED_DO), E_OK);
        CHECK(lab_until_members(11, 20000));
        CHECK(lab_status(3).voter && lab_status(3).node == 3 && lab_status(3).durable);
        CHECK_EQUAL(lab_put(3, "here", "now"), E_OK);
        lab_power_cut(3);
        lab_power_on(3, false);
    }
    CHECK(lab_until_members(11, 20000));
    lab_power_on(2, false);
    lab_run(10000);
    CHECK(lab_all_members(11) && lab_status(2).state != CLUSTER_MEMBER && !lab.machines[3].call_ends);
    CHECK_EQUAL(lab_put(3, "still", "here"), E_OK);
    lab_power_cut(3); /* it takes its old place while the other is off, is refused there, and makes way */
    lab_run(8000);
    lab_power_on(3, false);
    CHECK(lab_until_members(11, 30000));
    lab_check_equal(11);
    lab_stop();
}

/* The disk of machine 2 goes on in machine 3. */
static void begin_moved(uint64_t seed)
{
    begin(seed, 1024);
    lab_power_cut(2);
    disk_copy(&lab.machines[3].disk, &lab.machines[2].disk);
    disk_blank(&lab.machines[2].disk);
    lab_power_on(3, false);
    lab_run(11000);
    CHECK_EQUAL(lab_recover(3, MOVED_DO), E_OK);
    CHECK(lab_until_members(11, 20000));
}

/* With a new disk it is another node, also when it is there before the log that went. That keeps its number and its
 * vote. */
static void test_the_machine_that_a_disk_came_from_joins_anew(void)
{
    begin_moved(50);
    lab_power_on(2, false);
    for (uint32_t boots = 0; boots < 2; boots++) {
        CHECK(lab_until_members(15, 30000));
        CHECK(lab_status(2).node == 4 && lab_status(3).node == 3 && lab_status(3).voter);
        CHECK_EQUAL(lab_put(2, "back", "again"), E_OK);
        lab_power_cut(2);
        lab_power_cut(3);
        lab_power_on(2, false);
        CHECK(lab_until_members(7, 30000) && lab_status(2).node == 4);
        lab_power_on(3, false);
    }
    CHECK(lab_until_members(15, 30000));
    lab_power_cut(0); /* its vote counts */
    CHECK_EQUAL(lab_put(3, "still", "here"), E_OK);
    lab_check_equal(14);
    lab_stop();
}

/* Nothing would keep its new id. */
static void test_without_a_disk_it_does_not(void)
{
    begin_moved(51);
    lab.machines[2].has_disk = false;
    lab_power_on(2, false);
    lab_run(30000);
    CHECK(lab_all_members(11) && lab_status(2).state != CLUSTER_MEMBER);
    CHECK(strstr(lab_status(2).waiting, "a log disk, or another UUID"));
    lab_stop();
}

/* That disk is moved as well: the third one is a third node. */
static void test_one_machine_gives_two_disks_away(void)
{
    begin_moved(52);
    lab_power_on(2, false);
    CHECK(lab_until_members(15, 30000));
    lab_power_cut(2);
    disk_copy(&lab.machines[4].disk, &lab.machines[2].disk);
    disk_blank(&lab.machines[2].disk);
    lab_power_on(4, false);
    lab_run(11000);
    CHECK_EQUAL(lab_recover(4, MOVED_DO), E_OK);
    CHECK(lab_until_members(27, 20000));
    lab_power_on(2, false);
    CHECK(lab_until_members(31, 60000));
    CHECK(lab_status(3).node == 3 && lab_status(4).node == 4 && lab_status(2).node == 5);
    lab_check_equal(31);
    lab_stop();
}

/* It comes while the moved log is off, and has its place. That log is of no use then: given up, its machine is another
 * node. */
static void test_the_place_of_a_moved_log_is_taken(void)
{
    begin_moved(54);
    lab_power_cut(3);
    lab_power_on(2, false);
    CHECK(lab_until_members(7, 30000) && lab_status(2).node == 3);
    lab_run(30000);
    lab_power_on(3, false);
    lab_run(20000);
    CHECK(lab_all_members(7) && lab_status(3).state != CLUSTER_MEMBER);
    CHECK_EQUAL(lab_wipe(3), E_OK);
    CHECK(lab_until_members(15, 30000) && lab_status(3).node == 4);
    lab_check_equal(15);
    lab_stop();
}

/* Two machines of one UUID would be the same other node, too: neither joins while both are there. */
static void test_twins_do_not_join_anew(void)
{
    begin_moved(53);
    lab.machines[4].uuid = 2;
    lab_power_on(2, false);
    lab_power_on(4, false);
    lab_run(40000);
    for (uint32_t i = 2; i < 5; i += 2)
        CHECK(lab_status(i).state != CLUSTER_MEMBER && strstr(lab_status(i).waiting, "the same UUID"));
    CHECK(lab_all_members(11));
    lab_power_cut(4);
    CHECK(lab_until_members(15, 40000));
    lab_power_on(4, false);
    lab_run(40000);
    CHECK(lab_all_members(15) && lab_status(4).state != CLUSTER_MEMBER);
    lab_stop();
}

/* Who restarts may meet the twin first. It must not take a member's place: not its sessions, and not its vote. */
static void test_twins_of_members_never_join(void)
{
    for (uint64_t seed = 40; seed < 52; seed++) {
        begin(seed, 1024);
        lab_power_cut(2);
        disk_copy(&lab.machines[3].disk, &lab.machines[2].disk);
        disk_blank(&lab.machines[2].disk);
        lab.machines[3].uuid = 2;
        lab_power_on(3, false);
        CHECK(lab_until_members(11, 20000));
        lab_power_on(2, false);
        lab_run(25000);
        for (uint32_t i = 0; i < 4; i++) {
            lab_power_cut(i % 2);
            lab_run(500 + 1500 * (i / 2));
            lab_power_on(i % 2, false);
            CHECK(lab_until_members(11, 30000) && lab_status(2).state != CLUSTER_MEMBER);
        }
        lab_stop();
    }
}

/* All at once, into new machines: there is nobody whose word could be asked. */
static void test_all_disks_are_moved(void)
{
    begin(31, 1024);
    put_many(0, 10);
    for (uint32_t i = 0; i < 3; i++)
        lab_power_cut(i);
    for (uint32_t i = 0; i < 3; i++)
        disk_copy(&images[i], &lab.machines[i].disk);
    for (uint32_t i = 0; i < 3; i++) {
        disk_copy(&lab.machines[(i + 1) % 3].disk, &images[i]);
        disk_blank(&images[i]);
    }
    for (uint32_t i = 0; i < 3; i++)
        lab_power_on(i, false);
    lab_run(11000);
    for (uint32_t i = 0; i < 3; i++)
        CHECK_EQUAL(lab_recover(i, MOVED_DO), E_OK);
    CHECK(lab_until_members(7, 20000));
    for (uint32_t i = 0; i < 3; i++)
        CHECK_EQUAL(lab_status((i + 1) % 3).node, i + 1);
    CHECK_EQUAL(lab_put(0, "on", "it goes"), E_OK);
    lab_check_equal(7);
    lab_stop();
}

/* A cluster that machine 0 began, alone or with machine 1, and a copy of its disk in machine 2. */
static void begin_copied(uint64_t seed, bool others)
{
    lab_start(1, seed);
    lab_power_on(0, true);
    CHECK(lab_until_members(1, 20000));
    CHECK_EQUAL(lab_put(0, "kept", "yes"), E_OK);
    if (others) {
        lab_power_on(1, false);
        CHECK(lab_until_members(3, 20000));
        lab_power_cut(1);
    }
    lab_power_cut(0);
    disk_copy(&lab.machines[2].disk, &lab.machines[0].disk);
}

/* Without a cable nobody can be heard, whether there is an address or not. A log that was always alone goes on all the
 * same: who could be asked of it, or misled by two of it, is not there. */
static void test_a_disk_is_moved_where_there_is_no_network(void)
{
    for (uint32_t way = 0; way < 4; way++) {
        bool others = way & 1;
        begin_copied(32 + way, others);
        lab.machines[2].no_carrier = true;
        lab.machines[2].no_address = way & 2;
        lab_power_on(2, false);
        lab_run(1000);
        CHECK_EQUAL(lab_recover(2, MOVED_DO), E_CONFLICT); /* a network may be on its way */
        lab_run(10000);
        CHECK_EQUAL(lab_recover(2, MOVED_DO), others ? E_CONFLICT : E_OK);
        CHECK(others || (lab_until_members(4, 20000) && lab_has(2, "kept", "yes")));
        lab_stop();
    }
}

/* However long the address takes: the machine that the disk was copied from may lead its cluster meanwhile. */
static void test_no_disk_is_moved_before_there_is_an_address(void)
{
    begin_copied(36, false);
    lab_power_on(0, false);
    lab.cut[0][2] = true; /* who has no address hears nothing */
    lab.machines[2].no_address = true;
    lab_power_on(2, false);
    lab_run(60000);
    CHECK_EQUAL(lab_recover(2, MOVED_DO), E_CONFLICT);
    CHECK(strstr(lab.text, "no network address yet") && strstr(lab.text, "pull the network cable"));
    lab.cut[0][2] = false;
    node_network(lab.machines[2].n, true, 3, false, 3);
    lab_run(1000);
    CHECK_EQUAL(lab_recover(2, MOVED_DO), E_CONFLICT);
    lab_run(10000);
    CHECK_EQUAL(lab_recover(2, MOVED_DO), E_CONFLICT);
    CHECK(strstr(lab.text, "this is a copy") && lab_all_members(1));
    lab_stop();
}

/* Where nobody gives an address: a cable that was pulled for long enough says that nobody is there. */
static void test_a_disk_is_moved_once_the_cable_is_pulled(void)
{
    begin_copied(37, false);
    lab.machines[2].no_address = true;
    lab_power_on(2, false);
    lab_run(11000);
    for (uint32_t pulls = 0; pulls < 2; pulls++) {
        CHECK_EQUAL(lab_recover(2, MOVED_DO), E_CONFLICT);
        node_network(lab.machines[2].n, true, 2, true, 0);
        lab_run(9000);
        CHECK_EQUAL(lab_recover(2, MOVED_DO), E_CONFLICT);
        node_network(lab.machines[2].n, true, 2, pulls, 0);
        lab_run(2000);
    }
    CHECK_EQUAL(lab_recover(2, MOVED_DO), E_OK);
    CHECK(lab_until_members(4, 20000) && lab_has(2, "kept", "yes"));
    lab_stop();
}

/* It answered a flush and does not have what it flushed: seen when logstore reads it again. */
static void test_a_disk_that_forgets_while_it_runs(void)
{
    begin(18, 1024);
    put_many(0, 10);
    uint32_t victim = follower();
    lab_run(1000);
    struct disk *d = &lab.machines[victim].disk;
    for (int i = 0; i < 3; i++)
        free(d->records[--d->record_count].bytes);
    lab_log_restart(victim);
    lab_run(1000);
    CHECK(strstr(lab_status(victim).waiting, "lost entries while this node ran"));
    CHECK(note_says(lab_leader(), victim, "refused"));
    lab_stop();
}

/* Who waits at a node that takes no part any more hears so at once: a proposal that left it may be applied, others are
 * not. */
static void test_who_waits_at_a_node_that_stops(void)
{
    for (uint32_t sent = 0; sent < 2; sent++) {
        begin(27 + sent, 1024);
        put_many(0, 10);
        uint32_t victim = follower();
        struct machine *m = &lab.machines[victim];
        lab_run(1000);
        for (uint32_t i = 0; i < LAB_NODES; i++)
            lab.cut[victim][i] = lab.cut[i][victim] = true;
        struct tables_op op = {.kind = TABLES_KEY_DELETE, .key_delete = {TABLES_ANY_REVISION, {"key1", 4}}};
        m->answer = (struct lab_answer){.token = ++lab.next_token};
        m->members = (struct lab_members){.token = ++lab.next_token};
        m->read_token = ++lab.next_token;
        m->read_done = false;
        CHECK_EQUAL(node_propose(m->n, m->answer.token, &op), E_OK);
        CHECK_EQUAL(node_members(m->n, m->members.token, CLUSTER_MEMBERS_DRAIN, 1), E_OK);
        CHECK_EQUAL(node_read(m->n, m->read_token), E_OK);
        lab_run(sent ? 5 : 0);
        node_fail(m->n, "as if the disk had refused a write");
        lab_run(1);
        CHECK(m->answer.done && m->members.done && m->read_done);
        CHECK_EQUAL(m->answer.result.err, sent ? E_UNKNOWN : E_NOT_DELIVERED);
        CHECK_EQUAL(m->members.err, sent ? E_UNKNOWN : E_NOT_DELIVERED);
        CHECK(m->read_err && node_stopped(m->n));
        CHECK_EQUAL(node_read(m->n, m->read_token), E_NOT_DELIVERED);
        lab_stop();
    }
}

/* Its server is away, there is no room, or there never will be any: nothing of that is asked after without end. */
static void test_who_waits_for_a_disk_rests(void)
{
    lab_start(1, 22);
    lab_power_on(0, false);
    struct machine *m = &lab.machines[0];
    lab_run(2000);
    node_log_detach(m->n);
    CHECK(rests(0));
    lab_power_cut(0);
    lab_power_on(0, true);
    CHECK(lab_until_members(1, 20000));
    node_full_begin(m->n);
    node_fail(m->n, "as if the disk had refused a write");
    lab_run(5000);
    CHECK(rests(0));
    lab_stop();
}

/* Another log than the one that was there, while writes wait for it: they are not for that one. */
static void test_another_log_is_not_written(void)
{
    begin(21, 1024);
    uint32_t victim = follower();
    struct machine *m = &lab.machines[victim];
    put_many(0, 10);
    lab_run(1000);
    disk_copy(&image, &lab.machines[lab_leader()].disk);
    node_log_detach(m->n);
    disk_copy(&m->disk, &image);
    put_many(0, 5);
    lab_log_restart(victim);
    lab_run(1000);
    CHECK(strstr(lab_status(victim).waiting, "the log disk was replaced") && rests(victim));
    CHECK_EQUAL(m->disk.record_count, image.record_count);
    CHECK(m->disk.payload_bytes == image.payload_bytes && !memcmp(m->disk.payload, image.payload, image.payload_bytes));
    disk_blank(&image);
    lab_stop();
}

/* A damaged log is to be given up, and its server comes back with one that is whole: that was not meant. */
static void test_another_log_is_not_given_up(void)
{
    begin(23, 1024);
    uint32_t victim = follower();
    struct machine *m = &lab.machines[victim];
    disk_copy(&image, &lab.machines[lab_leader()].disk);
    lab_power_cut(victim);
    m->disk.state = LOG_DAMAGED;
    for (uint32_t i = 0; i < LAB_NODES; i++)
        lab.cut[victim][i] = lab.cut[i][victim] = true;
    lab_power_on(victim, false);
    lab_run(2000);
    CHECK_EQUAL(lab_recover(victim, WIPE_DO), E_OK);
    disk_copy(&m->disk, &image);
    lab_log_restart(victim);
    lab_run(1000);
    memset(lab.cut, 0, sizeof(lab.cut));
    lab_run(20000);
    CHECK_EQUAL(node_wipe_state(m->n), WIPE_FAILED);
    CHECK(m->disk.payload_bytes == image.payload_bytes && !memcmp(m->disk.payload, image.payload, image.payload_bytes));
    disk_blank(&image);
    lab_stop();
}

/* The leader's: also what is proposed elsewhere is refused, and then never happens. */
static void test_a_full_disk_refuses_proposals(void)
{
    lab_start(3, 114);
    for (uint32_t i = 0; i < 3; i++)
        lab_power_on(i, true);
    CHECK(lab_until_members(7, 20000));
    uint32_t leader = lab_leader();
    lab.machines[leader].disk.no_room = true;
    CHECK_EQUAL(lab_put((leader + 1) % 3, "last", "taken"), E_OK);
    lab_run(100);
    for (uint32_t i = 0; i < 3; i++)
        CHECK_EQUAL(lab_put(i, "refused", "x"), E_FULL);
    lab.machines[leader].disk.no_room = false;
    lab_run(5000);
    CHECK_EQUAL(lab_put(leader, "again", "x"), E_OK);
    CHECK(lab_has(leader, "last", "taken") && !lab_has(leader, "refused", "x"));
    lab_stop();
}

int main(void)
{
    RUN(test_lost_entries_are_fetched);
    RUN(test_too_much_was_lost_for_the_log);
    RUN(test_no_vote_on_that_basis);
    RUN(test_a_damaged_snapshot_is_fetched);
    RUN(test_a_cut_while_a_snapshot_is_fetched);
    RUN(test_a_full_disk_makes_room);
    RUN(test_tables_stay_small_enough);
    RUN(test_a_learner_with_a_small_disk);
    RUN(test_an_older_image_is_refused);
    RUN(test_two_older_images_under_another_leader);
    RUN(test_an_older_image_when_all_were_off);
    RUN(test_power_cuts_are_no_older_images);
    RUN(test_anothers_disk_is_refused);
    RUN(test_a_moved_disk_goes_on);
    RUN(test_the_machine_that_a_disk_came_from_joins_anew);
    RUN(test_without_a_disk_it_does_not);
    RUN(test_one_machine_gives_two_disks_away);
    RUN(test_the_place_of_a_moved_log_is_taken);
    RUN(test_twins_do_not_join_anew);
    RUN(test_twins_of_members_never_join);
    RUN(test_all_disks_are_moved);
    RUN(test_a_disk_is_moved_where_there_is_no_network);
    RUN(test_no_disk_is_moved_before_there_is_an_address);
    RUN(test_a_disk_is_moved_once_the_cable_is_pulled);
    RUN(test_a_disk_that_forgets_while_it_runs);
    RUN(test_who_waits_at_a_node_that_stops);
    RUN(test_who_waits_for_a_disk_rests);
    RUN(test_another_log_is_not_written);
    RUN(test_another_log_is_not_given_up);
    RUN(test_a_full_disk_refuses_proposals);
    return 0;
}
