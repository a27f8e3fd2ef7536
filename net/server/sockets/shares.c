/* See shares.h. */
#include "shares.h"

#include <abi/roles.h>
#include <base/assert.h>
#include <port/heap.h>

static struct share *shares;

static struct share **find(uint32_t user)
{
    struct share **link = &shares;
    while (*link && (*link)->user != user)
        link = &(*link)->next;
    return link;
}

struct share *share_open(uint32_t user, size_t bytes)
{
    struct share **link = find(user);
    if (!*link)
        *link = heap_allocate_zeroed(1, sizeof **link);
    if (!*link)
        return NULL;
    (*link)->user = user;
    share_charge(*link, bytes);
    return *link;
}

void share_charge(struct share *share, size_t bytes)
{
    share->bytes += bytes;
}

void share_refund(struct share *share, size_t bytes)
{
    ASSERT(bytes <= share->bytes);
    share->bytes -= bytes;
    if (share->bytes)
        return;
    *find(share->user) = share->next;
    heap_free(share);
}

bool share_is_tight(const struct share *share)
{
    return heap_is_tight() || (share->user != OWNER_ADMIN && share->bytes >= heap_room_bytes() / 2);
}

bool share_is_low(const struct share *share)
{
    return share->user == OWNER_ADMIN ? heap_is_low() : share->bytes >= heap_room_bytes();
}

bool share_is_spent(uint32_t user)
{
    const struct share *share = *find(user);
    return share && user != OWNER_ADMIN && share->bytes >= 4 * heap_room_bytes();
}
