/* TCP connections, and streams of known bytes on them. */
#pragma once

#include "cases.h"

#include <abi/file.h>

enum { PORT = 80, LENT_BYTES = 60000, PATTERN_PERIOD = 65521, STREAM_HANG_MS = 600000 };

static inline handle_t listen_on(uint16_t port)
{
    handle_t listener = new_socket(SOCKET_IPV4, SOCKET_STREAM);
    OK(socket_bind(listener, WAIT, 0, port));
    OK(socket_listen(listener, WAIT, 4));
    return listener;
}

static inline void connect_pair(handle_t listener, uint32_t ipv4, uint16_t port, handle_t *client_out,
                                handle_t *accepted_out)
{
    *client_out = new_socket(SOCKET_IPV4, SOCKET_STREAM);
    OK(socket_connect(*client_out, WAIT, ipv4, port));
    OK(socket_accept(listener, WAIT, accepted_out, NULL, NULL));
}

/* After everything is closed and TCP's timers have run out, the server holds what it held before. */
static inline void check_nothing_is_left(void (*work)(void))
{
    START(FIXED_ADDRESS);
    machine_run(10000);
    const uint32_t blocks = process_heap_blocks(), handles = handles_open();
    work();
    machine_run(300000);
    CHECK_EQUAL(process_heap_blocks(), blocks);
    CHECK_EQUAL(handles_open(), handles);
}

/* LENT_BYTES of the stream. */
static inline const uint8_t *pattern_at(uint32_t offset)
{
    static uint8_t bytes[PATTERN_PERIOD + LENT_BYTES];
    if (!bytes[1])
        for (uint32_t i = 0; i < sizeof bytes; i++)
            bytes[i] = (uint8_t)(i % PATTERN_PERIOD + i % PATTERN_PERIOD / 251);
    return bytes + offset % PATTERN_PERIOD;
}

struct stream {
    handle_t from, to;
    uint32_t total, sent, received;
    uint32_t write_bytes; /* 0: LENT_BYTES */
    bool has_ended;
};

static inline bool is_ready(handle_t socket, uint32_t event)
{
    uint32_t ready;
    OK(file_poll(socket, WAIT, event, 0, HANDLE_NONE, &ready));
    return ready & event;
}

/* These two do what is possible without waiting. */
static inline void stream_send(struct stream *s)
{
    const uint32_t most = s->write_bytes ? s->write_bytes : LENT_BYTES;
    for (uint32_t count; s->sent < s->total && is_ready(s->from, POLL_WRITABLE); s->sent += count) {
        struct os_memory lent;
        count = s->total - s->sent < most ? s->total - s->sent : most;
        OK(os_memory_create(count, 0, &lent));
        memcpy(lent.at, pattern_at(s->sent), count);
        OK(socket_send_bulk(s->from, WAIT, 0, 0, NULL, 0, lent.handle, 0, count, &count));
        os_memory_destroy(&lent);
    }
}

static inline void stream_receive(struct stream *s)
{
    for (uint32_t count; !s->has_ended && is_ready(s->to, POLL_READABLE); s->received += count) {
        struct os_memory lent;
        OK(os_memory_create(LENT_BYTES, 0, &lent));
        OK(file_read_bulk(s->to, WAIT, 0, lent.handle, 0, LENT_BYTES, &count));
        CHECK(memcmp(lent.at, pattern_at(s->received), count) == 0 && s->received + count <= s->total);
        s->has_ended = count == 0;
        os_memory_destroy(&lent);
    }
}

/* Returns the simulated milliseconds that they took. */
static inline uint32_t streams_finish(struct stream *streams, uint32_t count)
{
    enum { STEP_MS = 5 };
    for (uint32_t ms = 0;; ms += STEP_MS) {
        uint32_t finished = 0;
        for (struct stream *s = streams; s < streams + count; s++) {
            stream_send(s);
            stream_receive(s);
            if (s->received == s->total)
                finished++;
        }
        if (finished == count)
            return ms;
        CHECK(ms < STREAM_HANG_MS);
        machine_run(STEP_MS);
    }
}

static inline uint32_t stream(handle_t from, handle_t to, uint32_t total)
{
    return streams_finish(&(struct stream){.from = from, .to = to, .total = total}, 1);
}
