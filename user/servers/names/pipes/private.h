/* The state of a pipe, which only the files of this module see. */
#pragma once

#include "packets.h"
#include "pipes.h"
#include "rings.h"

struct pipe_state {
    uint32_t readers, writers;                 /* free when both are 0 */
    struct waiter *first_waiter, *last_waiter; /* in the order of arrival */
    bool had_writer;
    bool is_wanted;    /* an end has been read or polled for input. After a restore, its reader asks again */
    bool expects_more; /* see pipe_ring.expect_more */
    bool has_gap;      /* bytes that were read ahead are lost, and no reader has been told */
    bool written;      /* since its watchers were last told */
    struct watch_source watchers;
    uint32_t node;        /* of a named pipe, whose tag is then this pipe + 1; else MEMFS_NONE */
    uint32_t user;        /* who made it; see buffers.h */
    uint32_t packet_page; /* holds its struct packets, once an end has had OPEN_DIRECT */
    uint64_t inode;       /* a named pipe shows that of its node instead */
    struct pipe pipe;
    struct ring_state ring;
};

/* A caller whose answer is owed: a reader of an empty pipe or a writer to a full one. */
enum waiter_op {
    WAITER_NONE = 0,
    WAITER_READ,
    WAITER_READ_BULK,
    WAITER_WRITE,
    WAITER_WRITE_BULK,
    WAITER_OPEN,
    WAITER_DEMAND
};

struct waiter {
    uint8_t op;
    bool writes_packet;
    uint32_t pipe, count;
    struct open_file *end; /* of WAITER_READ_BULK, if it reads ahead and is still open */
    uint32_t page;         /* WAITER_WRITE: the data */
    uint64_t ticket;
    handle_t reply;
    handle_t file;                  /* WAITER_OPEN: an end of a named pipe, given out when the other end opens */
    struct waiter *next, *previous; /* of the same pipe */
};

static inline bool waiter_reads(const struct waiter *w)
{
    return w->op == WAITER_READ || w->op == WAITER_READ_BULK;
}

extern struct pipe_state *pipe_states; /* by the index of their open ends */

/* The pipe of an end, with its bytes taken back from a ring. */
struct pipe_state *pipe_of(const struct open_file *file);
struct packets *pipes_packets(const struct pipe_state *p); /* NULL until pipes_allow_packets */
err_t pipes_open_ahead(const struct open_file *file, handle_t *end_out);
