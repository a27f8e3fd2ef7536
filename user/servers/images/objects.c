/* The table of badges. A badge is a slot's generation << 32 | its index + 1. The generation keeps a request that is
 * still on its way to a worker from finding the slot's next object.
 *
 * `lock` guards the table. It may be taken under a layer's mutex, never the reverse. The table has one hold on each
 * object, so a worker that finds an object under `lock` can add its own. */
#include "layers/layer_events.h"

#include <abi/mounts.h>
#include <base/assert.h>
#include <stdlib.h>

#define VISITED_INODES (LAYER_NEW_INODES + LAYER_NEW_INODES / 2) /* no new directory reaches these */
#define VISITED_LAYERS (1u << 29)
#define OPEN_FILES_MAX 16384u /* of one root */
#define KNOWN_RESERVE  4096u  /* more for known files, so that a program can fork in a layer that another has filled */
#define CALLER_RIGHTS  (RIGHT_CALL | RIGHT_DUP | RIGHT_TRANSFER | RIGHT_INFO)

struct slot {
    struct object *object;
    uint32_t generation;
    uint32_t next_free; /* an index + 1, or 0 */
};

handle_t server_endpoint;

static struct os_mutex lock;
static struct slot *slots;
static uint32_t slot_count, first_free;

static bool grow(void)
{
    uint32_t count = slot_count * 2 + 64;
    struct slot *more = realloc(slots, count * sizeof *more);
    if (!more)
        return false;
    for (slots = more; slot_count < count; first_free = ++slot_count)
        slots[slot_count] = (struct slot){.next_free = first_free};
    return true;
}

/* 0: no memory. */
static uint64_t enter(struct object *o)
{
    uint64_t badge = 0;
    os_mutex_lock(&lock);
    if (first_free || grow()) {
        struct slot *s = &slots[first_free - 1];
        badge = (uint64_t)s->generation << 32 | first_free;
        first_free = s->next_free;
        s->object = o;
    }
    os_mutex_unlock(&lock);
    return badge;
}

/* With the lock. */
static struct slot *slot_of(uint64_t badge)
{
    uint32_t index = (uint32_t)badge - 1;
    return index < slot_count && slots[index].object && slots[index].generation == badge >> 32 ? &slots[index] : NULL;
}

static struct object *take_out(uint64_t badge)
{
    os_mutex_lock(&lock);
    struct slot *s = slot_of(badge);
    struct object *o = s ? s->object : NULL;
    if (s) {
        *s = (struct slot){NULL, s->generation + 1, first_free};
        first_free = (uint32_t)badge;
    }
    os_mutex_unlock(&lock);
    return o;
}

err_t object_create(struct layer *l, struct entry *e, uint32_t flags, handle_t *handle_out)
{
    const uint32_t most = OPEN_FILES_MAX + (flags & OBJECT_KNOWN ? KNOWN_RESERVE : 0);
    struct object *o = l->badges <= most ? malloc(sizeof *o) : NULL;
    if (!o)
        return E_FULL;
    *o = (struct object){.layer = l,
                         .entry = e,
                         .flags = flags & ~(OBJECT_VISIT | OBJECT_KNOWN),
                         .holds = 1,
                         .is_visit = flags & OBJECT_VISIT};
    uint64_t badge = enter(o);
    err_t err = E_NO_MEMORY;
    if (badge)
        err = os_handle_mint(server_endpoint, badge, CALLER_RIGHTS, handle_out);
    if (err) {
        take_out(badge);
        free(o);
        return err;
    }
    l->badges++;
    if (e)
        e->opens++;
    events_of_object(o, IN_OPEN);
    return E_OK;
}

/* An image's directory has one inode number in all layers, although each has its own files in it. A visitor sees
 * several layers, and diff -r would take two such directories for the same. */
void object_show_attributes(const struct object *o, struct file_attributes *attributes)
{
    if (o->is_visit && attributes->kind == FILE_DIRECTORY && attributes->inode < LAYER_NEW_INODES)
        attributes->inode =
            VISITED_INODES + ((uint64_t)o->layer->number % VISITED_LAYERS << 32) + (uint32_t)attributes->inode;
}

struct object *object_hold(uint64_t badge)
{
    os_mutex_lock(&lock);
    const struct slot *s = slot_of(badge);
    struct object *o = s ? s->object : NULL;
    if (o)
        __atomic_add_fetch(&o->holds, 1, __ATOMIC_RELAXED);
    os_mutex_unlock(&lock);
    return o;
}

void object_release(struct object *o)
{
    struct layer *l = o->layer;
    if (__atomic_sub_fetch(&o->holds, 1, __ATOMIC_ACQ_REL))
        return;
    os_mutex_lock(&l->mutex);
    ASSERT(l->badges > 0);
    events_of_object(o, IN_CLOSE_NOWRITE);
    if (o->copy)
        os_handle_close(o->copy);
    if (o->entry)
        entry_close(o->entry);
    bool was_last = --l->badges == 0;
    struct environment *environment = l->environment; /* which may destroy the layer from now on */
    os_mutex_unlock(&l->mutex);
    free(o);
    if (was_last && environment)
        environment_tidy(environment);
    else if (was_last)
        layer_destroy(l);
}

void object_closed(uint64_t badge)
{
    struct object *o = take_out(badge);
    if (o)
        object_release(o);
}
