/* Reads that see everything that was acknowledged before them. */
#include "cluster.h"

#include <raft/levers.h>

static struct raft_read_state read_at(struct cluster *c, uint32_t unit, uint64_t token)
{
    for (uint32_t i = 0; i < c->units[unit]->read_count; i++)
        if (c->units[unit]->reads[i].token == token)
            return c->units[unit]->reads[i];
    return (struct raft_read_state){.token = 0};
}

static void test_leader_asks_a_quorum(void)
{
    struct cluster *c = cluster_make(3);
    cluster_elect(c, 1);
    cluster_pass(c, HEARTBEAT_MS);
    uint64_t commit = unit_status(c, 1).commit;
    cluster_isolate(c, 1, true);
    CHECK_EQUAL(raft_read(c->units[1]->r, 7), E_OK);
    cluster_settle(c);
    CHECK_EQUAL(c->units[1]->read_count, 0);
    cluster_isolate(c, 1, false);
    cluster_pass(c, HEARTBEAT_MS);
    struct raft_read_state state = read_at(c, 1, 7);
    CHECK(state.token == 7 && !state.failed);
    CHECK_EQUAL(state.index, commit);
    cluster_free(c);
}

static void test_follower_asks_the_leader(void)
{
    struct cluster *c = cluster_make(3);
    CHECK_EQUAL(raft_read(c->units[2]->r, 1), E_NOT_DELIVERED); /* nobody leads */
    cluster_elect(c, 1);
    cluster_pass(c, HEARTBEAT_MS);
    unit_propose_ok(c, 1, "x");
    CHECK_EQUAL(raft_read(c->units[2]->r, 8), E_OK);
    cluster_settle(c);
    struct raft_read_state state = read_at(c, 2, 8);
    CHECK(state.token == 8 && !state.failed);
    CHECK_EQUAL(state.index, unit_status(c, 1).commit);
    CHECK(c->units[2]->applied >= state.index);
    cluster_free(c);
}

/* The answer to a question that has left may be older than a later read. */
static void test_reads_share_only_an_unsent_question(void)
{
    struct cluster *c = cluster_make(3);
    cluster_elect(c, 1);
    cluster_pass(c, HEARTBEAT_MS);
    cluster_isolate(c, 2, true);
    struct unit *u = c->units[2];
    const uint64_t sent = raft_counters(u->r)->messages_out;
    CHECK_EQUAL(raft_read(u->r, 1), E_OK);
    CHECK_EQUAL(raft_read(u->r, 2), E_OK);
    CHECK_EQUAL(raft_counters(u->r)->messages_out, sent + 1);
    struct raft_message reply = {.type = RAFT_MSG_READ_REPLY,
                                 .cluster = 77,
                                 .from = c->units[1]->id,
                                 .to = u->id,
                                 .term = unit_status(c, 1).term,
                                 .index = unit_status(c, 2).applied,
                                 .context = u->r->read_request};
    unit_work(c, 2);
    CHECK_EQUAL(raft_read(u->r, 3), E_OK);
    CHECK_EQUAL(raft_read(u->r, 4), E_OK);
    raft_receive(u->r, &reply);
    unit_work(c, 2);
    CHECK_EQUAL(u->read_count, 2);
    for (uint64_t token = 1; token <= 2; token++)
        CHECK(read_at(c, 2, token).token == token && !read_at(c, 2, token).failed);
    reply.context++;
    reply.reject = true;
    raft_receive(u->r, &reply);
    unit_work(c, 2);
    CHECK(read_at(c, 2, 3).failed && read_at(c, 2, 4).failed);
    cluster_free(c);
}

/* A leader that was replaced without noticing answers nothing. */
static void test_deposed_leader_fails_reads(void)
{
    struct cluster *c = cluster_make(3);
    cluster_elect(c, 1);
    cluster_pass(c, HEARTBEAT_MS);
    cluster_isolate(c, 1, true);
    CHECK_EQUAL(raft_read(c->units[1]->r, 9), E_OK);
    cluster_pass(c, 4 * ELECTION_MS);
    CHECK(cluster_leader(c) > 1);
    CHECK(read_at(c, 1, 9).failed);
    cluster_free(c);
}

/* Answers to an earlier question do not confirm a later read. */
static void test_old_answers_do_not_count(void)
{
    struct cluster *c = cluster_make(3);
    cluster_elect(c, 1);
    cluster_pass(c, 3 * HEARTBEAT_MS);
    struct unit *u = c->units[1];
    uint64_t context = u->r->read_context;
    cluster_isolate(c, 1, true);
    CHECK_EQUAL(raft_read(u->r, 5), E_OK);
    unit_work(c, 1);
    struct raft_message reply = {.type = RAFT_MSG_HEARTBEAT_REPLY,
                                 .cluster = 77,
                                 .from = c->units[2]->id,
                                 .to = u->id,
                                 .term = unit_status(c, 1).term,
                                 .context = context};
    raft_receive(u->r, &reply);
    unit_work(c, 1);
    CHECK_EQUAL(u->read_count, 0);
    reply.context = context + 2; /* a question that was never asked */
    raft_receive(u->r, &reply);
    unit_work(c, 1);
    CHECK_EQUAL(u->read_count, 0);
    reply.context = context + 1;
    raft_receive(u->r, &reply);
    unit_work(c, 1);
    CHECK_EQUAL(u->read_count, 1);
    CHECK(!u->reads[0].failed);
    cluster_free(c);
}

/* A new leader does not know the newest commit index before it has committed in its own term. */
static void test_reads_wait_for_own_term(void)
{
    struct cluster *c = cluster_make(3);
    cluster_elect(c, 1);
    unit_propose_ok(c, 1, "x");
    cluster_pass(c, ELECTION_MS);
    c->units[2]->hold_disk = true;
    cluster_isolate(c, 1, true);
    cluster_pass(c, ELECTION_MS);
    raft_forget_leader(c->units[3]->r);
    raft_campaign(c->units[2]->r);
    cluster_settle(c);
    unit_flush(c, 2, 1);
    cluster_settle(c);
    CHECK_EQUAL(unit_status(c, 2).role, RAFT_LEADER);
    CHECK_EQUAL(raft_read(c->units[2]->r, 3), E_OK);
    cluster_settle(c);
    CHECK_EQUAL(c->units[2]->read_count, 0); /* its first entry is not durable yet */
    unit_flush(c, 2, 1);
    cluster_settle(c);
    CHECK_EQUAL(c->units[2]->read_count, 1);
    CHECK(read_at(c, 2, 3).index > 3);
    cluster_free(c);
}

static void test_lost_question_fails_in_time(void)
{
    struct cluster *c = cluster_make(3);
    cluster_elect(c, 1);
    cluster_pass(c, HEARTBEAT_MS);
    c->drop_types = 1ull << RAFT_MSG_READ;
    CHECK_EQUAL(raft_read(c->units[2]->r, 4), E_OK);
    cluster_pass(c, ELECTION_MS + 1);
    CHECK(read_at(c, 2, 4).failed);
    cluster_free(c);
}

static void test_one_voter_reads_at_once(void)
{
    struct cluster *c = cluster_make(1);
    cluster_pass(c, 3 * ELECTION_MS);
    CHECK_EQUAL(raft_read(c->units[1]->r, 2), E_OK);
    cluster_settle(c);
    CHECK(!read_at(c, 1, 2).failed && read_at(c, 1, 2).token == 2);
    cluster_free(c);
}

static void test_too_many_reads(void)
{
    struct cluster *c = cluster_make(3);
    cluster_elect(c, 1);
    cluster_pass(c, HEARTBEAT_MS);
    uint32_t taken = 0;
    while (raft_read(c->units[1]->r, 100 + taken) == E_OK)
        taken++;
    CHECK_EQUAL(taken, RAFT_READS_MAX);
    cluster_settle(c);
    CHECK_EQUAL(raft_read(c->units[1]->r, 1), E_OK);
    cluster_free(c);
}

/* A core that is given up tells whose reads are left: its own, also those that failed and were not told of. */
static void test_given_up(void)
{
    struct cluster *c = cluster_make(3);
    uint64_t token;
    cluster_elect(c, 1);
    cluster_pass(c, HEARTBEAT_MS);
    struct raft *r = c->units[1]->r;
    struct raft_message m = {.type = RAFT_MSG_READ,
                             .cluster = 77,
                             .from = c->units[2]->id,
                             .to = c->units[1]->id,
                             .term = unit_status(c, 1).term,
                             .context = 64};
    CHECK_EQUAL(raft_read(r, 1), E_OK);
    raft_receive(r, &m);
    CHECK(raft_read_abandon(r, &token));
    CHECK_EQUAL(token, 1);
    CHECK(!raft_read_abandon(r, &token));
    CHECK_EQUAL(raft_read(r, 2), E_OK);
    m.type = RAFT_MSG_HEARTBEAT_REPLY;
    m.term++;
    raft_receive(r, &m);
    CHECK_EQUAL(unit_status(c, 1).role, RAFT_FOLLOWER);
    CHECK(raft_read_abandon(r, &token));
    CHECK_EQUAL(token, 2);
    CHECK(!raft_read_abandon(r, &token));
    cluster_settle(c);
    CHECK_EQUAL(c->units[1]->read_count, 0);
    cluster_free(c);
}

/* No time passes. */
static void test_reads_fail_as_soon_as_another_leads(void)
{
    struct cluster *c = cluster_make(3);
    cluster_elect(c, 1);
    cluster_pass(c, HEARTBEAT_MS);
    cluster_isolate(c, 1, true);
    CHECK_EQUAL(raft_read(c->units[1]->r, 1), E_OK);
    CHECK_EQUAL(raft_read(c->units[2]->r, 2), E_OK);
    cluster_settle(c);
    CHECK(c->units[1]->read_count == 0 && c->units[2]->read_count == 0);
    cluster_isolate(c, 1, false);
    CHECK_EQUAL(raft_transfer(c->units[1]->r, c->units[3]->id), E_OK);
    cluster_settle(c);
    CHECK_EQUAL(cluster_leader(c), 3);
    CHECK(read_at(c, 1, 1).failed && read_at(c, 2, 2).failed);
    cluster_free(c);
}

enum { NOTICE_MS = 3 };

/* Unit 1 leads, has confirmed one read, and has just sent its regular heartbeat. */
static struct cluster *after_first_read(uint32_t voters)
{
    struct cluster *c = cluster_make(voters);
    c->commit_notice_ns = NOTICE_MS * MS;
    for (uint32_t i = 1; i <= voters; i++) {
        unit_crash(c, i);
        unit_restart(c, i);
    }
    cluster_elect(c, 1);
    CHECK_EQUAL(raft_read(c->units[1]->r, 100), E_OK);
    cluster_settle(c);
    cluster_pass(c, HEARTBEAT_MS);
    return c;
}

static bool succeeded(struct cluster *c, uint32_t unit, uint64_t token)
{
    return read_at(c, unit, token).token == token && !read_at(c, unit, token).failed;
}

static bool reads_at_once(struct cluster *c, uint32_t unit, uint64_t token)
{
    CHECK_EQUAL(raft_read(c->units[unit]->r, token), E_OK);
    cluster_settle(c);
    return succeeded(c, unit, token);
}

static uint64_t sent_by_leader(struct cluster *c)
{
    return raft_counters(c->units[1]->r)->messages_out;
}

static void test_leader_asks_no_more_than_a_quorum(void)
{
    for (uint32_t voters = 3; voters <= 5; voters++) {
        struct cluster *c = after_first_read(voters);
        const uint64_t sent = sent_by_leader(c);
        CHECK(reads_at_once(c, 1, 1));
        cluster_pass(c, NOTICE_MS);
        CHECK_EQUAL(sent_by_leader(c), sent + voters / 2);
        cluster_free(c);
    }
}

static void test_lost_voter_delays_one_read(void)
{
    struct cluster *c = after_first_read(3);
    cluster_isolate(c, raft_peer(c->units[1]->r, c->units[2]->id)->answered_late ? 3 : 2, true);
    CHECK(!reads_at_once(c, 1, 1));
    cluster_pass(c, NOTICE_MS);
    CHECK(succeeded(c, 1, 1));
    CHECK(reads_at_once(c, 1, 2));
    cluster_free(c);
}

static void test_reads_do_not_postpone_heartbeats(void)
{
    struct cluster *c = after_first_read(3);
    for (uint64_t token = 1; token <= 3 * HEARTBEAT_MS; token++) {
        CHECK(reads_at_once(c, 1, token));
        cluster_pass(c, 1);
    }
    for (uint32_t unit = 2; unit <= 3; unit++)
        CHECK(c->now_ns - c->units[unit]->r->leader_heard_ns <= HEARTBEAT_MS * MS);
    cluster_free(c);
}

/* With more than three voters, the asker and the leader are no quorum. */
static void test_question_counts_for_its_own_read_only(void)
{
    for (uint32_t voters = 3; voters <= 5; voters++) {
        struct cluster *c = after_first_read(voters);
        unit_propose_ok(c, 1, "x");
        c->drop_types = 1ull << RAFT_MSG_HEARTBEAT_REPLY;
        CHECK(!reads_at_once(c, 1, 1));
        CHECK_EQUAL(reads_at_once(c, 2, 2), voters == 3);
        CHECK_EQUAL(reads_at_once(c, 3, 3), voters == 3);
        CHECK(!succeeded(c, 1, 1));
        cluster_free(c);
    }
}

int main(void)
{
    RUN(test_leader_asks_a_quorum);
    RUN(test_follower_asks_the_leader);
    RUN(test_reads_share_only_an_unsent_question);
    RUN(test_deposed_leader_fails_reads);
    RUN(test_old_answers_do_not_count);
    RUN(test_reads_wait_for_own_term);
    RUN(test_lost_question_fails_in_time);
    RUN(test_one_voter_reads_at_once);
    RUN(test_too_many_reads);
    RUN(test_given_up);
    RUN(test_reads_fail_as_soon_as_another_leads);
    RUN(test_leader_asks_no_more_than_a_quorum);
    RUN(test_lost_voter_delays_one_read);
    RUN(test_reads_do_not_postpone_heartbeats);
    RUN(test_question_counts_for_its_own_read_only);
    return 0;
}
