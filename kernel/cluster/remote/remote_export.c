/* Handles that a peer was given: the only things here that it can name. */
#include "remote_private.h"

static bool remotable(const struct object *o)
{
    return o->type == OBJECT_ENDPOINT || o->type == OBJECT_NOTIFICATION || o->type == OBJECT_REPLY;
}

static uint64_t identity_of(const struct handle_ref *ref)
{
    return ref->gate ? (uintptr_t)ref->gate : (uintptr_t)ref->object;
}

static bool same(const struct handle_ref *a, const struct handle_ref *b)
{
    return a->object == b->object && a->gate == b->gate && a->rights == b->rights;
}

/* The export that shows *ref already, or NULL. Replies are never shared: each is moved once. */
static struct remote_export *find_same(struct remote_peer *p, const struct handle_ref *ref)
{
    if (ref->object->type == OBJECT_REPLY)
        return NULL;
    for (struct remote_entry *at = remote_map_find(&p->exported_objects, identity_of(ref)); at;
         at = remote_map_same_key(at)) {
        struct remote_export *e = container_of(at, struct remote_export, by_object);
        if (same(&e->ref, ref))
            return e;
    }
    return NULL;
}

static struct remote_export *add(struct remote_peer *p, struct handle_ref *ref)
{
    if (!remote_can_export(p, 1))
        return NULL;
    struct remote_export *e = p->spare_exports[--p->spare_export_count];
    remote_map_add_new(&p->exports, &e->entry);
    remote_map_add(&p->exported_objects, &e->by_object, identity_of(ref));
    handle_ref_move(ref, &e->ref);
    return e;
}

err_t remote_export(struct remote_peer *p, struct handle_ref *ref, struct remote_handle *out)
{
    uint64_t target;
    if (!remotable(ref->object))
        return E_NODE_BOUND;
    *out = (struct remote_handle){.type = ref->object->type, .rights = (uint16_t)ref->rights};
    const struct permissions *permitted = authority_permissions(ref->object);
    if (permitted) {
        out->whose = REMOTE_SERVICE;
        out->permitted = *permitted;
        return E_OK;
    }
    if (remote_import_target_of(p, ref->object, &target) && !(target & REMOTE_PUBLISHED_BIT)) {
        out->whose = REMOTE_YOURS;
        out->index = (uint32_t)target;
        return E_OK;
    }
    struct remote_export *e = find_same(p, ref);
    if (!e)
        e = add(p, ref);
    if (!e)
        return E_FULL;
    e->passings++;
    out->index = (uint32_t)e->entry.key;
    return E_OK;
}

void remote_unexport(struct remote_peer *p, const struct remote_handle *handles, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        if (handles[i].whose == REMOTE_MINE)
            (void)remote_export_release(p, handles[i].index, 1);
}

bool remote_can_export(struct remote_peer *p, uint32_t count)
{
    assert(count <= IPC_HANDLES_MAX);
    while (p->spare_export_count < count) {
        struct remote_export *e = remote_alloc(sizeof *e);
        if (!e)
            return false;
        p->spare_exports[p->spare_export_count++] = e;
    }
    return p->exports.count + count <= remote_handle_capacity();
}

static struct remote_export *find(struct remote_peer *p, uint64_t target)
{
    return remote_map_find(&p->exports, target);
}

struct handle_ref *remote_export_find(struct remote_peer *p, uint64_t target)
{
    if (target & REMOTE_PUBLISHED_BIT)
        return remote_published_find(target);
    struct remote_export *e = find(p, target);
    return e ? &e->ref : NULL;
}

bool remote_export_take(struct remote_peer *p, uint64_t target, struct handle_ref *out)
{
    struct remote_export *e = find(p, target);
    if (!e)
        return false;
    handle_ref_move(&e->ref, out);
    remote_map_remove(&p->exports, &e->entry);
    remote_map_remove(&p->exported_objects, &e->by_object);
    remote_free(e, sizeof *e);
    return true;
}

/* Out of the table first, then closed: closing may lead back here. */
static void drop(struct remote_peer *p, struct remote_export *e)
{
    struct handle_ref ref;
    if (remote_export_take(p, e->entry.key, &ref))
        handle_ref_drop(&ref);
}

bool remote_export_release(struct remote_peer *p, uint64_t target, uint32_t count)
{
    struct remote_export *e = find(p, target);
    if (!e || e->passings < count)
        return e == NULL; /* a Reply that was answered meanwhile is no longer there */
    e->passings -= count;
    if (e->passings == 0)
        drop(p, e);
    return true;
}

/* A Reply that the peer was passed: whether it was used there nobody knows. */
static void reply_lost(struct remote_peer *p, struct remote_export *e)
{
    struct handle_ref ref;
    (void)remote_export_take(p, e->entry.key, &ref);
    struct call *c = reply_use(&ref);
    if (c)
        call_fail(c, E_UNKNOWN);
}

void remote_exports_clear(struct remote_peer *p)
{
    for (struct remote_export *e; (e = remote_map_next(&p->exports, NULL));) {
        if (e->ref.object->type == OBJECT_REPLY)
            reply_lost(p, e);
        else
            drop(p, e);
    }
    while (p->spare_export_count > 0)
        remote_free(p->spare_exports[--p->spare_export_count], sizeof(struct remote_export));
}
