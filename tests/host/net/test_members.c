/* The addresses, names and ports of a job's members. Both are on this server, and their packets pass the mirror. */
#include "members.h"

#define OTHER_JOB (9ull << 20)

enum { LOOPBACK = 0x7f000001 };

static handle_t memberships[2];

static void place(uint8_t placement)
{
    for (uint32_t rank = 0; rank < 2; rank++)
        memberships[rank] = join(TASK(rank), placement);
}

static void begin(void)
{
    start_node();
    place(1);
}

static err_t try_connect(uint64_t task, uint32_t ipv4, uint16_t port)
{
    const handle_t socket = socket_of_task(task, SOCKET_STREAM);
    const err_t err = socket_connect(socket, WAIT, ipv4, port);
    os_handle_close(socket);
    return err;
}

/* Member 0 calls member 1. */
static void open_stream(handle_t ends_out[2])
{
    const handle_t listener = listener_of_task(TASK(1), address_of(1), PORT);
    ends_out[0] = socket_of_task(TASK(0), SOCKET_STREAM);
    OK(socket_connect(ends_out[0], WAIT, address_of(1), PORT));
    OK(socket_accept(listener, WAIT, &ends_out[1], NULL, NULL));
    os_handle_close(listener);
}

static void cut(const handle_t sockets[2], struct end ends_out[2])
{
    struct sender senders[2][1];
    uint32_t counts[2];
    for (uint32_t rank = 0; rank < 2; rank++)
        counts[rank] = save_senders(TASK(rank), senders[rank]);
    for (uint32_t rank = 0; rank < 2; rank++) {
        CHECK_EQUAL(save_receiver(sockets[rank], 0, &ends_out[rank]), sizeof(struct saved_stream));
        add_unsent(&ends_out[rank], senders[rank], counts[rank]);
        if (counts[rank])
            free(senders[rank][0].unsent.at);
    }
    CHECK_EQUAL(ends_out[0].stream.id, ends_out[1].stream.id);
}

/* They stay detached. */
static void restore(handle_t sockets[2], struct end ends[2])
{
    for (uint32_t rank = 0; rank < 2; rank++) {
        os_handle_close(sockets[rank]);
        os_handle_close(memberships[rank]);
    }
    place(2);
    for (uint32_t rank = 0; rank < 2; rank++) {
        sockets[rank] = restore_end(TASK(rank), &ends[rank], HANDLE_NONE);
        end_free(&ends[rank]);
    }
}

static void move(handle_t sockets[2])
{
    struct end ends[2];
    cut(sockets, ends);
    restore(sockets, ends);
}

static err_t read_byte(handle_t socket)
{
    return file_read(socket, WAIT, 0, 1, &(uint8_t){0}, 1, NULL);
}

static void test_only_a_member_sees_the_addresses_and_names_of_its_job(void)
{
    struct member_identity seen, first = identity_of(TASK(1));
    uint8_t ipv6[NET_IPV6_ADDRESSES_ADDRESSES_MAX];
    uint32_t ipv4, netmask, bytes;
    begin();
    caller_mark.task = TASK(1);
    OK(net_status(server, WAIT, &ipv4, &netmask, NULL, NULL, NULL));
    CHECK(ipv4 == address_of(1) && netmask == 0xffffff00);
    OK(net_ipv6_addresses(server, WAIT, ipv6, sizeof ipv6, &bytes));
    CHECK_EQUAL(bytes, 0);
    OK(net_resolve(server, WAIT, "First.shoal.internal", &ipv4));
    CHECK_EQUAL(ipv4, address_of(0));

    strcpy(first.hosts[1].name, "earlier");
    load(server, SAVED_IDENTITY, TASK(1), &first, sizeof first);
    OK(net_member(server, WAIT, 0, &seen, sizeof seen, NULL));
    CHECK(memcmp(&seen, &first, sizeof seen) == 0);
    OK(net_resolve(server, WAIT, "earlier", &ipv4));
    CHECK_EQUAL(ipv4, address_of(1));
    const handle_t datagrams = socket_of_task(TASK(1), SOCKET_DATAGRAM);
    CHECK_EQUAL(socket_send_to(datagrams, WAIT, address_of(0), PORT, "x", 1), E_UNREACHABLE);
    OK(socket_connect(datagrams, WAIT, OTHER_IPV4, PORT));
    OK(socket_names(datagrams, WAIT, &ipv4, NULL, NULL, NULL));
    CHECK_EQUAL(ipv4, address_of(1));

    const handle_t stranger = socket_of_task(OTHER_JOB, SOCKET_STREAM);
    CHECK_EQUAL(socket_bind(stranger, WAIT, address_of(1), PORT), E_SOCKET_NOT_LOCAL);
    OK(net_status(server, WAIT, &ipv4, NULL, NULL, NULL, NULL));
    OK(net_ipv6_addresses(server, WAIT, ipv6, sizeof ipv6, &bytes));
    CHECK(ipv4 == OWN_IPV4 && bytes > 0);
    CHECK_EQUAL(net_resolve(server, WAIT, "first", &ipv4), E_NOT_FOUND);
    CHECK_EQUAL(net_member(server, WAIT, 0, &seen, sizeof seen, NULL), E_NOT_FOUND);
}

static void test_joining_needs_the_admin_role_and_a_valid_identity(void)
{
    struct member_identity identity = identity_of(TASK(0));
    const uint8_t secret[MEMBER_SECRET_BYTES] = {0};
    const uint32_t nodes[2] = {0};
    handle_t membership;
    begin();
    become(OWNER_USER_ROLE);
    CHECK_EQUAL(net_join(server, WAIT, TASK(0), secret, sizeof secret, nodes, sizeof nodes, &identity, sizeof identity,
                         &membership),
                E_ACCESS);
    CHECK_EQUAL(net_member(server, WAIT, TASK(0), &identity, sizeof identity, NULL), E_ACCESS);
    CHECK_EQUAL(net_reconnect(server, WAIT), E_NOT_FOUND);
    identity.rank = 2;
    CHECK_EQUAL(net_join(process_endpoint, WAIT, TASK(0), secret, sizeof secret, nodes, sizeof nodes, &identity,
                         sizeof identity, &membership),
                E_INVALID);
}

static bool has_only_node_addresses(uint8_t *packet, uint32_t bytes)
{
    CHECK(get_big_endian(packet + IPV4_FROM, 4) == OTHER_IPV4 && get_big_endian(packet + IPV4_TO, 4) == OWN_IPV4);
    return true;
}

/* As Open MPI does it. */
static void test_a_stream_shows_the_members_addresses_and_is_no_external_effect(void)
{
    uint32_t own, own_port, peer, peer_port;
    handle_t accepted;
    begin();
    path.passes = has_only_node_addresses;
    the_kernel.holds_tasks = true;
    const handle_t listener = listener_of_task(TASK(1), 0, 1024), client = socket_of_task(TASK(0), SOCKET_STREAM);
    OK(socket_bind(client, WAIT, address_of(0), 0));
    OK(socket_connect(client, WAIT, address_of(1), 1024));
    OK(socket_names(client, WAIT, &own, &own_port, &peer, &peer_port));
    CHECK(own == address_of(0) && own_port && peer == address_of(1) && peer_port == 1024);
    caller_mark.task = TASK(1);
    OK(socket_accept(listener, WAIT, &accepted, &peer, &peer_port));
    CHECK(peer == address_of(0) && peer_port == own_port);
    OK(socket_names(accepted, WAIT, &own, &own_port, NULL, NULL));
    CHECK(own == address_of(1) && own_port == 1024);
    stream(accepted, client, 1000000);
    stream(client, accepted, 1000000);
    CHECK_EQUAL(try_connect(TASK(0), address_of(1), 1025), E_CONN_REFUSED);
    CHECK_EQUAL(try_connect(TASK(0), address_of(2), 1024), E_UNREACHABLE);
}

static void test_a_port_on_the_members_address_belongs_to_its_job(void)
{
    handle_t accepted;
    uint32_t peer;
    begin();
    (void)join(OTHER_JOB | 1, 1);
    const handle_t outside = listener_of_task(0, 0, PORT),
                   foreign = listener_of_task(OTHER_JOB | 1, address_of(1), PORT);
    CHECK_EQUAL(try_connect(TASK(0), address_of(1), PORT), E_CONN_REFUSED);
    CHECK_EQUAL(try_connect(TASK(1), address_of(1), PORT), E_CONN_REFUSED);
    const handle_t own = listener_of_task(TASK(1), address_of(1), PORT);
    for (uint32_t rank = 0; rank < 2; rank++) {
        OK(try_connect(TASK(rank), address_of(1), PORT));
        OK(socket_accept(own, WAIT, &accepted, &peer, NULL));
        CHECK_EQUAL(peer, address_of(rank));
    }
    CHECK(!is_ready(outside, POLL_READABLE) && !is_ready(foreign, POLL_READABLE));
    os_handle_close(outside);
    CHECK_EQUAL(socket_bind(socket_of_task(TASK(1), SOCKET_STREAM), WAIT, address_of(1), PORT), E_ADDR_IN_USE);
    CHECK_EQUAL(socket_bind(socket_of_task(TASK(1), SOCKET_STREAM), WAIT, 0, PORT), E_ADDR_IN_USE);
    CHECK_EQUAL(socket_bind(socket_of_task(0, SOCKET_STREAM), WAIT, 0, MEMBER_FIRST_PORT + 1), E_ADDR_IN_USE);
}

static void test_a_restored_listener_continues_without_a_port_that_is_in_use(void)
{
    const struct socket_address any = ipv4_address(0, PORT);
    handle_t accepted;
    begin();
    const handle_t outside = listener_of_task(0, 0, PORT), own = restored_socket(TASK(1));
    CHECK_EQUAL(socket_bind(own, WAIT, 0, PORT), E_ADDR_IN_USE);
    load(own, SAVED_JOB_PORT, TASK(1), &any, sizeof any);
    OK(socket_listen(own, WAIT, 4));
    OK(try_connect(TASK(0), address_of(1), PORT));
    OK(try_connect(TASK(1), LOOPBACK, PORT));
    for (int count = 0; count < 2; count++)
        OK(socket_accept(own, WAIT, &accepted, NULL, NULL));
    CHECK(!is_ready(outside, POLL_READABLE));
    OK(try_connect(0, LOOPBACK, PORT));
    CHECK(is_ready(outside, POLL_READABLE) && !is_ready(own, POLL_READABLE));
}

static void test_an_old_copy_reaches_no_new_one(void)
{
    begin();
    (void)join(TASK(1), 2);
    const handle_t listener = listener_of_task(TASK(1), 0, PORT);
    CHECK_EQUAL(try_connect(TASK(0), address_of(1), PORT), E_CONN_REFUSED);
    CHECK(!is_ready(listener, POLL_READABLE));
    (void)join(TASK(0), 2);
    OK(try_connect(TASK(0), address_of(1), PORT));
}

/* Open MPI does this when two ranks call each other at once, and prints an error for a reset. */
static void test_a_caller_that_closes_before_the_answer_ends_the_stream_without_a_reset(void)
{
    uint32_t arrivals = 0;
    begin();
    path.delay_ms = 10;
    const handle_t listener = listener_of_task(TASK(1), 0, PORT);
    const struct socket_address to = ipv4_address(address_of(1), PORT);
    for (uint32_t ms = 0; ms < 100; ms += 5) {
        handle_t accepted, client = socket_of_task(TASK(0), SOCKET_STREAM);
        CHECK_EQUAL(socket_connect_to(client, WAIT, SOCKET_NO_WAIT, &to, sizeof to), E_SOCKET_IN_PROGRESS);
        machine_run(ms);
        const bool is_connected = is_ready(client, POLL_WRITABLE);
        os_handle_close(client);
        machine_run(1000);
        if (!is_ready(listener, POLL_READABLE))
            continue;
        if (!is_connected)
            arrivals++;
        uint32_t bytes = 1;
        OK(socket_accept(listener, WAIT, &accepted, NULL, NULL));
        OK(file_read(accepted, WAIT, 0, 1, &(uint8_t){0}, 1, &bytes));
        CHECK_EQUAL(bytes, 0);
        os_handle_close(accepted);
    }
    CHECK(arrivals > 0);
}

static void test_a_client_that_does_not_greet_is_reset(void)
{
    static const uint8_t zeros[2 * sizeof(struct member_greeting)];
    static const uint32_t lengths[] = {1, sizeof(struct member_greeting), sizeof zeros};
    begin();
    for (size_t i = 0; i < sizeof lengths / sizeof *lengths; i++) {
        const handle_t socket = socket_of_task(0, SOCKET_STREAM);
        OK(socket_connect(socket, WAIT, OTHER_IPV4, MEMBER_FIRST_PORT));
        OK(file_write(socket, WAIT, 0, zeros, lengths[i], NULL));
        CHECK_EQUAL(read_byte(socket), E_CONN_RESET);
    }
}

static void test_restored_streams_wait_for_the_order_to_reconnect(void)
{
    handle_t sockets[2];
    begin();
    open_stream(sockets);
    struct stream s = {.from = sockets[0], .total = 2000000};
    stream_send(&s);
    move(sockets);
    machine_run(10000);
    CHECK(!is_ready(sockets[0], POLL_WRITABLE) && !is_ready(sockets[1], POLL_WRITABLE));
    OK(net_reconnect(memberships[0], WAIT));
    s.from = sockets[0];
    s.to = sockets[1];
    streams_finish(&s, 1);
}

static void test_a_reset_before_the_reconnection_reaches_the_peer(void)
{
    for (uint32_t closer = 0; closer < 2; closer++) {
        handle_t sockets[2];
        if (closer)
            place(1);
        else
            begin();
        open_stream(sockets);
        OK(file_write(sockets[1 - closer], WAIT, 0, "x", 1, NULL));
        move(sockets);
        os_handle_close(sockets[closer]); /* with a byte unread */
        OK(net_reconnect(memberships[0], WAIT));
        CHECK_EQUAL(read_byte(sockets[1 - closer]), E_CONN_RESET);
    }
}

static void test_a_member_that_ends_at_once_still_delivers_its_bytes(void)
{
    handle_t sockets[2];
    begin();
    open_stream(sockets);
    struct stream s = {.from = sockets[1], .total = 2000000};
    stream_send(&s);
    move(sockets);
    OK(net_reconnect(memberships[1], WAIT));
    os_handle_close(sockets[1]);
    os_handle_close(memberships[1]);
    machine_run(5000);
    OK(net_reconnect(memberships[0], WAIT));
    for (s.to = sockets[0]; !s.has_ended; machine_run(5))
        stream_receive(&s);
    CHECK_EQUAL(s.received, s.sent);
}

static void test_images_of_different_cuts_reset_the_stream(void)
{
    handle_t sockets[2];
    struct end early[2], late[2];
    begin();
    open_stream(sockets);
    cut(sockets, early);
    stream(sockets[0], sockets[1], 100000);
    machine_run(1000);
    cut(sockets, late);
    end_free(&early[0]);
    end_free(&late[1]);
    restore(sockets, (struct end[]){late[0], early[1]});
    OK(net_reconnect(memberships[0], WAIT));
    CHECK_EQUAL(read_byte(sockets[0]), E_CONN_RESET);
    CHECK_EQUAL(read_byte(sockets[1]), E_CONN_RESET);
}

static void test_bytes_that_lwip_holds_are_saved(void)
{
    handle_t sockets[2];
    struct end ends[2];
    uint32_t queued;
    begin();
    open_stream(sockets);
    struct stream s = {.from = sockets[0], .total = 1000};
    path.delay_ms = 5;
    stream_send(&s);
    machine_run(1000);
    process_refused_bytes = 4000; /* more than a frame, and less than the socket's next chunk */
    s.total = 2000;
    stream_send(&s);
    machine_run(1000);
    cut(sockets, ends);
    OK(socket_get(sockets[1], WAIT, SOCKET_UNREAD_BYTES, &queued));
    CHECK(queued == 1000 && ends[0].unsent.count == 0 && ends[1].input.count == s.total);
    process_refused_bytes = 0;
    restore(sockets, ends);
    s.to = sockets[1];
    streams_finish(&s, 1);
}

static void test_many_streams_reconnect_and_leave_nothing(void)
{
    enum { COUNT = 150 };
    static handle_t sockets[COUNT][2];
    static struct end ends[COUNT][2];
    start_node();
    os_handle_close(join(TASK(0), 1)); /* the nodes' ports stay open */
    machine_run(1);
    const uint32_t blocks = process_heap_blocks();
    place(1);
    for (uint32_t n = 0; n < COUNT; n++) {
        open_stream(sockets[n]);
        machine_run(100);
        cut(sockets[n], ends[n]);
    }
    os_handle_close(memberships[0]);
    os_handle_close(memberships[1]);
    place(2);
    for (uint32_t i = 0; i < 2 * COUNT; i++) {
        os_handle_close(sockets[i / 2][i % 2]);
        sockets[i / 2][i % 2] = restore_end(TASK(i % 2), &ends[i / 2][i % 2], HANDLE_NONE);
        end_free(&ends[i / 2][i % 2]);
    }
    path = (struct path){.delay_ms = 1, .lost = 50};
    OK(net_reconnect(memberships[0], WAIT));
    for (uint32_t n = 0; n < COUNT; n++) {
        stream(sockets[n][n % 2], sockets[n][1 - n % 2], 100);
        os_handle_close(sockets[n][0]);
        os_handle_close(sockets[n][1]);
    }
    os_handle_close(memberships[0]);
    os_handle_close(memberships[1]);
    machine_run(300000);
    CHECK_EQUAL(process_heap_blocks(), blocks);
}

int main(void)
{
    RUN_APART(test_only_a_member_sees_the_addresses_and_names_of_its_job);
    RUN_APART(test_joining_needs_the_admin_role_and_a_valid_identity);
    RUN_APART(test_a_stream_shows_the_members_addresses_and_is_no_external_effect);
    RUN_APART(test_a_port_on_the_members_address_belongs_to_its_job);
    RUN_APART(test_a_restored_listener_continues_without_a_port_that_is_in_use);
    RUN_APART(test_an_old_copy_reaches_no_new_one);
    RUN_APART(test_a_caller_that_closes_before_the_answer_ends_the_stream_without_a_reset);
    RUN_APART(test_a_client_that_does_not_greet_is_reset);
    RUN_APART(test_restored_streams_wait_for_the_order_to_reconnect);
    RUN_APART(test_a_reset_before_the_reconnection_reaches_the_peer);
    RUN_APART(test_a_member_that_ends_at_once_still_delivers_its_bytes);
    RUN_APART(test_images_of_different_cuts_reset_the_stream);
    RUN_APART(test_bytes_that_lwip_holds_are_saved);
    RUN_APART(test_many_streams_reconnect_and_leave_nothing);
    return 0;
}
