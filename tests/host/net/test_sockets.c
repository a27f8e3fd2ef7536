/* Sockets of the network server: data, waiting callers, descriptors in flight, and a full heap. */
#include "streams.h"

#include <abi/file.h>
#include <abi/peer.h>
#include <abi/roles.h>

static void use_tcp(void)
{
    static const uint32_t destinations[] = {0x7f000001, OTHER_IPV4};
    handle_t listener = listen_on(PORT), client, accepted;
    nic.mirrors = true;
    path.loses_every = 23;
    for (size_t i = 0; i < sizeof destinations / sizeof *destinations; i++) {
        uint32_t count;
        uint8_t byte;
        connect_pair(listener, destinations[i], PORT, &client, &accepted);
        stream(client, accepted, 1000000);
        OK(socket_shutdown(client, WAIT, 1));
        stream(accepted, client, 5000);
        OK(file_read(accepted, WAIT, 0, 1, &byte, 1, &count));
        CHECK_EQUAL(count, 0);
        os_handle_close(client);
        os_handle_close(accepted);
    }
    os_handle_close(listener);
}

static void test_tcp_delivers_in_order_despite_loss(void)
{
    check_nothing_is_left(use_tcp);
}

static void close_with_unaccepted_connections(void)
{
    handle_t listener = listen_on(PORT), client = new_socket(SOCKET_IPV4, SOCKET_STREAM);
    OK(socket_connect(client, WAIT, OWN_IPV4, PORT));
    OK(file_write(client, WAIT, 0, "unread", 6, NULL));
    CHECK_EQUAL(file_read(client, IN_BACKGROUND, 0, 1, NULL, 0, NULL), E_TIMED_OUT);
    os_handle_close(listener);
    CHECK_EQUAL(machine_background_result(), E_CONN_RESET);
    os_handle_close(client);
}

static void test_closing_a_listener_resets_its_queue(void)
{
    check_nothing_is_left(close_with_unaccepted_connections);
}

static void wait_and_give_up(void)
{
    handle_t a, b;
    char text[8] = "";
    OK(net_pair(server, WAIT, SOCKET_STREAM, &a, &b));
    CHECK_EQUAL(file_read(b, os_deadline_ms(10), 0, 4, text, 4, NULL), E_UNKNOWN);
    OK(file_write(a, WAIT, 0, "kept", 4, NULL));
    OK(file_read(b, WAIT, 0, 4, text, 4, NULL));
    CHECK_STRING(text, "kept");

    OK(socket_set(b, WAIT, SOCKET_RECEIVE_MS, 50));
    const uint64_t earliest_ns = os_deadline_ms(50);
    CHECK_EQUAL(file_read(b, WAIT, 0, 4, text, 4, NULL), E_AGAIN);
    CHECK(os_deadline_ms(0) >= earliest_ns);

    CHECK_EQUAL(file_read(b, IN_BACKGROUND, 0, 4, text, 4, NULL), E_TIMED_OUT);
    os_handle_close(b);
    CHECK_EQUAL(machine_background_result(), E_GONE);
    CHECK_EQUAL(file_write(a, WAIT, 0, "lost", 4, NULL), E_PIPE);
    os_handle_close(a);
}

static void test_a_wait_ends_by_deadline_time_out_or_close(void)
{
    check_nothing_is_left(wait_and_give_up);
}

static void pass_descriptors(void)
{
    handle_t a, b, passed, got;
    struct socket_address from;
    uint32_t parcel, family;
    uint64_t properties;
    OK(net_pair(server, WAIT, SOCKET_PACKETS, &a, &b));
    for (int i = 0; i < 2; i++) { /* the second stays in flight */
        passed = new_socket(SOCKET_IPV6, SOCKET_STREAM);
        OK(socket_attach(a, WAIT, 0, 7, passed, &parcel));
        OK(socket_send(a, WAIT, 0, parcel, NULL, 0, "x", 1, NULL));
        os_handle_close(passed);
    }
    OK(socket_receive(b, WAIT, 0, 0, NULL, &parcel, &from, sizeof from, NULL, NULL, 0, NULL));
    OK(socket_detach(b, WAIT, parcel, &properties, &got));
    OK(socket_get(got, WAIT, SOCKET_FAMILY, &family));
    CHECK(properties == 7 && family == SOCKET_IPV6);
    CHECK_EQUAL(socket_detach(b, WAIT, parcel, NULL, NULL), E_NOT_FOUND);
    os_handle_close(got);
    os_handle_close(a);
    os_handle_close(b);
}

static void test_descriptors_in_flight_end_with_their_socket(void)
{
    check_nothing_is_left(pass_descriptors);
}

static uint32_t attach_all(handle_t passed, handle_t *socket_out)
{
    uint32_t count = 0, parcel;
    *socket_out = new_socket(SOCKET_UNIX, SOCKET_DATAGRAM);
    while (socket_attach(*socket_out, WAIT, 0, 0, passed, &parcel) == E_OK)
        count++;
    return count;
}

static void test_an_account_leaves_descriptors_in_flight_to_others(void)
{
    const handle_t admins = START(FIXED_ADDRESS), passed = new_socket(SOCKET_IPV6, SOCKET_STREAM);
    handle_t hers, other;
    become(OWNER_ACCOUNT_FIRST);
    CHECK_EQUAL(attach_all(passed, &hers), 1050);
    become(OWNER_ACCOUNT_LAST);
    CHECK_EQUAL(attach_all(passed, &other), 131);
    server = admins;
    CHECK_EQUAL(attach_all(passed, &other), 99);
    os_handle_close(hers);
    CHECK_EQUAL(attach_all(passed, &other), 1050);
}

static void poll_for_input(void)
{
    handle_t a, b, notification;
    uint32_t ready;
    OK(net_pair(server, WAIT, SOCKET_DATAGRAM, &a, &b));
    OK(os_create(HANDLE_NONE, OBJECT_NOTIFICATION, 0, 0, 0, &notification));
    OK(file_poll(b, WAIT, POLL_READABLE, 4, notification, &ready));
    CHECK(ready == POLL_WRITABLE && machine_take_bits(notification) == 0);
    OK(file_write(a, WAIT, 0, "x", 1, NULL));
    CHECK_EQUAL(machine_take_bits(notification), 4);
    os_handle_close(notification);
    os_handle_close(a);
    os_handle_close(b);
}

static void test_input_wakes_a_poll(void)
{
    check_nothing_is_left(poll_for_input);
}

static void check_the_cluster_is_heard(void)
{
    struct peer_shared *shared = machine_peer_rings();
    struct ring_end in;
    uint8_t record[sizeof(struct peer_record) + 4];
    uint32_t bytes;
    OK(ring_attach(&in, &shared->in, (uint8_t *)(shared + 1) + PEER_RING_BYTES, PEER_RING_BYTES, true));
    nic_receive_udp(&(struct datagram){OTHER_IPV4, OWN_IPV4, PEER_PORT, PEER_PORT, 4, "vote"});
    machine_run(0);
    OK(ring_take(&in, record, sizeof record, &bytes));
    CHECK(bytes == sizeof record && memcmp(record + sizeof(struct peer_record), "vote", 4) == 0);
}

static void fill_the_heap(void)
{
    static const uint8_t data[SOCKET_SEND_DATA_MAX];
    static handle_t sockets[2000];
    handle_t ssh = listen_on(22), client = new_socket(SOCKET_IPV4, SOCKET_STREAM), accepted;
    uint32_t count = 0;
    err_t err;
    for (;;) {
        err = net_pair(server, WAIT, SOCKET_STREAM, &sockets[count], &sockets[count + 1]);
        if (err != E_OK)
            break;
        while (socket_send(sockets[count], WAIT, SOCKET_NO_WAIT, 0, NULL, 0, data, sizeof data, NULL) == E_OK)
            continue;
        count += 2;
        CHECK(count < sizeof sockets / sizeof *sockets);
    }
    CHECK_EQUAL(err, E_FULL);
    check_the_cluster_is_heard();
    OK(socket_connect(client, WAIT, OWN_IPV4, 22));
    OK(socket_accept(ssh, WAIT, &accepted, NULL, NULL));
    stream(client, accepted, 20000);
    while (count)
        os_handle_close(sockets[--count]);
    os_handle_close(new_socket(SOCKET_IPV4, SOCKET_STREAM));
    os_handle_close(accepted);
    os_handle_close(client);
    os_handle_close(ssh);
}

static void test_full_buffers_spare_the_cluster_and_logins(void)
{
    check_nothing_is_left(fill_the_heap);
}

int main(void)
{
    RUN_APART(test_tcp_delivers_in_order_despite_loss);
    RUN_APART(test_closing_a_listener_resets_its_queue);
    RUN_APART(test_a_wait_ends_by_deadline_time_out_or_close);
    RUN_APART(test_descriptors_in_flight_end_with_their_socket);
    RUN_APART(test_an_account_leaves_descriptors_in_flight_to_others);
    RUN_APART(test_input_wakes_a_poll);
    RUN_APART(test_full_buffers_spare_the_cluster_and_logins);
    return 0;
}
