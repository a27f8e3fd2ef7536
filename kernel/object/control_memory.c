/* Operations of Memory. */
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
