/* Asking a peer for one of its well-known endpoints. */
#include "remote_private.h"

static void finish(struct remote_peer *p, struct remote_find_slot *f, err_t err, struct handle_ref *found)
{
    remote_map_remove(&p->finds, &f->entry);
    if (f->done)
        f->done(f->context, err, found);
    else if (found->object)
        handle_ref_drop(found);
    remote_free(f, sizeof *f);
}

static void find_here(const char *name, remote_found_fn *done, void *context)
{
    struct handle_ref *offer = remote_offer_find(name);
    struct handle_ref found = {0};
    if (offer)
        found = handle_ref_dup(offer, offer->rights);
    done(context, offer ? E_OK : E_NOT_FOUND, &found);
}

void remote_find(uint32_t node, const char *name, remote_found_fn *done, void *context)
{
    struct handle_ref none = {0};
    if (node == 0 || remote_is_self(node)) {
        find_here(name, done, context);
        return;
    }
    struct remote_peer *p = remote_peer_get(node);
    struct remote_find_slot *f = p && p->up && p->finds.count < REMOTE_FINDS ? remote_alloc(sizeof *f) : NULL;
    if (!f) {
        done(context, E_NOT_DELIVERED, &none);
        return;
    }
    *f = (struct remote_find_slot){.done = done, .context = context};
    remote_map_add_new(&p->finds, &f->entry);
    struct remote_message m = {.kind = REMOTE_FIND, .call = (uint32_t)f->entry.key};
    for (uint32_t i = 0; i < REMOTE_NAME_MAX && name[i]; i++)
        m.name[i] = name[i];
    if (!remote_enqueue(p, &m, false))
        finish(p, f, E_NOT_DELIVERED, &none);
}

void remote_find_cancel(void *context)
{
    for (uint32_t node = 1; node <= CLUSTER_NODES_MAX; node++) {
        struct remote_peer *p = remote_peer_get(node);
        for (struct remote_find_slot *f = p ? remote_map_next(&p->finds, NULL) : NULL; f;
             f = remote_map_next(&p->finds, &f->entry))
            if (f->context == context)
                f->done = NULL;
    }
}

bool remote_receive_find(struct remote_peer *p, const struct remote_message *m)
{
    struct remote_message answer = {.kind = REMOTE_FOUND, .call = m->call, .outcome = E_NOT_FOUND};
    struct handle_ref *offer = remote_offer_find(m->name);
    if (offer) {
        struct handle_ref ref = handle_ref_dup(offer, offer->rights);
        answer.outcome = remote_export(p, &ref, &answer.handles[0]);
        bool queued = remote_enqueue(p, &answer, true) != NULL;
        handle_ref_drop(&ref);
        return queued;
    }
    return remote_enqueue(p, &answer, true) != NULL;
}

bool remote_receive_found(struct remote_peer *p, const struct remote_message *m)
{
    struct remote_find_slot *f = remote_map_find(&p->finds, m->call);
    if (!f)
        return false;
    struct handle_ref found = {0};
    err_t err = m->outcome < E_COUNT ? m->outcome : E_UNKNOWN;
    if (err == E_OK)
        err = remote_import_handle(p, &m->handles[0], &found);
    finish(p, f, err, &found);
    return true;
}

void remote_finds_end(struct remote_peer *p)
{
    struct handle_ref none = {0};
    for (struct remote_find_slot *f; (f = remote_map_next(&p->finds, NULL));)
        finish(p, f, E_NOT_DELIVERED, &none);
}
