/* Callers that wait on a socket: blocked operations and polls. Nothing here blocks the server.
 *   - An operation is attempted at once. If it must wait, it is parked with its Reply and a copy of its inline data.
 *   - Parked operations of one direction are attempted oldest first. One that still waits holds back those behind it.
 *   - Each Reply is used up once: by the `attempt` that succeeds, or by `conclude` with an error.
 *   - A cancelled caller loses no input, and sends nothing afterwards. */
#include "socket.h"

#include <abi/file.h>
#include <os/syscall.h>

#include <string.h>

/* A waiting operation, with copies of what it pointed to in the request. */
struct parked {
    struct operation op;
    struct timer timer;
    struct chain in_all;
    enum direction direction;
    struct socket_address to;
    uint8_t data[];
};

static struct chain all_parked;
static uint32_t parked_count, unchecked_count; /* the latter: since a call was last cancelled */

err_t operation_data(const struct operation *op, void *to, uint32_t bytes)
{
    if (!op->data)
        return lent_read(op->reply, 0, to, bytes);
    memcpy(to, op->data, bytes);
    return E_OK;
}

static void conclude(struct operation *op, err_t err)
{
    if (err != E_OK)
        reply_send(op->reply, err == E_AGAIN && op->started ? E_SOCKET_IN_PROGRESS : err, NULL);
    if (op->parcel)
        parcels_free(parcel_take(op->sock, op->parcel));
}

static void expired(struct timer *t)
{
    struct operation *op = (void *)((char *)t - offsetof(struct parked, timer));
    op->flags |= SOCKET_NO_WAIT;
    sock_touch(op->sock);
}

static void unpark(struct operation **link, err_t err)
{
    struct operation *op = *link;
    *link = op->next;
    timer_set(&((struct parked *)op)->timer, TIMER_NEVER);
    chain_leave(&((struct parked *)op)->in_all);
    parked_count--;
    conclude(op, err);
    heap_free(op);
}

static err_t park(struct sock *s, enum direction direction, const struct operation *op)
{
    uint32_t timeout_ms = s->settings[direction == INPUT ? SOCKET_RECEIVE_MS : SOCKET_SEND_MS];
    struct parked *parked = heap_allocate(sizeof *parked + (op->data ? op->bytes : 0));
    if (!parked)
        return E_FULL;
    parked->op = *op;
    parked->direction = direction;
    parked->in_all = (struct chain){0};
    chain_join(&all_parked, &parked->in_all);
    parked_count++;
    if (op->to)
        parked->op.to = memcpy(&parked->to, op->to, sizeof parked->to);
    if (op->data)
        parked->op.data = memcpy(parked->data, op->data, op->bytes);
    parked->timer = (struct timer){.expired = expired};
    if (timeout_ms)
        timer_set(&parked->timer, timer_now_us() + timeout_ms * 1000ull);
    struct operation **link = &s->waiting[direction];
    while (*link)
        link = &(*link)->next;
    *link = &parked->op;
    return E_OK;
}

static void starve(struct sock *s)
{
    if (s->protocol->starved)
        s->protocol->starved(s);
}

err_t operation_run(struct request *r, enum direction direction, struct operation *op)
{
    struct sock *s = sock_of(r->badge);
    if (!s || op->flags & ~(uint32_t)(SOCKET_FLAGS_ALL | SOCKET_IF_FITS | SOCKET_MAY_SHARE | SOCKET_MAY_SIGN))
        return E_INVALID;
    views_withdraw(s);
    if (!request_may_share(r))
        op->flags &= ~(uint32_t)SOCKET_MAY_SHARE;
    if (rings_divert(s, direction, op))
        return E_BUSY;
    op->sock = s;
    op->message = TAG_OP(r->in.tag);
    op->reply = request_keep(r);
    err_t err = op->attempt(s, op);
    if (direction == OUTPUT) { /* watchers must see a full buffer, so that its draining is an edge */
        watch_changed(&s->watchers, 0);
        s->edges |= err == E_AGAIN ? POLL_WRITABLE : 0;
    }
    if (err == E_AGAIN && !(op->flags & SOCKET_NO_WAIT)) {
        if (direction == INPUT)
            starve(s);
        err = park(s, direction, op);
        if (err == E_OK)
            return REPLY_LATER;
    }
    conclude(op, err);
    return REPLY_LATER;
}

/* Input is consumed only after the answer has reached its caller. A wait for more of it would hold back others. */
static bool is_harmless_if_cancelled(const struct operation *op)
{
    return op->attempt == attempt_receive && !(op->flags & SOCKET_WAIT_ALL);
}

static void serve_queue(struct sock *s, struct operation **link)
{
    bool blocked = false;
    while (*link) {
        struct operation *op = *link;
        err_t err = E_INTERRUPTED;
        if (blocked)
            err = E_AGAIN;
        else if (is_harmless_if_cancelled(op) || reply_wanted(op->reply))
            err = op->attempt(s, op);
        blocked = err == E_AGAIN;
        if (blocked && !(op->flags & SOCKET_NO_WAIT))
            link = &op->next;
        else
            unpark(link, err);
    }
}

static void drop_cancelled(struct parked *parked)
{
    struct operation **link = &parked->op.sock->waiting[parked->direction];
    while (*link != &parked->op)
        link = &(*link)->next;
    sock_touch(parked->op.sock);
    unpark(link, E_INTERRUPTED);
}

/* The kernel does not say which call was cancelled. Such a call only takes memory, so the search goes in steps. */
static void search_cancelled(struct timer *t)
{
    enum { AT_ONCE = 32, PAUSE_US = 5000 };
    unchecked_count = LWIP_MIN(unchecked_count, parked_count);
    for (uint32_t n = 0; n < AT_ONCE && unchecked_count; n++, unchecked_count--) {
        struct parked *parked = CHAIN_TAKE(&all_parked, struct parked, in_all);
        ASSERT(parked);
        if (reply_wanted(parked->op.reply))
            chain_join(&all_parked, &parked->in_all);
        else
            drop_cancelled(parked);
    }
    timer_set(t, unchecked_count ? timer_now_us() + PAUSE_US : TIMER_NEVER);
}

void sockets_cancelled(void)
{
    static struct timer timer = {.expired = search_cancelled};
    unchecked_count = parked_count;
    search_cancelled(&timer);
}

static bool has_input(const struct sock *s)
{
    return s->input || (s->rings[INPUT] && served_ring_is_ready(s->rings[INPUT], false));
}

static bool has_space(struct sock *s)
{
    return s->rings[OUTPUT] ? served_ring_is_ready(s->rings[OUTPUT], true)
                            : !sock_is_held(s) && s->protocol->writable(s);
}

static uint32_t readiness(struct sock *s)
{
    uint32_t ready = s->error || s->reports ? SOCKET_POLL_ERROR : 0;
    if (has_input(s) || s->unaccepted_count > 0 || s->input_ended)
        ready |= POLL_READABLE;
    if ((s->input_ended && s->output_ended) || (s->state == SOCKET_NEW && s->type != SOCKET_DATAGRAM))
        return ready | POLL_HANGUP | POLL_WRITABLE; /* a write would not wait: it fails */
    if (s->state != SOCKET_LISTENING && s->state != SOCKET_CONNECTING && (s->output_ended || has_space(s)))
        ready |= POLL_WRITABLE;
    return ready;
}

uint32_t waiting_readiness(struct sock *s)
{
    return readiness(s) | (s->input_ended ? POLL_INPUT_ENDED : 0);
}

static uint32_t ready_for_watch(uint64_t badge)
{
    return waiting_readiness(sock_of(badge));
}

static void starved_for_watch(uint64_t badge)
{
    starve(sock_of(badge));
}

const struct watch_ops waiting_watch_ops = {
    .ready = ready_for_watch, .starved = starved_for_watch, .recall = ring_server_recall};

err_t waiting_poll(struct sock *s, struct request *r, const struct file_poll_in *in, uint32_t *ready_out)
{
    *ready_out = readiness(s) | (s->input_ended ? in->events & POLL_INPUT_ENDED : 0);
    if (!in->notification || (*ready_out & (in->events | POLL_HANGUP | SOCKET_POLL_ERROR)))
        return E_OK;
    starve(s);
    return watch_poll(&s->watchers, r, in);
}

void waiting_serve(struct sock *s)
{
    rings_review(s);
    serve_queue(s, &s->waiting[OUTPUT]);
    serve_queue(s, &s->waiting[INPUT]);
    if (s->input_ended && !s->end_told) /* unread input does not hide its end */
        s->edges |= POLL_READABLE;
    s->end_told = s->input_ended;
    watch_changed(&s->watchers, s->edges);
    s->edges = 0;
}

void waiting_end(struct sock *s)
{
    for (int direction = INPUT; direction <= OUTPUT; direction++)
        while (s->waiting[direction])
            unpark(&s->waiting[direction], E_GONE);
    watch_forget_all(&s->watchers);
}
