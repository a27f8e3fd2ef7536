/* TCP on long and faulty paths, with the server at both ends. All times are simulated. */
#include "streams.h"

#include "../../../net/port/include/port/heap.h"

#include <abi/peer.h>

enum { MSS = 1460, MIB = 1 << 20, ROUND_TRIP_MS = 40, OPTION_SACK_PERMITTED = 0x01010402 };

static handle_t listener, client, accepted;

/* The stream towards PORT. Positions count from its first byte, and segments with new data from 1. */
static struct {
    uint32_t first, sent, acknowledged, most_in_flight, segments, repeated_bytes, packets;
    uint32_t first_lost, lost_count, hole_end; /* every third segment from first_lost on */
    uint64_t lost_ns, repaired_ns;
    bool hides_sack;
} seen;

/* Ends the list of options before that of SACK, in a way that keeps the checksum. */
static void hide_sack(uint8_t *options, uint32_t bytes)
{
    for (uint32_t at = 0; at < bytes; at += 4)
        if (get_big_endian(options + at, 4) == OPTION_SACK_PERMITTED)
            put_big_endian(options + at, 0x00010502, 4);
}

static bool watch(uint8_t *packet, uint32_t bytes)
{
    uint8_t *tcp = packet + IPV4_BYTES;
    if (packet[IPV4_PROTOCOL] != PROTOCOL_TCP)
        return false;
    const uint32_t header = (tcp[TCP_LENGTH] >> 4) * 4, data = bytes - IPV4_BYTES - header;
    const uint32_t end = get_big_endian(tcp + TCP_SEQUENCE, 4) + data - seen.first;
    seen.packets++;
    if (get_big_endian(tcp + TCP_TO_PORT, 2) != PORT) {
        if (seen.acknowledged < seen.hole_end)
            seen.repaired_ns = os_deadline_ms(path.delay_ms);
        seen.acknowledged = get_big_endian(tcp + TCP_ACKNOWLEDGED, 4) - seen.first;
    } else if (tcp[TCP_FLAGS] & FLAG_SYN) {
        seen.first += end + 1;
        hide_sack(tcp + TCP_BYTES, seen.hides_sack ? header - TCP_BYTES : 0);
    } else if (!data || end <= seen.sent) {
        seen.repeated_bytes += data;
    } else {
        const uint32_t number = ++seen.segments - seen.first_lost;
        seen.sent = end;
        if (end - seen.acknowledged > seen.most_in_flight)
            seen.most_in_flight = end - seen.acknowledged;
        if (number % 3 || number / 3 >= seen.lost_count)
            return true;
        if (!number)
            seen.lost_ns = the_kernel.now_ns;
        seen.hole_end = end;
        return false;
    }
    return true;
}

static void start(uint32_t budget_mib)
{
    machine_budget_bytes = (uint64_t)budget_mib * MIB;
    START(FIXED_ADDRESS);
    nic.mirrors = true;
    path = (struct path){.delay_ms = ROUND_TRIP_MS / 2, .passes = watch};
    listener = listen_on(PORT);
    connect_pair(listener, OTHER_IPV4, PORT, &client, &accepted);
}

static uint64_t round_trips_to_repair(uint32_t first, uint32_t count, uint32_t total)
{
    start(64);
    seen.first_lost = first;
    seen.lost_count = count;
    stream(client, accepted, total);
    CHECK(seen.hole_end > 0);
    machine_run(ROUND_TRIP_MS + 1);
    return (seen.repaired_ns - seen.lost_ns) / 1000000 / ROUND_TRIP_MS;
}

static void test_eight_losses_are_repaired_together(void)
{
    CHECK(round_trips_to_repair(100, 8, MIB) <= 3);
    CHECK(seen.repeated_bytes <= 8 * MSS);
}

static void test_without_sack_each_round_trip_repairs_a_loss(void)
{
    seen.hides_sack = true;
    CHECK_EQUAL(round_trips_to_repair(100, 8, MIB), 9);
}

static void test_a_lost_tail_is_probed(void)
{
    start(8);
    struct stream s = {.from = client, .to = accepted, .total = 4 * MSS};
    path.lost = 1000;
    stream_send(&s);
    path.lost = 0;
    CHECK(streams_finish(&s, 1) < 5 * ROUND_TRIP_MS); /* before the timeout */
    CHECK_EQUAL(seen.repeated_bytes, s.total);
}

static void test_the_window_grows_to_its_limit(void)
{
    start(128);
    stream(client, accepted, 20 * MIB);
    CHECK(seen.most_in_flight > 3 * MIB && seen.most_in_flight <= 4 * MIB);
    CHECK_EQUAL(seen.repeated_bytes, 0);
}

static void test_the_window_fits_a_small_heap(void)
{
    start(8);
    stream(client, accepted, 4 * MIB);
    CHECK(seen.most_in_flight > MIB / 4 && seen.most_in_flight < MIB * 3 / 4);
}

static void test_reordering_is_not_taken_for_loss(void)
{
    start(64);
    path.late = 50;
    CHECK(stream(client, accepted, 4 * MIB) < 40 * ROUND_TRIP_MS);
    CHECK(seen.repeated_bytes < 50 * MSS);
}

static void test_a_pause_repeats_little(void)
{
    start(64);
    stream(client, accepted, MIB);
    path.delay_ms = 700;
    stream(client, accepted, MIB / 4);
    machine_run(5000);
    CHECK(seen.repeated_bytes > 0 && seen.repeated_bytes <= 4 * MSS);
}

static void test_two_closed_windows_wait_quietly(void)
{
    start(64);
    struct stream both[] = {{.from = client, .to = accepted, .total = MIB},
                            {.from = accepted, .to = client, .total = MIB}};
    for (int round = 0; round < 20; round++) {
        stream_send(&both[0]);
        stream_send(&both[1]);
        machine_run(ROUND_TRIP_MS);
    }
    seen.packets = 0;
    machine_run(1200000);
    CHECK(seen.packets < 200);
    path.lost = 1000; /* the news of the open windows */
    stream_receive(&both[0]);
    stream_receive(&both[1]);
    path.lost = 0;
    machine_run(60000);
    streams_finish(both, 2);
}

static void test_a_closed_socket_delivers_to_a_late_reader(void)
{
    start(64);
    struct stream s = {.from = client, .to = accepted, .total = 300000};
    OK(socket_shutdown(accepted, WAIT, 1));
    for (; s.sent < s.total; machine_run(ROUND_TRIP_MS))
        stream_send(&s);
    os_handle_close(client);
    machine_run(600000);
    streams_finish(&s, 1);
    CHECK(s.has_ended);
}

/* The reader has ended its own output, and the whole answer is lost on the way. */
static struct stream lose_last_answer(uint32_t outage_ms)
{
    start(8);
    struct stream s = {.from = client, .to = accepted, .total = 1000};
    OK(socket_shutdown(accepted, WAIT, 1));
    machine_run(1000);
    path.lost = 1000;
    stream_send(&s);
    os_handle_close(client);
    machine_run(outage_ms);
    path.lost = 0;
    return s;
}

static void test_a_closed_socket_delivers_after_an_outage(void)
{
    struct stream s = lose_last_answer(300000);
    machine_run(61000);
    stream_receive(&s);
    CHECK(s.has_ended && s.received == s.total);
}

static void test_the_end_of_a_stream_waits_for_memory(void)
{
    static void *blocks[8 * MIB / MSS];
    struct stream s = lose_last_answer(2000);
    uint32_t count = 0;
    for (blocks[count] = heap_allocate(MSS); blocks[count]; blocks[count] = heap_allocate(MSS))
        count++;
    heap_free(blocks[--count]); /* for the frame, but not for the socket's copy */
    machine_run(5000);
    while (count > 0)
        heap_free(blocks[--count]);
    machine_run(61000);
    stream_receive(&s);
    CHECK(s.has_ended && s.received == s.total);
}

/* As Linux does when it is short of memory: it drops the data, and closes the window that it has offered. */
static bool refuse_data(uint8_t *packet, uint32_t bytes)
{
    const uint8_t *tcp = packet + IPV4_BYTES;
    uint8_t answer[TCP_BYTES] = {[TCP_LENGTH] = TCP_BYTES / 4 << 4, [TCP_FLAGS] = FLAG_ACK};
    put_big_endian(answer, PORT, 2);
    memcpy(answer + TCP_TO_PORT, tcp, 2);
    memcpy(answer + TCP_SEQUENCE, tcp + TCP_ACKNOWLEDGED, 4);
    put_big_endian(answer + TCP_ACKNOWLEDGED, seen.first + seen.acknowledged, 4);
    nic_receive_ipv4(OTHER_IPV4, OWN_IPV4, PROTOCOL_TCP, 0, answer, sizeof answer);
    return false;
}

static void test_a_peer_may_take_its_window_back(void)
{
    start(8);
    struct stream s = {.from = client, .to = accepted, .total = 20 * MSS};
    stream(client, accepted, 1);
    machine_run(1000);
    path.passes = refuse_data;
    stream_send(&s);
    machine_run(1500000);
    path.passes = watch;
    machine_run(60000);
    streams_finish(&s, 1);
}

static void test_a_silent_peer_is_given_up(void)
{
    start(64);
    machine_run(5000);
    OK(socket_set(accepted, WAIT, SOCKET_KEEP_IDLE_S, 600));
    OK(socket_set(accepted, WAIT, SOCKET_KEEP_INTERVAL_S, 1));
    OK(socket_set(accepted, WAIT, SOCKET_KEEP_ALIVE, 1));
    path.lost = 1000;
    OK(file_write(client, WAIT, 0, "x", 1, NULL));
    machine_run(600000);
    CHECK(!is_ready(accepted, POLL_READABLE) && !is_ready(client, POLL_READABLE));
    machine_run(6000);
    CHECK_EQUAL(file_write(accepted, WAIT, 0, "x", 1, NULL), E_TIMED_OUT);
    CHECK_EQUAL(file_read(client, WAIT, 0, 1, NULL, 0, NULL), E_TIMED_OUT);
}

/* Returns the seconds until the error. */
static uint64_t fail_to_connect(uint32_t ipv4)
{
    const uint64_t began_ns = os_deadline_ms(0);
    CHECK_EQUAL(socket_connect(new_socket(SOCKET_IPV4, SOCKET_STREAM), WAIT, ipv4, PORT), E_TIMED_OUT);
    return (os_deadline_ms(0) - began_ns) / 1000000000;
}

static void test_connect_waits_as_long_as_on_linux(void)
{
    start(64);
    path.lost = 1000;
    const uint64_t for_silent_host = fail_to_connect(OTHER_IPV4);
    CHECK(for_silent_host >= 127 && for_silent_host <= 132);
    nic.cards[0].is_cut = true;
    CHECK(fail_to_connect(OTHER_IPV4 + 1) <= 35);
    nic.cards[0].is_cut = false;

    const handle_t patient = new_socket(SOCKET_IPV4, SOCKET_STREAM);
    CHECK_EQUAL(socket_connect(patient, IN_BACKGROUND, OTHER_IPV4, PORT), E_TIMED_OUT);
    machine_run(120000);
    path.lost = 0;
    machine_run(5000);
    OK(machine_background_result());
}

static void connect_twice_from_one_port(uint32_t uploaded_bytes, uint64_t round_trips)
{
    start(8);
    for (int round = 0; round < 2; round++) {
        client = new_socket(SOCKET_IPV4, SOCKET_STREAM);
        OK(socket_bind(client, WAIT, 0, 5000));
        OK(socket_connect(client, os_deadline_ms(round_trips * ROUND_TRIP_MS), OTHER_IPV4, PORT));
        OK(socket_accept(listener, WAIT, &accepted, NULL, NULL));
        stream(client, accepted, uploaded_bytes);
        os_handle_close(accepted);
        machine_run(1000);
        os_handle_close(client);
        machine_run(1000);
    }
}

static void test_a_client_can_use_its_port_again(void)
{
    connect_twice_from_one_port(0, 2);
}

/* The upload outruns the clock of the initial sequence numbers. */
static void test_a_port_can_be_used_again_with_a_lower_sequence_number(void)
{
    connect_twice_from_one_port(2 * MIB, 3);
}

static void test_readers_that_stop_do_not_fill_the_heap(void)
{
    enum { COUNT = 16 };
    struct stream streams[COUNT];
    start(24);
    for (struct stream *s = streams; s < streams + COUNT; s++) { /* each earns a large window */
        *s = (struct stream){.total = MIB};
        connect_pair(listener, OTHER_IPV4, PORT, &s->from, &s->to);
        streams_finish(s, 1);
        s->total = 3 * MIB;
    }
    for (int round = 0; round < 30 * COUNT; round++) {
        stream_send(&streams[round % COUNT]);
        machine_run(ROUND_TRIP_MS / COUNT);
    }
    CHECK(stream(client, accepted, MIB / 4) < 10 * ROUND_TRIP_MS);
    streams_finish(streams, COUNT);
}

static void test_bulk_data_leaves_space_for_the_cluster(void)
{
    static const uint8_t data[1000];
    const struct peer_record vote = {__builtin_bswap32(OTHER_IPV4), PEER_PORT, sizeof data};
    struct ring_end out;
    start(64);
    stream(client, accepted, MIB);
    machine_run(ROUND_TRIP_MS);
    struct stream bulk = {.from = client, .to = accepted, .total = MIB};
    const handle_t flood = new_socket(SOCKET_IPV4, SOCKET_DATAGRAM);
    nic.cards[0].is_stalled = true;
    stream_send(&bulk);
    for (int i = 0; i < 300; i++)
        (void)socket_send_to(flood, WAIT, OTHER_IPV4, PORT, data, sizeof data);
    OK(ring_attach(&out, &machine_peer_rings()->out, machine_peer_rings() + 1, PEER_RING_BYTES, false));
    OK(ring_put(&out, &vote, sizeof vote, data, sizeof data));
    stream_receive(&bulk); /* wakes the server */
    nic.cards[0].is_stalled = false;
    machine_run(0);
    CHECK_EQUAL(nic.last.to_port, PEER_PORT);
    streams_finish(&bulk, 1);
    CHECK_EQUAL(seen.repeated_bytes, 0);
}

static void use_faulty_paths(void)
{
    const char *seeds = getenv("SEEDS");
    nic.mirrors = true;
    listener = listen_on(PORT);
    for (unsigned seed = 0; seed < (seeds ? strtoul(seeds, NULL, 10) : 12); seed++) {
        printf("seed %u\n", seed);
        path = (struct path){.delay_ms = seed * 7 % 30, .seed = seed, .passes = watch};
        seen.hides_sack = seed % 4 == 3;
        connect_pair(listener, OTHER_IPV4, PORT, &client, &accepted);
        OK(socket_set(client, WAIT, SOCKET_NO_DELAY, seed % 2));
        path.lost = rand_r(&path.seed) % 80;
        path.late = rand_r(&path.seed) % 200;
        path.doubled = rand_r(&path.seed) % 50;
        struct stream both[] = {{client, accepted, 100000, .write_bytes = 300 + rand_r(&path.seed) % 3000},
                                {accepted, client, .total = 300000}};
        streams_finish(both, 2);
        os_handle_close(client);
        os_handle_close(accepted);
    }
    os_handle_close(listener);
}

static void test_streams_survive_faulty_paths(void)
{
    check_nothing_is_left(use_faulty_paths);
}

static void test_a_driver_without_offloads_works(void)
{
    nic.lacks_offloads = true;
    CHECK(round_trips_to_repair(100, 8, MIB) <= 3);
}

int main(void)
{
    RUN_APART(test_eight_losses_are_repaired_together);
    RUN_APART(test_without_sack_each_round_trip_repairs_a_loss);
    RUN_APART(test_a_lost_tail_is_probed);
    RUN_APART(test_the_window_grows_to_its_limit);
    RUN_APART(test_the_window_fits_a_small_heap);
    RUN_APART(test_reordering_is_not_taken_for_loss);
    RUN_APART(test_a_pause_repeats_little);
    RUN_APART(test_two_closed_windows_wait_quietly);
    RUN_APART(test_a_closed_socket_delivers_to_a_late_reader);
    RUN_APART(test_a_closed_socket_delivers_after_an_outage);
    RUN_APART(test_the_end_of_a_stream_waits_for_memory);
    RUN_APART(test_a_peer_may_take_its_window_back);
    RUN_APART(test_a_silent_peer_is_given_up);
    RUN_APART(test_connect_waits_as_long_as_on_linux);
    RUN_APART(test_a_client_can_use_its_port_again);
    RUN_APART(test_a_port_can_be_used_again_with_a_lower_sequence_number);
    RUN_APART(test_readers_that_stop_do_not_fill_the_heap);
    RUN_APART(test_bulk_data_leaves_space_for_the_cluster);
    RUN_APART(test_streams_survive_faulty_paths);
    RUN_APART(test_a_driver_without_offloads_works);
    return 0;
}
