/* Handles, notifications and IPC. A handle's number is used once, and using a closed one ends the test. */
#include "machine.h"

#include <abi/capture.h>
#include <os/startup.h>
#include <os/thread.h>

#define HANDLE_NUMBERS (1u << 20)

__typeof__(calloc) __real_calloc;

struct object {
    enum object_type type;
    uint32_t refs;
    bool is_dead;
    void *data;
    void (*closed)(void *data);
    struct object *endpoint; /* that a minted handle or a Reply belongs to */
    uint64_t badge;
    struct object *notification; /* bound to an Endpoint */
    uint64_t bits, timer_ns, timer_bits;
    struct call *calls; /* an Endpoint's queue; a Reply's call, until its caller gives up */
};

struct call {
    struct call *next;
    struct message message;    /* the request, then the answer */
    struct ipc_buffer *buffer; /* NULL: the kernel has sent it */
    uint64_t badge;
    struct object *reply;
};

static struct object *handles[HANDLE_NUMBERS];
static uint32_t last_handle, open_handles;

/* ---- handles ---- */

static struct object *object_of(handle_t h)
{
    CHECK(h < HANDLE_NUMBERS && handles[h]);
    return handles[h];
}

static handle_t add_handle(struct object *o)
{
    CHECK(++last_handle < HANDLE_NUMBERS && open_handles < HANDLES_MAX);
    o->refs++;
    open_handles++;
    handles[last_handle] = o;
    return last_handle;
}

handle_t handle_new(enum object_type type, void *data, void (*closed)(void *data))
{
    struct object *o = __real_calloc(1, sizeof *o);
    *o = (struct object){.type = type, .data = data, .closed = closed, .endpoint = o, .timer_ns = DEADLINE_NEVER};
    return add_handle(o);
}

void *handle_data(handle_t handle)
{
    return object_of(handle)->data;
}

uint32_t handles_open(void)
{
    return open_handles;
}

err_t os_create(handle_t budget, enum object_type type, uint64_t a, uint64_t b, uint64_t c, handle_t *out)
{
    *out = handle_new(type, NULL, NULL);
    return E_OK;
}

err_t os_handle_mint(handle_t endpoint, uint64_t badge, uint32_t rights, handle_t *out)
{
    *out = handle_new(OBJECT_ENDPOINT, NULL, NULL);
    object_of(*out)->endpoint = object_of(endpoint);
    object_of(*out)->badge = badge;
    return E_OK;
}

void handle_kill(handle_t handle)
{
    object_of(handle)->is_dead = true;
}

err_t os_handle_dup(handle_t h, uint32_t rights, handle_t *out)
{
    if (object_of(h)->is_dead)
        return E_GONE;
    *out = add_handle(object_of(h));
    return E_OK;
}

static void enqueue(struct object *endpoint, struct call *call)
{
    struct call **end = &endpoint->calls;
    while (*end)
        end = &(*end)->next;
    *end = call;
    wake(endpoint->notification);
}

err_t os_handle_close(handle_t h)
{
    if (!h)
        return E_BAD_HANDLE;
    struct object *o = object_of(h);
    handles[h] = NULL;
    open_handles--;
    if (--o->refs)
        return E_OK;
    if (o->calls) { /* of a Reply */
        o->calls->message.tag = TAG(E_DROPPED, 0, 0, 0);
        wake(o->calls);
    }
    if (o->badge) {
        struct call *call = __real_calloc(1, sizeof *call);
        *call = (struct call){.message.tag = TAG_KERNEL | IPC_CLOSED, .badge = o->badge};
        enqueue(o->endpoint, call);
    }
    if (o->closed)
        o->closed(o->data);
    free(o);
    return E_OK;
}

err_t os_handle_info(handle_t h, struct handle_info *out)
{
    *out = (struct handle_info){.type = object_of(h)->type, .rights = UINT32_MAX};
    return E_OK;
}

handle_t os_startup_handle(enum startup_handle slot)
{
    static handle_t given[STARTUP_HANDLES];
    if (!given[slot])
        given[slot] = slot == STARTUP_CLUSTER ? authority_of(CLUSTER_MAY_ALL) : handle_new(OBJECT_SYSTEM, NULL, NULL);
    return given[slot];
}

const struct startup *os_startup(void)
{
    static const struct startup startup;
    return &startup;
}

uint32_t os_level(void)
{
    return UINT32_MAX;
}

static handle_t witness;
static struct task_reach held_for;

void hold_task(struct task_reach reach)
{
    held_for = reach;
    os_signal(witness, 1);
    AWAIT(!held_for.kinds);
}

static err_t read_or_release(struct task_reach *reach_out)
{
    if (!held_for.kinds)
        return E_NOT_FOUND;
    if (reach_out)
        *reach_out = held_for;
    else
        held_for.kinds = 0;
    return E_OK;
}

struct sys_result os_control(handle_t h, enum control_op op, uint64_t a, uint64_t b, uint64_t c, uint64_t d)
{
    if (op == OP_ENDPOINT_BIND) {
        object_of(h)->notification = object_of((handle_t)a);
    } else if (op == OP_NOTIFICATION_TIMER) {
        object_of(h)->timer_ns = b ? a : DEADLINE_NEVER;
        object_of(h)->timer_bits = b;
    } else if (op == OP_SYSTEM_INFO) {
        *(struct system_info *)a = (struct system_info){
            .cpus = 4, .usable_bytes = 1u << 30, .free_bytes = 1u << 29, .idle_ns = 4 * os_deadline_ms(0)};
    } else if (op == OP_REPLY_INFO) {
        return (struct sys_result){E_OK, object_of(h)->calls != NULL};
    } else if ((int)op == OP_CAPTURE_WITNESS) {
        witness = (handle_t)a;
    } else if ((int)op == OP_CAPTURE_REACH) {
        return (struct sys_result){read_or_release((struct task_reach *)b), 0};
    } else if ((int)op == OP_CAPTURE_MARK) {
        processes.journal = ((const struct task_mark *)b)->journal;
    } else {
        CHECK(op == OP_THREAD_PRIORITY || (int)op == OP_REPLY_REACH);
    }
    return (struct sys_result){E_OK, 0};
}

/* ---- notifications ---- */

static void signal_bits(struct object *notification, uint64_t bits)
{
    notification->bits |= bits;
    wake(notification);
}

err_t os_signal(handle_t notification, uint64_t bits)
{
    signal_bits(object_of(notification), bits);
    return E_OK;
}

static uint64_t take_bits(struct object *notification)
{
    const bool is_due = os_deadline_ms(0) >= notification->timer_ns;
    const uint64_t bits = notification->bits | (is_due ? notification->timer_bits : 0);
    notification->bits = 0;
    notification->timer_ns = is_due ? DEADLINE_NEVER : notification->timer_ns;
    return bits;
}

err_t os_wait(handle_t notification, uint64_t mask, uint64_t deadline, uint64_t *bits_out)
{
    if (!object_of(notification)->bits)
        (void)wait_on(object_of(notification), deadline);
    *bits_out = take_bits(object_of(notification));
    return *bits_out ? E_OK : E_TIMED_OUT;
}

/* ---- IPC ---- */

static void transfer(uint64_t tag, const struct ipc_buffer *from, struct ipc_buffer *to)
{
    memcpy(to->bytes, from->bytes, TAG_BYTES(tag));
    for (uint32_t i = 0; i < TAG_HANDLES(tag); i++)
        to->handles[i] = from->handles[i] ? add_handle(object_of(from->handles[i])) : HANDLE_NONE;
}

err_t os_call(handle_t endpoint, struct message *m, uint64_t deadline)
{
    struct object *server = object_of(endpoint)->endpoint;
    struct call call = {.message = *m, .buffer = os_ipc_buffer(), .badge = object_of(endpoint)->badge};
    enqueue(server, &call);
    if (wait_on(&call, deadline)) {
        *m = call.message;
        return E_OK;
    }
    struct call **link = call.reply ? &call.reply->calls : &server->calls;
    while (*link != &call)
        link = &(*link)->next;
    *link = call.next;
    signal_bits(server->notification, NOTIFY_REPLY_CANCELLED);
    return E_TIMED_OUT;
}

err_t os_reply(handle_t reply, const struct message *m)
{
    struct call *call = object_of(reply)->calls;
    object_of(reply)->calls = NULL;
    os_handle_close(reply);
    if (!call)
        return E_GONE;
    call->message = *m;
    transfer(m->tag, os_ipc_buffer(), call->buffer);
    wake(call);
    return E_OK;
}

err_t os_reply_recv(handle_t reply, handle_t endpoint, struct message *m, handle_t *reply_out, uint64_t *badge_out,
                    uint64_t deadline)
{
    struct object *server = object_of(endpoint), *notification = server->notification;
    if (reply)
        os_reply(reply, m);
    *reply_out = HANDLE_NONE;
    do {
        (void)wait_on(notification, notification->bits || server->calls ? 0 : notification->timer_ns);
        *m = (struct message){TAG_NOTIFICATION, {take_bits(notification)}};
    } while (!m->words[0] && !server->calls);
    if (m->words[0])
        return E_OK;
    struct call *call = server->calls;
    server->calls = call->next;
    call->next = NULL;
    *m = call->message;
    *badge_out = call->badge;
    if (!call->buffer) {
        free(call);
        return E_OK;
    }
    *reply_out = handle_new(OBJECT_REPLY, NULL, NULL);
    call->reply = object_of(*reply_out);
    call->reply->calls = call;
    transfer(m->tag, call->buffer, os_ipc_buffer());
    return E_OK;
}
