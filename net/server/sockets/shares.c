/* See shares.h. */
#include "shares.h"

#include "ephemeral.h"

#include <abi/roles.h>
#include <base/assert.h>
#include <os/shares.h>
#include <port/heap.h>

enum { DESCRIPTORS_MAX = 1280 /* each takes one of the server's handles */ };

static struct share *shares;
static struct {
    const char *resource;
    uint32_t capacity, used;
} counts[COUNTED_KINDS] = {[COUNTED_TCP_PORTS] = {"TCP ports", EPHEMERAL_PORTS, 0},
                           [COUNTED_UDP_PORTS] = {"UDP ports", EPHEMERAL_PORTS, 0},
                           [COUNTED_DESCRIPTORS] = {"descriptors in transit", DESCRIPTORS_MAX, 0}};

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

static struct share_use use_of(const struct share *share, enum counted kind)
{
    return (struct share_use){counts[kind].capacity, counts[kind].used, share->held[kind]};
}

uint32_t share_unused(enum counted kind)
{
    return counts[kind].capacity - counts[kind].used;
}

bool share_may_take(const struct share *share, enum counted kind)
{
    return share_grants(share->user, use_of(share, kind), 1);
}

bool share_take(struct share *share, enum counted kind)
{
    if (!os_share_grants(share->user, use_of(share, kind), 1, counts[kind].resource))
        return false;
    counts[kind].used++;
    share->held[kind]++;
    return true;
}

void share_give(struct share *share, enum counted kind, uint32_t count)
{
    ASSERT(count <= share->held[kind]);
    counts[kind].used -= count;
    share->held[kind] -= count;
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
    return share && user != OWNER_ADMIN && share->bytes >= SHARE_FACTOR * heap_room_bytes();
}
