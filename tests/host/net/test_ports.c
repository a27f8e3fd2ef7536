/* Local ports: who gets which, and how many. The fake kernel has few handles, so crowds of sockets are made without. */
#include "sockets/ephemeral.h"
#include "sockets/socket.h"
#undef TCP_FLAGS /* lwIP's; machine.h has that name too */
#include "streams.h"

enum { ALICE = OWNER_ACCOUNT_FIRST, BOB = OWNER_ACCOUNT_LAST, LOOPBACK = 0x7f000001, MIB = 1 << 20 };
enum { PORTS_ALONE = 23158, FIRST_PORT = 2000 };

static handle_t admins;

static void start(uint64_t budget_mib)
{
    machine_budget_bytes = budget_mib * MIB;
    admins = START(FIXED_ADDRESS);
    nic.mirrors = true;
}

static uint32_t port_of(handle_t socket)
{
    uint32_t port;
    OK(socket_names(socket, WAIT, NULL, &port, NULL, NULL));
    return port;
}

static handle_t tcp_socket(void)
{
    return new_socket(SOCKET_IPV4, SOCKET_STREAM);
}

static handle_t reusing_socket(void)
{
    const handle_t socket = tcp_socket();
    OK(socket_set(socket, WAIT, SOCKET_REUSE_ADDRESS, 1));
    return socket;
}

static err_t begin_connect(handle_t socket, uint32_t ipv4, uint16_t port)
{
    const struct socket_address to = ipv4_address(ipv4, port);
    const err_t err = socket_connect_to(socket, WAIT, SOCKET_NO_WAIT, &to, sizeof to);
    return err == E_SOCKET_IN_PROGRESS ? E_OK : err;
}

/* ---- crowds: these run while the server is idle ---- */

static struct sock *crowd_socket(uint32_t user, enum socket_type type)
{
    struct sock *s = sock_new(user, SOCKET_IPV4, type);
    CHECK(s);
    OK(s->protocol->open(s));
    return s;
}

static err_t crowd_bind(struct sock *s, uint16_t port)
{
    const struct socket_address address = ipv4_address(OWN_IPV4, port);
    return s->protocol->bind(s, &address);
}

/* Beyond the listener's backlog, the socket waits and keeps its port. */
static err_t crowd_connect(struct sock *s, uint16_t port)
{
    const struct socket_address to = ipv4_address(OWN_IPV4, port);
    const err_t err = s->protocol->connect(s, &(struct operation){.to = &to});
    CHECK(err != E_AGAIN || s->state != SOCKET_ENDED);
    return err == E_AGAIN ? E_OK : err;
}

static uint32_t connect_all(uint32_t user, uint16_t port)
{
    uint32_t count = 0;
    while (crowd_connect(crowd_socket(user, SOCKET_STREAM), port) == E_OK)
        count++;
    return count;
}

static uint32_t ports_held(uint32_t user)
{
    return share_open(user, 0)->held[COUNTED_TCP_PORTS];
}

/* ---- many destinations ---- */

static void connect_a_mesh(bool binds_first)
{
    enum { RANKS = 128, PEERS = 256 };
    static uint8_t is_taken[PEERS][EPHEMERAL_PORTS];
    start(512);
    for (int peer = 0; peer < PEERS; peer++)
        (void)listen_on((uint16_t)(FIRST_PORT + peer));
    for (int i = 0; i < RANKS * PEERS; i++) {
        struct sock *s = crowd_socket(ALICE, SOCKET_STREAM);
        if (binds_first)
            OK(crowd_bind(s, 0));
        OK(crowd_connect(s, (uint16_t)(FIRST_PORT + i % PEERS)));
        CHECK(is_ephemeral(s->local.port) && !is_taken[i % PEERS][s->local.port - EPHEMERAL_FIRST]++);
    }
    CHECK(ports_held(ALICE) < EPHEMERAL_PORTS / 8);
    CHECK(tcp_table.count > RANKS * PEERS && tcp_table.count <= 2 * tcp_table.size + 1);
    become(ALICE);
    OK(socket_bind(tcp_socket(), WAIT, 0, 0));
}

static void test_connections_to_different_destinations_share_ports(void)
{
    connect_a_mesh(false);
}

static void test_they_do_so_after_binding_port_0(void)
{
    connect_a_mesh(true);
}

static void test_a_port_that_the_program_has_seen_stays(void)
{
    start(512);
    (void)listen_on(PORT);
    (void)listen_on(PORT + 1);
    for (int i = 0; i < EPHEMERAL_PORTS / 8; i++)
        OK(crowd_connect(crowd_socket(ALICE, SOCKET_STREAM), PORT));
    become(ALICE);
    const handle_t asked = tcp_socket(), named = tcp_socket(), unseen = tcp_socket();
    const uint32_t before = ports_held(ALICE);
    struct socket_address address;
    OK(socket_bind(asked, WAIT, 0, 0));
    OK(socket_bind(named, WAIT, 0, 0));
    OK(socket_bind(unseen, WAIT, 0, 0));
    OK(socket_address_of(named, WAIT, false, &address, sizeof address, NULL));
    const uint32_t port = port_of(asked);
    OK(socket_connect(asked, WAIT, OTHER_IPV4, PORT + 1));
    OK(socket_connect(named, WAIT, OTHER_IPV4, PORT + 1));
    OK(socket_connect(unseen, WAIT, OTHER_IPV4, PORT + 1));
    CHECK(port_of(asked) == port && port_of(named) == address.port);
    CHECK_EQUAL(ports_held(ALICE), before + 2);
}

static void test_connections_from_one_port_keep_their_data_apart(void)
{
    enum { COUNT = 600 };
    static handle_t clients[COUNT], accepted[COUNT];
    start(64);
    for (uint32_t i = 0; i < COUNT; i++) {
        const handle_t listener = listen_on((uint16_t)(FIRST_PORT + i));
        clients[i] = reusing_socket();
        OK(socket_bind(clients[i], WAIT, 0, EPHEMERAL_FIRST));
        OK(socket_connect(clients[i], WAIT, OTHER_IPV4, FIRST_PORT + i));
        OK(socket_accept(listener, WAIT, &accepted[i], NULL, NULL));
    }
    for (uint32_t i = 0, number; i < COUNT; i++) {
        OK(file_write(accepted[i], WAIT, 0, &i, sizeof i, NULL));
        OK(file_read(clients[i], WAIT, 0, sizeof number, &number, sizeof number, NULL));
        CHECK_EQUAL(number, i);
    }
    const handle_t again = reusing_socket();
    OK(socket_bind(again, WAIT, 0, EPHEMERAL_FIRST));
    CHECK_EQUAL(socket_connect(again, WAIT, OTHER_IPV4, FIRST_PORT), E_SOCKET_NOT_LOCAL);
}

/* ---- shares ---- */

static void test_an_account_leaves_ports_for_a_destination(void)
{
    start(512);
    (void)listen_on(PORT);
    (void)listen_on(PORT + 1);
    struct sock *waiting = NULL;
    for (int i = 0; i < 10; i++) {
        waiting = crowd_socket(ALICE, SOCKET_STREAM);
        OK(crowd_connect(waiting, PORT));
    }
    CHECK_EQUAL(10 + connect_all(ALICE, PORT), PORTS_ALONE);
    become(ALICE);
    const handle_t last = tcp_socket();
    CHECK_EQUAL(socket_bind(last, WAIT, 0, 0), E_ADDR_IN_USE);
    OK(socket_connect(tcp_socket(), WAIT, OTHER_IPV4, PORT + 1));
    OK(socket_connect(tcp_socket(), WAIT, LOOPBACK, PORT + 1));
    OK(socket_connect(tcp_socket(), WAIT, OWN_IPV4, PORT + 1));
    OK(socket_bind(new_socket(SOCKET_IPV4, SOCKET_DATAGRAM), WAIT, 0, 0));
    struct sock *sharer;
    do { /* until one has the port of `waiting`, which then remains hers */
        sharer = crowd_socket(ALICE, SOCKET_STREAM);
        OK(crowd_connect(sharer, PORT + 1));
    } while (sharer->local.port != waiting->local.port);
    CHECK_EQUAL(begin_connect(last, OWN_IPV4, PORT), E_SOCKET_NOT_LOCAL);
    sock_close(waiting);
    OK(begin_connect(last, OWN_IPV4, PORT));
    CHECK_EQUAL(port_of(last), sharer->local.port);

    CHECK_EQUAL(connect_all(BOB, PORT), 2895);
    CHECK_EQUAL(connect_all(OWNER_ADMIN, PORT), EPHEMERAL_PORTS - PORTS_ALONE - 2895);
}

static void leave_bound_ports(enum socket_type type)
{
    start(512);
    struct sock *first = crowd_socket(ALICE, type);
    OK(crowd_bind(first, EPHEMERAL_LAST));
    uint32_t count = 1;
    for (uint16_t port = EPHEMERAL_FIRST; port < EPHEMERAL_FIRST + 1000; port++, count++)
        OK(crowd_bind(crowd_socket(ALICE, type), port));
    while (crowd_bind(crowd_socket(ALICE, type), 0) == E_OK)
        count++;
    CHECK_EQUAL(count, PORTS_ALONE);
    become(ALICE);
    const handle_t last = new_socket(SOCKET_IPV4, type);
    CHECK_EQUAL(socket_bind(last, WAIT, 0, 0), E_ADDR_IN_USE);
    CHECK_EQUAL(socket_connect(last, WAIT, LOOPBACK, PORT), type == SOCKET_STREAM ? E_SOCKET_NOT_LOCAL : E_ADDR_IN_USE);
    OK(socket_bind(new_socket(SOCKET_IPV4, type), WAIT, 0, EPHEMERAL_LAST + 1)); /* other ports do not count */
    sock_close(first);
    OK(socket_bind(last, WAIT, 0, 0));
    become(BOB);
    OK(socket_bind(new_socket(SOCKET_IPV4, type), WAIT, 0, 0));
    server = admins;
    OK(socket_bind(new_socket(SOCKET_IPV4, type), WAIT, 0, 0));
}

static void test_an_account_leaves_tcp_ports_to_bind(void)
{
    leave_bound_ports(SOCKET_STREAM);
}

static void test_an_account_leaves_udp_ports_to_bind(void)
{
    leave_bound_ports(SOCKET_DATAGRAM);
}

/* The numbers are what an account that is alone gets in release 0.7. */
static void fill_the_heap_with_connections(uint32_t ipv4, uint32_t least)
{
    start(8);
    become(ALICE);
    const handle_t listener = listen_on(PORT);
    uint32_t count = 0;
    for (handle_t client, accepted;; count++)
        if (net_open(server, WAIT, SOCKET_IPV4, SOCKET_STREAM, &client) || socket_connect(client, WAIT, ipv4, PORT) ||
            !is_ready(listener, POLL_READABLE) || socket_accept(listener, WAIT, &accepted, NULL, NULL))
            break;
    CHECK(count >= least);
    become(BOB);
    struct stream s = {.total = 20000};
    connect_pair(listen_on(PORT + 1), ipv4, PORT + 1, &s.from, &s.to);
    streams_finish(&s, 1);
}

static void test_local_connections_leave_memory(void)
{
    fill_the_heap_with_connections(LOOPBACK, 871);
}

static void test_remote_connections_leave_memory(void)
{
    fill_the_heap_with_connections(OTHER_IPV4, 600);
}

/* ---- the end of a connection ---- */

static void close_many_at_once(void)
{
    enum { COUNT = 400 };
    static handle_t clients[COUNT], accepted[COUNT];
    const handle_t listener = listen_on(PORT);
    nic.mirrors = true;
    for (int i = 0; i < COUNT; i++)
        connect_pair(listener, OTHER_IPV4, PORT, &clients[i], &accepted[i]);
    for (int i = 0; i < COUNT; i++)
        os_handle_close(clients[i]);
    machine_run(100);
    for (int i = 0; i < COUNT; i++)
        OK(socket_shutdown(accepted[i], WAIT, 1));
    machine_run(100);
    CHECK_EQUAL(ports_held(OWNER_ADMIN), 256); /* in TIME-WAIT */
    for (int i = 0; i < COUNT; i++)
        os_handle_close(accepted[i]);
    os_handle_close(listener);
}

static void test_time_wait_stays_short_and_ports_return(void)
{
    check_nothing_is_left(close_many_at_once);
    CHECK(share_unused(COUNTED_TCP_PORTS) == EPHEMERAL_PORTS && tcp_table.count == 0);
}

static void test_a_closed_connection_yields_its_port_only_to_reuse(void)
{
    handle_t client, accepted;
    start(8);
    const handle_t listener = listen_on(PORT), plain = tcp_socket(), reusing = reusing_socket();
    connect_pair(listener, OTHER_IPV4, PORT, &client, &accepted);
    os_handle_close(listener);
    CHECK_EQUAL(socket_bind(reusing, WAIT, 0, PORT), E_ADDR_IN_USE);
    os_handle_close(accepted);
    machine_run(100);
    os_handle_close(client);
    machine_run(100);
    CHECK_EQUAL(socket_bind(plain, WAIT, 0, PORT), E_ADDR_IN_USE);
    OK(socket_bind(reusing, WAIT, 0, PORT));
    OK(socket_listen(reusing, WAIT, 1));
    connect_pair(reusing, OTHER_IPV4, PORT, &client, &accepted);
}

static void close_the_listener_in_a_handshake(void)
{
    const handle_t listener = listen_on(PORT), client = tcp_socket();
    nic.mirrors = true;
    path.delay_ms = 10;
    OK(begin_connect(client, OTHER_IPV4, PORT));
    machine_run(15);
    os_handle_close(listener);
    CHECK_EQUAL(file_read(client, WAIT, 0, 1, NULL, 0, NULL), E_CONN_RESET);
    os_handle_close(client);
}

static void test_a_handshake_outlives_its_listener(void)
{
    check_nothing_is_left(close_the_listener_in_a_handshake);
}

int main(void)
{
    RUN_APART(test_connections_to_different_destinations_share_ports);
    RUN_APART(test_they_do_so_after_binding_port_0);
    RUN_APART(test_a_port_that_the_program_has_seen_stays);
    RUN_APART(test_connections_from_one_port_keep_their_data_apart);
    RUN_APART(test_an_account_leaves_ports_for_a_destination);
    RUN_APART(test_an_account_leaves_tcp_ports_to_bind);
    RUN_APART(test_an_account_leaves_udp_ports_to_bind);
    RUN_APART(test_local_connections_leave_memory);
    RUN_APART(test_remote_connections_leave_memory);
    RUN_APART(test_time_wait_stays_short_and_ports_return);
    RUN_APART(test_a_closed_connection_yields_its_port_only_to_reuse);
    RUN_APART(test_a_handshake_outlives_its_listener);
    return 0;
}
