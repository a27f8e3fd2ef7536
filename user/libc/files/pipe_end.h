/* One process's use of a pipe's shared ring. */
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
    bool writes;
    bool was_busy;    /* since idle_at was set */
    uint64_t idle_at; /* the deadline of many waits, which spares them the clock */
};

/* One blocking read or write, between blocking_begin and blocking_end. */
err_t pipe_end_move(struct open_file *file, void *data, size_t bytes, bool writes, uint32_t *count_out);
/* Closes its ring, if it has one. */
void pipe_end_detach(struct pipe_end *end);
/* In a new child: tickets and rings stay the parent's. */
void pipe_ends_forked(void);

/* io.c: one read or write by a message. */
err_t file_move_some(struct open_file *file, uint64_t offset, void *data, size_t bytes, bool writes,
                     uint32_t *count_out);
