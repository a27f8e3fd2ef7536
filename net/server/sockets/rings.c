/* Lends one direction of a busy stream within the node to its two ends, as a ring of abi/pipe_ring.h.
 *   - SOCKET_MAY_SHARE takes the place of a ticket. A ring opens after enough traffic in which every send and receive
 *     of that direction had the flag.
 *   - It opens only while no input is queued, so it never holds bytes of another writer.
 *   - While a socket's input is in a ring, it has no view, no watchers and no timeouts.
 *   - A movable task shares none with others, whose mappings would keep it from being saved.
 *   - Any other use of either socket first takes the bytes back. A spare chunk ensures that this cannot fail. */
#include "socket.h"

#include <os/capture.h>
#include <os/pipe_ring.h>
#include <string.h>

enum {
    CAPACITY = 64 * 1024,
    CALL_TRAFFIC = 8 * 1024,    /* what a send counts for beside its bytes */
    LEAST_TRAFFIC = 512 * 1024, /* for the first ring; it doubles with each */
    DOUBLINGS_MAX = 6
};

struct shared_ring {
    struct os_memory memory;
    struct chunk *spare;
    bool attached[2]; /* by direction */
    uint64_t task;    /* of the end that has attached; 0 unless it is movable */
};

static struct sock *peer_of(const struct sock *s)
{
    return s->type == SOCKET_STREAM && s->peer_badge ? sock_of(s->peer_badge) : NULL;
}

static void recall(struct sock *receiver)
{
    struct shared_ring *ring = receiver->ring;
    receiver->ring_traffic = 0;
    if (!ring)
        return;
    uint32_t taken;
    const uint32_t filled = pipe_ring_close(ring->memory.at, &taken);
    ASSERT(!receiver->input);
    if (filled && filled <= CAPACITY) {
        const uint8_t *bytes = pipe_ring_bytes(ring->memory.at);
        const uint32_t run = pipe_ring_run(CAPACITY, taken, filled);
        memcpy(ring->spare->data, bytes + taken % CAPACITY, run);
        memcpy(ring->spare->data + run, bytes, filled - run);
        input_commit(receiver, ring->spare, filled);
    } else {
        heap_free(ring->spare);
    }
    os_memory_destroy(&ring->memory);
    heap_free(ring);
    receiver->ring = NULL;
}

void rings_recall(struct sock *s)
{
    struct sock *peer = peer_of(s);
    recall(s);
    if (peer)
        recall(peer);
}

static bool may_open(const struct sock *sender, const struct sock *receiver)
{
    if (!sender || sender->state != SOCKET_CONNECTED || sender->output_ended || sender->error ||
        sender->waiting[OUTPUT] || sender->settings[SOCKET_SEND_MS])
        return false;
    if (receiver->input || receiver->input_ended || receiver->error || receiver->watchers.first ||
        receiver->settings[SOCKET_RECEIVE_MS])
        return false;
    for (const struct operation *op = receiver->waiting[INPUT]; op; op = op->next)
        if (!(op->flags & SOCKET_MAY_SHARE))
            return false;
    return true;
}

static bool open_ring(struct sock *receiver)
{
    receiver->ring_traffic = 0;
    receiver->ring_doublings += receiver->ring_doublings < DOUBLINGS_MAX;
    struct shared_ring *ring = heap_allocate_zeroed(1, sizeof *ring);
    if (!ring)
        return false;
    ring->spare = input_reserve(receiver, CAPACITY, true);
    if (!ring->spare || !shared_memory_create(SHARED_RING, PAGE_BYTES + CAPACITY, &ring->memory)) {
        heap_free(ring->spare);
        heap_free(ring);
        return false;
    }
    view_close(receiver->view);
    receiver->ring = ring;
    sock_touch(receiver);
    return true;
}

bool rings_divert(struct sock *s, enum direction direction, const struct operation *op)
{
    struct sock *receiver = direction == INPUT ? s : peer_of(s);
    if (!receiver || !s->peer_badge)
        return false;
    if (!(op->flags & SOCKET_MAY_SHARE) || (receiver->ring && receiver->ring->attached[direction])) {
        recall(receiver);
        return false;
    }
    if (receiver->ring)
        return true;
    if (receiver->ring_traffic >= (uint32_t)LEAST_TRAFFIC << receiver->ring_doublings)
        return may_open(peer_of(receiver), receiver) && open_ring(receiver);
    receiver->ring_traffic += direction == OUTPUT ? CALL_TRAFFIC + op->bytes : 0;
    return false;
}

err_t ring_attach_end(struct request *r, const struct socket_view_ring_in *in, struct socket_view_ring_out *out)
{
    const struct sock *s = sock_of(r->badge), *receiver = s && in->writes ? peer_of(s) : s;
    struct shared_ring *ring = receiver && shared_memory_is_allowed(r) ? receiver->ring : NULL;
    const enum direction direction = in->writes ? OUTPUT : INPUT;
    struct task_mark mark = {0};
    (void)os_capture(r->reply, OP_REPLY_MARK, (uint64_t)&mark, 0, 0, 0);
    if (!ring || ring->attached[direction] || (ring->attached[!direction] && ring->task != mark.task))
        return E_NOT_FOUND;
    ring->task = mark.task;
    ring->attached[direction] = true;
    out->capacity = CAPACITY;
    out->memory_give = true;
    return shared_memory_give(&ring->memory, &out->memory);
}
