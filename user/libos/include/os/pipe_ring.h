/* The steps of abi/pipe_ring.h, for the servers and the ends of pipes and sockets. Every access to a shared word is
 * here, so that a host test can interleave them. Arrays by end have the reader first. */
#pragma once

#include <abi/file.h>
#include <abi/pipe_ring.h>
#include <os/syscall.h>

/* Writes up to this size are never split, with or without a ring. Linux programs rely on it as their PIPE_BUF. */
#define PIPE_ATOMIC_BYTES 4096u

/* A ring as one end sees it. */
struct ring_side {
    struct pipe_ring *ring;
    uint32_t capacity;
    bool writes;
};

/* One read or write. */
struct ring_move {
    uint32_t own, other; /* the counters when it began */
    uint32_t count;
};

/* What an end has to do after its commit. */
struct ring_duties {
    uint64_t bits;     /* signal these to the other end */
    bool wakes_server; /* send ring_end.report with `wakes` */
    bool reports_full; /* send ring_end.report */
};

static inline uint32_t pipe_ring_event(bool writes)
{
    return writes ? POLL_WRITABLE : POLL_READABLE;
}

/* POLL_READABLE and POLL_WRITABLE for the directions whose rings decide these events. */
static inline uint32_t pipe_ring_directions(uint32_t events)
{
    return (events & (POLL_READABLE | POLL_WRITABLE)) | (events & POLL_INPUT_ENDED ? POLL_READABLE : 0u);
}

static inline uint8_t *pipe_ring_bytes(struct pipe_ring *ring)
{
    return (uint8_t *)ring + PAGE_BYTES;
}

static inline uint32_t *pipe_ring_counter(struct pipe_ring *ring, bool writes)
{
    return writes ? &ring->written : &ring->taken;
}

static inline struct pipe_ring_waiters *pipe_ring_waiters(struct pipe_ring *ring, bool writes)
{
    return (struct pipe_ring_waiters *)((uint8_t *)ring + PIPE_RING_WAITERS_AT) + (writes ? 1 : 0);
}

/* How many of `count` bytes from that counter on lie before the ring wraps. */
static inline uint32_t pipe_ring_run(uint32_t capacity, uint32_t counter, uint32_t count)
{
    const uint32_t left = capacity - counter % capacity;
    return count < left ? count : left;
}

/* ---- readiness ---- */

static inline uint32_t pipe_ring_position(struct pipe_ring *ring, bool writes)
{
    return __atomic_load_n(pipe_ring_counter(ring, writes), __ATOMIC_SEQ_CST) & PIPE_RING_POSITION;
}

static inline bool pipe_ring_is_closed(struct pipe_ring *ring)
{
    return __atomic_load_n(&ring->written, __ATOMIC_SEQ_CST) & PIPE_RING_CLOSED;
}

/* A count beyond the capacity is not full, so that the writer tries, and finds the ring corrupt. */
static inline bool pipe_ring_is_full(uint32_t capacity, uint32_t written, uint32_t taken)
{
    return capacity - ((written - taken) & PIPE_RING_POSITION) < PIPE_ATOMIC_BYTES;
}

/* The end's own counter is read first. So if the answer is no, that was true when the other counter was read. */
static inline bool pipe_ring_is_ready(const struct ring_side *s)
{
    if (s->writes) {
        const uint32_t written = pipe_ring_position(s->ring, true);
        return !pipe_ring_is_full(s->capacity, written, pipe_ring_position(s->ring, false));
    }
    const uint32_t taken = pipe_ring_position(s->ring, false);
    return pipe_ring_position(s->ring, true) != taken;
}

/* Asks for a signal at the next edge. Returns whether the end is ready already. */
static inline bool pipe_ring_arm(const struct ring_side *s, uint64_t bits)
{
    __atomic_fetch_or(&pipe_ring_waiters(s->ring, s->writes)->bits, bits, __ATOMIC_SEQ_CST);
    return pipe_ring_is_ready(s);
}

/* False: there was an edge since pipe_ring_arm. */
static inline bool pipe_ring_is_armed(const struct ring_side *s)
{
    return __atomic_load_n(&pipe_ring_waiters(s->ring, s->writes)->bits, __ATOMIC_SEQ_CST);
}

/* The server sets these two before it tests the readiness. */
static inline void pipe_ring_want_edges(struct pipe_ring *ring, bool writes, bool wanted)
{
    __atomic_store_n(&pipe_ring_waiters(ring, writes)->server_wants_edges, wanted, __ATOMIC_SEQ_CST);
}

static inline void pipe_ring_want_full(struct pipe_ring *ring, bool wanted)
{
    __atomic_store_n(&pipe_ring_waiters(ring, true)->server_wants_full, wanted, __ATOMIC_SEQ_CST);
}

static inline void pipe_ring_want_wait(struct pipe_ring *ring, bool wanted)
{
    __atomic_store_n(&pipe_ring_waiters(ring, false)->server_wants_wait, wanted, __ATOMIC_RELEASE);
}

static inline bool pipe_ring_wants_wait(struct pipe_ring *ring)
{
    return __atomic_load_n(&pipe_ring_waiters(ring, false)->server_wants_wait, __ATOMIC_ACQUIRE);
}

/* ---- moving bytes ---- */

/* E_AGAIN: the end has to wait. E_GONE: the ring is closed or corrupt. */
static inline err_t pipe_ring_begin(const struct ring_side *s, uint64_t bytes, struct ring_move *m)
{
    m->own = __atomic_load_n(pipe_ring_counter(s->ring, s->writes), __ATOMIC_SEQ_CST);
    m->other = __atomic_load_n(pipe_ring_counter(s->ring, !s->writes), __ATOMIC_SEQ_CST);
    const uint32_t filled = (s->writes ? m->own - m->other : m->other - m->own) & PIPE_RING_POSITION;
    if ((m->own | m->other) & PIPE_RING_CLOSED || filled > s->capacity)
        return E_GONE;
    const uint32_t most = s->writes ? s->capacity - filled : filled;
    const uint64_t least = s->writes && bytes <= PIPE_ATOMIC_BYTES ? bytes : 1;
    m->count = bytes < most ? (uint32_t)bytes : most;
    return most >= least ? E_OK : E_AGAIN;
}

/* Blocks, after E_AGAIN. E_OK: begin again. */
static inline err_t pipe_ring_await(const struct ring_side *s, const struct ring_move *m, uint64_t deadline)
{
    uint32_t *counter = pipe_ring_counter(s->ring, !s->writes), seen = m->other;
    const uint32_t awaited = seen | PIPE_RING_AWAITED;
    if (!__atomic_compare_exchange_n(counter, &seen, awaited, false, __ATOMIC_SEQ_CST, __ATOMIC_SEQ_CST))
        return E_OK;
    const err_t err = os_futex_wait(counter, awaited, deadline);
    return err == E_AGAIN ? E_OK : err;
}

static inline void pipe_ring_copy(const struct ring_side *s, uint32_t counter, uint8_t *data, uint32_t count)
{
    for (uint32_t done = 0, run; done < count; done += run) {
        uint8_t *at = pipe_ring_bytes(s->ring) + (counter + done) % s->capacity;
        run = pipe_ring_run(s->capacity, counter + done, count - done);
        if (s->writes)
            __builtin_memcpy(at, data + done, run);
        else
            __builtin_memcpy(data + done, at, run);
    }
}

/* E_GONE: the ring has closed, and nothing was moved. */
static inline err_t pipe_ring_commit(const struct ring_side *s, const struct ring_move *m)
{
    uint32_t *counter = pipe_ring_counter(s->ring, s->writes), seen = m->own;
    const uint32_t next = (seen + m->count) & PIPE_RING_POSITION, awaited = seen | PIPE_RING_AWAITED;
    while (!__atomic_compare_exchange_n(counter, &seen, next, false, __ATOMIC_SEQ_CST, __ATOMIC_SEQ_CST))
        if (seen != awaited)
            return E_GONE;
    if (seen == awaited)
        os_futex_wake(counter, 1);
    return E_OK;
}

/* After the commit. The other counter is read again, because that end may have moved and gone to sleep meanwhile. */
static inline struct ring_duties pipe_ring_duties(const struct ring_side *s, const struct ring_move *m)
{
    struct pipe_ring_waiters *waiters = pipe_ring_waiters(s->ring, !s->writes);
    const uint32_t other = pipe_ring_position(s->ring, !s->writes), own = m->own + m->count;
    struct ring_duties duties = {0};
    if (s->writes)
        duties.reports_full = pipe_ring_is_full(s->capacity, own, other) &&
                              __atomic_load_n(&pipe_ring_waiters(s->ring, true)->server_wants_full, __ATOMIC_SEQ_CST);
    else if (((other - m->own) & PIPE_RING_POSITION) <= s->capacity - PIPE_ATOMIC_BYTES ||
             pipe_ring_is_full(s->capacity, other, own))
        return duties; /* the ring was not full before this read, or it still is */
    if (__atomic_load_n(&waiters->bits, __ATOMIC_SEQ_CST))
        duties.bits = __atomic_exchange_n(&waiters->bits, 0, __ATOMIC_SEQ_CST);
    duties.wakes_server = __atomic_load_n(&waiters->server_wants_edges, __ATOMIC_SEQ_CST);
    return duties;
}

/* Returns the number of committed bytes, unchecked. They begin at *taken_out. */
static inline uint32_t pipe_ring_close(struct pipe_ring *ring, uint32_t *taken_out)
{
    const uint32_t written = __atomic_fetch_or(&ring->written, PIPE_RING_CLOSED, __ATOMIC_SEQ_CST);
    *taken_out = __atomic_fetch_or(&ring->taken, PIPE_RING_CLOSED, __ATOMIC_SEQ_CST);
    os_futex_wake(&ring->written, UINT32_MAX);
    os_futex_wake(&ring->taken, UINT32_MAX);
    return (written - *taken_out) & PIPE_RING_POSITION;
}
