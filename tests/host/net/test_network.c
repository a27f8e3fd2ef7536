/* The network server and other hosts: DHCP, address conflicts, DNS, NTP, ICMP errors and a driver that ends. */
#include "cases.h"

#include <abi/peer.h>

enum { DHCP_PORT = 67, DNS_PORT = 53, NTP_PORT = 123 };
enum { DHCP_OPTIONS = 240, DHCP_DISCOVER = 1, DHCP_OFFER, DHCP_REQUEST, DHCP_DECLINE, DHCP_ACK };

static const char *more_options = "";
static size_t more_options_bytes;
static struct {
    char sname[64], file[128];
} fields;
#define OFFER(options) (more_options = (options), more_options_bytes = sizeof(options) - 1)

static uint32_t own_address(void)
{
    uint32_t ipv4;
    OK(net_status(server, WAIT, &ipv4, NULL, NULL, NULL, NULL));
    return ipv4;
}

static void check_dhcp_sent(uint8_t type)
{
    machine_run(0);
    CHECK_EQUAL(nic.last.to_port, DHCP_PORT);
    CHECK_EQUAL(nic.last.data[DHCP_OPTIONS + 2], type);
}

static void answer_dhcp(uint8_t type, uint16_t mtu)
{
    enum {
        BOOT_REPLY = 2,
        YOUR_ADDRESS = 16,
        SNAME = 44,
        MASK = 1,
        DNS = 6,
        MTU = 26,
        LEASE = 51,
        TYPE = 53,
        SERVER = 54,
        END = 255
    };
    const struct {
        uint8_t code, bytes;
        uint32_t value;
    } options[] = {{TYPE, 1, type},      {SERVER, 4, OTHER_IPV4}, {MASK, 4, 0xffffff00},
                   {DNS, 4, OTHER_IPV4}, {LEASE, 4, 3600},        {MTU, 2, mtu}};
    uint8_t message[DHCP_OPTIONS + 1000], *at = message + DHCP_OPTIONS;
    memcpy(message, nic.last.data, DHCP_OPTIONS);
    memcpy(message + SNAME, &fields, sizeof fields);
    message[0] = BOOT_REPLY;
    put_big_endian(message + YOUR_ADDRESS, OWN_IPV4, 4);
    for (size_t i = 0; i < sizeof options / sizeof *options; at += options[i++].bytes) {
        *at++ = options[i].code;
        *at++ = options[i].bytes;
        put_big_endian(at, options[i].value, options[i].bytes);
    }
    memcpy(at, more_options, more_options_bytes);
    at += more_options_bytes;
    *at++ = END;
    nic_answer(message, (uint32_t)(at - message));
}

static void lease(uint16_t mtu)
{
    check_dhcp_sent(DHCP_DISCOVER);
    answer_dhcp(DHCP_OFFER, mtu);
    check_dhcp_sent(DHCP_REQUEST);
    answer_dhcp(DHCP_ACK, mtu);
    CHECK_EQUAL(own_address(), OWN_IPV4);
}

static void test_a_lease_brings_mtu_and_dns_and_outlives_the_driver(void)
{
    uint32_t mtu, bytes;
    uint8_t dns[NET_INTERFACE_DNS_MAX];
    START("address=dhcp");
    lease(1460);
    nic.cards[0].has_ended = true;
    machine_run(5000);
    CHECK(!nic.cards[0].has_ended && has_logged("the NIC driver ended"));
    CHECK_EQUAL(own_address(), OWN_IPV4);
    OK(net_interface(server, WAIT, &mtu, NULL, dns, sizeof dns, &bytes));
    CHECK(mtu == 1460 && bytes == 4 && memcmp(dns, (uint8_t[]){10, 0, 0, 2}, 4) == 0);
}

static void check_search(const char *options, size_t bytes, const char *expected)
{
    char domains[NET_SEARCH_DOMAINS_MAX + 1];
    more_options = options;
    more_options_bytes = bytes;
    lease(1500);
    OK(net_search(server, WAIT, domains));
    CHECK(strcmp(domains, expected) == 0);
    nic_receive_arp_reply(OWN_IPV4); /* ends the lease */
    machine_run(2100);
}
#define CHECK_SEARCH(options, expected) check_search(options, sizeof(options) - 1, expected)

static void test_search_domains_come_with_a_lease(void)
{
    START("address=dhcp");
    CHECK_SEARCH("\17\10lab.test", "lab.test");
    CHECK_SEARCH("\17\1x\167\16\3lab\4test\0\1b\300\4", "lab.test b.test");
    CHECK_SEARCH("\167\11\3a\nb\0\1c\300\5", ""); /* a line end, and a pointer to itself */
}

static void test_configured_search_domains_replace_those_of_a_lease(void)
{
    START("address=dhcp", "dns_search=a.test, b.test");
    CHECK_SEARCH("\17\10lab.test", "a.test b.test");
}

static void test_split_options_are_joined(void)
{
    uint32_t bytes;
    uint8_t dns[NET_INTERFACE_DNS_MAX];
    START("address=dhcp");
    CHECK_SEARCH("\167\6\3lab\4t\17\1x\0\167\10est\0\1b\300\4", "lab.test b.test");
    strcpy(fields.file, "\17\3b.t\377");
    strcpy(fields.sname, "\17\3est\377");
    CHECK_SEARCH("\17\2la\64\1\3", "lab.test");
    CHECK_SEARCH("\17\2la", "la");
    OFFER("\6\1\12\1\4\377\377\377\0\6\3\0\0\3"); /* a second DNS server in two parts, and the mask again */
    lease(1500);
    OK(net_interface(server, WAIT, NULL, NULL, dns, sizeof dns, &bytes));
    CHECK(bytes == 8 && memcmp(dns, (uint8_t[]){10, 0, 0, 2, 10, 0, 0, 3}, 8) == 0);
}

/* 0: there is no route. ARP caches its answers, so each hop shows only once. */
static uint32_t next_hop(uint32_t to)
{
    nic.arp_target = 0;
    const err_t err = net_ping(server, WAIT, to, 8, 10, NULL);
    CHECK_EQUAL(err, nic.arp_target ? E_TIMED_OUT : E_UNREACHABLE);
    return nic.arp_target;
}

static void test_the_longest_classless_route_wins(void)
{
    uint32_t gateway;
    START("address=dhcp");
    check_dhcp_sent(DHCP_DISCOVER);
    CHECK(memcmp(nic.last.data + DHCP_OPTIONS + 7, (uint8_t[]){55, 9, 1, 121, 3, 28, 6, 42, 26, 15, 119}, 11) == 0);
    OFFER("\3\4\12\0\0\3\171\51"
          "\0\12\0\0\4"             /* the default route */
          "\10\12\12\0\0\5"         /* 10.0.0.0/8 */
          "\14\12\37\12\0\0\6"      /* 10.16.0.0/12, with host bits */
          "\40\12\0\0\143\12\0\0\7" /* one host of the subnet */
          "\20\12\2\0\0\0\0"        /* 10.2.0.0/16 is on the link */
          "\20\12\3\12\2\0\1");     /* 10.3.0.0/16, through a router there */
    lease(1500);
    OK(net_status(server, WAIT, NULL, NULL, &gateway, NULL, NULL));
    CHECK_EQUAL(gateway, 0x0a000004);
    CHECK_EQUAL(next_hop(0xc0000201), 0x0a000004);
    CHECK_EQUAL(next_hop(0x0a200001), 0x0a000005);
    CHECK_EQUAL(next_hop(0x0a100001), 0x0a000006);
    CHECK_EQUAL(next_hop(0x0a000063), 0x0a000007);
    CHECK_EQUAL(next_hop(0x0a000064), 0x0a000064);
    CHECK_EQUAL(next_hop(0x0a020009), 0x0a020009);
    CHECK_EQUAL(next_hop(0x0a030009), 0x0a020001);
    CHECK(has_logged("route to 10.16.0.0/12 via 10.0.0.6"));
}

static void test_a_renewal_replaces_a_long_list_of_routes(void)
{
    enum { ROUTES = 60, ROUTE_BYTES = 7, FIRST = 255, REST = ROUTES * ROUTE_BYTES - FIRST };
    static uint8_t options[2 + FIRST + 2 + REST] = {121, FIRST, [2 + FIRST] = 121, REST};
    uint8_t list[FIRST + REST];
    for (size_t i = 0; i < ROUTES; i++)
        memcpy(list + i * ROUTE_BYTES, (uint8_t[]){16, 10, 100 + i, 10, 0, 0, 100 + i}, ROUTE_BYTES);
    memcpy(options + 2, list, FIRST);
    memcpy(options + 2 + FIRST + 2, list + FIRST, REST);
    more_options = (const char *)options;
    more_options_bytes = sizeof options;
    START("address=dhcp");
    lease(1500);
    for (uint32_t n = 100; n < 100 + ROUTES; n++)
        CHECK_EQUAL(next_hop(0x0a000001 | n << 16), 0x0a000000 | n);
    for (const uint32_t before = nic.datagrams; nic.datagrams == before;)
        machine_run(1000);
    OFFER("\171\7\20\12\144\12\0\0\5");
    answer_dhcp(DHCP_ACK, 1500);
    machine_run(0);
    CHECK_EQUAL(next_hop(0x0a640001), 0x0a000005);
    CHECK_EQUAL(next_hop(0x0a650001), 0);
}

static void test_a_malformed_route_leaves_the_router_and_earlier_routes(void)
{
    START("address=dhcp");
    OFFER("\3\4\12\0\0\3\171\11\10\12\12\0\0\5\30\300\0");
    lease(1500);
    CHECK(has_logged("DHCP's route 2 is malformed"));
    CHECK_EQUAL(next_hop(0x0a200001), 0x0a000005);
    CHECK_EQUAL(next_hop(0xc0000201), 0x0a000003);
}

static void test_a_contested_lease_is_declined(void)
{
    START("address=dhcp");
    lease(576);
    CHECK(has_logged("DHCP's MTU of 576 is below 1280"));
    nic_receive_arp_reply(OWN_IPV4);
    check_dhcp_sent(DHCP_DECLINE);
    CHECK(own_address() == 0 && has_logged("address conflict with 02:00:00:00:00:02"));
    machine_run(2100);
    lease(1500);
}

static err_t resolve_with(const char *name, uint8_t code, bool has_address)
{
    enum { FLAGS = 2, IS_ANSWER = 0x80, CODE = 3, ANSWERS = 7 };
    static const uint8_t record[] = {0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 60, 0, 4, 10, 0, 0, 9};
    uint8_t message[512];
    CHECK_EQUAL(net_resolve(server, IN_BACKGROUND, name, NULL), E_TIMED_OUT);
    CHECK_EQUAL(nic.last.to_port, DNS_PORT);
    memcpy(message, nic.last.data, nic.last.bytes);
    memcpy(message + nic.last.bytes, record, sizeof record);
    message[FLAGS] |= IS_ANSWER;
    message[CODE] = code;
    message[ANSWERS] = has_address;
    nic_answer(message, nic.last.bytes + (has_address ? sizeof record : 0));
    return machine_background_result();
}

static void test_dns_tells_a_missing_name_from_a_silent_server(void)
{
    enum { NO_NAME = 3 };
    uint32_t ipv4;
    START(FIXED_ADDRESS, "dns=10.0.0.2");
    OK(resolve_with("there.test", 0, true));
    OK(net_resolve(server, WAIT, "there.test", &ipv4));
    CHECK_EQUAL(ipv4, 0x0a000009);
    CHECK_EQUAL(resolve_with("missing.test", NO_NAME, false), E_NOT_FOUND);
    for (int i = 0; i < 40; i++) { /* more than lwIP has in flight, and all given up */
        char name[16];
        snprintf(name, sizeof name, "n%d.test", i);
        CHECK_EQUAL(net_resolve(server, IN_BACKGROUND, name, NULL), E_TIMED_OUT);
    }
    machine_cancel_calls();
    const uint64_t began_ns = os_deadline_ms(0);
    CHECK_EQUAL(net_resolve(server, WAIT, "silent.test", NULL), E_TIMED_OUT);
    CHECK(os_deadline_ms(0) > began_ns);
}

struct ntp_answer {
    uint8_t leap, stratum;
    uint32_t root_delay_s, root_dispersion_s, seconds;
};

static void answer_ntp(struct ntp_answer a)
{
    enum { SERVER_OF_VERSION_4 = 0x24, ROOT_DELAY = 4, ROOT_DISPERSION = 8, ORIGIN = 24, RECEIVED = 32, SENT = 40 };
    uint8_t message[48] = {(uint8_t)(a.leap << 6 | SERVER_OF_VERSION_4), a.stratum};
    CHECK_EQUAL(nic.last.to_port, NTP_PORT);
    put_big_endian(message + ROOT_DELAY, a.root_delay_s, 2);
    put_big_endian(message + ROOT_DISPERSION, a.root_dispersion_s, 2);
    memcpy(message + ORIGIN, nic.last.data + SENT, 8);
    put_big_endian(message + RECEIVED, a.seconds + 2208988800u, 4);
    memcpy(message + SENT, message + RECEIVED, 8);
    nic_answer(message, sizeof message);
}

static void await_datagram(void)
{
    for (const uint32_t before = nic.datagrams; nic.datagrams == before;)
        machine_run(1);
}

static void test_ntp_believes_only_a_synchronized_server(void)
{
    uint64_t time_ns;
    uint32_t from;
    START(FIXED_ADDRESS, "ntp=10.0.0.2");
    CHECK_EQUAL(net_time(server, WAIT, NULL, NULL, NULL), E_AGAIN);
    static const struct ntp_answer unusable[] = {
        {.stratum = 0, .seconds = 1700000000},
        {.stratum = 2, .leap = 3, .seconds = 1700000000},
        {.stratum = 2, .root_dispersion_s = 16, .seconds = 1700000000},
        {.stratum = 2, .root_delay_s = 12, .root_dispersion_s = 10, .seconds = 1700000000},
        {.stratum = 2, .root_delay_s = 0xfffe, .root_dispersion_s = 0x8001, .seconds = 1700000000},
        {.stratum = 2, .seconds = -2208988800u}, /* a timestamp of zero */
    };
    for (size_t i = 0; i < sizeof unusable / sizeof *unusable; i++) {
        answer_ntp(unusable[i]);
        CHECK_EQUAL(net_time(server, WAIT, NULL, NULL, NULL), E_AGAIN);
    }
    await_datagram();
    answer_ntp((struct ntp_answer){.stratum = 2, .root_delay_s = 10, .root_dispersion_s = 10, .seconds = 1800000000});
    OK(net_time(server, WAIT, &time_ns, NULL, &from));
    CHECK_EQUAL((time_ns + 500000000) / 1000000000, 1800000000);
    CHECK_EQUAL(from, OTHER_IPV4);
}

enum { LEAP_INSERT = 1, LEAP_DELETE = 2, JULY_2027 = 1814400000, DAY_S = 86400 };

/* The time by the server's last reading, to the nearest second. */
static uint64_t ntp_seconds(uint64_t *read_ns_out)
{
    uint64_t time_ns;
    OK(net_time(server, WAIT, &time_ns, read_ns_out, NULL));
    return (time_ns + os_deadline_ms(0) - *read_ns_out + 500000000) / 1000000000;
}

static void check_leap(uint8_t leap, uint32_t midnight, int step_s)
{
    uint64_t before_ns, after_ns;
    START(FIXED_ADDRESS, "ntp=10.0.0.2");
    CHECK_EQUAL(net_time(server, WAIT, NULL, NULL, NULL), E_AGAIN);
    answer_ntp((struct ntp_answer){.stratum = 2, .leap = leap, .seconds = midnight - 4});
    machine_run(leap == LEAP_DELETE ? 2900 : 3900);
    CHECK_EQUAL(ntp_seconds(&before_ns), midnight - (leap == LEAP_DELETE));
    machine_run(200);
    CHECK_EQUAL(ntp_seconds(&after_ns), midnight - (leap == LEAP_DELETE) + step_s);
    CHECK_EQUAL(after_ns != before_ns, step_s != 0);
}

static void test_ntp_inserts_a_leap_second_once(void)
{
    uint64_t read_ns;
    check_leap(LEAP_INSERT, JULY_2027, -1);
    await_datagram();
    answer_ntp((struct ntp_answer){.stratum = 2, .leap = LEAP_INSERT, .seconds = JULY_2027 - 1});
    machine_run(2000);
    CHECK_EQUAL(ntp_seconds(&read_ns), JULY_2027 + 1);
}

static void test_ntp_deletes_a_leap_second(void)
{
    check_leap(LEAP_DELETE, JULY_2027, 1);
}

static void test_ntp_keeps_an_early_leap_warning_for_the_end_of_the_month(void)
{
    check_leap(LEAP_INSERT, JULY_2027 - DAY_S, 0);
}

static void test_ntp_needs_a_warning_to_leap(void)
{
    check_leap(0, JULY_2027, 0);
}

static uint32_t seconds_to_next_datagram(uint32_t limit)
{
    uint32_t seconds = 0;
    for (const uint32_t before = nic.datagrams; nic.datagrams == before && seconds < limit; seconds++)
        machine_run(1000);
    return seconds;
}

static void refuse_ntp(const char *code, bool quotes_request)
{
    uint8_t message[48] = {0xe4};
    memcpy(message + 12, code, 4);
    memcpy(message + 24, nic.last.data + 40, quotes_request ? 8 : 0);
    nic_answer(message, sizeof message);
}

static void test_ntp_backs_off_and_obeys_refusals(void)
{
    START(FIXED_ADDRESS, "ntp=10.0.0.2, 10.0.0.2");
    CHECK_EQUAL(net_time(server, WAIT, NULL, NULL, NULL), E_AGAIN);
    for (uint32_t pause = 15; pause <= 240; pause *= 2) {
        refuse_ntp(pause > 60 ? "RATE" : "DENY", pause > 60);
        const uint32_t seconds = seconds_to_next_datagram(1000);
        CHECK(seconds >= pause && seconds <= pause + 4);
    }
    refuse_ntp("DENY", true);
    CHECK_EQUAL(seconds_to_next_datagram(2000), 2000);
}

static void test_a_failing_driver_does_not_stall_each_survey(void)
{
    nic.further_cards = 1;
    nic.cards[1].is_missing = true;
    START(FIXED_ADDRESS, "nic=02:00:00:00:00:09");
    machine_run(10000);
    nic.waited_ns = 0;
    machine_run(20000);
    CHECK(nic.waited_ns > 0 && nic.waited_ns < 50000000);
}

static void test_the_first_choice_waits_for_slow_firmware(void)
{
    nic.further_cards = 1;
    nic.cards[1].is_missing = true;
    nic.patience_ms = 1000;
    START(FIXED_ADDRESS, "nic=02:00:00:00:00:09");
    machine_run(60000);
    CHECK(nic.attachments == 0 && nic.waited_ns == 0);
    nic.patience_ms = 0;
    machine_run(10000);
    CHECK_EQUAL(nic.attachments, 1);
}

static void test_an_icmp_error_quotes_its_datagram(void)
{
    enum { UNREACHABLE = 3, PORT = 3 };
    struct socket_report report;
    START(FIXED_ADDRESS);
    handle_t socket = new_socket(SOCKET_IPV4, SOCKET_DATAGRAM);
    OK(socket_set(socket, WAIT, SOCKET_REPORT_ERRORS, 1));
    OK(socket_send_to(socket, WAIT, OTHER_IPV4, 9, "hello", 5));
    nic_answer_icmp(UNREACHABLE, PORT);
    OK(socket_take_report(socket, WAIT, &report, sizeof report, NULL));
    CHECK(report.error == E_CONN_REFUSED && report.destination.port == 9);
    CHECK(report.bytes == 5 && memcmp(report.data, "hello", 5) == 0);
    CHECK_EQUAL(socket_take_report(socket, WAIT, &report, sizeof report, NULL), E_AGAIN);
}

static void test_a_ping_needs_a_carrier_and_an_answer(void)
{
    START(FIXED_ADDRESS);
    CHECK_EQUAL(net_ping(server, WAIT, OTHER_IPV4, 56, 100, NULL), E_TIMED_OUT);
    nic.mirrors = true;
    OK(net_ping(server, WAIT, OTHER_IPV4, 8000, 100, NULL)); /* in fragments */
    nic_set_link(0, false);
    CHECK_EQUAL(net_ping(server, WAIT, OTHER_IPV4, 56, 100, NULL), E_UNREACHABLE);
}

static void send_to_a_thousand(handle_t socket)
{
    for (uint32_t host = OTHER_IPV4; host < OTHER_IPV4 + 1000; host++) {
        const uint32_t before = nic.datagrams;
        OK(socket_send_to(socket, WAIT, host, 9, "hello", 5));
        machine_run(0);
        CHECK(nic.datagrams == before + 1 && nic.last.to == host);
    }
}

static void test_a_thousand_neighbours_are_asked_once(void)
{
    START("address=10.0.0.1/21");
    handle_t socket = new_socket(SOCKET_IPV4, SOCKET_DATAGRAM);
    send_to_a_thousand(socket);
    send_to_a_thousand(socket);
    CHECK_EQUAL(nic.arp_requests, 1000);
}

static void test_nodes_that_are_heard_need_no_arp(void)
{
    START("address=10.0.0.1/21");
    handle_t socket = new_socket(SOCKET_IPV4, SOCKET_DATAGRAM);
    struct datagram frame = {.to = OWN_IPV4, .from_port = PEER_PORT, .to_port = PEER_PORT, .bytes = 40};
    for (int round = 0; round < 4; round++) { /* longer than an entry lasts */
        for (frame.from = OTHER_IPV4; frame.from < OTHER_IPV4 + 1000; frame.from++) {
            nic_receive_udp(&frame);
            machine_run(0);
        }
        machine_run(150000);
        send_to_a_thousand(socket);
    }
    CHECK_EQUAL(nic.arp_requests, 0);
}

int main(void)
{
    RUN_APART(test_a_lease_brings_mtu_and_dns_and_outlives_the_driver);
    RUN_APART(test_search_domains_come_with_a_lease);
    RUN_APART(test_configured_search_domains_replace_those_of_a_lease);
    RUN_APART(test_split_options_are_joined);
    RUN_APART(test_the_longest_classless_route_wins);
    RUN_APART(test_a_renewal_replaces_a_long_list_of_routes);
    RUN_APART(test_a_malformed_route_leaves_the_router_and_earlier_routes);
    RUN_APART(test_a_contested_lease_is_declined);
    RUN_APART(test_dns_tells_a_missing_name_from_a_silent_server);
    RUN_APART(test_ntp_believes_only_a_synchronized_server);
    RUN_APART(test_ntp_inserts_a_leap_second_once);
    RUN_APART(test_ntp_deletes_a_leap_second);
    RUN_APART(test_ntp_keeps_an_early_leap_warning_for_the_end_of_the_month);
    RUN_APART(test_ntp_needs_a_warning_to_leap);
    RUN_APART(test_ntp_backs_off_and_obeys_refusals);
    RUN_APART(test_a_failing_driver_does_not_stall_each_survey);
    RUN_APART(test_the_first_choice_waits_for_slow_firmware);
    RUN_APART(test_an_icmp_error_quotes_its_datagram);
    RUN_APART(test_a_ping_needs_a_carrier_and_an_answer);
    RUN_APART(test_a_thousand_neighbours_are_asked_once);
    RUN_APART(test_nodes_that_are_heard_need_no_arp);
    return 0;
}
