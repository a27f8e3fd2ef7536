/* A feed is the ring for the input of a busy TCP connection to another machine. The server is its writer.
 *   - The stream is what the ring holds, followed by the socket's queue. A segment goes straight to the ring only
 *     while the queue is empty. When the ring closes, its bytes return to the front of the queue.
 *   - While the queue has bytes, the reader reports each edge, and the ring is refilled before that report returns.
 *   - TCP counts the bytes in the ring as read.
 *   - While an acknowledgement is delayed, the reader reports that it waits. The peer may be waiting too (Nagle).
 *   - A connection with short messages gets a small ring. If that overflows, it closes, and the next one is large.
 *   - A feed closes at the end of the input, and after a period of IDLE_US in which nothing was read. */
#include "socket_ring.h"

#include <os/pipe_ring.h>

enum { SMALL_CAPACITY = 8 * 1024, IDLE_US = 5000000 };

static void check_idle(struct timer *t)
{
    struct socket_ring *ring = ring_of_timer(t);
    const uint32_t taken = pipe_ring_position(ring->served.memory.at, false);
    if (taken == ring->taken) {
        rings_recall(ring->receiver);
        return;
    }
    ring->receiver->ring_doublings = 0; /* this ring has lasted, so the next need not wait longer */
    ring->taken = taken;
    timer_set(t, timer_now_us() + IDLE_US);
}

bool feed_try_open(struct sock *s, const struct operation *receive)
{
    const bool gets_data = s->input || !(receive->flags & SOCKET_NO_WAIT);
    s->has_bulk_input |= s->input_bytes > SMALL_CAPACITY;
    if (s->state != SOCKET_CONNECTED || !ring_is_earned(s, gets_data, LWIP_MIN(s->input_bytes, receive->bytes)) ||
        !ring_may_receive(s) || share_is_tight(s->payer))
        return false;
    ASSERT(!s->rings[INPUT]); /* bytes in an earlier ring would be lost */
    struct socket_ring *ring = ring_open(NULL, s, s->has_bulk_input ? RING_CAPACITY : SMALL_CAPACITY);
    if (!ring)
        return false;
    ring->stall.expired = check_idle;
    timer_set(&ring->stall, timer_now_us() + IDLE_US);
    return true;
}

bool feed_write(struct sock *s, uint8_t *data, uint32_t bytes)
{
    struct served_ring *ring = s->rings[INPUT];
    if (!ring || s->input || !bytes)
        return false;
    pipe_ring_want_wait(ring->memory.at, tcp_delays_ack(s));
    if (!served_ring_write(ring, data, bytes, bytes))
        return false;
    sock_note_input(s);
    return true;
}

static void move_queue(struct sock *s, struct served_ring *ring)
{
    pipe_ring_want_edges(ring->memory.at, true, true);
    for (const struct chunk *chunk = s->input; chunk; chunk = s->input) {
        const uint32_t count = served_ring_write(ring, chunk->data + chunk->start, 1, chunk->end - chunk->start);
        if (!count)
            return;
        input_consume(s, count);
        s->edges |= POLL_READABLE; /* the program may have taken a short read for the end */
    }
    pipe_ring_want_edges(ring->memory.at, true, false);
}

void feed_review(struct sock *s)
{
    struct served_ring *ring = s->rings[INPUT];
    ASSERT(ring);
    pipe_ring_want_wait(ring->memory.at, tcp_delays_ack(s));
    if (s->input)
        move_queue(s, ring);
    const bool is_too_small = s->input && !s->has_bulk_input;
    s->has_bulk_input |= is_too_small;
    if (is_too_small || s->input_ended)
        rings_recall(s);
}

void feed_refill(struct served_ring *served)
{
    struct sock *s = ((struct socket_ring *)served)->receiver;
    if (!s->input && !served_ring_is_ready(served, false))
        s->protocol->starved(s);
    sock_touch(s);
}

void feed_note_ack(struct sock *s)
{
    if (s->rings[INPUT])
        pipe_ring_want_wait(s->rings[INPUT]->memory.at, false);
}
