/* Objects and handles. As in the kernel, a handle has an index and a generation, so a closed one stays invalid. */
#include "kernel_objects.h"

#include <os/log.h>
#include <os/startup.h>

#define GENERATION (1u << HANDLE_INDEX_BITS)

static struct slot {
    struct reference reference;
    handle_t handle;
    bool is_startup;
} slots[HANDLES_MAX];
static uint32_t first_free = 1, open_count; /* no earlier slot is free */
static handle_t startup_handles[STARTUP_HANDLES];

/* ---- objects ---- */

void *kernel_allocate(size_t bytes)
{
    void *block;
    CHECK_EQUAL(posix_memalign(&block, 64, bytes), 0);
    return memset(block, 0, bytes);
}

struct object *object_new(enum object_type type)
{
    static uint64_t serial;
    struct object *o = kernel_allocate(sizeof *o);
    *o = (struct object){.type = type, .serial = ++serial, .timer_ns = DEADLINE_NEVER};
    return o;
}

void object_put(struct object *o)
{
    if (--o->refs)
        return;
    if (o->type == OBJECT_REPLY)
        reply_drop(o);
    if (o->type == OBJECT_MEMORY)
        memory_end(o);
    if (o->closed)
        o->closed(o->data);
    free(o);
}

/* ---- the table ---- */

static struct slot *slot_of(handle_t h)
{
    const uint32_t index = h % GENERATION;
    if (index >= HANDLES_MAX || slots[index].handle != h || !slots[index].reference.object)
        os_panic("handle %#x is not open", h);
    return &slots[index];
}

const struct reference *reference_of(handle_t h)
{
    return &slot_of(h)->reference;
}

handle_t handle_add(struct reference r)
{
    while (slots[first_free].reference.object)
        CHECK(++first_free < HANDLES_MAX);
    struct slot *slot = &slots[first_free];
    *slot = (struct slot){.reference = r, .handle = (slot->handle + GENERATION) | first_free};
    r.object->refs++;
    r.object->handles++;
    if (r.rights & RIGHT_RECV)
        r.object->receivers++;
    if (r.gate)
        r.gate->refs++;
    open_count++;
    return slot->handle;
}

err_t handle_check(handle_t h, enum object_type type, uint32_t rights)
{
    if (!h)
        return E_BAD_HANDLE;
    const struct reference *r = reference_of(h);
    if (type && r->object->type != type)
        return E_WRONG_TYPE;
    if (rights & ~r->rights)
        return E_NO_RIGHT;
    return r->object->is_dead ? E_GONE : E_OK;
}

/* ---- system calls ---- */

static err_t reserve(void)
{
    return the_kernel.lacks_memory && the_kernel.lacks_memory() ? E_NO_MEMORY : E_OK;
}

err_t os_create(handle_t budget, enum object_type type, uint64_t a, uint64_t b, uint64_t c, handle_t *out)
{
    const err_t err = reserve();
    *out = err ? HANDLE_NONE : handle_add((struct reference){object_new(type), NULL, RIGHTS_ALL});
    if (!err && type == OBJECT_MEMORY)
        memory_begin(object_of(*out), a);
    return err;
}

static err_t derive(handle_t h, enum object_type type, uint32_t needed, uint32_t kept, struct reference *out)
{
    err_t err = E_INVALID;
    if (!(kept & ~(uint32_t)RIGHTS_ALL))
        err = handle_check(h, type, needed);
    if (err)
        return err;
    *out = *reference_of(h);
    out->rights &= kept;
    return reserve();
}

err_t os_handle_dup(handle_t h, uint32_t rights, handle_t *out)
{
    struct reference r;
    const err_t err = derive(h, OBJECT_NONE, RIGHT_DUP, rights, &r);
    *out = err ? HANDLE_NONE : handle_add(r);
    return err;
}

err_t os_handle_mint(handle_t endpoint, uint64_t badge, uint32_t rights, handle_t *out)
{
    struct reference r;
    const err_t err =
        derive(endpoint, OBJECT_ENDPOINT, RIGHT_RECV, rights & ~(uint32_t)(RIGHT_RECV | RIGHT_MANAGE), &r);
    *out = HANDLE_NONE;
    if (err)
        return err;
    r.gate = kernel_allocate(sizeof *r.gate);
    r.gate->badge = badge;
    *out = handle_add(r);
    return E_OK;
}

err_t os_handle_close(handle_t h)
{
    if (!h)
        return E_BAD_HANDLE;
    struct slot *slot = slot_of(h);
    const struct reference r = slot->reference;
    CHECK(!slot->is_startup);
    slot->reference = (struct reference){0};
    if (h % GENERATION < first_free)
        first_free = h % GENERATION;
    open_count--;
    r.object->handles--;
    if (r.object->type == OBJECT_ENDPOINT && (r.rights & RIGHT_RECV) && --r.object->receivers == 0)
        endpoint_end(r.object);
    gate_put(r.object, r.gate);
    object_put(r.object);
    return E_OK;
}

err_t os_handle_info(handle_t h, struct handle_info *out)
{
    const err_t err = handle_check(h, OBJECT_NONE, RIGHT_INFO);
    if (err && err != E_GONE)
        return err;
    const struct reference *r = reference_of(h);
    *out = (struct handle_info){.type = r->object->type,
                                .rights = r->rights,
                                .serial = r->object->serial,
                                .badge = r->gate ? r->gate->badge : 0,
                                .refs = r->object->handles};
    return E_OK;
}

/* ---- startup handles: a test sets those that its server needs ---- */

handle_t os_startup_handle(enum startup_handle slot)
{
    return startup_handles[slot];
}

void os_startup_set(enum startup_handle slot, handle_t handle)
{
    CHECK(!slot_of(handle)->is_startup);
    slot_of(handle)->is_startup = true;
    startup_handles[slot] = handle;
    open_count--;
}

/* ---- for tests ---- */

handle_t handle_new(enum object_type type, void *data, void (*closed)(void *data))
{
    struct object *o = object_new(type);
    o->data = data;
    o->closed = closed;
    return handle_add((struct reference){o, NULL, RIGHTS_ALL & ~(uint32_t)RIGHT_RECV});
}

handle_t handle_receive(handle_t sent)
{
    CHECK(handle_check(sent, OBJECT_NONE, RIGHT_TRANSFER) == E_OK && object_of(sent)->type != OBJECT_REPLY);
    return handle_add(*reference_of(sent));
}

void *handle_data(handle_t handle)
{
    return object_of(handle)->data;
}

uint32_t handle_rights(handle_t handle)
{
    return reference_of(handle)->rights;
}

void handle_kill(handle_t handle)
{
    endpoint_end(object_of(handle));
}

uint32_t handles_open(void)
{
    return open_count;
}

void handles_forget(void)
{
    for (struct slot *slot = slots + 1; slot < slots + HANDLES_MAX && slot->handle; slot++)
        slot->reference = (struct reference){0};
    memset(startup_handles, 0, sizeof startup_handles);
    first_free = 1;
    open_count = 0;
}
