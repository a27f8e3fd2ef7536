/* One process's use of the shared ring of a pipe, or of one direction of a socket. */
#pragma once

#include <os/sync.h>
#include <stddef.h>

struct open_file;

/* Part of each open file. */
struct pipe_end {
    struct os_mutex lock; /* only tried: a second thread sends a message, which closes the ring */
    uint32_t traffic;     /* until it asks for a ticket */
    uint64_t ticket;
    struct pipe_ring *ring;
    uint32_t capacity;
    uint32_t patience_ms; /* of one wait; 0: until it is idle */
    bool writes;
    bool was_busy;    /* since idle_at was set */
    uint64_t idle_at; /* the deadline of many waits, which spares them the clock */
};

/* One blocking read or write, between blocking_begin and blocking_end. */
err_t pipe_end_move(struct open_file *file, void *data, size_t bytes, bool writes, uint32_t *count_out);
/* Maps a ring of end->capacity, and closes the handle. */
err_t pipe_end_map(struct pipe_end *end, handle_t memory);
/* With the lock. E_GONE: nothing was moved, and the end has no ring any more. */
err_t pipe_end_use_ring(struct pipe_end *end, void *data, size_t bytes, uint32_t *count_out);
/* Closes its ring, if it has one. */
void pipe_end_detach(struct pipe_end *end);
/* In a new child: tickets and rings stay the parent's. */
void pipe_ends_forked(void);

/* io.c: one read or write by a message. */
err_t file_move_some(struct open_file *file, uint64_t offset, void *data, size_t bytes, bool writes,
                     uint32_t *count_out);
