/* Operations of Memory. */
#include <abi/pager.h>

#include "control_local.h"

static struct memory *memory_of(struct control *c)
{
    return container_of(c->object, struct memory, object);
}

err_t control_MEMORY_INFO(struct control *c)
{
    const struct memory *m = memory_of(c);
    struct memory_info info = {
        .bytes = m->pages * PAGE_BYTES,
        .resident_bytes = m->resident * PAGE_BYTES,
        .flags = m->flags,
        .sealed = m->sealed,
    };
    if (c->b)
        c->value = memory_next_resident(m, c->b / PAGE_BYTES) * PAGE_BYTES;
    return copy_to_user(c->a, &info, sizeof(info));
}

err_t control_MEMORY_SEAL(struct control *c)
{
    return memory_seal(memory_of(c));
}

err_t control_MEMORY_USERS(struct control *c)
{
    c->value = c->object->refs - 2; /* without this handle and this call */
    return E_OK;
}

err_t control_MEMORY_RECALL(struct control *c)
{
    grants_recall(memory_of(c));
    return E_OK;
}

err_t control_MEMORY_RESIZE(struct control *c)
{
    return memory_resize(memory_of(c), c->a);
}

err_t control_MEMORY_TAKE_DIRTY(struct control *c)
{
    c->value = memory_take_dirty(memory_of(c), c->a / PAGE_BYTES, c->b / PAGE_BYTES);
    return E_OK;
}

err_t control_MEMORY_MAKE_CACHE(struct control *c)
{
    struct memory *m = memory_of(c);
    if (c->self->object.budget->flags & BUDGET_PROGRAMS) /* a checkpoint could not save it */
        return E_NO_RIGHT;
    if (!m->by_use || !(m->flags & MEMORY_SHARED) || m->resident || m->pager || m->sealed || m->writable_regions)
        return E_INVALID;
    m->sealed = !(m->flags & MEMORY_FILE);
    m->pager = m->object.budget->object.serial;
    list_append(&caches, &m->cache_node);
    return E_OK;
}

err_t control_MEMORY_SUPPLY(struct control *c)
{
    struct memory *m = memory_of(c);
    const uint64_t size = m->pager ? m->pages * PAGE_BYTES : 0;
    if (c->a % PAGE_BYTES || c->a > size || c->c > size - c->a || c->c > SUPPLY_BYTES_MAX)
        return E_RANGE;
    return cache_supply(m, c->a / PAGE_BYTES, c->b, c->c, c->d);
}

err_t control_MEMORY_UNPIN(struct control *c)
{
    return cache_unpin(memory_of(c), c->a / PAGE_BYTES);
}

err_t control_MEMORY_EVICT(struct control *c)
{
    struct memory *m = memory_of(c);
    for (uint64_t at = c->a / PAGE_BYTES, end = c->b / PAGE_BYTES; m->cached && at < m->pages && at < end;
         sched_pace(0))
        at = cache_evict_leaf(m, at, end, 0);
    return E_OK;
}
