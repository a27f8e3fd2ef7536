/* Handle tables: index and generation to object and rights. Chunks are added on demand, charged to the process. */
#include <kernel/debug.h>
#include <kernel/ipc.h>
#include <kernel/mm.h>
#include <kernel/process.h>

#define CHUNK_BYTES (HANDLE_CHUNK * sizeof(struct handle_entry))
#define CHUNK_COST  (CHUNK_BYTES + sizeof(struct handle_entry *))

static size_t directory_bytes(uint32_t chunks)
{
    return (chunks + 1) * sizeof(struct handle_entry *);
}

static err_t table_grow(struct process *p)
{
    struct handle_table *t = &p->handles;
    const uint32_t count = t->capacity / HANDLE_CHUNK;
    const struct budget *b = p->object.budget;
    if (t->capacity >= ((b->flags & BUDGET_BY_USE) || b == &root_budget ? HANDLES_BOUND : HANDLES_MAX))
        return E_FULL;
    err_t err = object_charge(&p->object, CHUNK_COST);
    if (err != E_OK)
        return err;
    struct handle_entry *chunk = kalloc(CHUNK_BYTES), **chunks = kalloc(directory_bytes(count + 1));
    if (!chunk || !chunks) {
        kfree(chunk, CHUNK_BYTES);
        kfree(chunks, directory_bytes(count + 1));
        object_uncharge(&p->object, CHUNK_COST);
        return E_NO_MEMORY;
    }
    __builtin_memcpy(chunks, t->chunks, count * sizeof *chunks);
    kfree(t->chunks, directory_bytes(count));
    t->chunks = chunks;
    t->chunks[count] = chunk;
    for (uint32_t i = HANDLE_CHUNK; i-- > 0;) {
        chunk[i].generation = 1;
        chunk[i].next_free = t->free;
        t->free = t->capacity + i + 1;
    }
    t->capacity += HANDLE_CHUNK;
    return E_OK;
}

err_t handle_reserve(struct process *p, uint32_t count)
{
    if (p->ending)
        return E_GONE;
    while (p->handles.capacity - p->handles.used < count) {
        err_t err = table_grow(p);
        if (err != E_OK)
            return err;
    }
    return E_OK;
}

err_t handle_decode_any(struct process *p, uint64_t h, enum object_type type, uint32_t rights,
                        struct handle_entry **out)
{
    struct handle_entry *e = h >> 32 ? NULL : handle_entry(&p->handles, (handle_t)h);
    if (!e)
        return E_BAD_HANDLE;
    if (type != OBJECT_NONE && e->object->type != type)
        return E_WRONG_TYPE;
    if ((e->rights & rights) != rights)
        return E_NO_RIGHT;
    arch_speculation_barrier(); /* read as another type, an object has the program's numbers in place of pointers */
    *out = e;
    return E_OK;
}

err_t handle_decode(struct process *p, uint64_t h, enum object_type type, uint32_t rights, struct handle_entry **out)
{
    err_t err = handle_decode_any(p, h, type, rights, out);
    if (err != E_OK)
        return err;
    if ((*out)->object->dead || ((*out)->gate && (*out)->gate->revoked)) /* only Endpoints have a gate */
        return E_GONE;
    return E_OK;
}

err_t handle_object(struct process *p, uint64_t h, enum object_type type, uint32_t rights, void *object_out)
{
    struct object *o = handle_plain(&p->handles, h, type, rights);
    struct handle_entry *e;
    err_t err = E_OK;
    if (unlikely(!o)) {
        err = handle_decode(p, h, type, rights, &e);
        if (err != E_OK)
            return err;
        o = e->object;
    }
    arch_speculation_barrier();
    *(struct object **)object_out = o;
    return err;
}

handle_t handle_install(struct process *p, struct handle_ref *r)
{
    struct handle_table *t = &p->handles;
    assert(t->free != 0 && r->object);
    handle_t h = handle_slot_take(t, r->object, r->gate, r->rights);
    if (r->object->type == OBJECT_REPLY)
        reply_moved_into(r->object, p, h);
    *r = (struct handle_ref){0};
    return h;
}

err_t handle_insert(struct process *p, struct handle_ref *r, handle_t *out)
{
    err_t err = handle_reserve(p, 1);
    if (err != E_OK) {
        handle_ref_drop(r);
        return err;
    }
    *out = handle_install(p, r);
    return E_OK;
}

struct handle_ref handle_take(struct process *p, handle_t h)
{
    struct handle_entry *e = handle_entry(&p->handles, h);
    assert(e);
    struct handle_ref r = {e->object, e->gate, e->rights};
    handle_slot_release(&p->handles, e, h & 0xffff);
    return r;
}

void handle_close(struct process *p, handle_t h)
{
    struct handle_ref r = handle_take(p, h);
    handle_ref_drop(&r);
}

bool handle_any(struct process *p, handle_wanted wanted)
{
    for (uint32_t i = 0; i < p->handles.capacity; i++) {
        const struct object *o = handle_slot(&p->handles, i)->object;
        if (o && wanted(p, o))
            return true;
    }
    return false;
}

bool handle_table_drain(struct process *p, uint32_t limit)
{
    struct handle_table *t = &p->handles;
    while (t->used > 0 && limit > 0) {
        const uint32_t i = t->capacity - ++t->drained;
        assert(i < t->capacity);
        struct handle_entry *e = handle_slot(t, i);
        if (!e->object)
            continue;
        struct handle_ref r = {e->object, e->gate, e->rights};
        handle_slot_release(t, e, i);
        handle_ref_drop(&r);
        limit--;
    }
    return t->used > 0;
}

err_t handle_table_retain(struct process *p, uint64_t keep, uint32_t count)
{
    err_t err = count > HANDLES_BOUND ? E_RANGE : E_OK;
    for (uint32_t i = 0; i < count && err == E_OK; i++) {
        handle_t h = HANDLE_NONE;
        err = copy_from_user(&h, keep + i * sizeof h, sizeof h);
        struct handle_entry *e = handle_entry(&p->handles, h);
        if (e)
            e->kept = true;
    }
    for (uint32_t i = 0; i < p->handles.capacity; i++) {
        struct handle_entry *e = handle_slot(&p->handles, i);
        if (err == E_OK && e->object && !e->kept)
            handle_close(p, (handle_t)e->generation << HANDLE_INDEX_BITS | i);
        e->kept = false;
    }
    return err;
}

void handle_table_free(struct process *p)
{
    struct handle_table *t = &p->handles;
    assert(t->used == 0);
    for (uint32_t i = 0; i < t->capacity; i += HANDLE_CHUNK) {
        kfree(t->chunks[i / HANDLE_CHUNK], CHUNK_BYTES);
        object_uncharge(&p->object, CHUNK_COST);
    }
    kfree(t->chunks, directory_bytes(t->capacity / HANDLE_CHUNK));
    *t = (struct handle_table){0};
}
