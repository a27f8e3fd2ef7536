/* The ring through which one writer and one reader of a local pipe pass bytes without the pipe's server.
 *
 * - A process gets a secret ticket (pipe_ring.msg), and gives it as the offset of its blocking reads or writes. When
 * each direction keeps showing one ticket, the server moves the pipe's bytes to a ring. It answers both ends with
 * E_BUSY, and they attach.
 * - An end copies first, and then commits by a compare-and-swap of its own counter. It holds no lock, so it can be
 *   stopped or killed anywhere.
 * - Anybody closes the ring by setting PIPE_RING_CLOSED in both counters. No commit succeeds after that, and the ends
 *   return to messages. A ring never opens again.
 * - Before any other use of the pipe, the server closes the ring and takes the committed bytes back.
 * - A ring holds only bytes of its own writer, and nobody trusts its counters. So an end that corrupts it can spoil
 *   only bytes that it has written or could have read. */
#pragma once

#include <abi/types.h>

#define PIPE_TICKET_BIT 0x4000000000000000ull /* the highest bit of each ticket */

/* A counter is a futex word. */
#define PIPE_RING_POSITION 0x3fffffffu /* in bytes; it wraps */
#define PIPE_RING_AWAITED  0x40000000u /* the other end sleeps on it */
#define PIPE_RING_CLOSED   0x80000000u

/* The bytes follow from the second page on. Their capacity is a power of two. */
struct pipe_ring {
    uint32_t written;
    uint32_t padding[31];
    uint32_t taken;
};
