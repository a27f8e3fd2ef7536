/* Tells job servers that their allocations have changed. ../standing.c is the other side. */
#include "scheduler.h"

static struct listener {
    handle_t reply;
    uint64_t changes;
} listeners[CLUSTER_NODES_MAX];

/* Never 0, so that a new connection gets an answer at once. */
static struct scheduler_announcement_out announcement_of(const struct listener *listener)
{
    return (struct scheduler_announcement_out){.next = listener->changes + 1};
}

/* NULL: the caller's node has no valid number. */
static struct listener *listener_of(const struct request *r)
{
    const uint64_t node = r->remote ? r->sender_node : job_server.node;
    return node_number_is_valid(node) ? &listeners[node - 1] : NULL;
}

static err_t keep(struct listener *listener, struct request *r)
{
    if (listener->reply)
        os_handle_close(listener->reply);
    listener->reply = request_keep(r);
    return REPLY_LATER;
}

err_t handle_announcement(struct request *r, const struct scheduler_announcement_in *in,
                          struct scheduler_announcement_out *out)
{
    struct listener *listener = listener_of(r);
    if (!(r->badge & CLUSTER_MAY_ADMIN))
        return E_NO_RIGHT;
    if (!listener)
        return E_INVALID;
    *out = announcement_of(listener);
    if (out->next == in->seen)
        return keep(listener, r);
    return E_OK;
}

static void announce(struct listener *listener)
{
    listener->changes++;
    const struct scheduler_announcement_out out = announcement_of(listener);
    if (listener->reply)
        scheduler_announcement_reply(listener->reply, E_OK, &out);
    listener->reply = HANDLE_NONE;
}

void listeners_tell(const struct node_set *nodes)
{
    EACH_NODE_OF (node, nodes) {
        if (node == job_server.node)
            os_signal(job_server.runner_events, RUNNER_ALLOCATIONS);
        else
            announce(&listeners[node - 1]);
    }
}
