/* What the server and the ends of a pipe both do with its ring. */
#pragma once

#include <abi/pipe_ring.h>
#include <os/syscall.h>

/* Writes up to this size are never split, with or without a ring. Linux programs rely on it as their PIPE_BUF. */
#define PIPE_ATOMIC_BYTES 4096u

static inline uint8_t *pipe_ring_bytes(struct pipe_ring *ring)
{
    return (uint8_t *)ring + PAGE_BYTES;
}

/* How many of `count` bytes from that counter on lie before the ring wraps. */
static inline uint32_t pipe_ring_run(uint32_t capacity, uint32_t counter, uint32_t count)
{
    const uint32_t left = capacity - counter % capacity;
    return count < left ? count : left;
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
