/* A ring of abi/pipe_ring.h that this process has joined as one end. Signals are held in all functions. */
#pragma once

#include <os/pipe_ring.h>
#include <sys/uio.h>

#include "files/readiness/trust.h"

/* The open file has one reference, and an epoll instance may have another. */
struct joined_ring {
    struct ring_side side;
    uint64_t serial;
    handle_t file; /* not its own */
    uint32_t refs;
    bool has_left;
    /* The lock of the pipe_end guards the rest. */
    bool listens;     /* the server has accepted `own` */
    bool claim_asked; /* that is tried only once */
    bool was_busy;    /* since idle_at was set */
    handle_t own;     /* the Notification that was offered for this end; not its own handle */
    handle_t other;   /* that of the other end, once it was needed */
    uint64_t idle_at; /* the deadline of many waits, which spares them the clock */
    struct trust trust;
};

struct ring_transfer {
    const struct iovec *pieces;
    size_t skip, bytes;
    bool waits;
};

/* NULL: the server refuses, or memory is short. */
struct joined_ring *ring_join(handle_t file, bool writes, uint64_t ticket);
/* Closes the ring, and has the server take it back. */
void ring_leave(struct joined_ring *r);
void ring_release(struct joined_ring *r);
/* Ignores the references, and leaves the ring open. */
void ring_free(struct joined_ring *r);

void ring_report_wait(struct joined_ring *r);
/* The end is not ready, and the program is about to wait for it. */
static inline void ring_before_wait(struct joined_ring *r)
{
    if (pipe_ring_wants_wait(r->side.ring))
        ring_report_wait(r);
}

/* These three need the lock. After an error nothing was moved, and E_GONE means that the caller has to leave. */
err_t ring_move(struct joined_ring *r, const struct ring_transfer *t, uint32_t *count_out);
/* Whether the ring still tells the end's readiness. It may ask the server. */
bool ring_is_current(struct joined_ring *r);
/* Whether pipe_ring_arm leads to a signal to this Notification. Only the first one that is offered can succeed. */
bool ring_listen(struct joined_ring *r, handle_t notification);
