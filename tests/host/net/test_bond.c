/* The network server with a bond of fake NICs. The test is the switch. */
#include "streams.h"

#include <abi/bond_link.h>

#define SWITCH_ID 0x0a0000000002ull

enum { MAC_BYTES = 6, TYPE_AT = 12, SLOW_BYTES = 124, ACTOR_AT = 16, PARTNER_AT = 36, END_BYTES = 20 };
enum { MIB = 1 << 20, FLOWS = 8, DHCP_PORT = 67 };

static bool speaks_lacp = true;
static struct seen {
    uint32_t announcements, advertisements, tagged;
    uint64_t lacp_source;
    uint8_t marker[SLOW_BYTES];
} seen[CARDS_MAX];

static void receive_on(uint32_t card, const void *frame, uint32_t bytes)
{
    const uint32_t before = nic.input_card;
    nic.input_card = card;
    nic_receive(frame, bytes);
    nic.input_card = before;
}

/* It is always ready, and asks for the fast rate. */
static void answer_lacp(uint32_t card, const uint8_t *question)
{
    uint8_t frame[SLOW_BYTES];
    const uint8_t actor[END_BYTES] = {1, END_BYTES, 0, 1, 2, 0, 0, 0, 0, 0x0a, 0, 9, 0, 1, 0, 20 + card, 0x3f};
    memcpy(frame, question, sizeof frame);
    memcpy(frame + PARTNER_AT + 2, question + ACTOR_AT + 2, END_BYTES - 2);
    memcpy(frame + ACTOR_AT, actor, sizeof actor);
    receive_on(card, frame, sizeof frame);
}

static void see(uint32_t card, const uint8_t *frame, uint32_t bytes)
{
    enum { ARP_SENDER = 14, ARP_TARGET = 24, ADVERTISEMENT = 136, TYPE_VLAN = 0x8100 };
    const uint32_t type = get_big_endian(frame + TYPE_AT, 2);
    const uint8_t *packet = frame + ETHERNET_BYTES;
    if (type == TYPE_VLAN) {
        seen[card].tagged++;
    } else if (type == TYPE_ARP && memcmp(packet + ARP_SENDER, packet + ARP_TARGET, 4) == 0) {
        seen[card].announcements++;
    } else if (type == TYPE_IPV6 && packet[IPV6_BYTES] == ADVERTISEMENT) {
        seen[card].advertisements++;
    } else if (type == TYPE_SLOW && packet[0] == 2) {
        memcpy(seen[card].marker, frame, SLOW_BYTES);
    } else if (type == TYPE_SLOW) {
        memcpy(&seen[card].lacp_source, frame + MAC_BYTES, MAC_BYTES);
        if (speaks_lacp)
            answer_lacp(card, frame);
    }
}

#define START_BOND(cards, ...) (nic.further_cards = (cards) - 1, nic.sees = see, nic.mirrors = true, START(__VA_ARGS__))

static uint32_t link_count;

static struct bond_link link_at(uint32_t link)
{
    struct bond_link rows[BOND_LINKS_MAX];
    char mode[NET_BOND_MODE_MAX + 1];
    uint32_t bytes;
    OK(net_bond(server, WAIT, mode, rows, sizeof rows, &bytes));
    link_count = bytes / sizeof *rows;
    CHECK(link < link_count);
    return rows[link];
}

static void check_state(uint32_t link, const char *expected)
{
    const struct bond_link row = link_at(link);
    CHECK_STRING(row.state, expected);
}

static uint64_t own_mac(void)
{
    char text[NET_STATUS_TEXT_MAX + 1];
    uint64_t mac;
    OK(net_status(server, WAIT, NULL, NULL, NULL, &mac, text));
    return mac;
}

static uint32_t mtu(void)
{
    uint8_t dns[NET_INTERFACE_DNS_MAX];
    uint32_t value, bytes;
    OK(net_interface(server, WAIT, &value, NULL, dns, sizeof dns, &bytes));
    return value;
}

static void open_flows(struct stream flows[FLOWS])
{
    const handle_t listener = listen_on(PORT);
    path.delay_ms = 1;
    for (uint32_t i = 0; i < FLOWS; i++) {
        flows[i] = (struct stream){0};
        connect_pair(listener, OTHER_IPV4, PORT, &flows[i].from, &flows[i].to);
    }
}

static void load(struct stream flows[FLOWS])
{
    for (uint32_t i = 0; i < FLOWS; i++) {
        flows[i].total += MIB / 4;
        stream_send(&flows[i]);
    }
}

/* Returns the milliseconds that they took. */
static uint32_t run_flows(struct stream flows[FLOWS])
{
    load(flows);
    return streams_finish(flows, FLOWS);
}

static void test_flows_spread_and_outlive_each_link(void)
{
    struct stream flows[FLOWS];
    START_BOND(2, FIXED_ADDRESS, "bond=lacp");
    open_flows(flows);
    run_flows(flows);
    for (uint32_t card = 0; card < 2; card++) {
        const struct bond_link row = link_at(card);
        CHECK(row.is_active && row.partner == SWITCH_ID && row.partner_port == 20 + card && row.partner_key == 9);
        CHECK(row.sent_bytes > MIB / 4 && row.mac == mac_of(card));
    }
    CHECK(!has_logged("net: bond: "));
    for (uint32_t card = 0; card < 2; card++) {
        load(flows);
        nic_set_link(card, false);
        CHECK(streams_finish(flows, FLOWS) < 1500);
        CHECK(!link_at(card).is_up && link_at(card).losses == 1 && own_mac() == mac_of(0));
        nic_set_link(card, true);
        machine_run(1000);
        check_state(card, "active");
    }
    CHECK(has_logged("net: bond: link nic1: no carrier"));
    CHECK(has_logged("net: bond: link nic1: active; partner 02:00:00:00:00:0a port 21"));
}

static void test_the_datagrams_of_a_flow_take_one_link(void)
{
    START_BOND(4, FIXED_ADDRESS, "bond=lacp");
    machine_run(10000);
    nic.mirrors = false;
    uint32_t used = 0;
    for (uint16_t port = 1; port <= 32; port++) {
        const handle_t socket = new_socket(SOCKET_IPV4, SOCKET_DATAGRAM);
        uint32_t cards = 0, count;
        OK(socket_connect(socket, WAIT, OTHER_IPV4, port));
        for (uint32_t i = 1; i < 5; i++) {
            OK(file_write(socket, WAIT, 0, "data", i, &count));
            cards |= 1u << nic.input_card;
        }
        CHECK_EQUAL(__builtin_popcount(cards), 1);
        used |= cards;
    }
    CHECK_EQUAL(used, 15);
}

static void test_flows_leave_a_link_whose_partner_is_silent(void)
{
    struct stream flows[FLOWS];
    START_BOND(2, FIXED_ADDRESS, "bond=lacp");
    open_flows(flows);
    nic.cards[0].is_cut = true;
    run_flows(flows);
    check_state(0, "no LACP partner answers");
    CHECK(has_logged("net: bond: link nic0: no LACP partner answers"));
}

static void test_a_full_link_does_not_hold_up_the_other(void)
{
    struct stream flows[FLOWS];
    uint32_t finished = 0;
    START_BOND(2, FIXED_ADDRESS, "bond=lacp");
    open_flows(flows);
    run_flows(flows);
    nic.cards[1].is_stalled = true;
    load(flows);
    for (uint32_t ms = 0; ms < 100; ms++) {
        for (uint32_t i = 0; i < FLOWS; i++) {
            stream_send(&flows[i]);
            stream_receive(&flows[i]);
        }
        machine_run(1);
    }
    for (uint32_t i = 0; i < FLOWS; i++)
        if (flows[i].received == flows[i].total)
            finished++;
    CHECK(finished > 0 && finished < FLOWS);
    streams_finish(flows, FLOWS);
    CHECK(!link_at(1).is_up);
}

static void test_dhcp_waits_for_the_bond(void)
{
    speaks_lacp = false;
    START_BOND(2, "bond=lacp");
    machine_run(2000);
    CHECK_EQUAL(nic.cards[0].frames + nic.cards[1].frames, 0);
    speaks_lacp = true;
    machine_run(1001);
    CHECK(nic.datagrams > 0 && nic.last.to_port == DHCP_PORT);
}

static void test_lacp_has_no_tag_in_a_vlan(void)
{
    START_BOND(2, FIXED_ADDRESS, "bond=lacp", "vlan=7");
    machine_run(5000);
    CHECK(link_at(0).is_active && link_at(1).is_active && seen[0].tagged > 0);
    CHECK_EQUAL(seen[0].tagged + seen[1].tagged, nic.cards[0].frames + nic.cards[1].frames);
}

static void test_a_marker_is_answered_on_its_link(void)
{
    uint8_t marker[SLOW_BYTES] = "\x01\x80\xc2\0\0\x02"
                                 "\2\0\0\0\0\x0a\x88\x09\2\1\1\x10PTSYSTEMNUMB";
    const uint64_t source = mac_of(1);
    START_BOND(2, FIXED_ADDRESS, "bond=lacp");
    receive_on(1, marker, sizeof marker);
    machine_run(0);
    memcpy(marker + MAC_BYTES, &source, MAC_BYTES);
    marker[ACTOR_AT] = 2;
    CHECK(memcmp(seen[1].marker, marker, sizeof marker) == 0 && !seen[0].marker[0]);
    receive_on(0, marker, sizeof marker);
    for (uint32_t bytes = 1; bytes < ACTOR_AT; bytes++)
        receive_on(0, marker, bytes);
    machine_run(0);
    CHECK(!seen[0].marker[0] && link_at(0).is_active);
}

static void test_a_switch_without_lacp_learns_the_address_on_one_link(void)
{
    speaks_lacp = false;
    START_BOND(2, FIXED_ADDRESS, "bond=lacp");
    machine_run(5000);
    check_state(0, "active, but the switch does not speak LACP");
    CHECK(seen[0].lacp_source == mac_of(0) && seen[1].lacp_source == mac_of(1) && !nic.cards[1].frames);
    nic_set_link(0, false);
    machine_run(0);
    nic_set_link(0, true);
    machine_run(5000);
    check_state(0, "standby");
    CHECK(seen[1].lacp_source == mac_of(0) && seen[0].lacp_source == mac_of(1));
}

static void test_a_failover_is_announced_and_not_taken_back(void)
{
    START_BOND(2, FIXED_ADDRESS, "bond=backup");
    machine_run(10000);
    CHECK(link_at(1).is_up && !link_at(1).is_active && !nic.cards[1].frames && !seen[0].lacp_source);
    nic_set_link(0, false);
    machine_run(1);
    CHECK(seen[1].announcements == 1 && seen[1].advertisements == 1);
    nic_set_link(0, true);
    machine_run(10000);
    CHECK(seen[1].announcements == 3 && link_at(1).is_active);
    check_state(0, "standby");
}

static uint64_t received_frames(void)
{
    uint64_t frames;
    OK(net_traffic(server, WAIT, &frames, NULL, NULL, NULL));
    return frames;
}

static void test_only_frames_for_the_bond_on_its_active_link_are_taken(void)
{
    uint8_t frame[60] = "\xff\xff\xff\xff\xff\xff\2\0\0\0\0\2\x88\xb5";
    nic.cards[0].has_no_link = true;
    START_BOND(2, FIXED_ADDRESS, "bond=backup");
    nic_set_link(0, true);
    const uint64_t before = received_frames();
    receive_on(0, frame, sizeof frame);
    receive_on(1, frame, sizeof frame);
    CHECK_EQUAL(received_frames(), before + 1);
    frame[2 * MAC_BYTES - 1] = 1; /* from the bond itself */
    receive_on(1, frame, sizeof frame);
    frame[2 * MAC_BYTES - 1] = frame[0] = 2; /* for another host */
    receive_on(1, frame, sizeof frame);
    CHECK_EQUAL(received_frames(), before + 1);
}

static void test_flows_outlive_a_driver_that_ends_or_hangs(void)
{
    struct stream flows[FLOWS];
    START_BOND(2, FIXED_ADDRESS, "bond=backup");
    open_flows(flows);
    nic.cards[0].is_stalled = true;
    run_flows(flows);
    check_state(0, "the NIC does not send");
    nic.cards[0].is_stalled = false;
    machine_run(1000);
    nic.cards[1].has_ended = true;
    CHECK(run_flows(flows) < 2000);
    CHECK(link_at(0).is_active && link_at(1).is_up && link_at(1).losses == 1);
    nic_set_link(0, false);
    run_flows(flows);
}

static void test_a_late_nic_joins_and_does_not_change_the_address(void)
{
    nic.cards[0].is_missing = true;
    START_BOND(2, FIXED_ADDRESS, "bond=lacp");
    machine_run(7000);
    CHECK_EQUAL(nic.attachments, 0);
    machine_run(2000);
    CHECK(link_at(0).is_active && link_count == 1 && own_mac() == mac_of(1));
    nic.cards[0].is_missing = false;
    machine_run(1000);
    CHECK(link_at(1).is_active && nic.cards[0].accepts_all && own_mac() == mac_of(1));
}

static void test_the_settings_choose_the_nics_and_the_address(void)
{
    nic.cards[3].is_missing = true;
    START_BOND(4, FIXED_ADDRESS, "bond=backup", "nic=02:00:00:00:02:01",
               "bond_nics=02:00:00:00:01:01, 02:00:00:00:02:01,02:00:00:00:03:01,02:00:00:00:01:01,"
               "5e0a1000-1111-4222-8333-000000000001");
    CHECK(own_mac() == mac_of(2) && link_at(1).is_active && link_count == 3 && nic.attachments == 2);
    check_state(2, "no such NIC was found");
    CHECK(has_logged("`bond_nics` has an entry that is no MAC address"));
}

static void test_nics_that_differ(void)
{
    nic.cards[0].mbps = 10000;
    nic.cards[1] = (struct card){.mbps = 1000, .mtu_max = 4000};
    nic.cards[2].cannot_accept = true;
    nic.cards[3] = (struct card){.is_missing = true, .mtu_max = 1500};
    START_BOND(4, FIXED_ADDRESS, "bond=lacp", "mtu=9000", "nic=02:00:00:00:00:01");
    nic.cards[3].is_missing = false;
    machine_run(1000);
    CHECK_EQUAL(mtu(), 4000);
    check_state(0, "active");
    check_state(1, "standby, slower than the others");
    check_state(2, "its driver cannot use the bond's address");
    check_state(3, "its MTU is below the bond's");
    nic.cards[1].mbps = 10000;
    nic_set_link(1, true);
    machine_run(1000);
    check_state(1, "active");
}

static void test_a_flapping_link_is_counted_and_its_last_state_is_logged(void)
{
    START_BOND(2, FIXED_ADDRESS, "bond=backup");
    for (uint32_t i = 0; i < 200; i++) {
        nic_set_link(1, i % 2);
        machine_run(10);
    }
    nic.cards[1].has_ended = nic.cards[1].is_missing = true;
    machine_run(10000);
    CHECK(link_at(1).losses == 101 && !has_logged("no working driver"));
    machine_run(60000);
    CHECK(has_logged("net: bond: link nic1: no working driver"));
}

static void test_nics_without_a_mode_are_no_bond(void)
{
    struct bond_link row;
    char mode[NET_BOND_MODE_MAX + 1];
    START_BOND(2, FIXED_ADDRESS, "bond=off", "bond_nics=02:00:00:00:00:01,02:00:00:00:01:01");
    CHECK_EQUAL(net_bond(server, WAIT, mode, &row, sizeof row, &(uint32_t){0}), E_NOT_FOUND);
    CHECK(nic.attachments == 1 && has_logged("`bond_nics` has no effect"));
}

int main(void)
{
    RUN_APART(test_nics_without_a_mode_are_no_bond);
    RUN_APART(test_flows_spread_and_outlive_each_link);
    RUN_APART(test_the_datagrams_of_a_flow_take_one_link);
    RUN_APART(test_flows_leave_a_link_whose_partner_is_silent);
    RUN_APART(test_a_full_link_does_not_hold_up_the_other);
    RUN_APART(test_dhcp_waits_for_the_bond);
    RUN_APART(test_lacp_has_no_tag_in_a_vlan);
    RUN_APART(test_a_marker_is_answered_on_its_link);
    RUN_APART(test_a_switch_without_lacp_learns_the_address_on_one_link);
    RUN_APART(test_a_failover_is_announced_and_not_taken_back);
    RUN_APART(test_only_frames_for_the_bond_on_its_active_link_are_taken);
    RUN_APART(test_flows_outlive_a_driver_that_ends_or_hangs);
    RUN_APART(test_a_late_nic_joins_and_does_not_change_the_address);
    RUN_APART(test_the_settings_choose_the_nics_and_the_address);
    RUN_APART(test_nics_that_differ);
    RUN_APART(test_a_flapping_link_is_counted_and_its_last_state_is_logged);
    return 0;
}
