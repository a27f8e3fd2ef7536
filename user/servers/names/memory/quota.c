/* Reservations of memory for files; quota.h has the rules. */
#include "memfs.h"

#include <base/compare.h>
#include <base/shares.h>

#define ACCOUNT_LEAST_PARTS 4u /* an account is assured of one such part of least_pages, and an admin of all */

static struct quota *payer_of(const struct memfs *fs, uint32_t node)
{
    const struct quota *own = &fs->nodes[node].quota;
    struct quota *payer = &fs->nodes[own->payer].quota;
    return payer->reserved_pages && payer->serial == own->serial ? payer : NULL;
}

static uint32_t difference(uint64_t limit, uint64_t used)
{
    if (limit <= used)
        return 0;
    return limit - used > UINT32_MAX ? UINT32_MAX : (uint32_t)(limit - used);
}

void quota_reserve(struct memfs *fs, uint32_t dir, uint32_t pages)
{
    struct quotas *all = &fs->quotas;
    struct quota *q = &fs->nodes[dir].quota;
    if (q->reserved_pages) {
        uint32_t *link = &all->first;
        while (*link != dir)
            link = &fs->nodes[*link].quota.next;
        *link = q->next;
        all->reserved_pages -= q->reserved_pages;
        all->unpaid_pages += q->paid_pages;
        *q = (struct quota){0};
    }
    if (!pages)
        return;
    *q = (struct quota){.payer = dir, .serial = ++all->last_serial, .reserved_pages = pages, .next = all->first};
    all->first = dir;
    all->reserved_pages += pages;
}

bool quota_is_paid(const struct memfs *fs, uint32_t node)
{
    return payer_of(fs, node);
}

uint64_t quota_unpaid_limit(const struct memfs *fs)
{
    const struct quotas *all = &fs->quotas;
    if (!all->reserved_pages)
        return UINT64_MAX;
    const uint64_t unreserved = difference(all->node_pages, all->reserved_pages);
    return unreserved > all->least_pages ? unreserved : all->least_pages;
}

/* What a reservation pays for is taken to belong to the owner of its directory. */
static uint32_t unpaid_pages_of(const struct memfs *fs, uint32_t user)
{
    uint32_t pages = memfs_holding(fs, user)->pages;
    for (uint32_t dir = fs->quotas.first; dir != MEMFS_ROOT; dir = fs->nodes[dir].quota.next)
        if (holder_user(fs->nodes[dir].user) == user)
            pages = difference(pages, fs->nodes[dir].quota.paid_pages);
    return pages;
}

uint32_t quota_left(const struct memfs *fs, uint32_t node)
{
    const struct quotas *all = &fs->quotas;
    const struct quota *payer = payer_of(fs, node);
    if (payer)
        return difference(payer->reserved_pages, payer->paid_pages);
    if (!all->reserved_pages)
        return UINT32_MAX;
    const uint32_t user = holder_user(fs->nodes[node].user);
    const struct share_use use = {quota_unpaid_limit(fs), all->unpaid_pages, unpaid_pages_of(fs, user)};
    const uint64_t assured = user == OWNER_ADMIN ? all->least_pages : all->least_pages / ACCOUNT_LEAST_PARTS;
    return larger((uint32_t)share_left(user, use), difference(assured, use.held));
}

void quota_charge(struct memfs *fs, uint32_t node, uint32_t pages)
{
    struct quota *own = &fs->nodes[node].quota, *payer = payer_of(fs, node);
    if (payer)
        payer->paid_pages = payer->paid_pages - own->pages + pages;
    else
        fs->quotas.unpaid_pages = fs->quotas.unpaid_pages - own->pages + pages;
    if (fs->nodes[node].area)
        area_account(fs->nodes[node].area)->memory_pages += (uint64_t)pages - own->pages;
    memfs_holding(fs, fs->nodes[node].user)->pages += pages - own->pages;
    own->pages = pages;
}

void quota_adopt(struct memfs *fs, uint32_t node, uint64_t share, uint32_t growth)
{
    struct quota *own = &fs->nodes[node].quota;
    const uint32_t pages = own->pages;
    uint32_t dir = fs->quotas.first;
    while (dir != MEMFS_ROOT && fs->nodes[dir].quota.share != share)
        dir = fs->nodes[dir].quota.next;
    if (dir == MEMFS_ROOT || payer_of(fs, node) || quota_left(fs, dir) < (uint64_t)pages + growth)
        return;
    quota_charge(fs, node, 0);
    own->payer = dir;
    own->serial = fs->nodes[dir].quota.serial;
    quota_charge(fs, node, pages);
}
