/* The ring through which one writer and one reader of a local pipe or stream socket pass bytes without its server.
 *
 * - A process gets a secret ticket for a pipe (pipe_ring.msg), and gives it as the offset of its reads or writes. When
 *   each direction keeps showing one ticket, the server moves the pipe's bytes to a ring. It answers both ends with
 *   E_BUSY, and they join (ring_end.msg). Sockets have SOCKET_MAY_SHARE instead of a ticket.
 * - An end copies first, and then commits by a compare-and-swap of its own counter. It holds no lock, so it can be
 *   stopped or killed anywhere.
 * - Anybody closes the ring by setting PIPE_RING_CLOSED in both counters. No commit succeeds after that, and the ends
 *   return to messages. A ring never opens again. An end that closes it reports that to the server.
 * - Before any other use, except poll and epoll, the server closes the ring and takes the committed bytes back. So an
 *   open ring means that there is no error, no hang-up and no end of the input.
 * - A ring holds only bytes of its own writer, and nobody trusts its counters. So an end that corrupts it can spoil
 *   only bytes that it has written or could have read.
 *
 * Waiting:
 * - Each write is an *edge* for the reader. A read that leaves 4 KiB free in a ring that had less is one for the
 * writer.
 * - Whoever waits first says so in the ring, and then tests the counters. An end first commits, and then looks who
 *   waits. So at least one of the two sees the other.
 * - A blocked call sets PIPE_RING_AWAITED in the other end's counter, and sleeps on that.
 * - An end in poll or epoll sets `bits`. At an edge the other end takes them, and signals them to the Notification of
 *   ring_end.listen.
 * - Anybody else asks the server, which reads the counters. While it has watchers, each edge is reported to it.
 * - The process that made an epoll instance may *claim* a subscription, which the server then ignores. Before anybody
 *   changes that subscription, or anybody else asks its set, the server closes the rings.
 * - When the server takes a ring back, it ends the claims, has all watchers tested again, and signals
 *   PIPE_RING_ALL_BITS to both ends. That makes up for any wake-up that a stopped or killed end still owes.
 * - An end that is killed after its commit reports nothing, and its file may stay open in another process. So about
 *   once a second the server tells its watchers of every counter that has moved without a report.
 * - An end of release 0.5 knows only blocked calls. Its ring is taken back before anybody waits in another way.
 *
 * For the input of a connection to another machine, the server itself is the writer:
 * - What does not fit waits in the server, which then asks for the reader's edges.
 * - The server sets `server_wants_wait` before the commit to which it applies.
 * - A reader of release 0.5 reports no edges, so it cannot join. */
#pragma once

#include <abi/types.h>

#define PIPE_TICKET_BIT     0x4000000000000000ull /* the highest bit of each ticket */
#define PIPE_TICKET_NO_WAIT 0x4000000000000000ull /* added to a ticket: as FILE_OFFSET_NO_WAIT */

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

#define PIPE_RING_ALL_BITS 0x3fffffffffffffffull
/* Among the bits of file.collect: the caller does not see claimed subscriptions, so the set is to have none. */
#define PIPE_RING_NO_CLAIMS 0x4000000000000000ull

/* Who waits for one end to become ready. The reader's is at this offset of the first page, and the writer's follows. */
#define PIPE_RING_WAITERS_AT 256u
struct pipe_ring_waiters {
    uint64_t bits;
    uint32_t server_wants_edges;
    uint32_t server_wants_full; /* the writer is to report a commit that leaves it not ready */
    uint32_t server_wants_wait; /* the reader is to send a report before it waits */
    uint32_t padding[27];
};
