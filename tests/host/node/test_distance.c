/* Whole nodes over links with a long latency, which may change at once and may lose frames. */
#include "lab.h"

#include "node_state.h"

#define DEFAULT_ELECTION_NS (900 * MS) /* what the kernel makes of election_ms = 1000 */

static uint32_t far; /* machine */

static void form(uint64_t seed, uint32_t voters, uint64_t election_ns, uint32_t distance_ms)
{
    lab_start(voters, seed);
    lab.election_ns = election_ns;
    for (uint32_t i = 0; i < voters; i++) {
        lab.machines[i].distance_ms = distance_ms;
        lab_power_on(i, true);
    }
    CHECK(lab_until_members((1u << voters) - 1, 60000));
    lab_run(10000);
    far = (lab_leader() + 1) % voters;
}

static void check_lease(struct machine *m)
{
    if (m->index == far)
        CHECK(node_lease_until(m->n) > lab.now_ns);
}

static void check_call(uint32_t from, uint32_t to)
{
    lab.machines[to].called = 0;
    lab.machines[from].call_to = 1u << lab_status(to).node;
    for (uint32_t i = 0; i < 100 && !lab.machines[to].called; i++)
        lab_run(100);
    CHECK_EQUAL(lab.machines[to].called, 1u << lab_status(from).node);
}

static void check_service(uint32_t rounds)
{
    const uint32_t other = far ? 0 : 1;
    for (uint32_t i = 0; i < rounds; i++) {
        char value[24];
        snprintf(value, sizeof(value), "%llu", (unsigned long long)lab.now_ns);
        CHECK_EQUAL(lab_put(other, "near", value), E_OK);
        CHECK(lab_has(far, "near", value));
        CHECK_EQUAL(lab_put(far, "far", value), E_OK);
        check_call(far, other);
        check_call(other, far);
    }
}

/* It keeps its lease and its links throughout, and the leader stays. */
static void follow_from_afar(uint64_t seed, uint32_t distance_ms, uint32_t loss_percent, uint64_t lease_ns)
{
    form(seed, seed % 2 ? 3 : 5, DEFAULT_ELECTION_NS, 0);
    const uint64_t term = lab_status(far).term;
    lab.machines[lab_leader()].n->config.lease_ns = lease_ns;
    lab_run(5000 + seed * 330);
    const uint32_t ends = lab.machines[far].call_ends;
    lab.round_tap = check_lease;
    lab.loss_percent = loss_percent;
    for (uint32_t i = 0; i < 3; i++) {
        lab.machines[far].distance_ms = i == 1 ? 0 : distance_ms;
        check_service(5);
    }
    CHECK_EQUAL(lab.machines[far].call_ends, ends);
    CHECK_EQUAL(lab_status(far).term, term);
    lab_stop();
}

static void test_a_distant_follower(void)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        follow_from_afar(seed, 200, 0, 0);
        follow_from_afar(seed, 500, 0, 0);
        follow_from_afar(seed, 1000, 0, 15000 * MS);
    }
}

static void test_a_distant_follower_with_loss(void)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        follow_from_afar(seed, 200, 10, 0);
        follow_from_afar(seed, 500, 5, 0);
        follow_from_afar(seed, 500, 10, 10000 * MS);
    }
}

/* Handshakes, the first election, a restart and the loss of the leader all happen at that distance. */
static void live_apart(uint64_t seed, uint32_t distance_ms, uint64_t election_ns)
{
    form(seed, 3, election_ns, distance_ms);
    lab.loss_percent = 2;
    check_service(3);
    lab_power_cut(far);
    lab_power_on(far, false);
    CHECK(lab_until_members(7, 60000));
    check_service(1);
    const uint32_t leader = lab_leader();
    lab_power_cut(leader);
    CHECK_EQUAL(lab_put((leader + 1) % 3, "key", "after"), E_OK);
    CHECK(lab_has((leader + 2) % 3, "key", "after"));
    lab_stop();
}

static void test_all_nodes_far_apart(void)
{
    for (uint64_t seed = 1; seed <= 3; seed++) {
        live_apart(seed, 200, DEFAULT_ELECTION_NS);
        live_apart(seed, 500, 3000 * MS);
    }
}

static uint64_t bulk_bytes;

static void count_bulk(struct lab_packet *p)
{
    if (p->to == far && p->bytes > 1000)
        bulk_bytes += p->bytes;
}

/* It has missed so many values of 2,000 bytes, and `more` short entries. Repeats do not multiply them. */
static void catch_up(uint32_t values, uint32_t more)
{
    char key[16], value[2000] = {0};
    memset(value, 'x', sizeof(value) - 1);
    form(1, 3, DEFAULT_ELECTION_NS, 0);
    const uint32_t leader = lab_leader();
    lab_power_cut(far);
    lab_run(6000);
    for (uint32_t i = 0; i < values + more; i++) {
        snprintf(key, sizeof(key), "key%u", (uint32_t)smaller(i, values));
        CHECK_EQUAL(lab_put(leader, key, i < values ? value : "short"), E_OK);
    }
    bulk_bytes = 0;
    lab.tap = count_bulk;
    lab.machines[far].distance_ms = 500;
    lab.loss_percent = 2;
    lab_power_on(far, false);
    CHECK(lab_until_members(7, 120000));
    CHECK(lab_has(far, "key0", value));
    CHECK_EQUAL(lab.machines[far].n->raft->counters.snapshots_installed != 0, more != 0);
    CHECK(bulk_bytes < values * sizeof(value) * 5 / 2);
    lab_stop();
}

static void test_a_distant_node_catches_up(void)
{
    catch_up(100, 0);
    catch_up(100, 2000);
}

/* It needs several seconds to cross the link, and no copy follows it. */
static void test_a_large_proposal_is_sent_once(void)
{
    static char value[TABLES_LARGE_VALUE_MAX];
    const struct tables_op put = {
        .kind = TABLES_KEY_PUT_LARGE,
        .key_put = {.if_revision = TABLES_ANY_REVISION, .name = {"large", 5}, .value = {value, sizeof(value)}}};
    struct tables_result result;
    form(1, 3, DEFAULT_ELECTION_NS, 0);
    lab.machines[far].distance_ms = 500;
    check_service(1);
    const struct raft *leader = lab.machines[lab_leader()].n->raft;
    const uint64_t before = leader->bytes_head;
    CHECK_EQUAL(lab_propose(far, put, &result), E_OK);
    lab_run(20000);
    CHECK(leader->bytes_head - before < sizeof(value) * 3 / 2);
    lab_stop();
}

int main(void)
{
    RUN(test_a_distant_follower);
    RUN(test_a_distant_follower_with_loss);
    RUN(test_all_nodes_far_apart);
    RUN(test_a_distant_node_catches_up);
    RUN(test_a_large_proposal_is_sent_once);
    return 0;
}
