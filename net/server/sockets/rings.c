/* Lends one direction of a busy stream within the node to its two ends, as a ring of abi/pipe_ring.h.
 *   - SOCKET_MAY_SHARE takes the place of a ticket. A ring opens after enough traffic in which every send and receive
 *     of that direction had the flag.
 *   - It opens only while no input is queued, so it never holds bytes of another writer. If a receive finds the
 *     sender a whole ring ahead, the sender is held back for up to STALL_US, so that the input can drain.
 *   - A socket with a ring has no view, and that direction has no timeouts and passes no credentials.
 *   - A socket holds more than a ring, and a program may write all that before anybody reads. So a ring closes if it
 *     is full and nothing is read for STALL_US.
 *   - Any other use of either socket, except poll and epoll, first takes the bytes back. A spare chunk ensures that
 *     this cannot fail.
 * feeds.c adds the rules for a connection to another machine. */
#include "socket_ring.h"

#include <os/pipe_ring.h>
#include <string.h>

enum {
    CALL_TRAFFIC = 8 * 1024,    /* what a call counts for beside its bytes */
    LEAST_TRAFFIC = 512 * 1024, /* for the first ring; it doubles with each */
    DOUBLINGS_MAX = 6,
    STALL_US = 5000
};

static struct sock *peer_of(const struct sock *s)
{
    return s->type == SOCKET_STREAM && s->peer_badge ? sock_of(s->peer_badge) : NULL;
}

static void recall(struct served_ring *served)
{
    struct socket_ring *ring = (struct socket_ring *)served;
    const struct ring_rest rest = served_ring_close(served);
    ASSERT(!ring->sender || !ring->receiver->input);
    ring->receiver->rings[INPUT] = NULL;
    if (ring->sender)
        ring->sender->rings[OUTPUT] = NULL;
    if (rest.bytes[0]) {
        memcpy(ring->spare->data, rest.at[0], rest.bytes[0]);
        memcpy(ring->spare->data + rest.bytes[0], rest.at[1], rest.bytes[1]);
        input_prepend(ring->receiver, ring->spare, rest.bytes[0] + rest.bytes[1]);
    } else {
        heap_free(ring->spare);
    }
    timer_set(&ring->stall, TIMER_NEVER);
    served_ring_free(served);
    heap_free(ring);
}

static void end_hold(struct sock *sender)
{
    if (!sender || !sock_is_held(sender))
        return;
    timer_set(&sender->hold, TIMER_NEVER);
    sock_touch(sender);
}

static void recall_input(struct sock *receiver)
{
    end_hold(peer_of(receiver));
    receiver->ring_traffic = 0;
    if (receiver->rings[INPUT])
        recall(receiver->rings[INPUT]);
}

void rings_recall(struct sock *s)
{
    struct sock *peer = peer_of(s);
    recall_input(s);
    if (peer)
        recall_input(peer);
    ASSERT(!s->rings[OUTPUT] && !sock_is_held(s));
}

static void watch_stall(struct served_ring *served)
{
    struct socket_ring *ring = (struct socket_ring *)served;
    if (ring->stall.link)
        return;
    pipe_ring_want_full(served->memory.at, false);
    ring->taken = pipe_ring_position(served->memory.at, false);
    timer_set(&ring->stall, timer_now_us() + STALL_US);
}

static void check_stall(struct timer *t)
{
    struct socket_ring *ring = ring_of_timer(t);
    pipe_ring_want_full(ring->served.memory.at, true);
    if (served_ring_is_ready(&ring->served, true))
        return;
    if (pipe_ring_position(ring->served.memory.at, false) == ring->taken)
        recall(&ring->served);
    else
        watch_stall(&ring->served);
}

static bool all_may_share(const struct operation *op)
{
    while (op && op->flags & SOCKET_MAY_SHARE)
        op = op->next;
    return !op;
}

bool ring_may_receive(const struct sock *receiver)
{
    return !receiver->input_ended && !receiver->error && !receiver->settings[SOCKET_RECEIVE_MS] &&
           all_may_share(receiver->waiting[INPUT]);
}

/* Once the input is empty. */
static bool may_open(const struct sock *sender, const struct sock *receiver)
{
    if (!sender || sender->state != SOCKET_CONNECTED || sender->output_ended || sender->error ||
        sender->settings[SOCKET_SEND_MS] || peer_of(sender) != receiver)
        return false;
    if (sender->settings[SOCKET_PASS_SENDER] || receiver->settings[SOCKET_PASS_SENDER])
        return false;
    return all_may_share(sender->waiting[OUTPUT]) && ring_may_receive(receiver);
}

static void back_off(struct sock *receiver)
{
    receiver->ring_traffic = 0;
    if (receiver->ring_doublings < DOUBLINGS_MAX)
        receiver->ring_doublings++;
}

static void hold_expired(struct timer *t)
{
    struct sock *sender = (void *)((char *)t - offsetof(struct sock, hold));
    back_off(peer_of(sender));
    sock_touch(sender);
}

static void begin_hold(struct sock *sender)
{
    sender->hold.expired = hold_expired;
    timer_set(&sender->hold, timer_now_us() + STALL_US);
    sock_touch(sender);
}

static void audit(struct timer *t)
{
    if (ring_server_audit())
        timer_set(t, timer_now_us() + RING_AUDIT_MS * 1000ull);
}

static void add_sender(struct socket_ring *ring, struct sock *sender)
{
    static struct timer audit_timer = {.expired = audit};
    if (!audit_timer.link)
        timer_set(&audit_timer, timer_now_us() + RING_AUDIT_MS * 1000ull);
    ring->sender = sender;
    ring->served.ends[1].watchers = &sender->watchers;
    ring->stall.expired = check_stall;
    view_close(sender->view);
    sender->rings[OUTPUT] = &ring->served;
    sock_touch(sender);
}

struct socket_ring *ring_open(struct sock *sender, struct sock *receiver, uint32_t capacity)
{
    static struct watch_source nobody;
    back_off(receiver);
    end_hold(sender);
    struct socket_ring *ring = heap_allocate(sizeof *ring);
    if (!ring)
        return NULL;
    *ring = (struct socket_ring){.served.ends = {{.watchers = &receiver->watchers}, {.watchers = &nobody}},
                                 .receiver = receiver,
                                 .spare = input_reserve(receiver, capacity, true)};
    if (!ring->spare ||
        !shared_memory_create(sender ? SHARED_RING : SHARED_FEED, PAGE_BYTES + capacity, &ring->served.memory)) {
        heap_free(ring->spare);
        heap_free(ring);
        return NULL;
    }
    if (sender)
        add_sender(ring, sender);
    else
        ring->served.refill = feed_refill;
    view_close(receiver->view);
    served_ring_open(&ring->served);
    receiver->rings[INPUT] = &ring->served;
    sock_touch(receiver);
    return ring;
}

bool ring_is_earned(struct sock *receiver, bool counts, uint32_t bytes)
{
    if (receiver->ring_traffic >= (uint32_t)LEAST_TRAFFIC << receiver->ring_doublings)
        return true;
    receiver->ring_traffic += counts ? CALL_TRAFFIC + bytes : 0;
    return false;
}

bool rings_divert(struct sock *s, enum direction direction, const struct operation *op)
{
    struct sock *receiver = direction == INPUT ? s : peer_of(s);
    const bool is_remote = s->protocol == &tcp_protocol;
    if (!receiver || !(s->peer_badge || is_remote))
        return false;
    const struct served_ring *ring = receiver->rings[INPUT];
    if (!(op->flags & SOCKET_MAY_SHARE) || (ring && ring->ends[direction].is_attached)) {
        recall_input(receiver);
        return false;
    }
    if (ring)
        return true;
    if (is_remote)
        return feed_try_open(s, op);
    if (!ring_is_earned(receiver, direction == OUTPUT, op->bytes))
        return false;
    struct sock *sender = peer_of(receiver);
    if (!may_open(sender, receiver))
        return false;
    if (direction == INPUT && receiver->input_bytes >= RING_CAPACITY && !sock_is_held(sender))
        begin_hold(sender);
    return !receiver->input && ring_open(sender, receiver, RING_CAPACITY);
}

void rings_review(struct sock *s)
{
    if (s->error || s->state == SOCKET_ENDED) /* a timeout has reset the connection */
        rings_recall(s);
    if (s->rings[INPUT] && s->rings[INPUT]->refill)
        feed_review(s);
    struct sock *receiver = sock_is_held(s) ? peer_of(s) : NULL;
    if (receiver && !receiver->input && may_open(s, receiver))
        (void)ring_open(s, receiver, RING_CAPACITY);
}

err_t ring_attach_end(struct request *r, const struct socket_view_ring_in *in, struct socket_view_ring_out *out)
{
    out->memory_give = true;
    return ring_server_attach(r, in->writes, 0, &out->memory, &out->capacity);
}

static struct served_ring *find(uint64_t badge, bool writes)
{
    const struct sock *s = sock_of(badge);
    const enum direction direction = writes ? OUTPUT : INPUT;
    return s ? s->rings[direction] : NULL;
}

const struct ring_server_ops rings_ops = {.find = find, .recall = recall, .full = watch_stall};
