#include "guard.h"
#include <base/compare.h>

err_t guard_admits(const struct endpoint_guard *g, const struct ipc_fence *f)
{
    if (!same_id(g->lock, f->lock))
        return E_NOT_FENCED;
    uint64_t floor = f->shared ? g->exclusive : larger(g->exclusive, g->shared);
    return f->value < floor ? E_STALE_FENCE : E_OK;
}

void guard_see(struct endpoint_guard *g, const struct ipc_fence *f)
{
    uint64_t *seen = f->shared ? &g->shared : &g->exclusive;
    *seen = larger(*seen, f->value);
}

err_t guard_join(struct endpoint_guard *g, const struct endpoint_guard *other)
{
    if (!same_id(g->lock, other->lock))
        return E_BUSY;
    g->exclusive = larger(g->exclusive, other->exclusive);
    g->shared = larger(g->shared, other->shared);
    return E_OK;
}
