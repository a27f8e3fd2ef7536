/* TCP connections that are saved and loaded as the mover does it. */
#include "cases.h"

#include <abi/file.h>
#include <abi/saved.h>
#include <idl/capture.h>
#include <string.h>

enum { PORT = 80, LOOPBACK = 0x7f000001, STREAM_MAX = 1 << 20, SHUT_WRITING = 1 };

struct saved {
    struct saved_connection connection;
    uint8_t *stream;
    uint32_t bytes;
};

static handle_t authority, listener;

static void begin(void)
{
    START(FIXED_ADDRESS);
    machine_run(10000);
    OK(os_create(HANDLE_NONE, OBJECT_SYSTEM, 0, 0, 0, &authority));
    listener = new_socket(SOCKET_IPV4, SOCKET_STREAM);
    OK(socket_bind(listener, WAIT, 0, PORT));
    OK(socket_listen(listener, WAIT, 4));
}

static handle_t connect_to(uint32_t ipv4)
{
    const handle_t client = new_socket(SOCKET_IPV4, SOCKET_STREAM);
    OK(socket_connect(client, WAIT, ipv4, PORT));
    return client;
}

static handle_t accept_next(void)
{
    handle_t accepted;
    OK(socket_accept(listener, WAIT, &accepted, NULL, NULL));
    return accepted;
}

static uint8_t pattern(uint32_t offset)
{
    return (uint8_t)(offset + offset / 251);
}

/* Writes until it would wait, and returns the offset after that. */
static uint32_t fill(handle_t socket, uint32_t offset)
{
    for (uint32_t sent;; offset += sent) {
        uint8_t data[1000];
        for (uint32_t i = 0; i < sizeof data; i++)
            data[i] = pattern(offset + i);
        const err_t err = socket_send(socket, WAIT, SOCKET_NO_WAIT, 0, NULL, 0, data, sizeof data, &sent);
        if (err == E_AGAIN)
            return offset;
        OK(err);
    }
}

static void check_reads(handle_t socket, uint32_t offset, uint32_t end)
{
    for (uint32_t count; offset < end; offset += count) {
        uint8_t data[3000];
        OK(file_read(socket, WAIT, 0, end - offset < sizeof data ? end - offset : sizeof data, data, sizeof data,
                     &count));
        CHECK(count > 0);
        for (uint32_t i = 0; i < count; i++)
            CHECK_EQUAL(data[i], pattern(offset + i));
    }
}

static void check_ends(handle_t socket)
{
    uint8_t byte;
    uint32_t count;
    OK(file_read(socket, WAIT, 0, 1, &byte, 1, &count));
    CHECK_EQUAL(count, 0);
}

/* TCP's timers run between the pieces. */
static struct saved save(handle_t socket, uint64_t place)
{
    struct saved s = {.stream = malloc(STREAM_MAX)};
    uint32_t count;
    OK(capture_save(socket, WAIT, SAVED_CONNECTION, place, 0, authority, NULL, NULL, &s.connection, sizeof s.connection,
                    NULL, NULL));
    for (; !capture_save(socket, WAIT, SAVED_STREAM, place, s.bytes, authority, NULL, NULL, s.stream + s.bytes,
                         CAPTURE_SAVE_RECORD_MAX, &count, NULL);
         s.bytes += count)
        machine_run(20);
    return s;
}

static void load(handle_t socket, struct saved s, handle_t peer, handle_t queue)
{
    CHECK(s.connection.is_local);
    OK(capture_load(socket, WAIT, SAVED_CONNECTION, 0, &s.connection, sizeof s.connection, authority, peer, NULL,
                    NULL));
    for (uint32_t at = 0; at < s.bytes; at += 3000)
        OK(capture_load(socket, WAIT, SAVED_STREAM, 0, s.stream + at, s.bytes - at < 3000 ? s.bytes - at : 3000,
                        authority, HANDLE_NONE, NULL, NULL));
    OK(capture_load(socket, WAIT, SAVED_CONNECTED, 0, "", 0, authority, queue, NULL, NULL));
    free(s.stream);
}

/* Replaces both ends. */
static void move(handle_t *a, handle_t *b)
{
    const struct saved first = save(*a, 0), second = save(*b, 0);
    CHECK_EQUAL(first.connection.socket.peer_badge, second.connection.badge);
    os_handle_close(*a);
    os_handle_close(*b);
    *a = new_socket(SOCKET_IPV4, SOCKET_STREAM);
    *b = new_socket(SOCKET_IPV4, SOCKET_STREAM);
    load(*a, first, *b, HANDLE_NONE);
    load(*b, second, *a, HANDLE_NONE);
}

static void test_full_buffers_continue_in_both_directions(void)
{
    static const uint32_t addresses[] = {LOOPBACK, OWN_IPV4};
    begin();
    for (size_t i = 0; i < sizeof addresses / sizeof *addresses; i++) {
        handle_t client = connect_to(addresses[i]), accepted = accept_next();
        uint32_t up = fill(client, 0), ipv4, port, mss;
        const uint32_t down = fill(accepted, 0), capacity = up;
        check_reads(accepted, 0, 70001);
        OK(socket_shutdown(accepted, WAIT, SHUT_WRITING));
        OK(socket_set(client, WAIT, SOCKET_NO_DELAY, 1));
        move(&client, &accepted);
        up = fill(client, up);
        move(&client, &accepted);
        check_reads(accepted, 70001, up);
        check_reads(client, 0, down);
        check_ends(client);
        CHECK_EQUAL(file_write(accepted, WAIT, 0, "x", 1, NULL), E_PIPE);
        OK(socket_names(client, WAIT, NULL, NULL, &ipv4, &port));
        CHECK(ipv4 == addresses[i] && port == PORT);
        OK(socket_get(client, WAIT, SOCKET_SEGMENT_BYTES, &mss));
        OK(socket_get(client, WAIT, SOCKET_NO_DELAY, &port));
        CHECK(mss && port == 1);

        const uint32_t more = fill(client, up);
        CHECK(more - up >= capacity - 1000);
        os_handle_close(client);
        check_reads(accepted, up, more);
        check_ends(accepted);
        os_handle_close(accepted);
    }
}

static void test_a_queue_keeps_its_order_and_the_data_of_a_closed_client(void)
{
    begin();
    const handle_t closed = connect_to(LOOPBACK), open = connect_to(LOOPBACK);
    const uint32_t bytes = fill(closed, 0);
    os_handle_close(closed);
    const struct saved first = save(listener, 1), second = save(listener, 2), saved_client = save(open, 0);
    CHECK(first.connection.is_queued && !first.connection.socket.peer_badge);
    os_handle_close(open);
    os_handle_close(accept_next());
    os_handle_close(accept_next());

    const handle_t client = new_socket(SOCKET_IPV4, SOCKET_STREAM);
    handle_t queued[] = {new_socket(SOCKET_IPV4, SOCKET_STREAM), new_socket(SOCKET_IPV4, SOCKET_STREAM)};
    load(queued[0], first, HANDLE_NONE, listener);
    load(queued[1], second, client, listener);
    load(client, saved_client, queued[1], HANDLE_NONE);
    os_handle_close(queued[0]);
    os_handle_close(queued[1]);
    const uint32_t later = fill(client, 0);
    queued[0] = accept_next();
    queued[1] = accept_next();
    check_reads(queued[0], 0, bytes);
    check_ends(queued[0]);
    OK(file_write(queued[0], WAIT, 0, "x", 1, NULL));
    CHECK_EQUAL(file_write(queued[0], WAIT, 0, "x", 1, NULL), E_PIPE);
    check_reads(queued[1], 0, later - 1);
    CHECK_EQUAL(file_read(client, IN_BACKGROUND, 0, 1, NULL, 0, NULL), E_TIMED_OUT);
    os_handle_close(queued[1]); /* with a byte unread */
    CHECK_EQUAL(machine_background_result(), E_CONN_RESET);
}

static void test_a_connection_to_another_host_is_not_local(void)
{
    begin();
    nic.mirrors = true;
    const struct saved s = save(connect_to(OTHER_IPV4), 0);
    CHECK(!s.connection.is_local);
    free(s.stream);
}

int main(void)
{
    RUN_APART(test_full_buffers_continue_in_both_directions);
    RUN_APART(test_a_queue_keeps_its_order_and_the_data_of_a_closed_client);
    RUN_APART(test_a_connection_to_another_host_is_not_local);
    return 0;
}
