/* Handles, IPC and the clock, for one server and its clients. Using a handle that is not open ends the test. */
#include "machine.h"

#include <abi/capture.h>
#include <base/assert.h>
#include <os/thread.h>
#include <stdlib.h>
#include <string.h>

enum { HANDLES = 8192, BUDGET_BYTES = 8 << 20 };
#define MS_NS        1000000ull
#define HANG_NS      (600000 * MS_NS)
#define BOOT_REAL_NS 1798761600000000000ull

struct object {
    enum object_type type;
    uint32_t refs;
    uint64_t serial, badge, bits;
    void *memory;
    struct call *call; /* of a Reply; NULL once the caller has given up */
};

struct call {
    struct message message; /* the request, then the answer */
    struct object *reply, *lent;
    bool answered, in_background;
};

static struct object *handles[HANDLES];
static struct ipc_buffer client_buffer, server_buffer;
static struct os_thread client = {.ipc = &client_buffer}, server = {.ipc = &server_buffer}, *running = &client;
static struct call *undelivered;
static uint64_t undelivered_badge, closed_badges[HANDLES], now_ns = MS_NS, timer_ns = UINT64_MAX, timer_bits;
static uint32_t open_handles, closed_count;
static err_t background_result;
static struct peer_shared *peer_rings;
handle_t machine_server_notification;

/* ---- handles ---- */

static struct object *object_of(handle_t h)
{
    ASSERT(h < HANDLES && handles[h]);
    return handles[h];
}

static handle_t add_handle(struct object *o)
{
    handle_t h = 1;
    while (h < HANDLES && handles[h])
        h++;
    ASSERT(h < HANDLES);
    o->refs++;
    open_handles++;
    handles[h] = o;
    return h;
}

err_t os_create(handle_t budget, enum object_type type, uint64_t a, uint64_t b, uint64_t c, handle_t *out)
{
    static uint64_t serial;
    struct object *o = malloc(sizeof *o);
    *o = (struct object){.type = type, .serial = ++serial, .memory = type == OBJECT_MEMORY ? calloc(1, a) : NULL};
    *out = add_handle(o);
    return E_OK;
}

err_t os_handle_mint(handle_t endpoint, uint64_t badge, uint32_t rights, handle_t *out)
{
    os_create(HANDLE_NONE, object_of(endpoint)->type, 0, 0, 0, out);
    object_of(*out)->badge = badge;
    return E_OK;
}

err_t os_handle_dup(handle_t h, uint32_t rights, handle_t *out)
{
    *out = add_handle(object_of(h));
    return E_OK;
}

err_t os_handle_close(handle_t h)
{
    struct object *o = object_of(h);
    handles[h] = NULL;
    open_handles--;
    if (--o->refs)
        return E_OK;
    ASSERT(!o->call && closed_count < HANDLES); /* the server drops no caller that still waits */
    if (o->badge)
        closed_badges[closed_count++] = o->badge;
    free(o->memory);
    free(o);
    return E_OK;
}

err_t os_handle_info(handle_t h, struct handle_info *out)
{
    const struct object *o = object_of(h);
    *out = (struct handle_info){
        .type = o->type, .rights = UINT32_MAX, .serial = o->serial, .badge = o->badge, .refs = o->refs};
    return E_OK;
}

uint32_t machine_open_handles(void)
{
    return open_handles;
}

void *machine_memory_at(handle_t memory)
{
    return object_of(memory)->memory;
}

struct peer_shared *machine_peer_rings(void)
{
    return peer_rings;
}

err_t os_signal(handle_t notification, uint64_t bits)
{
    object_of(notification)->bits |= bits;
    return E_OK;
}

uint64_t machine_take_bits(handle_t notification)
{
    const uint64_t bits = object_of(notification)->bits;
    object_of(notification)->bits = 0;
    return bits;
}

uint64_t machine_caller_task;
bool machine_holds_task;

struct sys_result os_control(handle_t h, enum control_op op, uint64_t a, uint64_t b, uint64_t c, uint64_t d)
{
    if ((int)op == OP_REPLY_REACH)
        return (struct sys_result){machine_holds_task && b != machine_caller_task ? E_AGAIN : E_OK, 0};
    if ((int)op == OP_REPLY_MARK) {
        *(struct task_mark *)a = (struct task_mark){.task = machine_caller_task};
        return (struct sys_result){machine_caller_task ? E_OK : E_NOT_FOUND, 0};
    }
    switch (op) {
    case OP_BUDGET_INFO:
        *(struct budget_info *)a = (struct budget_info){.limit_bytes = BUDGET_BYTES};
        break;
    case OP_ENDPOINT_BIND:
        machine_server_notification = (handle_t)a;
        break;
    case OP_NOTIFICATION_TIMER:
        timer_ns = a;
        timer_bits = b;
        break;
    case OP_REPLY_INFO:
        return (struct sys_result){E_OK, object_of(h)->call != NULL};
    case OP_SYSTEM_ATTACH_PEER:
        peer_rings = machine_memory_at((handle_t)a);
        break;
    case OP_REPLY_SHARE:
    case OP_SYSTEM_RANDOM: /* the seed stays the same in every run */
        break;
    default:
        return (struct sys_result){E_NOT_SUPPORTED, 0};
    }
    return (struct sys_result){E_OK, 0};
}

/* ---- the server's side of IPC ---- */

struct os_thread *os_self(void)
{
    return running;
}

static void transfer(uint64_t tag, const struct ipc_buffer *from, struct ipc_buffer *to)
{
    memcpy(to->bytes, from->bytes, TAG_BYTES(tag));
    for (uint32_t i = 0; i < TAG_HANDLES(tag); i++)
        to->handles[i] = add_handle(object_of(from->handles[i]));
    to->lent_direction = from->lent_direction;
    to->lent_length = from->lent_length;
}

/* A caller in the background learns only the result. */
err_t os_reply(handle_t reply, const struct message *m)
{
    struct call *call = object_of(reply)->call;
    object_of(reply)->call = NULL;
    os_handle_close(reply);
    if (!call)
        return E_GONE;
    if (call->in_background) {
        background_result = TAG_OP(m->tag);
        free(call);
        return E_OK;
    }
    call->message = *m;
    call->answered = true;
    transfer(m->tag, &server_buffer, &client_buffer);
    return E_OK;
}

/* Where the kernel would block, this returns E_AGAIN, which ends the server's loop. */
err_t os_reply_recv(handle_t reply, handle_t endpoint, struct message *m, handle_t *reply_out, uint64_t *badge_out,
                    uint64_t deadline)
{
    if (reply)
        os_reply(reply, m);
    *reply_out = HANDLE_NONE;
    const uint64_t bits = machine_take_bits(machine_server_notification);
    if (bits) {
        *m = (struct message){TAG_NOTIFICATION, {bits}};
    } else if (closed_count) {
        *m = (struct message){.tag = TAG_KERNEL | IPC_CLOSED};
        *badge_out = closed_badges[--closed_count];
    } else if (undelivered) {
        os_create(HANDLE_NONE, OBJECT_REPLY, 0, 0, 0, reply_out);
        undelivered->reply = object_of(*reply_out);
        undelivered->reply->call = undelivered;
        *m = undelivered->message;
        *badge_out = undelivered_badge;
        transfer(m->tag, &client_buffer, &server_buffer);
        undelivered = NULL;
    } else {
        return E_AGAIN;
    }
    return E_OK;
}

err_t os_memory_rw(handle_t reply, uint64_t offset, void *buffer, uint64_t bytes, enum ipc_lend direction,
                   uint64_t *done_out)
{
    const struct call *call = object_of(reply)->call;
    if (!call)
        return E_GONE;
    uint8_t *lent = (uint8_t *)call->lent->memory + offset;
    memcpy(direction == IPC_LEND_IN ? buffer : lent, direction == IPC_LEND_IN ? lent : buffer, bytes);
    *done_out = bytes;
    return E_OK;
}

/* ---- time, and the client's side ---- */

uint64_t os_clock(enum clock_id clock)
{
    return clock == CLOCK_ID_REALTIME_NS ? BOOT_REAL_NS + now_ns : now_ns;
}

static void settle(void)
{
    running = &server;
    do
        process_serve();
    while (nic_transmit());
    running = &client;
}

/* Moves the clock to the server's timer, or to `limit_ns` if that comes first. */
static void advance(uint64_t limit_ns)
{
    const uint64_t next_ns = timer_ns < limit_ns ? timer_ns : limit_ns;
    now_ns = next_ns > now_ns ? next_ns : now_ns;
    if (timer_ns > now_ns)
        return;
    timer_ns = UINT64_MAX;
    os_signal(machine_server_notification, timer_bits);
    settle();
}

void machine_run(uint64_t ms)
{
    settle();
    for (const uint64_t end_ns = now_ns + ms * MS_NS; now_ns < end_ns;)
        advance(end_ns);
}

static void cancel(struct call *call)
{
    call->reply->call = NULL;
    free(call);
    os_signal(machine_server_notification, NOTIFY_REPLY_CANCELLED);
}

void machine_cancel_calls(void)
{
    for (handle_t h = 1; h < HANDLES; h++)
        if (handles[h] && handles[h]->call)
            cancel(handles[h]->call);
    settle();
}

err_t machine_background_result(void)
{
    settle();
    return background_result;
}

err_t os_call(handle_t endpoint, struct message *m, uint64_t deadline)
{
    const uint64_t hang_ns = now_ns + HANG_NS;
    struct call *call = malloc(sizeof *call);
    ASSERT(running == &client);
    *call = (struct call){.message = *m, .lent = m->tag & TAG_LENT ? object_of(client_buffer.lent_memory) : NULL};
    undelivered = call;
    undelivered_badge = object_of(endpoint)->badge;
    for (settle(); !call->answered && now_ns < deadline; advance(deadline))
        ASSERT(now_ns < hang_ns);
    if (call->answered) {
        *m = call->message;
        free(call);
        return E_OK;
    }
    call->in_background = deadline == IN_BACKGROUND;
    if (call->in_background)
        background_result = E_AGAIN;
    else
        cancel(call);
    return E_TIMED_OUT;
}

handle_t machine_start(const char *const *settings)
{
    handle_t endpoint;
    running = &server;
    process_start(settings);
    settle();
    os_create(HANDLE_NONE, OBJECT_ENDPOINT, 0, 0, 0, &endpoint);
    return endpoint;
}
