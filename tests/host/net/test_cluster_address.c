/* When the network server answers for the cluster address. The test is the address server. */
#include "cases.h"

#include <abi/cluster_address.h>
#include <abi/peer.h>
#include <abi/roles.h>

#define SHARED_IPV4 0x0a000064u
#define RIVAL_MAC   0x020000000002ull

enum { TERM_MS = 750, PROBING_MS = 1000, LEASE_MS = 5000, PORT = 5000 };

static handle_t listener;
static uint64_t rival;

static bool renew(void)
{
    bool answers;
    OK(net_renew_cluster_address(server, WAIT, &answers, &rival));
    return answers;
}

static void renew_for(uint64_t ms)
{
    for (uint64_t passed = 0; passed < ms; passed += CLUSTER_ADDRESS_RENEW_MS) {
        renew();
        machine_run(CLUSTER_ADDRESS_RENEW_MS);
    }
}

static void hold(void)
{
    handle_t lock;
    OK(os_create(HANDLE_NONE, OBJECT_ENDPOINT, 0, 0, 0, &lock));
    OK(net_hold_cluster_address(server, WAIT, lock));
    os_handle_close(lock);
}

static void start(void)
{
    START(FIXED_ADDRESS, "cluster_address=10.0.0.100");
    nic.watched = SHARED_IPV4;
    listener = new_socket(SOCKET_IPV4, SOCKET_STREAM);
    OK(socket_bind(listener, WAIT, 0, PORT));
    OK(socket_listen(listener, WAIT, 4));
}

static void start_holding(void)
{
    start();
    hold();
    renew_for(PROBING_MS + CLUSTER_ADDRESS_RENEW_MS);
    CHECK(renew());
}

/* An ARP request and a ping get the same treatment. */
static bool answers(void)
{
    enum { ECHO = 8 };
    machine_run(0);
    const uint32_t replies = nic.watched_replies, packets = nic.watched_packets;
    nic_receive_arp_request(SHARED_IPV4);
    nic_receive_ipv4(OTHER_IPV4, SHARED_IPV4, PROTOCOL_ICMP, 0, (uint8_t[8]){ECHO}, 8);
    machine_run(0);
    CHECK_EQUAL(nic.watched_replies - replies, nic.watched_packets - packets);
    return nic.watched_replies != replies;
}

/* The server repeats its answer, since this host never completes the handshake. */
static void receive_syn(void)
{
    uint8_t syn[TCP_BYTES] = {1, [TCP_LENGTH] = TCP_BYTES / 4 << 4, [TCP_FLAGS] = FLAG_SYN, 100};
    const uint32_t packets = nic.watched_packets;
    put_big_endian(syn + TCP_TO_PORT, PORT, 2);
    nic_receive_ipv4(OTHER_IPV4, SHARED_IPV4, PROTOCOL_TCP, 0, syn, sizeof syn);
    machine_run(0);
    CHECK_EQUAL(nic.watched_packets, packets + 1);
}

static void check_dropped(void)
{
    CHECK(!answers());
    CHECK_EQUAL(net_renew_cluster_address(server, WAIT, NULL, NULL), E_STALE_FENCE);
}

static void test_a_new_holder_waits_out_the_previous_term_and_announces(void)
{
    start();
    CHECK(!answers());
    hold();
    renew_for(PROBING_MS);
    CHECK(!answers() && nic.watched_probes == 4 && nic.watched_announcements == 0);
    renew_for(4000);
    CHECK(answers() && nic.watched_announcements == 3);
}

static void test_a_hung_address_server_loses_the_address(void)
{
    start_holding();
    receive_syn();
    machine_run(TERM_MS - 1);
    CHECK(answers());
    machine_run(1);
    const uint32_t packets = nic.watched_packets;
    CHECK(!answers());
    machine_run(5000);
    CHECK(nic.watched_packets == packets && has_logged("the address server is silent"));
    check_dropped();
}

static void test_answers_end_with_the_lease_and_resume_with_it(void)
{
    start_holding();
    the_lock.until_ns = os_deadline_ms(1100); /* the last second is sure only at some phases of the hardware clock */
    CHECK(renew());
    renew_for(1000);
    machine_run(100);
    CHECK(!answers());
    renew_for(2 * LEASE_MS);
    CHECK(!answers());
    the_lock.until_ns = os_deadline_ms(LEASE_MS);
    CHECK(renew() && answers());
}

static void test_a_lost_lock_ends_connections_silently(void)
{
    start_holding();
    receive_syn();
    const uint32_t packets = nic.watched_packets;
    the_lock.err = E_STALE_FENCE;
    CHECK_EQUAL(net_renew_cluster_address(server, WAIT, NULL, NULL), E_STALE_FENCE);
    the_lock.err = E_OK;
    check_dropped();
    hold();
    renew_for(10000);
    CHECK_EQUAL(nic.watched_packets, packets);
}

static void test_a_holder_that_leaves_resets_its_connections(void)
{
    start_holding();
    receive_syn();
    const uint32_t packets = nic.watched_packets;
    OK(net_drop_cluster_address(server, WAIT));
    machine_run(0);
    CHECK_EQUAL(nic.watched_packets, packets + 1);
    check_dropped();
}

static void test_a_pause_drops_the_address_but_setting_the_clock_does_not(void)
{
    start_holding();
    hardware_clock_lead_s += (1ull << 33) - 3600;
    renew_for(1000);
    CHECK(answers());
    machine_run(1);
    hardware_clock_lead_s += 2;
    CHECK(!answers());
    machine_run(2);
    CHECK(has_logged("the machine was paused"));
    check_dropped();
}

static void test_short_pauses_add_up(void)
{
    start_holding();
    for (uint32_t pauses = 0; pauses < 3; pauses++) {
        hardware_clock_lead_s++;
        (void)answers();
        machine_run(1);
    }
    CHECK(has_logged("the machine was paused"));
    check_dropped();
}

/* The pause ends just before a tick of the hardware clock, when it shows least. */
static void test_a_pause_that_does_not_show_does_not_prolong_the_lease(void)
{
    start_holding();
    renew_for(2000);
    while (os_deadline_ms(0) / 1000000 % 1000 != 900) {
        renew();
        machine_run(1);
    }
    the_lock.until_ns = os_deadline_ms(700);
    renew();
    hardware_clock_lead_s++;
    machine_run(1);
    CHECK(!answers() && !has_logged("the machine was paused"));
}

static void test_the_holder_yields_to_another_host(void)
{
    start_holding();
    nic_receive_arp_reply(SHARED_IPV4); /* one late frame of the previous holder */
    CHECK(!answers() && !renew() && !rival);
    renew_for(2 * PROBING_MS);
    CHECK(answers());
    nic.claims_watched = true;
    nic_receive_arp_reply(SHARED_IPV4);
    const uint32_t probes = nic.watched_probes;
    renew_for(20000);
    CHECK(!answers() && rival == RIVAL_MAC && nic.watched_probes - probes < 15);
    nic.claims_watched = false;
    renew_for(4000);
    CHECK(answers() && !rival);
}

static void test_the_node_keeps_its_own_address_for_the_rest(void)
{
    start_holding();
    const handle_t udp = new_socket(SOCKET_IPV4, SOCKET_DATAGRAM);
    CHECK_EQUAL(socket_bind(udp, WAIT, SHARED_IPV4, PORT), E_SOCKET_NOT_LOCAL);
    OK(socket_connect(udp, WAIT, OTHER_IPV4, PORT));
    OK(file_write(udp, WAIT, 0, "x", 1, NULL));
    machine_run(0);
    CHECK_EQUAL(nic.last.from, OWN_IPV4);

    const struct ring_header *to_kernel = &machine_peer_rings()->in, before = *to_kernel;
    nic_receive_udp(&(struct datagram){OTHER_IPV4, SHARED_IPV4, PEER_PORT, PEER_PORT, .bytes = 1});
    machine_run(0);
    CHECK(memcmp(to_kernel, &before, sizeof before) == 0);
    nic_receive_udp(&(struct datagram){OTHER_IPV4, OWN_IPV4, PEER_PORT, PEER_PORT, .bytes = 1});
    machine_run(0);
    CHECK(memcmp(to_kernel, &before, sizeof before) != 0);

    OK(socket_connect(new_socket(SOCKET_IPV4, SOCKET_STREAM), WAIT, SHARED_IPV4, PORT));
    OK(net_ping(server, WAIT, SHARED_IPV4, 8, 100, NULL));
    CHECK_EQUAL(nic.watched_packets, 0);
}

static void test_only_the_admin_role_controls_the_address(void)
{
    handle_t user;
    start_holding();
    OK(os_handle_mint(server, BADGE_USER_ROLE, RIGHT_CALL, &user));
    CHECK_EQUAL(net_hold_cluster_address(user, WAIT, listener), E_ACCESS);
    CHECK_EQUAL(net_renew_cluster_address(user, WAIT, NULL, NULL), E_ACCESS);
    CHECK_EQUAL(net_drop_cluster_address(user, WAIT), E_ACCESS);
    CHECK(answers());
}

int main(void)
{
    RUN_APART(test_a_new_holder_waits_out_the_previous_term_and_announces);
    RUN_APART(test_a_hung_address_server_loses_the_address);
    RUN_APART(test_answers_end_with_the_lease_and_resume_with_it);
    RUN_APART(test_a_lost_lock_ends_connections_silently);
    RUN_APART(test_a_holder_that_leaves_resets_its_connections);
    RUN_APART(test_a_pause_drops_the_address_but_setting_the_clock_does_not);
    RUN_APART(test_short_pauses_add_up);
    RUN_APART(test_a_pause_that_does_not_show_does_not_prolong_the_lease);
    RUN_APART(test_the_holder_yields_to_another_host);
    RUN_APART(test_the_node_keeps_its_own_address_for_the_rest);
    RUN_APART(test_only_the_admin_role_controls_the_address);
    return 0;
}
