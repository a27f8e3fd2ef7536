/* Handles, IPC and Memory objects, and the rest of what the server's process would provide. */
#include "machine.h"

#include "shoal/channel.h"
#include "sim.h"

#include <abi/paging.h>
#include <os/log.h>
#include <os/thread.h>

#define PAGES_MAX 1024u

__typeof__(os_serve) __real_os_serve, __wrap_os_serve;
int server_main(void);

struct ipc_call {
    struct message message; /* the request, then the answer */
    uint64_t badge;
    struct task_mark mark;
    bool is_received;
};

static struct object {
    enum object_type type;
    uint32_t refs;
    uint64_t badge;
    struct ipc_call *call;
    char *memory;
    uint64_t bytes;
    enum __attribute__((packed)) { HOLE, CLEAN, DIRTY } pages[PAGES_MAX];
} * handles[HANDLES_MAX];

static const struct server *served;
static handle_t system_object;
static uint32_t memories;
struct task_mark caller_mark;
uint32_t free_pages = UINT32_MAX / 2;

/* ---- handles ---- */

static struct object *object_of(handle_t h)
{
    CHECK(h < HANDLES_MAX && handles[h]);
    return handles[h];
}

static handle_t add_handle(struct object *o)
{
    handle_t h = 1;
    while (handles[h])
        CHECK(++h < HANDLES_MAX);
    o->refs++;
    handles[h] = o;
    return h;
}

err_t os_create(handle_t budget, enum object_type type, uint64_t a, uint64_t b, uint64_t c, handle_t *out)
{
    struct object *o = allocate(sizeof *o);
    o->type = type;
    if (type == OBJECT_MEMORY) {
        o->memory = allocate(PAGES_MAX * PAGE_BYTES);
        memories++;
    }
    *out = add_handle(o);
    return E_OK;
}

err_t os_handle_mint(handle_t endpoint, uint64_t badge, uint32_t rights, handle_t *out)
{
    os_create(HANDLE_NONE, OBJECT_ENDPOINT, 0, 0, 0, out);
    object_of(*out)->badge = badge;
    return E_OK;
}

err_t os_handle_dup(handle_t h, uint32_t rights, handle_t *out)
{
    *out = add_handle(object_of(h));
    return E_OK;
}

static void resize(struct object *o, uint64_t bytes);

err_t os_handle_close(handle_t h)
{
    struct object *o = object_of(h);
    handles[h] = NULL;
    if (--o->refs)
        return E_OK;
    if (o->badge)
        served->closed((struct server *)served, o->badge);
    resize(o, 0);
    memories -= o->type == OBJECT_MEMORY;
    release(o->memory);
    release(o);
    return E_OK;
}

err_t os_handle_info(handle_t h, struct handle_info *out)
{
    *out = (struct handle_info){.serial = (uint64_t)object_of(h), .type = object_of(h)->type, .rights = UINT32_MAX};
    return E_OK;
}

handle_t server_endpoint(uint32_t id)
{
    handle_t endpoint;
    os_handle_mint(fs_endpoint, badge_of_user(id), 0, &endpoint);
    return endpoint;
}

handle_t system_handle(void)
{
    CHECK(system_object || !os_create(HANDLE_NONE, OBJECT_SYSTEM, 0, 0, 0, &system_object));
    return system_object;
}

/* ---- Memory ---- */

static void resize(struct object *o, uint64_t bytes)
{
    const uint64_t pages = (bytes + PAGE_BYTES - 1) / PAGE_BYTES;
    CHECK(pages <= PAGES_MAX);
    for (uint64_t page = pages; page < o->bytes / PAGE_BYTES; page++) {
        free_pages += o->pages[page] != HOLE;
        o->pages[page] = HOLE;
        memset(o->memory + page * PAGE_BYTES, 0, PAGE_BYTES);
    }
    o->bytes = pages * PAGE_BYTES;
}

err_t os_memory_rw(handle_t memory, uint64_t offset, void *buffer, uint64_t bytes, enum ipc_lend direction,
                   uint64_t *done_out)
{
    struct object *o = object_of(memory);
    CHECK(offset + bytes <= o->bytes);
    for (uint64_t page = offset / PAGE_BYTES; direction == IPC_LEND_OUT && page * PAGE_BYTES < offset + bytes; page++) {
        if (o->pages[page] != HOLE)
            continue;
        if (!free_pages)
            return E_NO_MEMORY;
        free_pages--;
        o->pages[page] = CLEAN;
    }
    memcpy(direction == IPC_LEND_IN ? buffer : o->memory + offset,
           direction == IPC_LEND_IN ? o->memory + offset : buffer, bytes);
    return E_OK;
}

void memory_store(handle_t memory, uint64_t offset, const char *text)
{
    CHECK_EQUAL(os_memory_rw(memory, offset, (void *)text, strlen(text), IPC_LEND_OUT, NULL), E_OK);
    for (uint64_t at = offset, end = offset + strlen(text); at < end; at++)
        object_of(memory)->pages[at / PAGE_BYTES] = DIRTY;
}

const char *memory_at(handle_t memory)
{
    return object_of(memory)->memory;
}

uint64_t memory_bytes(handle_t memory)
{
    return object_of(memory)->bytes;
}

uint32_t memories_open(void)
{
    return memories;
}

/* Each run is one page. */
static uint64_t take_dirty(struct object *o, uint64_t offset)
{
    for (uint64_t page = offset / PAGE_BYTES; page < o->bytes / PAGE_BYTES; page++) {
        if (o->pages[page] == DIRTY) {
            o->pages[page] = CLEAN;
            return page << 32 | 1;
        }
    }
    return 0;
}

struct sys_result os_control(handle_t h, enum control_op op, uint64_t a, uint64_t b, uint64_t c, uint64_t d)
{
    struct object *o = object_of(h);
    if ((int)op == OP_MEMORY_USERS)
        return (struct sys_result){E_OK, o->refs - 1};
    if ((int)op == OP_MEMORY_TAKE_DIRTY)
        return (struct sys_result){E_OK, take_dirty(o, a)};
    CHECK((int)op == OP_MEMORY_RESIZE || (int)op == OP_REPLY_MARK);
    if ((int)op == OP_MEMORY_RESIZE)
        resize(o, a);
    else
        *(struct task_mark *)a = o->call->mark;
    return (struct sys_result){E_OK, 0};
}

/* ---- IPC. Each call has an Endpoint of its own, which is also its Reply. ---- */

struct os_thread *os_self(void)
{
    static struct ipc_buffer buffer;
    static struct os_thread thread = {.ipc = &buffer};
    return &thread;
}

static void transfer_handles(uint64_t tag)
{
    for (handle_t *h = os_ipc_buffer()->handles; h < os_ipc_buffer()->handles + TAG_HANDLES(tag); h++)
        *h = *h ? add_handle(object_of(*h)) : HANDLE_NONE;
}

err_t os_reply(handle_t reply, const struct message *m)
{
    object_of(reply)->call->message = *m;
    transfer_handles(m->tag);
    return E_OK;
}

err_t os_reply_recv(handle_t reply, handle_t endpoint, struct message *m, handle_t *reply_out, uint64_t *badge_out,
                    uint64_t deadline)
{
    struct ipc_call *call = object_of(endpoint)->call;
    if (reply)
        os_reply(reply, m);
    if (call->is_received)
        return E_AGAIN;
    call->is_received = true;
    *m = call->message;
    *reply_out = endpoint;
    *badge_out = call->badge;
    transfer_handles(m->tag);
    return E_OK;
}

err_t os_call(handle_t endpoint, struct message *m, uint64_t deadline)
{
    struct ipc_call call = {*m, object_of(endpoint)->badge, caller_mark, false};
    struct server server = *served;
    os_create(HANDLE_NONE, OBJECT_ENDPOINT, 0, 0, 0, &server.endpoint);
    object_of(server.endpoint)->call = &call;
    CHECK_EQUAL(__real_os_serve(&server), E_AGAIN);
    *m = call.message;
    return os_handle_close(server.endpoint);
}

/* ---- the process ---- */

/* A worker only shows what it would serve. */
err_t __wrap_os_serve(struct server *s)
{
    served = s;
    for (;;)
        pause_for(1000 * SECOND);
}

static struct {
    void (*task)(void *);
    void *argument;
} starting[64];
static uint32_t starts, started;

static void run_started(struct fs *fs)
{
    const uint32_t i = started++;
    starting[i].task(starting[i].argument);
}

err_t task_start(void (*task)(void *), void *argument)
{
    CHECK(starts < sizeof starting / sizeof *starting);
    starting[starts].task = task;
    starting[starts++].argument = argument;
    host_spawn(&the_fs, run_started);
    return E_OK;
}

static void run_main(struct fs *fs)
{
    server_main();
}

/* The sanitizer's padding between the variables goes too. */
__attribute__((no_sanitize("address"))) void clear_section(char *start, const char *end)
{
    for (volatile char *byte = start; byte < end; byte++)
        *byte = 0;
}

void server_start(uint32_t node)
{
    extern char __start_server_bss[], __stop_server_bss[];
    clear_section(__start_server_bss, __stop_server_bss);
    memset(handles, 0, sizeof handles);
    system_object = starts = started = 0;
    served = NULL;
    served_fs = on(node);
    host_spawn(&the_fs, run_main);
    while (!served)
        pause_for(MILLISECOND);
}

const struct fs_server admin_handlers;

// clang-format off
void tasks_lock(void) {}
void tasks_unlock(void) {}
bool task_is_waiting(handle_t thread) { return true; }
err_t tasks_relock(err_t result) { return result; }
void channel_choose_cipher(void) {}
void cluster_await_membership(void) {}
void transport_listen(void *unused) {}
uint64_t mirrors_bytes_max(void) { return UINT64_MAX; }
err_t os_publish(const char *name, handle_t endpoint) { return E_OK; }
err_t os_publish_for_users(const char *name, handle_t endpoint) { return E_OK; }
handle_t os_startup_handle(enum startup_handle slot) { return HANDLE_NONE; }
uint32_t os_level(void) { return UINT32_MAX; }
const char *os_error_text(err_t err) { return "an error"; }
void os_panic(const char *format, ...) { abort(); }
// clang-format on
