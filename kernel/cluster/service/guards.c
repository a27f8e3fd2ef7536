/* Endpoints that are bound to a lock. Their guards are raised by what this node learns of the lock, so that a fence is
 * void here whether or not whoever was granted the lock later ever calls. */
#include "service_private.h"

struct guarded {
    struct list node;          /* in cluster.guarded */
    struct endpoint *endpoint; /* a reference */
    uint64_t serial;           /* of the process that bound it */
    struct endpoint_guard guard;
    uint32_t name_bytes;
    char name[CLUSTER_LOCK_NAME_MAX];
};

static struct guarded *find(const struct endpoint *e)
{
    list_for_each(node, &cluster.guarded)
    {
        struct guarded *g = container_of(node, struct guarded, node);
        if (g->endpoint == e)
            return g;
    }
    return NULL;
}

static uint32_t count_of(uint64_t serial)
{
    uint32_t count = 0;
    list_for_each(node, &cluster.guarded) count += container_of(node, struct guarded, node)->serial == serial;
    return count;
}

/* Charged to the endpoint, like its guard. */
static struct guarded *add(struct endpoint *e, uint64_t serial, struct tables_text name)
{
    struct guarded *g;
    if (object_alloc(&e->object, sizeof(*g), &g) != E_OK)
        return NULL;
    object_get(&e->object);
    g->endpoint = e;
    g->serial = serial;
    cluster_lock_id(name, g->guard.lock);
    g->name_bytes = name.bytes;
    memcpy(g->name, name.at, name.bytes);
    list_append(&cluster.guarded, &g->node);
    return g;
}

static void forget(struct guarded *g)
{
    list_remove(&g->node);
    object_uncharge(&g->endpoint->object, sizeof(*g));
    object_put(&g->endpoint->object);
    kfree(g, sizeof(*g));
}

/* To what the tables say now. E_GONE: the endpoint has ended. */
static err_t raise(struct guarded *g, const struct tables *t)
{
    tables_lock_floor(t, text_of(g->name, g->name_bytes), &g->guard.exclusive, &g->guard.shared);
    return endpoint_guard(g->endpoint, &g->guard);
}

static err_t bind(struct request *r, struct endpoint *e, struct tables_text name, const struct tables *t)
{
    uint64_t lock[2];
    struct guarded *g = find(e);
    cluster_lock_id(name, lock);
    if (g)
        return memcmp(lock, g->guard.lock, sizeof(lock)) ? E_BUSY : raise(g, t);
    if (count_of(r->serial) >= CLUSTER_GUARDS_PER_PROCESS)
        return E_FULL;
    g = add(e, r->serial, name);
    err_t err = g ? raise(g, t) : E_NO_MEMORY;
    if (g && err)
        forget(g);
    return err;
}

/* What was granted is read as of now, so that a server which was restarted, here or elsewhere, begins with that. */
static void read_guard(struct request *r, const struct tables *t)
{
    DECODE(guard, r)
    const struct handle_ref *ref = &r->refs[in.endpoint - 1];
    err_t err = E_NO_RIGHT;
    if (ref->object->type != OBJECT_ENDPOINT)
        err = E_WRONG_TYPE;
    else if (ref->rights & RIGHT_RECV) {
        uint64_t flags = cluster_enter();
        err = bind(r, container_of(ref->object, struct endpoint, object), text_of(in.name, in.name_length), t);
        cluster_leave(flags);
    }
    cluster_answer(r, err, NULL);
}

void cluster_guards_see(const struct ipc_fence *f)
{
    struct endpoint_guard seen = {.lock = {f->lock[0], f->lock[1]}};
    *(f->shared ? &seen.shared : &seen.exclusive) = f->value;
    uint64_t flags = cluster_enter();
    list_for_each(node, &cluster.guarded)
    {
        const struct guarded *g = container_of(node, struct guarded, node);
        (void)endpoint_guard(g->endpoint, &seen); /* refused by those of other locks, and by what has ended */
    }
    cluster_leave(flags);
}

void cluster_guards_run(void)
{
    const struct tables *t = node_tables(cluster.node);
    bool changed = t && tables_requests_revision(t) != cluster.guarded_at;
    if (list_empty(&cluster.guarded))
        return;
    uint64_t flags = cluster_enter();
    list_for_each_safe(node, &cluster.guarded)
    {
        struct guarded *g = container_of(node, struct guarded, node);
        if (g->endpoint->object.dead || (changed && raise(g, t) != E_OK))
            forget(g);
    }
    cluster_leave(flags);
    if (changed)
        cluster.guarded_at = tables_requests_revision(t);
}

const struct service_op service_guard_op = {.begin = service_ask_read, .read = read_guard};
