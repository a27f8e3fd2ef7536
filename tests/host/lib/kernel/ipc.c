/* Calls and Notifications, by the rules of kernel/ipc:
 * - A receiver gets the bound Notification's bits first, then closed badges, then calls, each oldest first.
 * - A badge closes after its last handle and its last queued call.
 * - At its deadline a call returns E_NOT_DELIVERED if it is still queued, and otherwise E_UNKNOWN. */
#include "kernel_objects.h"

#include <os/thread.h>

struct ipc_call {
    struct ipc_call *next;
    struct message message;    /* the request, then the answer */
    struct ipc_buffer *buffer; /* the caller's; NULL: detached */
    struct task_mark mark;
    struct object *endpoint, *reply, *lent;
    struct gate *gate;
    uint64_t lent_offset, lent_length;
    uint32_t lent_direction;
    bool has_ended;
    err_t result;
};

struct task_mark caller_mark;
static struct ipc_call *marked_call;

/* ---- Notifications ---- */

static void signal_bits(struct object *notification, uint64_t bits)
{
    notification->bits |= bits;
    wake(notification);
    if (notification->bound)
        wake(notification->bound);
}

static uint64_t take_bits(struct object *notification, uint64_t mask)
{
    if (the_kernel.now_ns >= notification->timer_ns) {
        notification->bits |= notification->timer_bits;
        notification->timer_ns = DEADLINE_NEVER;
    }
    const uint64_t bits = notification->bits & mask;
    notification->bits &= ~bits;
    return bits;
}

void notification_set_timer(struct object *notification, uint64_t deadline, uint64_t bits)
{
    (void)take_bits(notification, 0); /* the old timer may be due */
    notification->timer_ns = bits ? deadline : DEADLINE_NEVER;
    notification->timer_bits = bits;
    signal_bits(notification, 0);
}

/* Waits for a change of `o` or for the timer of `notification`, which may be NULL. */
static err_t await_change(struct object *o, const struct object *notification, uint64_t deadline)
{
    const bool is_late = the_kernel.now_ns >= deadline;
    if (notification && notification->timer_ns < deadline)
        deadline = notification->timer_ns;
    if (!is_late)
        (void)wait_on(o, deadline);
    if (o->is_dead)
        return E_GONE;
    return is_late ? E_TIMED_OUT : E_OK;
}

err_t os_signal(handle_t notification, uint64_t bits)
{
    const err_t err = handle_check(notification, OBJECT_NOTIFICATION, RIGHT_SIGNAL);
    if (!err)
        signal_bits(object_of(notification), bits);
    return err;
}

err_t os_wait(handle_t notification, uint64_t mask, uint64_t deadline, uint64_t *bits_out)
{
    err_t err = E_INVALID;
    if (mask)
        err = handle_check(notification, OBJECT_NOTIFICATION, RIGHT_WAIT);
    *bits_out = 0;
    while (!err) {
        *bits_out = take_bits(object_of(notification), mask);
        if (*bits_out)
            break;
        err = await_change(object_of(notification), object_of(notification), deadline);
    }
    return err;
}

/* ---- Endpoints ---- */

void endpoint_serve_inline(handle_t endpoint, void (*receive_one)(void))
{
    object_of(endpoint)->receive_one = receive_one;
}

static void announce(struct object *endpoint)
{
    if (endpoint->receive_one)
        endpoint->receive_one();
    else
        wake(endpoint);
}

void gate_put(struct object *endpoint, struct gate *gate)
{
    if (!gate || --gate->refs)
        return;
    if (endpoint->is_dead) {
        free(gate);
        return;
    }
    struct gate **end = &endpoint->closed_gates;
    while (*end)
        end = &(*end)->next;
    *end = gate;
    announce(endpoint);
}

static uint64_t take_closed(struct object *endpoint)
{
    const struct gate gate = *endpoint->closed_gates;
    free(endpoint->closed_gates);
    endpoint->closed_gates = gate.next;
    return gate.badge;
}

static void leave_queue(struct ipc_call *call)
{
    struct ipc_call **link = &call->endpoint->queue;
    while (*link != call)
        link = &(*link)->next;
    *link = call->next;
    gate_put(call->endpoint, call->gate);
}

static void end_call(struct ipc_call *call, err_t result)
{
    if (call->reply)
        call->reply->call = NULL;
    else
        leave_queue(call);
    call->has_ended = true;
    call->result = result;
    wake(call);
}

err_t endpoint_bind(struct object *endpoint, handle_t notification)
{
    const err_t err = handle_check(notification, OBJECT_NOTIFICATION, RIGHT_WAIT);
    if (err)
        return err;
    CHECK(!endpoint->bound && !object_of(notification)->bound);
    endpoint->bound = object_of(notification);
    endpoint->bound->bound = endpoint;
    endpoint->bound->refs++;
    wake(endpoint);
    return E_OK;
}

void endpoint_end(struct object *endpoint)
{
    endpoint->is_dead = true;
    while (endpoint->queue)
        end_call(endpoint->queue, E_GONE);
    while (endpoint->closed_gates)
        (void)take_closed(endpoint);
    if (endpoint->bound) {
        endpoint->bound->bound = NULL;
        object_put(endpoint->bound);
        endpoint->bound = NULL;
    }
    wake(endpoint);
}

/* ---- messages ---- */

static err_t check_message(uint64_t tag, const struct ipc_buffer *from)
{
    err_t err = E_OK;
    CHECK(TAG_WORDS(tag) <= IPC_WORDS_MAX && TAG_HANDLES(tag) <= IPC_HANDLES_MAX && TAG_BYTES(tag) <= IPC_BYTES_MAX);
    for (uint32_t i = 0; i < TAG_HANDLES(tag) && !err; i++)
        err = handle_check(from->handles[i], OBJECT_NONE, RIGHT_TRANSFER);
    return err;
}

/* With an inline server, both buffers are the same. */
static void transfer(uint64_t tag, const struct ipc_buffer *from, struct ipc_buffer *to)
{
    memmove(to->bytes, from->bytes, TAG_BYTES(tag));
    for (uint32_t i = 0; i < TAG_HANDLES(tag); i++)
        to->handles[i] = handle_receive(from->handles[i]);
}

/* ---- the caller ---- */

static err_t lend(struct ipc_call *call, const struct ipc_buffer *from)
{
    const uint32_t read = from->lent_direction & IPC_LEND_IN ? RIGHT_READ : 0;
    const uint32_t write = from->lent_direction & IPC_LEND_OUT ? RIGHT_WRITE : 0;
    const err_t err = handle_check(from->lent_memory, OBJECT_MEMORY, read | write);
    if (err)
        return err;
    if (from->lent_length > IPC_LENT_MAX ||
        !fits(from->lent_offset, from->lent_length, memory_bytes(from->lent_memory)))
        return E_RANGE;
    call->lent = object_of(from->lent_memory);
    call->lent->refs++;
    call->lent_offset = from->lent_offset;
    call->lent_length = from->lent_length;
    call->lent_direction = from->lent_direction;
    return E_OK;
}

struct ipc_call *ipc_begin(handle_t endpoint, const struct message *m)
{
    struct ipc_call *call = kernel_allocate(sizeof *call);
    *call = (struct ipc_call){.message = *m, .buffer = os_ipc_buffer(), .mark = caller_mark};
    call->result = handle_check(endpoint, OBJECT_ENDPOINT, RIGHT_CALL);
    if (!call->result)
        call->result = check_message(m->tag, call->buffer);
    if (!call->result && (m->tag & TAG_LENT))
        call->result = lend(call, call->buffer);
    call->has_ended = call->result != E_OK;
    if (call->has_ended)
        return call;
    call->endpoint = object_of(endpoint);
    call->endpoint->refs++;
    call->gate = reference_of(endpoint)->gate;
    if (call->gate)
        call->gate->refs++;
    struct ipc_call **end = &call->endpoint->queue;
    while (*end)
        end = &(*end)->next;
    *end = call;
    if (call->mark.task)
        marked_call = call;
    announce(call->endpoint);
    return call;
}

void marked_caller_end(void)
{
    if (marked_call && !marked_call->has_ended)
        end_call(marked_call, E_UNKNOWN);
}

bool ipc_has_ended(const struct ipc_call *call)
{
    return call->has_ended;
}

void ipc_detach(struct ipc_call *call)
{
    CHECK(call->reply);
    call->buffer = NULL;
}

err_t ipc_finish(struct ipc_call *call, struct message *answer_out, uint64_t deadline)
{
    if (!call->has_ended)
        (void)wait_on(call, deadline);
    if (!call->has_ended) {
        if (call->reply && call->endpoint->bound)
            signal_bits(call->endpoint->bound, NOTIFY_REPLY_CANCELLED);
        end_call(call, call->reply ? E_UNKNOWN : E_NOT_DELIVERED);
    }
    if (call == marked_call)
        marked_call = NULL;
    const err_t result = call->result;
    *answer_out = call->message;
    if (call->lent)
        object_put(call->lent);
    if (call->endpoint)
        object_put(call->endpoint);
    free(call);
    return result;
}

err_t os_call(handle_t endpoint, struct message *m, uint64_t deadline)
{
    return ipc_finish(ipc_begin(endpoint, m), m, deadline);
}

/* ---- the receiver ---- */

static handle_t deliver(struct ipc_call *call)
{
    struct ipc_buffer *to = os_ipc_buffer();
    transfer(call->message.tag, call->buffer, to);
    if (call->lent) {
        to->lent_direction = call->lent_direction;
        to->lent_length = call->lent_length;
    }
    leave_queue(call);
    call->reply = object_new(OBJECT_REPLY);
    call->reply->call = call;
    return handle_add((struct reference){call->reply, NULL, RIGHT_TRANSFER | RIGHT_INFO});
}

static bool receive(struct object *endpoint, struct message *m, handle_t *reply_out, uint64_t *badge_out)
{
    const uint64_t bits = endpoint->bound ? take_bits(endpoint->bound, UINT64_MAX) : 0;
    if (bits) {
        *m = (struct message){TAG(0, 1, 0, 0) | TAG_NOTIFICATION, {bits}};
        *badge_out = 0;
    } else if (endpoint->closed_gates) {
        *m = (struct message){.tag = TAG_KERNEL | IPC_CLOSED};
        *badge_out = take_closed(endpoint);
    } else if (endpoint->queue) {
        *m = endpoint->queue->message;
        *badge_out = endpoint->queue->gate ? endpoint->queue->gate->badge : 0;
        *reply_out = deliver(endpoint->queue);
    } else {
        return false;
    }
    return true;
}

err_t os_reply_recv(handle_t reply, handle_t endpoint, struct message *m, handle_t *reply_out, uint64_t *badge_out,
                    uint64_t deadline)
{
    if (reply)
        os_reply(reply, m);
    *reply_out = HANDLE_NONE;
    sleep_ms(0); /* a busy server must not keep its clients from running */
    err_t err = handle_check(endpoint, OBJECT_ENDPOINT, RIGHT_RECV);
    while (!err && !receive(object_of(endpoint), m, reply_out, badge_out))
        err = await_change(object_of(endpoint), object_of(endpoint)->bound, deadline);
    return err;
}

err_t os_reply(handle_t reply, const struct message *m)
{
    err_t err = handle_check(reply, OBJECT_REPLY, 0);
    if (err)
        return err;
    struct ipc_call *call = object_of(reply)->call;
    if (call)
        err = check_message(m->tag, os_ipc_buffer());
    else
        err = E_GONE;
    if (!err) {
        call->message = *m;
        if (call->buffer)
            transfer(m->tag, os_ipc_buffer(), call->buffer);
        end_call(call, E_OK);
    }
    os_handle_close(reply);
    return err;
}

void reply_drop(struct object *reply)
{
    if (reply->call)
        end_call(reply->call, E_DROPPED);
}

err_t reply_mark(const struct object *reply, struct task_mark *mark_out)
{
    if (!reply->call)
        return E_GONE;
    if (!reply->call->mark.task)
        return E_NOT_FOUND;
    *mark_out = reply->call->mark;
    return E_OK;
}

err_t reply_lent(const struct object *reply, enum ipc_lend direction, uint64_t bytes, uint64_t *offset,
                 struct object **memory_out)
{
    const struct ipc_call *call = reply->call;
    if (!call)
        return E_GONE;
    if (!(call->lent_direction & direction))
        return E_NO_RIGHT;
    if (!fits(*offset, bytes, call->lent_length))
        return E_RANGE;
    *offset += call->lent_offset;
    *memory_out = call->lent;
    return E_OK;
}
