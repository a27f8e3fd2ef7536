/* What a dead node held: kept for its lease, and not much longer. */
#include "lab.h"

#include "node_state.h"

static struct tables_text text(const char *s)
{
    return (struct tables_text){s, (uint32_t)strlen(s)};
}

static err_t ask_for_lock(uint32_t machine, struct tables_result *result)
{
    return lab_propose(machine,
                       (struct tables_op){.kind = TABLES_LOCK,
                                          .lock = {.mode = TABLES_EXCLUSIVE, .process_id = 7, .name = text("lock")}},
                       result);
}

/* A lease ends at most 5.3 s after its node failed, be it a follower or the leader. By its own clock the node relies on
 * it for less than 5 s. */
static void test_the_lock_of_a_dead_node(void)
{
    struct tables_result result;
    for (uint64_t seed = 1; seed <= 16; seed++) {
        lab_start(3, seed);
        for (uint32_t i = 0; i < 3; i++)
            lab_power_on(i, true);
        CHECK(lab_until_members(7, 30000));
        uint32_t dead = (lab_leader() + seed % 2) % 3, waits = (lab_leader() + 2) % 3;
        CHECK_EQUAL(ask_for_lock(dead, &result), E_OK);
        CHECK(result.value != 0);
        lab_run(2000 + seed * 135);
        CHECK_EQUAL(ask_for_lock(waits, &result), E_OK);
        CHECK_EQUAL(result.value, 0);
        uint64_t surely_until = node_lease_until(lab.machines[dead].n), off_ns = lab.now_ns;
        uint32_t before = lab.machines[waits].granted;
        lab_power_cut(dead);
        while (lab.machines[waits].granted == before && lab.now_ns < off_ns + 20000 * MS)
            lab_run(50);
        CHECK(lab.machines[waits].granted > before);
        CHECK(lab.now_ns > surely_until);
        CHECK(lab.now_ns - off_ns < 5500 * MS);
        lab_stop();
    }
}

/* The links of a node take as long to end as if it had the largest number of peers. */
static void start_as_in_a_large_cluster(uint64_t seed, uint64_t lease_ns)
{
    lab_start(3, seed);
    for (uint32_t i = 0; i < LAB_NODES; i++) {
        lab.machines[i].lease_ns = lease_ns;
        lab_power_on(i, true);
    }
    CHECK(lab_until_members((1u << LAB_NODES) - 1, 30000));
    for (uint32_t i = 0; i < LAB_NODES; i++)
        lab.machines[i].n->others_end = LINK_PEERS_MAX;
    lab_run(4000 + seed * 235);
}

static bool has_link(uint32_t machine, uint32_t number)
{
    return lab.machines[machine].calls_up >> number & 1;
}

/* The leader, a voter or a learner fails. Its lock passes on, and its links end, within a second of the lease. */
static void test_a_dead_node_of_a_large_cluster(void)
{
    const uint64_t lengths_ns[] = {2000 * MS, 5000 * MS, 8000 * MS};
    struct tables_result result;
    for (uint64_t seed = 0; seed < 18; seed++) {
        const uint64_t lease_ns = lengths_ns[seed / 3 % 3];
        start_as_in_a_large_cluster(seed + 1, lease_ns);
        const uint32_t victims[] = {lab_leader(), (lab_leader() + 1) % 3, 3}, dead = victims[seed % 3], waits = 4;
        CHECK_EQUAL(ask_for_lock(dead, &result), E_OK);
        CHECK_EQUAL(ask_for_lock(waits, &result), E_OK);
        const uint32_t number = lab_status(dead).node, before = lab.machines[waits].granted;
        const uint64_t surely_until = node_lease_until(lab.machines[dead].n), off_ns = lab.now_ns;
        CHECK(has_link(waits, number));
        lab_power_cut(dead);
        while (lab.machines[waits].granted == before) {
            CHECK(lab.now_ns - off_ns < lease_ns + 1000 * MS);
            lab_run(50);
        }
        CHECK(lab.now_ns > surely_until);
        lab_run((off_ns + (lease_ns < 4000 * MS ? 4000 * MS : lease_ns) + 1000 * MS - lab.now_ns) / MS);
        for (uint32_t i = 0; i < LAB_NODES; i++)
            CHECK(i == dead || !has_link(i, number));
        lab_stop();
    }
}

/* A node that is cut off from the leader alone loses its lease, and none of its other links. */
static void test_an_expired_node_that_answers_keeps_its_links(void)
{
    start_as_in_a_large_cluster(2, 0);
    const uint32_t leader = lab_leader(), number = lab_status(3).node;
    lab.cut[3][leader] = lab.cut[leader][3] = true;
    lab_run(15000);
    CHECK(!tables_node(node_tables(lab.machines[4].n), number)->live);
    CHECK(has_link(4, number) && lab.machines[4].call_ends == 0);
    lab_stop();
}

/* Its links outlast the pause, but its leases do not. */
static void test_a_large_cluster_that_was_paused_keeps_its_locks(void)
{
    struct tables_result result;
    struct tables_lock_view view;
    for (uint64_t seed = 1; seed <= 3; seed++) {
        start_as_in_a_large_cluster(seed, 0);
        CHECK_EQUAL(ask_for_lock(3, &result), E_OK);
        lab.now_ns += 6000 * MS;
        lab_run(8000);
        CHECK(tables_lock(node_tables(lab.machines[lab_leader()].n), text("lock"), &view));
        CHECK_EQUAL(view.fence, result.value);
        lab_stop();
    }
}

static void lead_from(uint32_t machine)
{
    if (lab_leader() != machine)
        CHECK_EQUAL(lab_members(machine, CLUSTER_MEMBERS_TRANSFER, lab_status(machine).node), E_OK);
}

/* Machines 0 and 1 differ in lease_ms and lead alternately, while machine 2 holds a lock and is cut off. It loses the
 * lock within the longer length, and not while it relies on its lease. Then the leader's length applies again. */
static void test_leaders_with_different_lengths(void)
{
    const uint64_t lengths_ns[] = {2000 * MS, 7000 * MS};
    struct tables_result result;
    for (uint32_t seed = 1; seed <= 6; seed++) {
        lab_start(3, seed);
        for (uint32_t i = 0; i < 3; i++) {
            lab.machines[i].lease_ns = lengths_ns[i % 2];
            lab_power_on(i, true);
        }
        CHECK(lab_until_members(7, 30000));
        lead_from(seed % 2);
        CHECK_EQUAL(ask_for_lock(2, &result), E_OK);
        CHECK(result.value != 0);
        CHECK_EQUAL(ask_for_lock(0, &result), E_OK);
        lab_run(2000 + seed * 330);
        const uint64_t cut_ns = lab.now_ns;
        const uint32_t before = lab.machines[0].granted;
        for (uint32_t i = 0; i < 2; i++)
            lab.cut[i][2] = lab.cut[2][i] = true;
        for (uint32_t step = 0; lab.machines[0].granted == before; step++) {
            CHECK(lab.now_ns - cut_ns < lengths_ns[1] + 1000 * MS);
            if (step % 16 == 0)
                lead_from((seed + 1 + step / 16) % 2);
            lab_run(50);
        }
        CHECK(lab.now_ns - 50 * MS > node_lease_until(lab.machines[2].n));
        for (uint32_t i = 0; i < 2; i++) {
            lead_from(i);
            lab_run(2500);
            CHECK_EQUAL(tables_lease_ns(node_tables(lab.machines[i].n)), lengths_ns[i]);
        }
        lab_stop();
    }
}

/* A renewal that falls into a short silence is made up for, before the node has to doubt its lease. */
static void test_a_short_silence(void)
{
    lab_start(3, 3);
    for (uint32_t i = 0; i < 3; i++)
        lab_power_on(i, true);
    CHECK(lab_until_members(7, 30000));
    lab_run(4000);
    const uint32_t leader = lab_leader(), quiet = (leader + 1) % 3;
    uint32_t left_out = 0;
    for (uint32_t step = 0; step < 1200; step++) {
        lab.cut[quiet][leader] = step % 53 < 6 + step / 53 % 3 * 6;
        lab_run(100);
        left_out += !node_set_is_empty(&lab.machines[leader].n->lead.unheard);
        CHECK(node_lease_until(lab.machines[quiet].n) > lab.now_ns);
    }
    CHECK(left_out > 0);
    lab_stop();
}

/* Nobody was dead: all machines, or the only voter, stood still together for longer than a lease. */
static void test_time_that_nobody_was_there(void)
{
    struct tables_result result;
    struct tables_lock_view view;
    for (uint32_t voters = 1; voters <= 3; voters += 2) {
        lab_start(voters, 5);
        for (uint32_t i = 0; i < 3; i++)
            lab_power_on(i, true);
        CHECK(lab_until_members(7, 30000));
        uint32_t leader = lab_leader(), holds = (leader + 1) % 3;
        CHECK_EQUAL(ask_for_lock(holds, &result), E_OK);
        lab_run(3000);
        lab.now_ns += 12000 * MS;
        lab_run(8000);
        CHECK(lab_until_members(7, 10000));
        CHECK(tables_lock(node_tables(lab.machines[leader].n), text("lock"), &view));
        CHECK_EQUAL(view.fence, result.value);
        CHECK(node_lease_until(lab.machines[holds].n) > lab.now_ns);
        lab_stop();
    }
}

/* Cluster time goes on from what all leaders before logged: who leads begins when it has applied that. */
static void test_a_new_leader_first_applies(void)
{
    uint32_t waited = 0;
    lab_start(3, 17);
    for (uint32_t i = 0; i < 3; i++)
        lab_power_on(i, true);
    for (uint32_t round = 0; round < 10; round++) {
        CHECK(lab_until_members(7, 30000));
        uint32_t leader = lab_leader();
        lab_power_cut(leader);
        for (uint32_t i = 0; i < 3000; i++) {
            lab_run(1);
            for (uint32_t m = 0; m < 3; m++) {
                struct node *n = lab.machines[m].n;
                struct raft_status s;
                if (!n || !n->raft_running)
                    continue;
                raft_status(n->raft, &s);
                bool all = tables_applied_term(n->tables) == s.term;
                waited += s.role == RAFT_LEADER && !all;
                CHECK(!n->lead.leading || all);
            }
        }
        lab_power_on(leader, false);
    }
    CHECK(waited > 0);
    lab_stop();
}

static bool link_outlasts_silence(uint64_t election_ns, uint64_t lease_ns, uint64_t silence_ms)
{
    lab_start(3, 1);
    lab.election_ns = election_ns;
    for (uint32_t i = 0; i < 3; i++) {
        lab.machines[i].lease_ns = lease_ns;
        lab_power_on(i, true);
    }
    CHECK(lab_until_members(7, 90000));
    lab_run(4000);
    const uint32_t leader = lab_leader(), silent = (leader + 1) % 3, number = lab_status(silent).node;
    CHECK(has_link(leader, number));
    lab_power_cut(silent);
    lab_run(silence_ms);
    const bool stands = has_link(leader, number);
    lab_stop();
    return stands;
}

static void test_links_wait_as_long_as_elections_and_leases(void)
{
    CHECK(link_outlasts_silence(10000 * MS, 60000 * MS, 25000));
    CHECK(!link_outlasts_silence(10000 * MS, 60000 * MS, 42000));
    CHECK(!link_outlasts_silence(500 * MS, 60000 * MS, 4500));
    CHECK(!link_outlasts_silence(10000 * MS, 5000 * MS, 4500));
}

int main(void)
{
    RUN(test_time_that_nobody_was_there);
    RUN(test_the_lock_of_a_dead_node);
    RUN(test_a_dead_node_of_a_large_cluster);
    RUN(test_an_expired_node_that_answers_keeps_its_links);
    RUN(test_a_large_cluster_that_was_paused_keeps_its_locks);
    RUN(test_leaders_with_different_lengths);
    RUN(test_links_wait_as_long_as_elections_and_leases);
    RUN(test_a_short_silence);
    RUN(test_a_new_leader_first_applies);
    return 0;
}
