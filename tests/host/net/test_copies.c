/* TCP data that is not copied between the server and the driver: the pool, and residents from the receive ring. */
#include "streams.h"

enum { MIB = 1 << 20 };

static struct stream first, second;

/* Both connections have wide windows afterwards. */
static void start(void)
{
    machine_budget_bytes = 128ull * MIB;
    START(FIXED_ADDRESS);
    nic.mirrors = path.merges = true;
    path.delay_ms = 1;
    const handle_t listener = listen_on(PORT);
    connect_pair(listener, OTHER_IPV4, PORT, &first.from, &first.to);
    connect_pair(listener, OTHER_IPV4, PORT, &second.from, &second.to);
    stream(first.from, first.to, MIB);
    stream(second.from, second.to, MIB);
    machine_run(100);
}

static void send_more(struct stream *s, uint32_t bytes)
{
    s->total += bytes;
    stream_send(s);
    CHECK_EQUAL(s->sent, s->total);
    machine_run(2);
}

static void leave_input_in_the_ring(void)
{
    send_more(&first, 2 * LENT_BYTES);
    machine_run(10);
}

static void test_bulk_data_is_sent_from_the_pool(void)
{
    start();
    CHECK(nic.pool_bytes > 3 * MIB / 2);
}

static void test_a_driver_without_a_pool_works(void)
{
    nic.lacks_pool = true;
    start();
    CHECK_EQUAL(nic.pool_bytes, 0);
}

static void test_bulk_data_is_read_from_the_ring(void)
{
    struct os_memory lent;
    uint32_t erased = 0, count;
    start();
    leave_input_in_the_ring();
    nic_erase_ring();
    OK(os_memory_create(LENT_BYTES, 0, &lent));
    while (is_ready(first.to, POLL_READABLE)) {
        OK(file_read_bulk(first.to, WAIT, 0, lent.handle, 0, LENT_BYTES, &count));
        for (uint32_t i = 0; i < count; i++)
            if (((const uint8_t *)lent.at)[i] == 0)
                erased++;
    }
    os_memory_destroy(&lent);
    CHECK(erased > LENT_BYTES / 2); /* a frame that wraps around the ring's end is copied */
}

static void test_unread_input_makes_way_for_other_connections(void)
{
    start();
    leave_input_in_the_ring();
    CHECK(stream(second.from, second.to, MIB) < 100);
    nic_erase_ring();
    streams_finish(&first, 1);
}

static void test_input_and_output_outlast_the_driver(void)
{
    start();
    leave_input_in_the_ring();
    nic.cards[0].has_ended = true;
    send_more(&second, LENT_BYTES);
    streams_finish(&second, 1);
    CHECK_EQUAL(nic.attachments, 2);
    streams_finish(&first, 1);
}

static uint32_t checked_bytes;

static bool check_first_bytes(uint8_t *packet, uint32_t bytes)
{
    const uint32_t data_at = IPV4_BYTES + (packet[IPV4_BYTES + TCP_LENGTH] >> 4) * 4;
    if (!checked_bytes) {
        checked_bytes = bytes - data_at;
        CHECK(memcmp(packet + data_at, pattern_at(0), checked_bytes) == 0);
    }
    return true;
}

static void test_a_waiting_frame_of_a_reset_connection_keeps_its_data(void)
{
    start();
    nic.cards[0].is_stalled = true;
    send_more(&first, LENT_BYTES);
    OK(socket_set(first.from, WAIT, SOCKET_LINGER, 1));
    os_handle_close(first.from);
    machine_run(1);
    second.total = second.sent = second.received = 1; /* its bytes differ from those of the first */
    send_more(&second, LENT_BYTES);
    path.passes = check_first_bytes;
    nic.cards[0].is_stalled = false;
    streams_finish(&second, 1);
    CHECK(checked_bytes > 0);
}

int main(void)
{
    RUN_APART(test_bulk_data_is_sent_from_the_pool);
    RUN_APART(test_a_driver_without_a_pool_works);
    RUN_APART(test_bulk_data_is_read_from_the_ring);
    RUN_APART(test_unread_input_makes_way_for_other_connections);
    RUN_APART(test_input_and_output_outlast_the_driver);
    RUN_APART(test_a_waiting_frame_of_a_reset_connection_keeps_its_data);
    return 0;
}
