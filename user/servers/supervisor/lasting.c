/* What outlives a server's restart: a Budget, and Memories with the server's notes about them. */
#include "supervisor.h"

#include <abi/paging.h>
#include <os/startup.h>
#include <os/syscall.h>

#define OTHER_HANDLES 1024u
#define PAIRS_MAX     ((HANDLES_MAX - OTHER_HANDLES) / 2)

static struct pair {
    const struct instance *owner; /* NULL: free, and the key is 0 */
    uint64_t key;
    handle_t memory, notes;
} pairs[PAIRS_MAX];

static struct instance *owner_of(const struct request *r)
{
    struct instance *caller = caller_of(r);
    return caller && caller->manifest->lasting ? caller : NULL;
}

static struct pair *find(const struct instance *owner, uint64_t key)
{
    for (struct pair *p = pairs; p < pairs + PAIRS_MAX; p++)
        if (p->owner == owner && p->key == key)
            return p;
    return NULL;
}

static err_t forget(const struct instance *owner, uint64_t key)
{
    struct pair *p = find(owner, key);
    if (!p)
        return E_NOT_FOUND;
    os_handle_close(p->memory);
    os_handle_close(p->notes);
    *p = (struct pair){0};
    return E_OK;
}

err_t lasting_budget(struct request *r, const struct supervisor_lasting_budget_in *in,
                     struct supervisor_lasting_budget_out *out)
{
    struct instance *owner = owner_of(r);
    err_t err = E_OK;
    if (!owner)
        return E_ACCESS;
    if (!owner->lasting_budget)
        err = os_create(os_budget(), OBJECT_BUDGET, memory_limit(owner->manifest),
                        LABEL_FIRST + INSTANCES_MAX + r->badge, BUDGET_BY_USE, &owner->lasting_budget);
    out->budget = owner->lasting_budget;
    return err;
}

err_t lasting_keep(struct request *r, const struct supervisor_keep_in *in, struct supervisor_keep_out *out)
{
    const struct instance *owner = owner_of(r);
    if (!owner)
        return E_ACCESS;
    (void)forget(owner, in->key);
    struct pair *p = find(NULL, 0);
    if (!p)
        return E_FULL;
    *p = (struct pair){owner, in->key, request_take(r, in->memory), request_take(r, in->notes)};
    return E_OK;
}

err_t lasting_kept(struct request *r, const struct supervisor_kept_in *in, struct supervisor_kept_out *out)
{
    const struct instance *owner = owner_of(r);
    if (!owner)
        return E_ACCESS;
    for (uint32_t i = in->position; i < PAIRS_MAX; i++) {
        if (pairs[i].owner == owner) {
            *out = (struct supervisor_kept_out){.next = i + 1, .memory = pairs[i].memory, .notes = pairs[i].notes};
            return E_OK;
        }
    }
    return E_NOT_FOUND;
}

err_t lasting_forget(struct request *r, const struct supervisor_forget_in *in, struct supervisor_forget_out *out)
{
    return owner_of(r) ? forget(owner_of(r), in->key) : E_ACCESS;
}
