/* Applies the rule of <base/shares.h> to the space of /data. Its reserve is that of reserve.c.
 *
 * 1. The rule refuses nobody while a quarter of /data is free. A store that has less is *crowded*, and warns each
 *    server that writes to it. Until then shares cost no message, and make no store count its inodes.
 * 2. A server that was warned reads the free space and the payer's usage. It then admits a part of what the rule
 *    leaves, for a minute, without asking again. It refuses only after a new reading.
 * 3. While the stores cannot tell the usage, it goes on from the last reading, or from zero.
 * 4. A payer is exempt if an admin has set its limit on bytes, even to "none". So is a file whose group has one.
 * 5. A /data of release 0.6 or earlier has no shares until an admin enables them, so that an upgrade takes no space
 * from an account. */
#include "files/accounts/space_share.h"
#include "files/accounts/quota.h"
#include "files/accounts/removals.h"
#include "files/accounts/reservations.h"

#include <base/shares.h>

#define ROOMY_PERCENT      30u /* free, so that a server stops asking */
#define EXEMPTION_LIFETIME NS_PER_S
#define PART_LIFETIME      (60 * NS_PER_S)
#define COUNTING_PATIENCE  NS_PER_S

struct sharer {
    struct sharer *next;
    uint32_t user; /* or a group */
    bool is_exempt;
    uint64_t exemption_until;
    struct mutex mutex; /* for the fields from `held` on */
    uint64_t held, part, part_until;
    bool is_estimated; /* the last reading of its usage failed */
};

void space_share_expect(struct fs *fs, uint64_t bytes)
{
    const struct free_space space = {fs->space->total_bytes, fs->space->free_bytes, .lent_bytes = bytes};
    fs->accounts->is_crowded |= space.total_bytes && free_space_is_below(space, CROWDED_PERCENT);
}

static struct sharer *find_sharer(struct fs *fs, uint32_t user)
{
    struct sharer *s = fs->accounts->sharers;
    while (s && s->user != user)
        s = s->next;
    if (!s) {
        s = allocate(sizeof *s);
        *s = (struct sharer){.next = fs->accounts->sharers, .user = user};
        fs->accounts->sharers = s;
    }
    return s;
}

/* No quota binds the user role, so only a default of "none" exempts it. */
static bool has_own_limit(struct fs *fs, uint32_t user)
{
    uint64_t limit;
    if (quota_can_limit(user) && host_quota_get(fs, user, QUOTA_BYTES, &limit) == E_OK)
        return true;
    if (id_is_group(user) || host_quota_get(fs, QUOTA_ALL_ACCOUNTS, QUOTA_BYTES, &limit) != E_OK)
        return false;
    return quota_can_limit(user) || limit == QUOTA_NONE;
}

static bool is_exempt(struct fs *fs, uint32_t user)
{
    struct sharer *s = find_sharer(fs, user);
    if (host_now() >= s->exemption_until) {
        s->is_exempt = host_space_shares_get(fs) != E_OK || has_own_limit(fs, user);
        s->exemption_until = host_now() + EXEMPTION_LIFETIME;
    }
    return s->is_exempt;
}

static void read_held(struct fs *fs, struct sharer *s)
{
    uint64_t used[QUOTA_RESOURCES];
    s->is_estimated = quota_read_usage(fs, s->user, s->is_estimated ? 0 : COUNTING_PATIENCE, used) != E_OK;
    if (!s->is_estimated)
        s->held = used[QUOTA_BYTES] + used[QUOTA_FILES] * BYTES_FOR_AN_INODE;
}

/* Chooses the capacity so that what the rule leaves to all accounts together is what reserve.c leaves them. */
static struct share_use use_of(struct free_space space, uint64_t held)
{
    const struct free_space empty = {.total_bytes = space.total_bytes, .free_bytes = space.total_bytes};
    const uint64_t capacity = free_space_usable(empty, FOR_ACCOUNT) / 15 * 16;
    return (struct share_use){capacity, space.total_bytes - smaller(space.free_bytes, space.total_bytes), held};
}

static err_t renew_part(struct fs *fs, struct sharer *s, uint64_t bytes)
{
    ASSERT(s->mutex.held);
    read_held(fs, s);
    const struct free_space space = reservations_read_space(fs);
    const uint64_t left = space.total_bytes ? share_left(s->user, use_of(space, s->held)) : bytes;
    if (space.total_bytes && !free_space_is_below(space, ROOMY_PERCENT))
        fs->accounts->is_crowded = false;
    space_share_expect(fs, bytes);
    /* A server that stops asking keeps no part, since it does not count the writes until the next warning. */
    const uint64_t ahead = fs->accounts->is_crowded ? left / (fs_writers(fs) + 1) : 0;
    s->part = smaller(left, larger(bytes, ahead));
    s->part_until = host_now() + PART_LIFETIME;
    if (bytes <= s->part)
        return E_OK;
    return bytes > free_space_usable(space, FOR_ACCOUNT) ? E_FULL : E_QUOTA;
}

struct spending {
    struct fs *fs;
    struct sharer *sharer;
    uint64_t bytes;
    err_t refusal;
};

static bool fits_now(void *context)
{
    struct spending *s = context;
    s->refusal = renew_part(s->fs, s->sharer, s->bytes);
    return s->refusal == E_OK;
}

static err_t spend(struct fs *fs, struct sharer *s, uint64_t bytes)
{
    ASSERT(s->mutex.held);
    if ((host_now() >= s->part_until || bytes > s->part) && renew_part(fs, s, bytes) != E_OK) {
        struct spending spending = {fs, s, bytes, E_OK};
        if (!removals_make_room(fs, s->user, fits_now, &spending))
            return spending.refusal;
    }
    s->part -= bytes;
    s->held += bytes;
    return E_OK;
}

err_t space_share_admit(struct fs *fs, uint32_t user, uint32_t group, uint64_t bytes)
{
    const uint32_t payer = payer_of(user, group);
    if (!fs->accounts->is_crowded || !bytes || payer == OWNER_ADMIN)
        return E_OK;
    if (is_exempt(fs, payer) || (id_is_group(group) && is_exempt(fs, group)))
        return E_OK;
    struct sharer *s = find_sharer(fs, payer);
    mutex_lock(&s->mutex);
    const err_t err = spend(fs, s, bytes);
    mutex_unlock(&s->mutex);
    if (err == E_QUOTA) {
        fs->accounts->last_refuser = payer;
        host_share_refused(fs, payer, "the space in /data");
    }
    return err;
}
