/* The machine of bond/lacp.h, against scripted partners and against itself. */
#include "bond/lacp.h"
#include "bond/slow_frames.h"

#include <test/check.h>

enum { OWN = 0x10, SWITCH = 0x20, OTHER_SWITCH = 0x30, STEP_MS = 10 };
enum { READY = LACP_IS_ACTIVE | LACP_AGGREGATES | LACP_IN_SYNC | LACP_COLLECTS | LACP_DISTRIBUTES };

static struct lacp bond;
static struct lacp_update last;
static uint64_t now_ms;
static uint32_t sent[BOND_LINKS_MAX], moves;

static void step(struct lacp_event event)
{
    last = lacp_step(&bond, &event, now_ms);
    if (last.has_moved)
        moves++;
    for (uint32_t port = 0; port < BOND_LINKS_MAX; port++)
        sent[port] += last.sending >> port & 1;
}

/* Steps only when the machine has asked for it. */
static void pass(uint64_t ms)
{
    const uint64_t end_ms = now_ms + ms;
    while (last.next_ms <= end_ms) {
        now_ms = last.next_ms;
        step((struct lacp_event){.kind = LACP_TIME_PASSED});
    }
    now_ms = end_ms;
}

static void plug(uint32_t port, uint32_t mbps)
{
    step((struct lacp_event){.kind = LACP_LINK_UP, .port = port, .mbps = mbps});
}

static void pull(uint32_t port)
{
    step((struct lacp_event){.kind = LACP_LINK_DOWN, .port = port});
}

static void start(enum lacp_mode mode, uint32_t ports)
{
    bond = (struct lacp){.mode = mode, .system = OWN};
    now_ms = moves = 0;
    memset(sent, 0, sizeof sent);
    for (uint32_t port = 0; port < ports; port++)
        plug(port, 0);
}

static struct lacp_pdu answer(uint32_t port, uint64_t system, uint8_t state)
{
    return (struct lacp_pdu){{.system = system, .key = 7, .port = (uint16_t)(100 + port), .state = state},
                             lacp_pdu_of(&bond, port).actor};
}

static void deliver(uint32_t port, struct lacp_pdu pdu)
{
    step((struct lacp_event){.kind = LACP_PDU_ARRIVED, .port = port, .pdu = pdu});
}

static void hear(uint32_t port, uint64_t system, uint8_t state)
{
    deliver(port, answer(port, system, state));
}

static uint8_t state_of(uint32_t port)
{
    return lacp_pdu_of(&bond, port).actor.state;
}

static void test_a_port_follows_its_partner_step_by_step(void)
{
    const uint8_t own = LACP_IS_ACTIVE | LACP_WANTS_FAST | LACP_AGGREGATES;
    start(LACP_FAST, 1);
    CHECK(sent[0] == 1 && !last.collecting);
    CHECK_EQUAL(state_of(0), own | LACP_DEFAULTED | LACP_EXPIRED);
    hear(0, SWITCH, LACP_AGGREGATES);
    CHECK(state_of(0) == (own | LACP_IN_SYNC) && !last.distributing);
    CHECK_EQUAL(lacp_pdu_of(&bond, 0).partner.port, 100);
    hear(0, SWITCH, LACP_AGGREGATES | LACP_IN_SYNC);
    CHECK(state_of(0) == (own | LACP_IN_SYNC | LACP_COLLECTS) && !last.distributing);
    hear(0, SWITCH, READY);
    CHECK(state_of(0) == (own | READY) && last.distributing == 1 && last.collecting == 1 && moves == 1);
    hear(0, SWITCH, LACP_AGGREGATES);
    CHECK_EQUAL(last.distributing, 0);
}

static void test_a_partner_that_has_another_port_in_mind_is_not_in_sync(void)
{
    start(LACP_FAST, 2);
    deliver(0, answer(1, SWITCH, READY));
    CHECK(!last.distributing && (last.sending & 1));
}

static void test_a_silent_partner_lasts_three_periods(void)
{
    for (enum lacp_mode mode = LACP_FAST; mode <= LACP_SLOW; mode++) {
        const uint64_t limit_ms = mode == LACP_FAST ? 3000 : 90000;
        start(mode, 2);
        hear(0, SWITCH, READY);
        hear(1, SWITCH, READY);
        pass(limit_ms - 1);
        hear(1, SWITCH, READY);
        CHECK_EQUAL(last.distributing, 3);
        pass(1);
        CHECK(last.distributing == 2 && last.collecting == 2 && bond.ports[0].role == ROLE_NO_PARTNER);
        CHECK((last.sending & 1) && (state_of(0) & LACP_EXPIRED) && !(state_of(0) & LACP_IN_SYNC));
        hear(0, SWITCH, READY);
        CHECK(last.distributing == 3 && moves == 1);
    }
}

static void test_the_partner_chooses_the_rate(void)
{
    for (uint32_t rate = 0; rate <= LACP_WANTS_FAST; rate += LACP_WANTS_FAST) {
        start(LACP_SLOW, 1);
        hear(0, SWITCH, READY | rate);
        sent[0] = 0;
        pass(60000);
        CHECK_EQUAL(sent[0], rate ? 60 : 2);
    }
}

static void test_a_port_sends_at_most_three_times_in_a_second(void)
{
    start(LACP_FAST, 1);
    for (uint32_t i = 0; i < 99; i++) {
        hear(0, SWITCH + i, READY);
        pass(STEP_MS);
    }
    CHECK_EQUAL(sent[0], 3);
    pass(STEP_MS);
    CHECK_EQUAL(sent[0], 4);
}

static void test_one_switch_is_used_at_a_time(void)
{
    start(LACP_FAST, 3);
    hear(2, OTHER_SWITCH, READY);
    hear(0, SWITCH, READY);
    CHECK(last.distributing == 4 && bond.ports[0].role == ROLE_OTHER_GROUP && !(state_of(0) & LACP_IN_SYNC));
    hear(1, SWITCH, READY);
    CHECK(last.distributing == 3 && last.collecting == 3 && moves == 2);
    pull(1);
    CHECK(last.distributing == 1 && moves == 2);
    pull(0);
    CHECK(last.distributing == 4 && moves == 3);
}

static void test_a_switch_that_is_ready_beats_a_larger_one_that_is_not(void)
{
    start(LACP_FAST, 3);
    hear(0, SWITCH, LACP_AGGREGATES);
    hear(1, SWITCH, LACP_AGGREGATES);
    hear(2, OTHER_SWITCH, READY);
    CHECK_EQUAL(last.distributing, 4);
}

static void test_other_keys_and_individual_ports_do_not_aggregate(void)
{
    start(LACP_FAST, 3);
    struct lacp_pdu other_key = answer(1, SWITCH, READY);
    other_key.actor.key++;
    hear(0, SWITCH, READY);
    deliver(1, other_key);
    hear(2, SWITCH, READY & ~LACP_AGGREGATES);
    CHECK_EQUAL(last.distributing, 1);
    pull(0);
    pull(1);
    CHECK_EQUAL(last.distributing, 4);
}

static void test_a_slower_link_stands_by(void)
{
    start(LACP_FAST, 3);
    plug(0, 1000);
    plug(1, 10000);
    hear(0, SWITCH, READY);
    hear(1, SWITCH, LACP_AGGREGATES);
    hear(2, SWITCH, READY);
    CHECK_EQUAL(last.distributing, 5);
    hear(1, SWITCH, READY);
    CHECK(last.distributing == 6 && bond.ports[0].role == ROLE_SLOWER && !(state_of(0) & LACP_IN_SYNC));
    pull(1);
    CHECK_EQUAL(last.distributing, 5);
}

static void test_without_a_partner_one_link_works_alone(void)
{
    start(LACP_FAST, 3);
    bond.preferred_port = 1;
    pass(2999);
    CHECK_EQUAL(last.collecting, 0);
    pass(1);
    CHECK(last.distributing == 2 && last.collecting == 2);
    pull(1);
    plug(1, 0);
    pass(10000);
    CHECK(last.distributing == 1 && moves == 2);
    hear(2, SWITCH, READY);
    CHECK(last.distributing == 4 && bond.ports[0].role == ROLE_NO_PARTNER);
}

static void test_without_a_partner_the_link_that_booted_is_used(void)
{
    start(LACP_FAST, 2);
    pull(bond.preferred_port);
    pass(10000);
    CHECK_EQUAL(bond.ports[1 - bond.preferred_port].role, ROLE_ALONE);
    plug(bond.preferred_port, 1000);
    pass(10000);
    CHECK_EQUAL(bond.ports[bond.preferred_port].role, ROLE_ALONE);
}

static void test_the_bonds_own_frames_are_no_partner(void)
{
    start(LACP_FAST, 2);
    deliver(0, lacp_pdu_of(&bond, 1));
    pass(3000);
    CHECK_EQUAL(bond.ports[0].role, ROLE_ALONE);
}

static void test_active_and_backup_neither_speaks_nor_listens(void)
{
    start(LACP_OFF, 2);
    hear(1, SWITCH, READY);
    CHECK(last.distributing == 1 && last.collecting == 1 && last.next_ms == UINT64_MAX);
    pull(0);
    plug(0, 10000);
    CHECK(last.distributing == 2 && moves == 2 && !sent[0] && !sent[1]);
}

static void test_frames(void)
{
    static const uint8_t expected[SLOW_FRAME_BYTES] = "\x01\x80\xc2\0\0\x02"
                                                      "SOURCE\x88\x09\1\1"
                                                      "\1\x14\x11\x12SYSTEM\x13\x14\x15\x16\x17\x18\x3d\0\0\0"
                                                      "\2\x14\x21\x22SWITCH\x23\x24\x25\x26\x27\x28\x3f\0\0\0"
                                                      "\3\x10";
    struct lacp_pdu pdu = {{0, 0x1112, 0x1314, 0x1516, 0x1718, 0x3d}, {0, 0x2122, 0x2324, 0x2526, 0x2728, 0x3f}};
    uint8_t frame[SLOW_FRAME_BYTES];
    uint64_t source = 0;
    memcpy(&source, expected + 6, 6);
    memcpy(&pdu.actor.system, expected + 20, 6);
    memcpy(&pdu.partner.system, expected + 40, 6);
    slow_frame_encode(frame, source, &pdu);
    CHECK(memcmp(frame, expected, sizeof frame) == 0 && !slow_frame_answer_marker(frame, source));
    pdu = (struct lacp_pdu){0};
    CHECK(slow_frame_decode(expected, &pdu));
    slow_frame_encode(frame, source, &pdu);
    CHECK(memcmp(frame, expected, sizeof frame) == 0);
    frame[17] = 19;
    CHECK(!slow_frame_decode(frame, &pdu));
}

/* ---- two machines, with cables that are pulled or lose frames ---- */

enum { CABLES = 4 };
enum cable { WORKS, PULLED, LOSES_ALL, LOSES_ONE_WAY, LOSES_HALF, CABLE_STATES };

static struct lacp ends[2];
static enum cable cables[CABLES];
static unsigned seed;

static void step_end(uint32_t end, struct lacp_event event)
{
    const struct lacp_update update = lacp_step(&ends[end], &event, now_ms);
    struct lacp_pdu pdus[CABLES];
    for (uint32_t port = 0; port < CABLES; port++) {
        pdus[port] = lacp_pdu_of(&ends[end], port);
        CHECK(ends[end].ports[port].hears != HEARS_DISABLED || !((update.collecting | update.sending) >> port & 1));
    }
    for (uint32_t port = 0; port < CABLES; port++) {
        const enum cable c = cables[port];
        const bool passes = c == WORKS || (c == LOSES_ONE_WAY && end) || (c == LOSES_HALF && rand_r(&seed) % 2);
        if ((update.sending >> port & 1) && passes)
            step_end(!end, (struct lacp_event){.kind = LACP_PDU_ARRIVED, .port = port, .pdu = pdus[port]});
    }
}

static void set_cable(uint32_t port, enum cable cable)
{
    cables[port] = cable;
    for (uint32_t end = 0; end < 2; end++)
        step_end(end, (struct lacp_event){.kind = cable == PULLED ? LACP_LINK_DOWN : LACP_LINK_UP, .port = port});
}

static void run_both(uint64_t ms)
{
    for (const uint64_t end_ms = now_ms + ms; now_ms < end_ms; now_ms += 100)
        for (uint32_t end = 0; end < 2; end++)
            step_end(end, (struct lacp_event){.kind = LACP_TIME_PASSED});
}

static void test_both_ends_come_to_use_exactly_the_cables_that_work(void)
{
    ends[0] = (struct lacp){.mode = LACP_FAST, .system = OWN};
    ends[1] = (struct lacp){.mode = LACP_FAST, .system = SWITCH};
    for (uint32_t round = 0; round < 500; round++) {
        uint32_t working = 0;
        for (uint32_t i = 0; i < 10; i++) {
            set_cable(rand_r(&seed) % CABLES, rand_r(&seed) % CABLE_STATES);
            run_both(rand_r(&seed) % 2000);
        }
        for (uint32_t port = 0; port < CABLES; port++) {
            set_cable(port, port == round % CABLES ? WORKS : rand_r(&seed) % LOSES_HALF);
            working |= (uint32_t)(cables[port] == WORKS) << port;
        }
        run_both(4200);
        CHECK_EQUAL(ends[0].distributing, working);
        CHECK_EQUAL(ends[1].distributing, working);
    }
}

int main(void)
{
    RUN(test_a_port_follows_its_partner_step_by_step);
    RUN(test_a_partner_that_has_another_port_in_mind_is_not_in_sync);
    RUN(test_a_silent_partner_lasts_three_periods);
    RUN(test_the_partner_chooses_the_rate);
    RUN(test_a_port_sends_at_most_three_times_in_a_second);
    RUN(test_one_switch_is_used_at_a_time);
    RUN(test_a_switch_that_is_ready_beats_a_larger_one_that_is_not);
    RUN(test_other_keys_and_individual_ports_do_not_aggregate);
    RUN(test_a_slower_link_stands_by);
    RUN(test_without_a_partner_one_link_works_alone);
    RUN(test_without_a_partner_the_link_that_booted_is_used);
    RUN(test_the_bonds_own_frames_are_no_partner);
    RUN(test_active_and_backup_neither_speaks_nor_listens);
    RUN(test_frames);
    RUN(test_both_ends_come_to_use_exactly_the_cables_that_work);
    return 0;
}
