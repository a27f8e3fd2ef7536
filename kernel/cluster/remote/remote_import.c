/* Stand-ins for objects of a peer: Endpoints and Notifications whose receiver is this part of the kernel. */
#include "../service/reach.h"
#include "remote_private.h"

static err_t stand_in_request(struct endpoint *e, struct call *c)
{
    struct remote_import *i = e->context;
    if (i && !call_may_reach(c))
        return E_INTERRUPTED;
    return i ? remote_call_begin(i, c) : E_GONE;
}

static bool stand_in_cancelled(struct endpoint *e, struct call *c)
{
    return remote_call_cancelled(c); /* by the call: the stand-in may have lost its last handle since */
}

/* Tells the peer that we no longer hold what it passed. */
static void release_passings(struct remote_peer *p, uint64_t target, uint32_t count)
{
    if (count == 0 || !p->up)
        return;
    struct remote_message m = {.kind = REMOTE_RELEASE, .target = target, .count = count};
    (void)remote_enqueue(p, &m, true);
}

static void import_end(struct remote_import *i)
{
    if (i->signal)
        i->signal->signal = NULL; /* it is still sent */
    release_passings(i->peer, i->target, i->passings);
    remote_map_remove(&i->peer->imports, &i->entry);
    remote_free(i, sizeof *i);
}

static void stand_in_unused(struct endpoint *e)
{
    struct remote_import *i = e->context;
    e->context = NULL;
    if (i) {
        import_end(i);
        object_drop(&e->object);
    }
}

static const struct endpoint_handler stand_in_endpoint = {.request = stand_in_request,
                                                          .cancelled = stand_in_cancelled,
                                                          .interrupt = remote_call_interrupt,
                                                          .unused = stand_in_unused};

static void stand_in_signal(struct notification *n, uint64_t bits)
{
    struct remote_import *i = n->context;
    if (!i || !i->peer->up)
        return;
    struct remote_message m = {.kind = REMOTE_SIGNAL, .target = i->target, .bits = bits};
    if (i->signal) { /* not fetched yet: one message carries all bits */
        struct remote_message waiting;
        const char *wrong = remote_decode(i->signal->data, i->signal->bytes, &waiting);
        assert(!wrong);
        m.bits |= waiting.bits;
        i->signal->bytes = remote_encode(&m, i->signal->data, i->signal->room);
        assert(i->signal->bytes > 0);
        return;
    }
    i->signal = remote_enqueue(i->peer, &m, true);
    if (i->signal)
        i->signal->signal = i;
}

static void stand_in_notification_unused(struct notification *n)
{
    struct remote_import *i = n->context;
    n->context = NULL;
    if (i) {
        import_end(i);
        object_drop(&n->object);
    }
}

static const struct notification_handler stand_in_notification = {.signal = stand_in_signal,
                                                                  .unused = stand_in_notification_unused};

static struct remote_import *find(struct remote_peer *p, uint64_t target, uint8_t type)
{
    struct remote_import *i = remote_map_find(&p->imports, target);
    while (i && i->type != type)
        i = remote_map_same_key(&i->entry);
    return i;
}

static err_t make(struct remote_peer *p, uint64_t target, uint8_t type, struct remote_import **out)
{
    struct remote_import *i = p->imports.count < remote_handle_capacity() ? remote_alloc(sizeof *i) : NULL;
    if (!i)
        return E_FULL;
    *i = (struct remote_import){.peer = p, .target = target, .type = type};
    err_t err;
    if (type == OBJECT_ENDPOINT) {
        struct endpoint *e;
        err = endpoint_create_kernel(remote_budget(), &stand_in_endpoint, i, true, &e);
        i->object = err ? NULL : &e->object;
    } else {
        struct notification *n;
        err = notification_create_kernel(remote_budget(), &stand_in_notification, i, true, &n);
        i->object = err ? NULL : &n->object;
    }
    if (err) {
        remote_free(i, sizeof *i);
        return err;
    }
    remote_map_add(&p->imports, &i->entry, target);
    *out = i;
    return E_OK;
}

err_t remote_import_target(struct remote_peer *p, uint64_t target, uint8_t type, uint32_t rights, bool passed,
                           struct handle_ref *out)
{
    if (type == OBJECT_REPLY)
        return remote_reply_import(p, target, out);
    struct remote_import *i = find(p, target, type);
    if (!i) {
        err_t err = make(p, target, type, &i);
        if (err) {
            release_passings(p, target, passed);
            return err;
        }
    }
    i->passings += passed;
    uint32_t meaningful =
        RIGHT_DUP | RIGHT_TRANSFER | RIGHT_INFO | (type == OBJECT_ENDPOINT ? RIGHT_CALL : RIGHT_SIGNAL);
    *out = handle_ref_make(i->object, NULL, rights & meaningful);
    return E_OK;
}

/* This node's own service, with what the sender was permitted: it is local, and outlives the session. */
static err_t import_service(const struct remote_peer *p, const struct remote_handle *h, struct handle_ref *out)
{
    struct handle_ref own;
    err_t err = authority_receive(p->node, &h->permitted, &own);
    if (err)
        return err;
    *out = handle_ref_dup(&own, h->rights);
    handle_ref_drop(&own);
    return E_OK;
}

err_t remote_import_handle(struct remote_peer *p, const struct remote_handle *h, struct handle_ref *out)
{
    if (h->whose == REMOTE_SERVICE)
        return import_service(p, h, out);
    if (h->whose == REMOTE_MINE)
        return remote_import_target(p, h->index, h->type, h->rights, true, out);
    struct handle_ref *own = remote_export_find(p, h->index);
    if (!own || own->object->type != h->type || h->type == OBJECT_REPLY)
        return E_GONE;
    *out = handle_ref_dup(own, h->rights);
    return E_OK;
}

void remote_refs_drop(struct handle_ref *refs, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        if (refs[i].object)
            handle_ref_drop(&refs[i]);
}

err_t remote_import_all(struct remote_peer *p, const struct remote_message *m, struct handle_ref out[IPC_HANDLES_MAX])
{
    err_t err = E_OK;
    for (uint32_t i = 0; i < TAG_HANDLES(m->tag); i++) {
        out[i] = (struct handle_ref){0};
        if (!err)
            err = remote_import_handle(p, &m->handles[i], &out[i]);
        else if (m->handles[i].whose == REMOTE_MINE)
            release_passings(p, m->handles[i].index, 1);
    }
    if (err)
        remote_refs_drop(out, TAG_HANDLES(m->tag));
    return err;
}

void remote_imports_release(struct remote_peer *p, const struct remote_message *m)
{
    for (uint32_t i = 0; i < TAG_HANDLES(m->tag); i++)
        if (m->handles[i].whose == REMOTE_MINE)
            release_passings(p, m->handles[i].index, 1);
}

bool remote_import_target_of(const struct remote_peer *p, const struct object *o, uint64_t *target_out)
{
    if (!o->remote)
        return false;
    const struct remote_import *i = o->type == OBJECT_ENDPOINT ? container_of(o, struct endpoint, object)->context
                                                               : container_of(o, struct notification, object)->context;
    if (!i || i->peer != p)
        return false;
    *target_out = i->target;
    return true;
}

void remote_imports_clear(struct remote_peer *p)
{
    for (struct remote_import *i; (i = remote_map_next(&p->imports, NULL));) {
        struct object *o = i->object;
        i->passings = 0;
        if (i->type == OBJECT_ENDPOINT)
            container_of(o, struct endpoint, object)->context = NULL;
        else
            container_of(o, struct notification, object)->context = NULL;
        import_end(i);
        object_drop(o);
    }
}
