/* Lends the bytes of a busy pipe to its two ends, by the rules of abi/pipe_ring.h. */
#pragma once

#include <abi/pipe_ring.h>
#include <idl/pipe_ring.h>
#include <os/ring_server.h>

struct pipe_state;

/* Part of each pipe. The arrays have the reader first. */
struct ring_state {
    uint64_t tickets[2];   /* of the latest requests; 0: it had none */
    uint64_t foreign_end;  /* the pipe's bytes before this position may be another writer's */
    uint32_t streak;       /* requests since a ticket has changed */
    uint32_t least_streak; /* for the next ring; it grows with each */
    struct served_ring served;
};

extern const struct ring_server_ops rings_ops;

static inline bool offset_forbids_waiting(uint64_t offset)
{
    return offset == FILE_OFFSET_NO_WAIT || (offset - PIPE_TICKET_NO_WAIT) / PIPE_TICKET_BIT == 1;
}

static inline uint64_t ticket_of(uint64_t offset)
{
    const uint64_t ticket = offset_forbids_waiting(offset) ? offset - PIPE_TICKET_NO_WAIT : offset;
    return ticket / PIPE_TICKET_BIT == 1 ? ticket : 0;
}

static inline bool ring_is_open(const struct ring_state *ring)
{
    return ring->served.memory.at != NULL;
}

/* Before each read or write. True: the caller and all waiters are to use the ring. False: the server has the bytes. */
bool rings_divert(struct pipe_state *p, bool writes, uint64_t ticket);
/* After the write of a waiter. */
void rings_note_late_write(struct pipe_state *p, uint64_t ticket);
/* Before any other use of the pipe, except poll and epoll. */
void rings_recall(struct pipe_state *p);
/* Frees the memory of all rings. False: there was none. */
bool rings_recall_all(void);
