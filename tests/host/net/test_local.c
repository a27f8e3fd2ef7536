/* TCP within the node, and the search for sockets and cancelled calls among many. */
#include "streams.h"

enum { LOOPBACK = 0x7f000001, SHUT_READING = 0 };

static handle_t begin_connect(void)
{
    const struct socket_address to = ipv4_address(LOOPBACK, PORT);
    const handle_t client = new_socket(SOCKET_IPV4, SOCKET_STREAM);
    CHECK_EQUAL(socket_connect_to(client, WAIT, SOCKET_NO_WAIT, &to, sizeof to), E_SOCKET_IN_PROGRESS);
    return client;
}

static void close_with_error(handle_t socket, err_t expected)
{
    uint32_t error;
    CHECK(is_ready(socket, POLL_WRITABLE));
    OK(socket_get(socket, WAIT, SOCKET_ERROR, &error));
    CHECK_EQUAL(error, expected);
    os_handle_close(socket);
}

static void fill_the_queue(void)
{
    close_with_error(begin_connect(), E_CONN_REFUSED);
    handle_t listener = listen_on(PORT), accepted;
    OK(socket_listen(listener, WAIT, 0));
    const handle_t first = begin_connect(), impatient = begin_connect(), second = begin_connect(),
                   third = begin_connect();
    CHECK(is_ready(first, POLL_WRITABLE) && !is_ready(second, POLL_WRITABLE));
    os_handle_close(impatient);
    OK(socket_accept(listener, WAIT, &accepted, NULL, NULL));
    CHECK(is_ready(second, POLL_WRITABLE) && !is_ready(third, POLL_WRITABLE));
    machine_run(130000);
    close_with_error(third, E_TIMED_OUT);
    const handle_t last = begin_connect();
    os_handle_close(listener);
    close_with_error(last, E_CONN_REFUSED);
    close_with_error(second, E_CONN_RESET);
    close_with_error(first, E_OK);
    close_with_error(accepted, E_OK);
}

static void test_clients_wait_in_order_for_a_full_queue(void)
{
    check_nothing_is_left(fill_the_queue);
}

static handle_t bound_with(enum socket_setting reuse, uint32_t port)
{
    const handle_t socket = new_socket(SOCKET_IPV4, SOCKET_STREAM);
    OK(socket_set(socket, WAIT, reuse, 1));
    OK(socket_bind(socket, WAIT, 0, port));
    return socket;
}

static void test_both_ends_hold_their_ports(void)
{
    START(FIXED_ADDRESS);
    handle_t listener = listen_on(PORT), other = new_socket(SOCKET_IPV4, SOCKET_STREAM), client, accepted;
    uint32_t own_ipv4, peer_ipv4, peer_port;
    connect_pair(listener, LOOPBACK + 1, PORT, &client, &accepted);
    OK(socket_names(accepted, WAIT, &own_ipv4, NULL, &peer_ipv4, &peer_port));
    CHECK(own_ipv4 == LOOPBACK + 1 && peer_ipv4 == LOOPBACK);
    OK(socket_connect(bound_with(SOCKET_REUSE_ADDRESS, 999), WAIT, OWN_IPV4, PORT));
    CHECK_EQUAL(socket_connect(bound_with(SOCKET_REUSE_ADDRESS, 999), WAIT, OWN_IPV4, PORT), E_SOCKET_NOT_LOCAL);
    os_handle_close(listener);
    CHECK_EQUAL(socket_bind(other, WAIT, 0, peer_port), E_ADDR_IN_USE);
    CHECK_EQUAL(socket_bind(other, WAIT, 0, PORT), E_ADDR_IN_USE);
    os_handle_close(accepted);
    OK(socket_bind(other, WAIT, 0, PORT));
}

static void test_a_shared_port_skips_a_full_queue(void)
{
    START(FIXED_ADDRESS);
    const handle_t roomy = bound_with(SOCKET_REUSE_PORT, PORT), narrow = bound_with(SOCKET_REUSE_PORT, PORT);
    OK(socket_listen(roomy, WAIT, 8));
    OK(socket_listen(narrow, WAIT, 0));
    for (int i = 0; i < 10; i++)
        close_with_error(begin_connect(), E_OK);
    const handle_t waiting = begin_connect();
    OK(socket_shutdown(roomy, WAIT, SHUT_READING));
    CHECK(!is_ready(waiting, POLL_WRITABLE));
    OK(socket_shutdown(narrow, WAIT, SHUT_READING));
    close_with_error(waiting, E_CONN_REFUSED);
}

static void test_the_user_timeout_ends_a_stalled_connection(void)
{
    struct stream s = {.total = 1 << 20};
    START(FIXED_ADDRESS);
    connect_pair(listen_on(PORT), LOOPBACK, PORT, &s.from, &s.to);
    OK(socket_set(s.from, WAIT, SOCKET_USER_TIMEOUT_MS, 1000));
    stream_send(&s);
    stream_receive(&s);
    machine_run(2000);
    stream_send(&s);
    machine_run(2000);
    close_with_error(s.from, E_TIMED_OUT);
}

static struct socket_address unix_name(uint32_t number)
{
    return (struct socket_address){SOCKET_UNIX, 3, .name = {0, (char)number, (char)(number >> 8)}};
}

static handle_t named_socket(uint32_t number)
{
    const struct socket_address name = unix_name(number);
    const handle_t socket = new_socket(SOCKET_UNIX, SOCKET_DATAGRAM);
    OK(socket_bind_to(socket, WAIT, &name, sizeof name));
    return socket;
}

static err_t send_number(handle_t socket, uint64_t deadline, uint32_t flags, uint32_t number)
{
    const struct socket_address to = unix_name(number);
    return socket_send(socket, deadline, flags, 0, &to, sizeof to, &number, sizeof number, NULL);
}

static void test_many_names_and_cancelled_calls(void)
{
    enum { SOCKETS = 600, CALLS = 100 };
    static handle_t sockets[SOCKETS];
    START(FIXED_ADDRESS);
    for (uint32_t i = 0; i < SOCKETS; i++)
        sockets[i] = named_socket(i);
    const uint32_t handles = handles_open();
    for (uint32_t i = 0; i < CALLS; i++)
        CHECK_EQUAL(file_read(sockets[i], IN_BACKGROUND, 0, 4, NULL, 0, NULL), E_TIMED_OUT);
    machine_cancel_calls();
    for (uint32_t i = CALLS - 10, number; i < SOCKETS; i++) {
        OK(send_number(sockets[0], WAIT, 0, i));
        OK(file_read(sockets[i], WAIT, 0, 4, &number, 4, NULL));
        CHECK_EQUAL(number, i);
    }
    machine_run(100);
    CHECK_EQUAL(handles_open(), handles);
    for (uint32_t i = 0; i < SOCKETS; i++)
        os_handle_close(sockets[i]);
    machine_run(0);
}

static void test_a_sender_waits_for_one_of_two_full_queues(void)
{
    START(FIXED_ADDRESS);
    const handle_t receivers[] = {named_socket(0), named_socket(1)}, sender = named_socket(2);
    for (uint32_t i = 0, number; i < 2; i++) {
        while (send_number(sender, WAIT, SOCKET_NO_WAIT, i) == E_OK)
            continue;
        CHECK_EQUAL(send_number(sender, IN_BACKGROUND, 0, i), E_TIMED_OUT);
        while (send_number(sender, WAIT, SOCKET_NO_WAIT, 1 - i) == E_OK)
            continue;
        OK(file_read(receivers[i], WAIT, 0, 4, &number, 4, NULL));
        OK(machine_background_result());
    }
}

int main(void)
{
    RUN_APART(test_clients_wait_in_order_for_a_full_queue);
    RUN_APART(test_both_ends_hold_their_ports);
    RUN_APART(test_a_shared_port_skips_a_full_queue);
    RUN_APART(test_the_user_timeout_ends_a_stalled_connection);
    RUN_APART(test_many_names_and_cancelled_calls);
    RUN_APART(test_a_sender_waits_for_one_of_two_full_queues);
    return 0;
}
