/* Operations of Endpoints, Replies and Notifications. */
#include "control_local.h"

err_t control_ENDPOINT_BIND(struct control *c)
{
    struct endpoint *e = container_of(c->object, struct endpoint, object);
    struct notification *n = NULL;
    if (c->a != HANDLE_NONE) {
        err_t err = handle_object(c->self, c->a, OBJECT_NOTIFICATION, RIGHT_WAIT, &n);
        if (err != E_OK)
            return err;
        if (n->handler)
            return E_NOT_SUPPORTED;
    }
    return endpoint_bind(e, n);
}

err_t control_REPLY_INFO(struct control *c)
{
    c->value = reply_call(c->object) != NULL;
    return E_OK;
}

err_t control_REPLY_SHARE(struct control *c)
{
    const struct call *call = reply_call(c->object);
    if (!call)
        return E_GONE;
    const struct budget *b = call->thread ? call->thread->process->object.budget->sharer : NULL;
    c->value = b ? b->object.serial << SHARE_ID_SHIFT | (b->share.batch ? SHARE_IS_BATCH : 0)
                 : call->sender_node << SHARE_ID_SHIFT | SHARE_IS_REMOTE;
    return E_OK;
}

err_t control_REPLY_GRANT(struct control *c)
{
    const struct call *call = reply_call(c->object);
    struct memory *m;
    if (!call || !call->thread)
        return call ? E_NODE_BOUND : E_GONE;
    const err_t err = handle_object(c->self, c->a, OBJECT_MEMORY, RIGHT_READ | RIGHT_TRANSFER, &m);
    if (err != E_OK || !(m->flags & MEMORY_FILE || m->pager))
        return err != E_OK ? err : E_NOT_SUPPORTED;
    grant_begin(call->thread, m, c->b != 0);
    return E_OK;
}

err_t control_REPLY_GRANT_TIMED(struct control *c)
{
    const struct call *call = reply_call(c->object);
    struct memory *m;
    if (!call || !call->thread)
        return call ? E_NODE_BOUND : E_GONE;
    const err_t err = handle_object(c->self, c->a, OBJECT_MEMORY, RIGHT_READ | RIGHT_TRANSFER | RIGHT_MANAGE, &m);
    if (err != E_OK || !m->pager)
        return err != E_OK ? err : E_NOT_SUPPORTED;
    c->value = grant_begin_timed(call->thread, m, (struct grant_deadline){c->b, c->c});
    return E_OK;
}

err_t control_NOTIFICATION_TIMER(struct control *c)
{
    return notification_timer(container_of(c->object, struct notification, object),
                              clock_to_node(c->object->budget, c->a), c->b);
}
