/* What an eavesdropper kept from before a restart, and what anybody may send, does nothing to sessions that stand and
 * does not keep others from beginning. */
#include "network.h"

static struct packet kept[200];
static uint32_t kept_count;

static void keep_greetings(struct packet *p)
{
    bool greets = p->data[0] == SEAL_HELLO || p->data[0] == SEAL_FIRST || p->data[0] == SEAL_SECOND;
    if (greets && kept_count < 200)
        kept[kept_count++] = *p;
}

/* Two nodes, of which this one has restarted; what it sent before is kept. */
static void begin_with_restarted(uint32_t node, uint64_t seed)
{
    kept_count = 0;
    network_start(2, seed);
    net.tap = keep_greetings;
    network_run(5000);
    net.tap = NULL;
    network_boot(node, "lab", 1, 100 + node);
    network_run(3000);
    CHECK(network_linked(0, 1));
}

static void play(uint32_t from, uint32_t kind)
{
    for (uint32_t i = 0; i < kept_count; i++) {
        if (kept[i].from == from && kept[i].data[0] == kind) {
            network_inject(from, 1 - from, kept[i].data, kept[i].bytes);
            network_run(100);
        }
    }
}

/* Of whichever of the two: the session goes on. */
static void test_hellos_of_an_earlier_boot(void)
{
    for (uint32_t node = 0; node < 2; node++) {
        begin_with_restarted(node, 60 + node);
        uint32_t downs = net.nodes[0].downs + net.nodes[1].downs;
        for (uint32_t times = 0; times < 5; times++)
            play(node, SEAL_HELLO);
        network_run(5000);
        CHECK(network_linked(0, 1));
        CHECK_EQUAL(net.nodes[0].downs + net.nodes[1].downs, downs);
        network_stop();
    }
}

/* The handshake of an earlier boot, played again while one is under way, does not take its place. */
static void play_first_behind_second(struct packet *p)
{
    if (p->data[0] != SEAL_SECOND)
        return;
    for (uint32_t i = 0; i < kept_count; i++) {
        if (kept[i].data[0] == SEAL_FIRST)
            network_inject(0, 1, kept[i].data, kept[i].bytes);
    }
}

static void test_handshakes_of_an_earlier_boot(void)
{
    kept_count = 0;
    network_start(2, 62);
    net.renew_ms = 2000;
    network_boot(1, "lab", 1, 101);
    net.tap = keep_greetings;
    network_run(1500);
    net.tap = NULL;
    network_boot(0, "lab", 1, 100);
    network_run(1500);
    CHECK(network_linked(0, 1));
    uint32_t downs = net.nodes[0].downs + net.nodes[1].downs;
    net.tap = play_first_behind_second;
    network_run(20000);
    CHECK(network_linked(0, 1));
    CHECK_EQUAL(net.nodes[0].downs + net.nodes[1].downs, downs);
    network_stop();
}

/* Also when neither knows an earlier boot of the other, and whoever has restarted how often: recordings are of the
 * first boots, and of the second ones. */
static void test_handshakes_of_many_boots(void)
{
    for (uint32_t order = 0; order < 4; order++) {
        kept_count = 0;
        network_start(2, 71 + order);
        net.tap = keep_greetings;
        network_run(1500);
        for (uint32_t i = 0; i < 4; i++) {
            uint32_t node = order < 2 ? order : (i + order) % 2;
            network_boot(node, "lab", 1, 100 + node);
            network_run(3000);
        }
        CHECK(network_linked(0, 1) && kept_count < 200);
        net.tap = play_first_behind_second;
        network_boot(0, "lab", 1, 100);
        network_boot(1, "lab", 1, 101);
        network_run(8000);
        CHECK(network_linked(0, 1) && net.nodes[0].ups == 1 && net.nodes[1].ups == 1);
        network_boot(0, "lab", 1, 100);
        network_run(8000);
        CHECK(network_linked(0, 1) && net.nodes[0].ups == 1 && net.nodes[1].ups == 2);
        network_stop();
    }
}

static bool answers_are_lost;

static void keep_firsts(struct packet *p)
{
    if (p->data[0] == SEAL_FIRST)
        keep_greetings(p);
    if (p->data[0] == SEAL_SECOND && answers_are_lost)
        p->data[0] = 77;
}

/* However many boots the recordings are of, and whether or not those came to a session: nothing of them is remembered.
 */
static void test_handshakes_of_any_boot(void)
{
    kept_count = 0;
    network_start(2, 77);
    net.tap = keep_firsts;
    for (uint32_t i = 0; i < 24; i++) {
        answers_are_lost = i % 2;
        network_boot(0, "lab", 1, 100);
        network_run(1500);
        CHECK(network_linked(0, 1) == (i % 2 == 0) && kept_count < 200);
    }
    for (uint32_t i = 0; i < 5; i++) {
        net.tap = play_first_behind_second;
        network_boot(0, "lab", 1, 100);
        network_run(1500);
        CHECK(network_linked(0, 1) && net.nodes[0].ups == 1);
        net.tap = NULL;
        play(0, SEAL_FIRST);
        CHECK(network_linked(0, 1) && !net.nodes[0].downs && !net.nodes[1].reasons);
    }
    network_stop();
}

/* A hello of an earlier boot comes before each: who begins is told with which boot it should. */
static void play_old_hello_first(struct packet *p)
{
    for (uint32_t i = 0; i < kept_count && p->data[0] == SEAL_HELLO && p->from == 1; i++) {
        if (kept[i].data[0] == SEAL_HELLO && kept[i].from == 1) {
            input_copy(net.nodes[0].l, net.now_ns, (struct link_address){2, 7447}, kept[i].data, kept[i].bytes);
            return;
        }
    }
}

static void test_hellos_before_the_newest(void)
{
    begin_with_restarted(1, 75);
    net.tap = play_old_hello_first;
    network_boot(0, "lab", 1, 100);
    network_boot(1, "lab", 1, 101);
    network_run(1500);
    CHECK(network_linked(0, 1));
    network_stop();
}

/* Somebody plays the hellos of both nodes again from an address of its own, where all that is sent there is lost. */
static void play_hellos_from(uint32_t address)
{
    for (uint32_t i = 0; i < kept_count; i++) {
        if (kept[i].data[0] == SEAL_HELLO && kept[i].from < 2)
            input_copy(net.nodes[1 - kept[i].from].l, net.now_ns, (struct link_address){address, 7447}, kept[i].data,
                       kept[i].bytes);
    }
}

static void test_hellos_from_elsewhere(void)
{
    kept_count = 0;
    network_start(3, 63);
    network_boot(2, "lab", 9, 102); /* a machine without the key: there the frames go */
    net.cut[0][1] = net.cut[1][0] = true;
    net.tap = keep_greetings;
    network_run(1500);
    net.tap = NULL;
    net.cut[0][1] = net.cut[1][0] = false;
    for (uint32_t i = 0; i < 200 && !network_linked(0, 1); i++) {
        play_hellos_from(3);
        network_run(50);
    }
    CHECK(network_linked(0, 1));
    for (uint32_t i = 0; i < 100; i++) {
        play_hellos_from(3);
        network_run(50);
    }
    CHECK(network_linked(0, 1) && net.nodes[0].ups == 1 && net.nodes[1].ups == 1);
    network_stop();
}

/* Two nodes that have lost each other. */
static void begin_with_lost(uint64_t seed)
{
    kept_count = 0;
    network_start(3, seed);
    network_boot(2, "lab", 9, 102);
    net.tap = keep_greetings;
    network_run(1500);
    CHECK(network_linked(0, 1));
    net.cut[0][1] = net.cut[1][0] = true;
    network_run(8000);
    net.tap = NULL;
    CHECK(!net.nodes[0].session[1] && !net.nodes[1].session[0]);
}

/* Who was heard last, and where, is known from sessions alone: `raft recover` goes by it. */
static void test_greetings_are_no_sign_of_life(void)
{
    begin_with_lost(68);
    for (uint32_t i = 0; i < kept_count; i++) {
        struct link_peer_view before, after;
        struct link *l = net.nodes[1 - kept[i].from % 2].l;
        uint32_t peer = net.nodes[1 - kept[i].from % 2].peer[kept[i].from % 2];
        CHECK(link_peer(l, peer, &before) && before.heard_ns);
        input_copy(l, net.now_ns, (struct link_address){3, 7447}, kept[i].data, kept[i].bytes);
        CHECK(link_peer(l, peer, &after));
        CHECK_EQUAL(after.heard_ns, before.heard_ns);
        CHECK_EQUAL(after.address.ipv4, before.address.ipv4);
        network_run(100);
    }
    network_stop();
}

static void lose_broadcasts(struct packet *p)
{
    if (p->to == NODES)
        p->data[0] = 77;
}

/* Behind a router, who plays hellos again from elsewhere does not keep apart those that know each other. */
static void test_hellos_from_elsewhere_without_broadcasts(void)
{
    begin_with_lost(69);
    net.tap = lose_broadcasts;
    for (uint32_t i = 0; i < 400 && !network_linked(0, 1); i++) {
        net.cut[0][1] = net.cut[1][0] = i < 20;
        play_hellos_from(3);
        network_run(50);
    }
    CHECK(network_linked(0, 1));
    network_stop();
}

/* Who copies the first message and is as quick, from elsewhere, before or after it, does not get the only answer. */
static void test_answers_are_not_led_astray(void)
{
    kept_count = 0;
    network_start(2, 76);
    net.cut[0][1] = true;
    net.tap = keep_greetings;
    network_run(100);
    net.tap = NULL;
    const struct packet *first = kept;
    while (first < kept + kept_count && first->data[0] != SEAL_FIRST)
        first++;
    CHECK(first < kept + kept_count);
    for (uint32_t genuine = 0; genuine < 3; genuine++) {
        struct link_address to;
        uint8_t frame[SEAL_FRAME_MAX];
        bool there = false;
        for (uint32_t i = 0; i < 3; i++)
            input_copy(net.nodes[1].l, net.now_ns, (struct link_address){i == genuine ? 1 : 3, 7447}, first->data,
                       first->bytes);
        while (link_output(net.nodes[1].l, net.now_ns, &to, frame))
            there |= frame[0] == SEAL_SECOND && (to.ipv4 == 1 || to.ipv4 == LINK_BROADCAST);
        CHECK(there);
    }
    network_stop();
}

/* A handshake reaches only whom it is for. */
static uint32_t seconds;

static void redirect_firsts(struct packet *p)
{
    if (p->data[0] == SEAL_FIRST && p->from == 0)
        p->to = 2;
    seconds += p->data[0] == SEAL_SECOND && p->from == 2;
}

static void test_handshakes_for_another(void)
{
    network_start(3, 64);
    net.cut[0][2] = net.cut[2][0] = true;
    network_run(2000);
    CHECK(network_linked(0, 1) && !net.nodes[2].session[0]);
    network_boot(0, "lab", 1, 100);
    net.cut[0][2] = net.cut[2][0] = false;
    net.cut[2][0] = true; /* so that no hello of it begins a handshake with it */
    net.tap = redirect_firsts;
    seconds = 0;
    network_run(8000);
    CHECK_EQUAL(seconds, 0);
    network_stop();
}

/* ---- a machine that was saved and goes on twice ---- */

static uint8_t greetings[2][16][32]; /* the clear random bytes of hellos and handshakes, by which copy sent them */
static uint32_t greeting_count[2], copy;

static void note_greetings(struct packet *p)
{
    bool drawn = p->data[0] == SEAL_HELLO || p->data[0] == SEAL_FIRST || p->data[0] == SEAL_SECOND;
    if (drawn && greeting_count[copy] < 16)
        memcpy(greetings[copy][greeting_count[copy]++], p->data + SEAL_HEADER_BYTES, 32);
}

/* How many were drawn by both. The harness draws the same for both but what it gives as entropy. */
static uint32_t drawn_twice(bool entropy)
{
    uint32_t same = 0;
    for (copy = 0; copy < 2; copy++) {
        network_start(2, 66);
        net.entropy = entropy;
        network_boot(0, "lab", 1, 100);
        network_boot(1, "lab", 1, 101);
        net.random.state += copy;
        net.tap = note_greetings;
        greeting_count[copy] = 0;
        network_run(2000);
        CHECK(network_linked(0, 1) && greeting_count[copy] >= 4);
        network_stop();
    }
    for (uint32_t i = 0; i < greeting_count[0] && i < greeting_count[1]; i++)
        same += !memcmp(greetings[0][i], greetings[1][i], 32);
    return same;
}

static void test_saved_machines_draw_anew(void)
{
    CHECK(drawn_twice(false) > 0);
    CHECK_EQUAL(drawn_twice(true), 0);
}

/* What node 0 sends to the second copy is what it sent to the first. No session begins by it: the copy's answers have
 * other numbers, so a handshake that names those of the first proves nothing. */
static void keep_or_play(struct packet *p)
{
    if (p->from != 0 || p->data[0] == SEAL_DATA)
        return;
    if (copy == 0)
        keep_greetings(p);
    else if (kept_count)
        *p = kept[--kept_count];
}

static void begin_copy(void)
{
    network_start(2, 70);
    net.entropy = true;
    net.renew_ms = 2000;
    network_boot(0, "lab", 1, 100);
    network_boot(1, "lab", 1, 101);
    net.random.state += copy;
    net.tap = keep_or_play;
    network_run(4000);
}

static void test_handshakes_with_another_copy(void)
{
    kept_count = 0;
    copy = 0;
    begin_copy();
    CHECK(network_linked(0, 1) && kept_count >= 3);
    network_stop();
    for (uint32_t i = 0; i < kept_count / 2; i++) { /* the last is played first */
        struct packet p = kept[i];
        kept[i] = kept[kept_count - 1 - i];
        kept[kept_count - 1 - i] = p;
    }
    copy = 1;
    begin_copy();
    CHECK(!kept_count && !net.nodes[1].ups);
    network_stop();
}

/* ---- floods ---- */

/* A hello that opens with no key. */
static void send_junk(uint32_t to, uint32_t address)
{
    struct seal_cluster cluster;
    uint8_t frame[SEAL_HELLO_BYTES];
    seal_cluster_begin(&cluster, "lab");
    memset(frame, 3, sizeof(frame));
    struct seal_header header = {SEAL_HELLO, 0, (uint16_t)link_key_id(net.nodes[0].l, frame)};
    seal_header_write(&cluster, header, frame, sizeof(frame));
    input_copy(net.nodes[to].l, net.now_ns, (struct link_address){address, 7447}, frame, sizeof(frame));
}

/* A thousand a second, to both nodes, from the other's address; or ten thousand from as many addresses. */
static void flood_for(uint64_t ms, bool forged)
{
    for (uint32_t i = 0; i < ms && !network_linked(0, 1); i++) {
        for (uint32_t to = 0; to < 2; to++) {
            for (uint32_t k = 0; k < 10 && !forged; k++)
                send_junk(to, 10 + ((10 * i + k) << 8));
            if (forged)
                send_junk(to, 2 - to);
        }
        network_run(1);
    }
}

/* Neither who picks addresses that are counted with others', nor who gives a peer's as its own, keeps peers apart. */
static void test_floods(void)
{
    for (uint32_t i = 0; i < 2; i++) {
        network_start(2, 65 + i);
        network_run(1500);
        net.cut[0][1] = net.cut[1][0] = true;
        network_run(8000);
        CHECK(!net.nodes[0].session[1]);
        flood_for(1000, i);
        net.cut[0][1] = net.cut[1][0] = false;
        flood_for(i ? 60000 : 5000, i);
        CHECK(network_linked(0, 1));
        struct link_statistics s;
        link_statistics(net.nodes[0].l, &s);
        CHECK(s.rejected.excess > 500 && s.rejected.wrong_key > 50);
        network_stop();
    }
}

/* Addresses are in network byte order: those of one network have their first bytes, the lowest, in common. */
static void test_a_flood_leaves_its_neighbours_alone(void)
{
    struct link_statistics before, s;
    network_start(1, 67);
    for (uint32_t i = 0; i < 50000; i++)
        send_junk(0, 10 | 1u << 24);
    link_statistics(net.nodes[0].l, &before);
    for (uint32_t i = 2; i < 102; i++)
        send_junk(0, 10 | i << 24);
    link_statistics(net.nodes[0].l, &s);
    CHECK(s.rejected.excess - before.rejected.excess < 10);
    network_stop();
}

int main(void)
{
    RUN(test_hellos_of_an_earlier_boot);
    RUN(test_handshakes_of_an_earlier_boot);
    RUN(test_handshakes_of_many_boots);
    RUN(test_handshakes_of_any_boot);
    RUN(test_hellos_before_the_newest);
    RUN(test_hellos_from_elsewhere);
    RUN(test_greetings_are_no_sign_of_life);
    RUN(test_hellos_from_elsewhere_without_broadcasts);
    RUN(test_answers_are_not_led_astray);
    RUN(test_handshakes_for_another);
    RUN(test_saved_machines_draw_anew);
    RUN(test_handshakes_with_another_copy);
    RUN(test_floods);
    RUN(test_a_flood_leaves_its_neighbours_alone);
    return 0;
}
