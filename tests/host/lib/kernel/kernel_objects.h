/* What the files of the fake kernel share. */
#pragma once

#include <abi/info.h>
#include <test/check.h>
#include <test/fake_kernel.h>

/* One result of os_handle_mint. Its handles and their queued calls hold it. */
struct gate {
    struct gate *next; /* among the closed */
    uint64_t badge;
    uint32_t refs;
};

struct object {
    enum object_type type;
    uint32_t handles, refs; /* calls and an Endpoint's binding hold it too */
    uint64_t serial;
    bool is_dead;
    void *data;
    void (*closed)(void *data);
    struct object *bound; /* an Endpoint's Notification, and the reverse */
    /* Endpoint */
    uint32_t receivers; /* handles with RIGHT_RECV */
    struct ipc_call *queue;
    struct gate *closed_gates;
    void (*receive_one)(void);
    /* Reply */
    struct ipc_call *call; /* NULL: the caller has given up */
    /* Notification */
    uint64_t bits, timer_ns, timer_bits;
    /* Memory */
    char *memory;
    uint8_t *pages; /* enum page_state */
    bool is_cache;
    uint64_t bytes;
};

struct reference {
    struct object *object;
    struct gate *gate;
    uint32_t rights;
};

static inline bool fits(uint64_t offset, uint64_t bytes, uint64_t size)
{
    return offset <= size && bytes <= size - offset;
}

/* ---- handles.c ---- */

/* Zeroed. A test's failing malloc does not affect it. */
void *kernel_allocate(size_t bytes);
struct object *object_new(enum object_type type);
void object_put(struct object *o);
handle_t handle_add(struct reference r);
const struct reference *reference_of(handle_t h);
/* OBJECT_NONE: any type. */
err_t handle_check(handle_t h, enum object_type type, uint32_t rights);

static inline struct object *object_of(handle_t h)
{
    return reference_of(h)->object;
}

/* ---- ipc.c ---- */

void gate_put(struct object *endpoint, struct gate *gate);
err_t endpoint_bind(struct object *endpoint, handle_t notification);
void endpoint_end(struct object *endpoint);
void notification_set_timer(struct object *notification, uint64_t deadline, uint64_t bits);
void reply_drop(struct object *reply);
err_t reply_mark(const struct object *reply, struct task_mark *mark_out);
/* Turns an offset in the lent range into one in its Memory. */
err_t reply_lent(const struct object *reply, enum ipc_lend direction, uint64_t bytes, uint64_t *offset,
                 struct object **memory_out);

/* ---- memory.c ---- */

void memory_begin(struct object *memory, uint64_t bytes);
void memory_end(struct object *memory);
void memory_resize(struct object *memory, uint64_t bytes);
uint64_t memory_describe(const struct object *memory, struct memory_info *info_out, uint64_t offset);
err_t memory_supply(struct object *memory, uint64_t offset, const char *from, uint64_t bytes, bool pins);
err_t memory_unpin(struct object *memory, uint64_t offset);
void memory_evict(struct object *memory, uint64_t offset, uint64_t end);
uint64_t memory_take_dirty(struct object *memory, uint64_t offset, uint64_t most_bytes);
