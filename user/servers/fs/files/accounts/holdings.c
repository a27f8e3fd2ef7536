/* See holdings.h. A user has a row only while it holds something. */
#include "files/accounts/holdings.h"
#include "files/accounts/usage.h"

#include <base/shares.h>

struct holder {
    uint32_t user;
    uint64_t amounts[RESOURCES];
};

static const char *const names[RESOURCES] = {
    [RESOURCE_LOCKS] = "file locks in /data",
    [RESOURCE_LOCK_WAITERS] = "calls that wait for file locks in /data",
    [RESOURCE_PARKED_CALLS] = "waiting calls in /data",
    [RESOURCE_OPEN_FILES] = "open files in /data",
    [RESOURCE_SHARED_MAPS] = "shared mappings of /data",
    [RESOURCE_LENT_MAPS] = "large private mappings of /data",
    [RESOURCE_COPIES] = "small private mappings of /data",
    [RESOURCE_COPIED_BYTES] = "memory for private mappings of /data",
};

static struct holder *find_holder(const struct fs *fs, uint32_t user)
{
    EACH (struct holder, holder, fs->accounts->holders) {
        if (holder->user == user)
            return holder;
    }
    return NULL;
}

uint64_t holding_room(struct fs *fs, uint32_t user, enum resource resource, uint64_t capacity)
{
    struct share_use use = {.capacity = capacity};
    EACH (const struct holder, holder, fs->accounts->holders) {
        use.used += holder->amounts[resource];
        if (holder->user == user)
            use.held = holder->amounts[resource];
    }
    return share_left(user, use);
}

bool holding_fits(struct fs *fs, struct holding wanted, uint64_t capacity)
{
    if (wanted.amount <= holding_room(fs, wanted.user, wanted.resource, capacity))
        return true;
    host_share_refused(fs, wanted.user, names[wanted.resource]);
    return false;
}

void holding_add(struct fs *fs, struct holding wanted)
{
    const struct holder first = {.user = wanted.user};
    if (!wanted.amount)
        return;
    struct holder *holder = find_holder(fs, wanted.user);
    if (!holder)
        holder = array_add(&fs->accounts->holders, SLICE_OF(first));
    holder->amounts[wanted.resource] += wanted.amount;
}

bool holding_begin(struct fs *fs, struct holding wanted, uint64_t capacity)
{
    if (!holding_fits(fs, wanted, capacity))
        return false;
    holding_add(fs, wanted);
    return true;
}

void holding_end(struct fs *fs, struct holding held)
{
    static const uint64_t nothing[RESOURCES];
    struct array *all = &fs->accounts->holders;
    if (!held.amount)
        return;
    struct holder *holder = find_holder(fs, held.user);
    ASSERT(holder && holder->amounts[held.resource] >= held.amount);
    holder->amounts[held.resource] -= held.amount;
    if (memcmp(holder->amounts, nothing, sizeof nothing) != 0)
        return;
    all->bytes -= sizeof *holder;
    *holder = ((const struct holder *)all->at)[all->bytes / sizeof *holder];
}
