/* See holdings.h. A user has a row only while it holds something. */
#include "files/accounts/holdings.h"
#include "files/accounts/usage.h"

#include <base/shares.h>

struct user_total {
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

static struct user_total *find_total(const struct fs *fs, uint32_t user)
{
    EACH (struct user_total, total, fs->accounts->holdings) {
        if (total->user == user)
            return total;
    }
    return NULL;
}

uint64_t holding_room(struct fs *fs, uint32_t user, enum resource resource, uint64_t capacity)
{
    struct share_use use = {.capacity = capacity};
    EACH (const struct user_total, total, fs->accounts->holdings) {
        use.used += total->amounts[resource];
        if (total->user == user)
            use.held = total->amounts[resource];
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
    const struct user_total first = {.user = wanted.user};
    if (!wanted.amount)
        return;
    struct user_total *total = find_total(fs, wanted.user);
    if (!total)
        total = array_add(&fs->accounts->holdings, SLICE_OF(first));
    total->amounts[wanted.resource] += wanted.amount;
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
    struct array *all = &fs->accounts->holdings;
    if (!held.amount)
        return;
    struct user_total *total = find_total(fs, held.user);
    ASSERT(total && total->amounts[held.resource] >= held.amount);
    total->amounts[held.resource] -= held.amount;
    if (memcmp(total->amounts, nothing, sizeof nothing) != 0)
        return;
    all->bytes -= sizeof *total;
    *total = ((const struct user_total *)all->at)[all->bytes / sizeof *total];
}
