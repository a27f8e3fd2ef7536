/* The rings of sockets, with the test as their ends, and who is woken. */
#include "streams.h"

#include <abi/watch_flags.h>
#include <idl/ring_end.h>
#include <idl/socket_view.h>
#include <os/pipe_ring.h>
#include <os/startup.h>

enum { MIB = 1 << 20, SMALL = 8192, LARGE = 65536 };

static struct stream s;
static handle_t listener, memory;
static struct ring_side side;
static uint64_t serial;
static uint32_t ring_bytes;

static void connect_to(uint32_t ipv4)
{
    machine_budget_bytes = 128ull * MIB;
    START(FIXED_ADDRESS);
    nic.mirrors = true;
    path.delay_ms = 1;
    listener = listen_on(PORT);
    connect_pair(listener, ipv4, PORT, &s.from, &s.to);
}

static void put(uint32_t bytes)
{
    s.total += bytes;
    stream_send(&s);
    machine_run(3);
}

static err_t take_by_message(uint32_t flags)
{
    uint8_t data[SOCKET_RECEIVE_DATA_MAX];
    uint32_t count = 0;
    const err_t err = socket_receive(s.to, WAIT, flags | SOCKET_NO_WAIT, sizeof data, &count, NULL, NULL, 0, NULL, data,
                                     sizeof data, NULL);
    CHECK(memcmp(data, pattern_at(s.received), count) == 0);
    s.received += count;
    return err;
}

static void join(handle_t socket)
{
    if (ring_end_join(socket, WAIT, side.writes, 0, &memory, &side.capacity, &serial) == E_OK)
        side.ring = (struct pipe_ring *)memory_at(memory);
}

static err_t report(bool wakes)
{
    return ring_end_report(s.to, WAIT, false, serial, wakes, 0, NULL);
}

/* As libc does. */
static err_t take(uint32_t most)
{
    static uint8_t data[LENT_BYTES];
    struct ring_move m;
    err_t err;
    if (side.ring)
        err = pipe_ring_begin(&side, most, &m);
    else
        err = take_by_message(SOCKET_MAY_SHARE);
    if (err == E_BUSY)
        join(s.to);
    if (err == E_GONE) {
        CHECK_EQUAL(report(false), E_NOT_FOUND);
        os_handle_close(memory);
        side.ring = NULL;
    }
    if (err || !side.ring)
        return err;
    pipe_ring_copy(&side, m.own, data, m.count);
    OK(pipe_ring_commit(&side, &m));
    CHECK(memcmp(data, pattern_at(s.received), m.count) == 0);
    s.received += m.count;
    ring_bytes += m.count;
    if (pipe_ring_duties(&side, &m).wakes_server)
        return report(true);
    return E_OK;
}

static void take_all(void)
{
    while (take(LENT_BYTES) != E_AGAIN)
        continue;
    CHECK(!is_ready(s.to, POLL_READABLE));
}

static void earn_feed(void)
{
    OK(socket_set(s.from, WAIT, SOCKET_NO_DELAY, 1));
    for (int i = 0; !side.ring; i++) {
        CHECK(i < 200);
        put(10);
        take_all();
    }
    machine_run(100);
}

static void start_with_feed(void)
{
    connect_to(OTHER_IPV4);
    earn_feed();
    CHECK_EQUAL(side.capacity, SMALL);
}

static void start_with_backlog(void)
{
    start_with_feed();
    put(SMALL + 1);
    take_all();
    earn_feed();
    CHECK_EQUAL(side.capacity, LARGE);
    put(LARGE + 10000);
    machine_run(100);
    CHECK(s.sent == s.total && side.ring->written - side.ring->taken > LARGE - PIPE_ATOMIC_BYTES);
}

static void test_a_feed_is_refilled_by_the_reports_of_its_reader(void)
{
    start_with_backlog();
    while (s.received < s.total)
        OK(take(1000));
}

static void test_the_end_follows_all_bytes_of_a_feed(void)
{
    start_with_backlog();
    OK(take(7));
    os_handle_close(s.from);
    machine_run(10);
    CHECK_EQUAL(take(1), E_GONE);
    stream_receive(&s);
    CHECK(s.has_ended && s.received == s.total);
}

static void test_a_reset_closes_a_feed(void)
{
    start_with_feed();
    OK(socket_set(s.from, WAIT, SOCKET_LINGER, 1));
    os_handle_close(s.from);
    machine_run(10);
    CHECK_EQUAL(take(1), E_GONE);
    CHECK_EQUAL(take(1), E_CONN_RESET);
}

static void test_an_idle_feed_closes(void)
{
    start_with_backlog();
    machine_run(11000);
    CHECK_EQUAL(take(1), E_GONE);
    streams_finish(&s, 1);
}

static void test_a_corrupt_feed_keeps_later_bytes(void)
{
    start_with_feed();
    side.ring->taken += 1;
    put(10);
    take_all();
    CHECK_EQUAL(s.received, s.total);
}

static unsigned seed;

static void test_a_disturbed_feed_loses_no_byte(void)
{
    start_with_feed();
    path = (struct path){.delay_ms = 1, .lost = 5, .late = 10, .doubled = 10, .seed = seed, .merges = seed % 2};
    for (int step = 0; step < 1500; step++) {
        const int choice = rand_r(&seed) % 400;
        const uint32_t bytes = 1 + (uint32_t)rand_r(&seed) % (rand_r(&seed) % 4 ? 3000 : LENT_BYTES);
        if (choice == 0)
            (void)take_by_message(0);
        else if (choice == 1 && side.ring)
            pipe_ring_close(side.ring, &(uint32_t){0});
        else if (choice < 20)
            take_all();
        else if (choice < 200)
            (void)take(bytes);
        else
            put(bytes);
    }
    streams_finish(&s, 1);
    CHECK(ring_bytes > MIB / 4);
}

static void test_a_waiting_reader_releases_a_peer_with_nagles_algorithm(void)
{
    start_with_feed();
    OK(socket_set(s.from, WAIT, SOCKET_NO_DELAY, 0));
    put(10);
    put(10);
    take_all();
    CHECK(s.received == s.total - 10 && pipe_ring_wants_wait(side.ring));
    OK(report(false));
    machine_run(3);
    take_all();
    CHECK(s.received == s.total && pipe_ring_wants_wait(side.ring));
    OK(socket_send(s.to, WAIT, 0, 0, NULL, 0, "x", 1, NULL));
    CHECK(!pipe_ring_wants_wait(side.ring));
}

static void test_a_program_of_release_0_5_returns_to_messages(void)
{
    connect_to(OTHER_IPV4);
    do
        put(10);
    while (take_by_message(SOCKET_MAY_SHARE) != E_BUSY);
    CHECK_EQUAL(socket_view_ring(s.to, WAIT, false, &memory, &side.capacity), E_NOT_FOUND);
    streams_finish(&s, 1);
}

static handle_t newest_set;

/* Returns the Notification of a new epoll set that has found no event. */
static handle_t await_events(handle_t socket, uint32_t events, uint64_t bits)
{
    static uint64_t token;
    struct watch_event event;
    handle_t set, notification;
    uint32_t bytes;
    OK(os_create(os_budget(), OBJECT_NOTIFICATION, 0, 0, 0, &notification));
    OK(file_watch(socket, WAIT, WATCH_OPEN_SET, ++token, 0, 0, 0, NULL, &set));
    OK(file_watch(socket, WAIT, WATCH_ADD, token, 0, events, 0, NULL, NULL));
    OK(file_collect(set, WAIT, 1, bits, notification, NULL, &event, sizeof event, &bytes));
    CHECK_EQUAL(bytes, 0);
    newest_set = set;
    return notification;
}

static bool take_event(void)
{
    struct watch_event event;
    uint32_t bytes;
    OK(file_collect(newest_set, WAIT, 1, 0, HANDLE_NONE, NULL, &event, sizeof event, &bytes));
    return bytes > 0;
}

static void test_input_beyond_the_largest_receive_is_a_new_edge(void)
{
    struct os_memory lent;
    uint32_t count;
    connect_to(OWN_IPV4);
    await_events(s.to, POLL_READABLE | WATCH_EDGE, 1);
    put(IPC_LENT_MAX + 2);
    CHECK(s.sent == s.total && take_event());
    OK(os_memory_create(IPC_LENT_MAX, 0, &lent));
    OK(file_read_bulk(s.to, WAIT, 0, lent.handle, 0, 1, &count));
    CHECK(!take_event());
    OK(file_read_bulk(s.to, WAIT, 0, lent.handle, 0, IPC_LENT_MAX, &count));
    CHECK(count == IPC_LENT_MAX && take_event());
    os_memory_destroy(&lent);
}

static void test_a_feed_wakes_its_reader_and_other_watchers(void)
{
    start_with_feed();
    const handle_t notification = await_events(s.to, POLL_READABLE | WATCH_EDGE, 1);
    OK(ring_end_listen(s.to, WAIT, false, serial, notification));
    CHECK(!pipe_ring_arm(&side, 2));
    put(1);
    CHECK_EQUAL(machine_take_bits(notification), 1 | 2);
}

static void test_a_commit_without_a_report_wakes_epoll(void)
{
    connect_to(OWN_IPV4);
    while (socket_send(s.from, WAIT, SOCKET_MAY_SHARE, 0, NULL, 0, pattern_at(s.received), 1, NULL) != E_BUSY)
        OK(take_by_message(SOCKET_MAY_SHARE));
    side.writes = true;
    join(s.from);
    const handle_t notification = await_events(s.to, POLL_READABLE, 1);
    machine_run(3000);
    CHECK(side.ring && !machine_take_bits(notification));
    side.ring->written++;
    machine_run(1100);
    CHECK(machine_take_bits(notification));
}

static void test_each_connection_wakes_an_exclusive_waiter(void)
{
    handle_t waiters[4];
    connect_to(OTHER_IPV4);
    for (int i = 0; i < 4; i++)
        waiters[i] = await_events(listener, POLL_READABLE | WATCH_EXCLUSIVE, i ? AWAITED_BIT : 1);
    for (int together = 1; together <= 2; together++) {
        for (int i = 0; i < together; i++)
            (void)socket_connect(new_socket(SOCKET_IPV4, SOCKET_STREAM), IN_BACKGROUND, OTHER_IPV4, PORT);
        machine_run(10);
        for (int i = 0; i < 4; i++)
            CHECK_EQUAL(machine_take_bits(waiters[i]) != 0, (i < 2) == (together == 1));
    }
}

int main(void)
{
    const unsigned seeds = getenv("SEEDS") ? (unsigned)strtoul(getenv("SEEDS"), NULL, 10) : 2;
    RUN_APART(test_a_feed_is_refilled_by_the_reports_of_its_reader);
    RUN_APART(test_the_end_follows_all_bytes_of_a_feed);
    RUN_APART(test_a_reset_closes_a_feed);
    RUN_APART(test_an_idle_feed_closes);
    RUN_APART(test_a_corrupt_feed_keeps_later_bytes);
    RUN_APART(test_a_waiting_reader_releases_a_peer_with_nagles_algorithm);
    RUN_APART(test_a_program_of_release_0_5_returns_to_messages);
    RUN_APART(test_a_feed_wakes_its_reader_and_other_watchers);
    RUN_APART(test_input_beyond_the_largest_receive_is_a_new_edge);
    RUN_APART(test_a_commit_without_a_report_wakes_epoll);
    RUN_APART(test_each_connection_wakes_an_exclusive_waiter);
    for (seed = 1; seed <= seeds; seed++)
        RUN_APART(test_a_disturbed_feed_loses_no_byte);
    return 0;
}
