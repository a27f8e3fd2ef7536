/* Learners that are served in turns. */
#include "cluster.h"

#define LEARNER 6u

/* Three voters and three learners, which have all entries. A heartbeat interval has six turns. */
static struct cluster *begin(void)
{
    struct cluster *c = cluster_make(3);
    cluster_elect(c, 1);
    for (uint32_t unit = 4; unit <= LEARNER; unit++) {
        cluster_add_blank(c, unit, 100 + unit);
        CHECK_EQUAL(unit_change(c, 1, RAFT_CHANGE_SIMPLE, RAFT_ADD_LEARNER, unit), E_OK);
        cluster_pass(c, 3 * HEARTBEAT_MS);
    }
    c->units[1]->r->config.prompt_members = 1;
    cluster_pass(c, 3 * HEARTBEAT_MS);
    cluster_make_equal(c);
    return c;
}

static void test_entries_gather_until_the_turn(void)
{
    struct cluster *c = begin();
    const uint64_t before = c->units[LEARNER]->applied;
    for (int i = 0; i < 5; i++) {
        unit_propose_ok(c, 1, "entry");
        cluster_settle(c);
    }
    CHECK_EQUAL(c->units[2]->applied, before + 5);
    CHECK_EQUAL(c->units[LEARNER]->applied, before);
    cluster_pass(c, HEARTBEAT_MS + 1);
    cluster_make_equal(c);
    cluster_free(c);
}

static void test_a_waiting_learner_is_served_at_once(void)
{
    struct cluster *c = begin();
    const uint64_t before = c->units[LEARNER]->applied;
    unit_propose_ok(c, 1, "entry");
    raft_commit_wanted(c->units[1]->r, c->units[LEARNER]->id, before + 1);
    unit_work(c, 1);
    cluster_settle(c);
    CHECK_EQUAL(c->units[LEARNER]->applied, before + 1);
    CHECK_EQUAL(c->units[LEARNER - 1]->applied, before);
    cluster_free(c);
}

static void test_a_read_waits_for_the_entries(void)
{
    struct cluster *c = begin();
    struct unit *u = c->units[LEARNER];
    unit_propose_ok(c, 1, "entry");
    cluster_settle(c);
    CHECK_EQUAL(raft_read(u->r, 7), E_OK);
    unit_work(c, LEARNER);
    cluster_settle(c);
    CHECK(u->read_count == 1 && !u->reads[0].failed && u->applied == c->units[1]->applied);
    cluster_free(c);
}

static void test_a_dead_learner_is_not_urgent(void)
{
    struct cluster *c = begin();
    struct raft *leader = c->units[1]->r;
    unit_crash(c, LEARNER);
    unit_propose_ok(c, 1, "entry");
    raft_commit_wanted(leader, c->units[LEARNER]->id, leader->last);
    cluster_pass(c, 2);
    CHECK_EQUAL(leader->urgent_count, 0);
    unit_restart(c, LEARNER);
    cluster_pass(c, 4 * HEARTBEAT_MS);
    cluster_make_equal(c);
    cluster_free(c);
}

int main(void)
{
    RUN(test_entries_gather_until_the_turn);
    RUN(test_a_waiting_learner_is_served_at_once);
    RUN(test_a_read_waits_for_the_entries);
    RUN(test_a_dead_learner_is_not_urgent);
    return 0;
}
