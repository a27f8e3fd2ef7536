/* The leader with a node server that is down, late or wrong: the rules of <node/advice.h>. */
#include "lab.h"

#include "node_state.h"

/* Starts three voters, and returns the leader. */
static struct machine *begin(uint64_t seed)
{
    lab_start(3, seed);
    for (uint32_t i = 0; i < 3; i++)
        lab_power_on(i, true);
    CHECK(lab_until_members(7, 30000));
    CHECK(lab_until_said(0, "no change pending"));
    lab_run(5000);
    return &lab.machines[lab_leader()];
}

static struct raft_id id_of(uint32_t machine)
{
    const struct node *n = lab.machines[machine].n;
    return raft_id_of(n->config.node_id, n->log_id);
}

static struct members_advice advice_to(const struct machine *leader, enum raft_change_op op, struct raft_id id)
{
    const struct raft_conf_change change = {.mode = RAFT_CHANGE_JOINT, .count = 1, .changes = {{op, id}}};
    struct members_advice advice = {.generation = leader->n->members.question.generation};
    advice.change_bytes = (uint32_t)raft_conf_change_encode(&change, advice.change);
    return advice;
}

static bool is_followed(const struct machine *leader, struct members_advice advice)
{
    const uint64_t before = leader->n->members.proposed_at;
    CHECK_EQUAL(node_advise(leader->n, &advice, sizeof(advice)), E_OK);
    node_run(leader->n, lab.now_ns);
    return leader->n->members.proposed_at != before;
}

static void test_every_log_is_replaced_without_a_server(void)
{
    begin(1);
    lab.no_advice = true;
    CHECK_EQUAL(lab_put(0, "kept", "throughout"), E_OK);
    for (uint32_t i = 0; i < 3; i++) {
        lab_power_cut(i);
        disk_blank(&lab.machines[i].disk);
        lab_power_on(i, false);
        CHECK(lab_until_members(7, 30000));
        CHECK(lab_until_voters(7, 7, 60000));
    }
    CHECK(lab_has(2, "kept", "throughout"));
    lab_stop();
}

static void test_a_request_names_the_missing_server(void)
{
    const uint32_t other = (begin(2)->index + 1) % 3;
    lab.no_advice = true;
    CHECK_EQUAL(lab_members(0, CLUSTER_MEMBERS_DEMOTE, 3), E_TIMED_OUT);
    CHECK(strstr(lab.machines[0].members.words, "waiting for the service `node` on the leader"));
    CHECK_EQUAL(lab_members(0, CLUSTER_MEMBERS_TRANSFER, other + 1), E_OK);
    lab.no_advice = false;
    CHECK(lab_until_said(0, "no change pending"));
    CHECK(lab_until_voters(7, 7, 1000));
    CHECK_EQUAL(lab_members(0, CLUSTER_MEMBERS_DEMOTE, 3), E_OK);
    lab_stop();
}

static void test_a_steady_cluster_asks_nothing(void)
{
    const struct machine *leader = begin(3);
    const uint32_t questions = leader->questions;
    CHECK_EQUAL(lab_put(0, "a", "write"), E_OK);
    lab_run(30000);
    CHECK_EQUAL(leader->questions, questions);
    CHECK(strstr(lab_status(leader->index).voters, "no change pending"));
    lab_stop();
}

static void test_late_and_unsafe_advice_is_dropped(void)
{
    const struct machine *leader = begin(4);
    const uint32_t down = (leader->index + 1) % 3;
    const struct raft_id lost = id_of(down), needed = id_of((down + 1) % 3);
    const struct members_advice late = advice_to(leader, RAFT_ADD_LEARNER, lost);
    CHECK(!is_followed(leader, advice_to(leader, RAFT_ADD_VOTER, (struct raft_id){99, 99})));
    lab_power_cut(down);
    lab_run(30000);
    CHECK(!is_followed(leader, late));
    CHECK(!is_followed(leader, advice_to(leader, RAFT_ADD_LEARNER, needed)));
    CHECK(is_followed(leader, advice_to(leader, RAFT_ADD_LEARNER, lost)));
    lab_run(10000);
    CHECK(!is_followed(leader, advice_to(leader, RAFT_ADD_VOTER, lost)));
    lab_stop();
}

static void test_malformed_advice_is_refused(void)
{
    struct node *n = begin(5)->n;
    const struct members_advice good = {0}, long_change = {.change_bytes = UINT32_MAX}, no_error = {.result = E_COUNT};
    CHECK_EQUAL(node_advise(n, &good, sizeof(good) - 1), E_INVALID);
    CHECK_EQUAL(node_advise(n, &long_change, sizeof(good)), E_INVALID);
    CHECK_EQUAL(node_advise(n, &no_error, sizeof(good)), E_INVALID);
    lab_stop();
}

int main(void)
{
    RUN(test_every_log_is_replaced_without_a_server);
    RUN(test_a_request_names_the_missing_server);
    RUN(test_a_steady_cluster_asks_nothing);
    RUN(test_late_and_unsafe_advice_is_dropped);
    RUN(test_malformed_advice_is_refused);
    return 0;
}
