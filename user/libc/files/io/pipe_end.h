/* One process's use of one direction of a pipe or socket, which has a shared ring while it is busy. */
#pragma once

#include <os/sync.h>
#include <stddef.h>

struct open_file;
struct ring_transfer;

/* Part of each open file. */
struct pipe_end {
    struct os_mutex lock; /* only tried: a second thread sends a message, and a read or write closes the ring */
    uint32_t traffic;     /* of a pipe, until it asks for a ticket */
    uint64_t ticket;
    struct joined_ring *ring;
};

/* One read or write of a pipe, between blocking_begin and blocking_end. */
err_t pipe_end_move(struct open_file *file, void *data, size_t bytes, bool writes, uint32_t *count_out);
/* The same for a socket that has a ring, or whose server has offered one. E_GONE: the server must be asked. */
err_t socket_end_move(struct open_file *file, bool writes, const struct ring_transfer *t, uint32_t *count_out);

/* POLL_READABLE and POLL_WRITABLE for the directions that decide these events, or 0 unless all of them have a ring. */
uint32_t pipe_ends_deciding(const struct open_file *file, uint32_t events);
/* As file.poll. False: the server must be asked. */
bool pipe_ends_poll(struct open_file *file, uint32_t events, uint64_t bits, handle_t notification, uint32_t *ready_out);
/* Releases the rings that have closed, unless another thread uses them. */
void pipe_ends_trim(struct open_file *file);
/* Before the file's handle is closed. */
void pipe_ends_close(struct open_file *file);
/* In a new child: tickets and rings stay the parent's. */
void pipe_ends_forked(void);

/* io.c: one read or write by a message. */
err_t file_move_some(struct open_file *file, uint64_t offset, void *data, size_t bytes, bool writes,
                     uint32_t *count_out);
