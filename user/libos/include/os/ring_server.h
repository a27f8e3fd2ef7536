/* The server's side of abi/pipe_ring.h. A server decides when a ring opens, provides its memory and takes its bytes
 * back. This library serves the ends, and keeps the watchers informed. */
#pragma once

#include <idl/ring_end.h>
#include <os/memory.h>
#include <os/watch.h>

struct served_ring {
    struct os_memory memory; /* a page, and then the bytes. `at` is NULL while there is no ring */
    struct served_end {
        struct watch_source *watchers;
        uint64_t ticket;
        handle_t notification;
        uint32_t reported; /* its position when the watchers of the other end were last told */
        bool is_attached;
    } ends[2];                                /* the reader is first */
    struct served_ring *next, **link;         /* among the open rings */
    void (*refill)(struct served_ring *ring); /* set if the server is the writer: the reader has sent a report */
    uint64_t serial;
    uint64_t task;  /* of the ends that have attached; 0 unless it is movable */
    bool is_silent; /* an end is of release 0.5, and wakes nobody but a blocked call */
};

struct ring_server_ops {
    struct served_ring *(*find)(uint64_t badge, bool writes); /* NULL: that direction of the open file has none */
    void (*recall)(struct served_ring *ring);                 /* with served_ring_close and served_ring_free */
    void (*full)(struct served_ring *ring);                   /* see pipe_ring_want_full; may be NULL */
};

extern const struct ring_end_server ring_end_handlers;
void ring_server_start(const struct ring_server_ops *ops);
/* Before file.poll or file.watch tests the readiness. `subscribes`: the caller may become a watcher. */
void ring_server_expect(uint64_t badge, uint32_t events, bool subscribes);
/* Makes up for the reports of killed ends. While it returns true, rings are open, and it is due again in RING_AUDIT_MS.
 */
bool ring_server_audit(void);
#define RING_AUDIT_MS 1000u
/* Of both directions. */
void ring_server_recall(uint64_t badge);
/* ring_end.join for a program of release 0.5. */
err_t ring_server_attach(struct request *r, bool writes, uint64_t ticket, handle_t *memory_out, uint32_t *capacity_out);

/* Every page is resident, so nobody faults for lack of memory. */
bool shared_pages_create(handle_t budget, uint64_t bytes, struct os_memory *memory_out);
err_t shared_pages_give(const struct os_memory *memory, handle_t *handle_out);
/* Shared memory would bypass the fence of a cluster lock. */
static inline bool request_may_share(const struct request *r)
{
    return !r->remote && !r->fence.value;
}

/* The server has set `memory`, `refill`, and the `watchers` and `ticket` of each end. The rest is zero. */
void served_ring_open(struct served_ring *ring);
bool served_ring_is_ready(const struct served_ring *ring, bool writes);
/* For a server that is the writer. Writes `least` to `most` bytes or none, wakes the reader, and returns the count.
 * The server has to tell its own watchers. */
uint32_t served_ring_write(struct served_ring *ring, uint8_t *data, uint32_t least, uint32_t most);

/* The bytes of a closed ring, in order. A corrupt ring has none. */
struct ring_rest {
    const uint8_t *at[2];
    uint32_t bytes[2];
};
/* Makes everybody who waits for either end ask the server again. */
struct ring_rest served_ring_close(struct served_ring *ring);
void served_ring_free(struct served_ring *ring);
