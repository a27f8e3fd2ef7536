/* Calls between nodes, on their own channel: it does not wait for the others. */
#include "lab.h"

#include "node_state.h"

#define pending link_pending /* both have one */
#include "../../../lib/link/src/state.h"
#undef pending

static uint32_t lost;

/* What a session says first is lost from machine 0 to 1, however often it is sent. */
static void lose_first_word(struct lab_packet *p)
{
    const struct link *l = lab.machines[0].n->link;
    for (uint32_t i = 0; p->from == 0 && p->data[0] == SEAL_DATA && i < LINK_PEERS_MAX; i++) {
        const struct peer *to = l->peers[i];
        const struct fragment *f = to ? to->session.sending[LINK_RAFT].first : NULL;
        if (to && to->identity.node_id[0] == 1001 && p->to == 1 && f && f->sequence == 0 && f->sent_ns == lab.now_ns) {
            p->to = p->from;
            lost++;
        }
    }
}

static void test_a_call_before_the_hello(void)
{
    lab_start(3, 300);
    for (uint32_t i = 0; i < 3; i++)
        lab_power_on(i, true);
    CHECK(lab_until_members(7, 60000));
    lab_run(3000);
    lab.cut[0][1] = lab.cut[1][0] = true;
    lab_run(6000);
    uint32_t ends = lab.machines[0].call_ends + lab.machines[1].call_ends;
    CHECK(ends >= 2 && !(lab.machines[0].calls_up >> 2 & 1));
    lab.machines[0].call_to = 1u << 2;
    lab.tap = lose_first_word;
    lab.cut[0][1] = lab.cut[1][0] = false;
    for (uint32_t i = 0; i < 300 && !lab.machines[1].called; i++)
        lab_run(10);
    CHECK(lost > 0 && lab.machines[1].called == 1u << 1);
    lab.tap = NULL;
    lab_run(3000);
    CHECK_EQUAL(lab.machines[0].call_ends + lab.machines[1].call_ends, ends);
    CHECK(lab.machines[0].calls_up >> 2 & 1 && lab.machines[1].calls_up >> 1 & 1);
    lab_stop();
}

static void lose_long_frames(struct lab_packet *p)
{
    if (p->to == (p->from + 1) % 3 && p->bytes > 1000)
        p->to = p->from;
}

static void test_a_link_that_stands_still_is_told(void)
{
    char value[2000] = {0};
    memset(value, 'x', sizeof(value) - 1);
    lab_start(3, 301);
    for (uint32_t i = 0; i < 3; i++)
        lab_power_on(i, true);
    CHECK(lab_until_members(7, 60000));
    uint32_t leader = lab_leader();
    lab.tap = lose_long_frames;
    CHECK_EQUAL(lab_put(leader, "long", value), E_OK);
    lab_run(45000);
    const char *warning = "<4>cluster: a link has stalled";
    CHECK(strstr(lab.machines[leader].log, warning) || strstr(lab.machines[(leader + 1) % 3].log, warning));
    lab.tap = NULL;
    lab_run(10000);
    CHECK(lab_has((leader + 1) % 3, "long", value));
    lab_stop();
}

/* The kernel's tables of callers end at CLUSTER_NODES_MAX. */
static void test_no_calls_from_too_high_a_number(void)
{
    const uint8_t too_high[] = {0, (CLUSTER_NODES_MAX + 1) & 0xff, (CLUSTER_NODES_MAX + 1) >> 8};
    uint32_t sent;
    lab_start(3, 302);
    for (uint32_t i = 0; i < 3; i++)
        lab_power_on(i, true);
    CHECK(lab_until_members(7, 60000));
    lab_run(3000);
    struct node *from = lab.machines[0].n, *to = lab.machines[1].n;
    const struct other *o = node_other_by_number(from, 2);
    CHECK_EQUAL(link_send(from->link, node_other_slot(from, o), o->session, LINK_CALLS, too_high, sizeof(too_high), "",
                          0, &sent),
                E_OK);
    lab_run(5000); /* the link ends, and a new one begins */
    CHECK_EQUAL(node_other_by_raft(to, from->config.node_id[0])->said, 1);
    CHECK_EQUAL(node_highest_known(to), 3);
    lab_stop();
}

int main(void)
{
    RUN(test_a_call_before_the_hello);
    RUN(test_no_calls_from_too_high_a_number);
    RUN(test_a_link_that_stands_still_is_told);
    return 0;
}
