/* Each server enforces the limits for its own clients, before it buffers a write or lets a mapping store to a block.
 * No commit fails for a quota.
 *
 * 1. A server reads a payer's usage from the stores, and adds its own uncommitted data and what fallocate has
 *    reserved. It then admits its share of what is left, for a few seconds, without asking again.
 * 2. It refuses only after a new reading, so what was removed on any node is free at once (removals.h).
 * 3. While the stores cannot tell, it goes on from the payer's tally (tally.c). Without a reading of its own it first
 *    waits for one, up to FIRST_PATIENCE for all payers together.
 * 4. A change that adds nothing is always admitted.
 * 5. A file of a group has two payers, its owner and the group, and a change must fit both limits.
 *
 * Servers do not see each other's shares and uncommitted writes, so together they can exceed a limit by those. */
#include "files/accounts/quota.h"
#include "files/accounts/removals.h"
#include "files/accounts/reservations.h"
#include "files/accounts/reserve.h"
#include "files/accounts/space_share.h"
#include "files/accounts/tally.h"

#define LIMITS_LIFETIME   NS_PER_S
#define SHARE_LIFETIME    (5 * NS_PER_S)
#define COUNTING_PATIENCE (3 * NS_PER_S)
#define FIRST_PATIENCE    (60 * NS_PER_S)
#define FIRST_POLL        (NS_PER_S / 4)

struct payer {
    struct payer *next;
    uint32_t user;
    struct mutex mutex; /* for the fields from `used` on */
    uint64_t limits[QUOTA_RESOURCES], limits_until;
    uint64_t used[QUOTA_RESOURCES], share[QUOTA_RESOURCES], share_until;
    uint64_t untallied[QUOTA_RESOURCES]; /* admitted since the last reading, and not yet added to the tally */
    bool is_estimated;                   /* the last reading failed */
    bool is_known;                       /* some reading has not */
};

err_t quota_limits(struct fs *fs, uint32_t user, uint64_t limits[QUOTA_RESOURCES])
{
    for (uint32_t i = 0; i < QUOTA_RESOURCES; i++) {
        limits[i] = QUOTA_NONE;
        err_t err = host_quota_get(fs, user, i, &limits[i]);
        if (err == E_NOT_FOUND && !id_is_group(user))
            err = host_quota_get(fs, QUOTA_ALL_ACCOUNTS, i, &limits[i]);
        if (err && err != E_NOT_FOUND)
            return E_IO;
    }
    return E_OK;
}

void quota_forget(struct fs *fs)
{
    for (struct payer *p = fs->accounts->payers; p; p = p->next)
        p->limits_until = 0;
}

static void refresh_limits(struct fs *fs, struct payer *p)
{
    uint64_t limits[QUOTA_RESOURCES];
    if (quota_limits(fs, p->user, limits) == E_OK && memcmp(limits, p->limits, sizeof limits) != 0) {
        memcpy(p->limits, limits, sizeof limits);
        p->share_until = 0;
    }
    p->limits_until = host_now() + LIMITS_LIFETIME;
}

/* NULL if it has no limit. */
static struct payer *find_limited(struct fs *fs, uint32_t user)
{
    struct payer *p = fs->accounts->payers;
    if (!quota_can_limit(user))
        return NULL;
    while (p && p->user != user)
        p = p->next;
    if (!p) {
        p = allocate(sizeof *p);
        *p = (struct payer){fs->accounts->payers, user, .limits = {QUOTA_NONE, QUOTA_NONE}};
        fs->accounts->payers = p;
    }
    if (host_now() >= p->limits_until)
        refresh_limits(fs, p);
    return p->limits[QUOTA_BYTES] == QUOTA_NONE && p->limits[QUOTA_FILES] == QUOTA_NONE ? NULL : p;
}

/* Those of a file. Each is NULL if it has no limit. */
struct payers {
    struct payer *owner, *group;
};

static struct payers find_payers(struct fs *fs, uint32_t user, uint32_t group)
{
    struct payer *owner = find_limited(fs, payer_of(user, group));
    return (struct payers){owner, id_is_group(group) ? find_limited(fs, group) : NULL};
}

static struct payers payers_of_file(const struct file *file)
{
    return find_payers(file->fs, file->inode.fields.user, file->inode.fields.group);
}

static bool pays_for(uint32_t user, const struct file *file)
{
    const struct inode_fields *f = &file->inode.fields;
    return user == (id_is_group(user) ? f->group : payer_of(f->user, f->group));
}

/* What the file takes, or may take, beyond what the stores count. */
static uint64_t uncounted_bytes(const struct file *file)
{
    const uint64_t counted = inode_attributes(&file->inode).allocated_bytes + file->swapping_bytes;
    return larger(file_allocated_bytes(file) + reservation_left(file), counted) - counted;
}

err_t quota_read_usage(struct fs *fs, uint32_t user, uint64_t patience, uint64_t used[QUOTA_RESOURCES])
{
    struct array charges = {0};
    struct charge stored = {0};
    const uint64_t started = host_now();
    const err_t err = usage_read(fs, (struct user_range){user, user}, patience, &charges);
    fs->accounts->reading_time = host_now() - started;
    (void)slice_get(array_slice(&charges), &stored, sizeof stored);
    array_free(&charges);
    TRY(err);
    for (uint32_t i = 0; i < QUOTA_RESOURCES; i++)
        used[i] = (uint64_t)stored.amounts[i];
    EACH_ACTIVE_FILE (file, fs)
        if (pays_for(user, file))
            used[QUOTA_BYTES] += uncounted_bytes(file);
    return E_OK;
}

static void read_usage(struct fs *fs, struct payer *p)
{
    ASSERT(p->mutex.held);
    p->is_estimated = quota_read_usage(fs, p->user, p->is_estimated ? 0 : COUNTING_PATIENCE, p->used) != E_OK;
    if (p->is_estimated) {
        tally_add(fs, p->user, p->untallied, p->used);
        return;
    }
    p->is_known = true;
    fs->accounts->waits_until = 0;
    memset(p->untallied, 0, sizeof p->untallied);
    tally_correct(fs, p->user, p->used, p->limits);
}

static bool may_wait(struct fs *fs)
{
    if (!fs->accounts->waits_until)
        fs->accounts->waits_until = host_now() + FIRST_PATIENCE;
    return host_now() < fs->accounts->waits_until;
}

static bool covers(const uint64_t have[QUOTA_RESOURCES], const uint64_t wanted[QUOTA_RESOURCES])
{
    return have[QUOTA_BYTES] >= wanted[QUOTA_BYTES] && have[QUOTA_FILES] >= wanted[QUOTA_FILES];
}

static bool renew_share(struct fs *fs, struct payer *p, const uint64_t wanted[QUOTA_RESOURCES])
{
    for (read_usage(fs, p); !p->is_known && may_wait(fs); read_usage(fs, p))
        pause_for(FIRST_POLL);
    for (uint32_t i = 0; i < QUOTA_RESOURCES; i++) {
        const uint64_t left = p->limits[i] - smaller(p->limits[i], p->used[i]);
        p->share[i] = smaller(left, larger(wanted[i], left / (fs_writers(fs) + 1)));
    }
    p->share_until = host_now() + SHARE_LIFETIME;
    return covers(p->share, wanted);
}

struct spending {
    struct fs *fs;
    struct payer *payer;
    const uint64_t *wanted;
};

static bool fits_now(void *context)
{
    const struct spending *s = context;
    refresh_limits(s->fs, s->payer);
    return renew_share(s->fs, s->payer, s->wanted);
}

static err_t spend(struct fs *fs, struct payer *p, const uint64_t wanted[QUOTA_RESOURCES])
{
    mutex_lock(&p->mutex);
    bool fits = (host_now() < p->share_until && covers(p->share, wanted)) || renew_share(fs, p, wanted);
    if (!fits)
        fits = removals_make_room(fs, p->user, fits_now, &(struct spending){fs, p, wanted});
    for (uint32_t i = 0; fits && i < QUOTA_RESOURCES; i++) {
        ASSERT(p->share[i] >= wanted[i]);
        p->share[i] -= wanted[i];
        p->used[i] += wanted[i];
        p->untallied[i] += wanted[i];
    }
    mutex_unlock(&p->mutex);
    if (!fits)
        fs->accounts->last_refuser = p->user;
    return fits ? E_OK : E_QUOTA;
}

/* If the owner refuses, the group's next reading returns what it has spent. */
static err_t spend_both(struct fs *fs, struct payers p, const uint64_t wanted[QUOTA_RESOURCES])
{
    TRY(p.group ? spend(fs, p.group, wanted) : E_OK);
    if (p.owner)
        return spend(fs, p.owner, wanted);
    return E_OK;
}

err_t quota_admit_change(const struct file *file, const struct attribute_change *change)
{
    ASSERT(file->mutex.held);
    struct inode next = file->inode;
    if (inode_change(&next, change) || next.fields.group == file->inode.fields.group || !id_is_group(next.fields.group))
        return E_OK;
    const uint64_t uncounted = next.fields.header.type == FILE_REGULAR ? uncounted_bytes(file) : 0;
    const uint64_t wanted[] = {(uint64_t)charge_of(&next).amounts[QUOTA_BYTES] + uncounted, 1};
    struct payer *p = find_limited(file->fs, next.fields.group);
    if (p)
        return spend(file->fs, p, wanted);
    return E_OK;
}

err_t quota_admit_inode(struct fs *fs, uint32_t user, uint32_t group, size_t bytes)
{
    TRY(reserve_check(fs));
    TRY(space_share_admit(fs, user, group, BYTES_FOR_AN_INODE + bytes));
    return spend_both(fs, find_payers(fs, user, group), (uint64_t[]){bytes, 1});
}

static err_t admit_growth(const struct file *file, struct payers p, uint64_t bytes)
{
    TRY(space_share_admit(file->fs, file->inode.fields.user, file->inode.fields.group, bytes));
    return spend_both(file->fs, p, (uint64_t[]){bytes, 0});
}

err_t quota_admit_bytes(const struct file *file, uint64_t bytes)
{
    TRY(reserve_check(file->fs));
    return admit_growth(file, payers_of_file(file), bytes);
}

/* A reservation holds even if a store has only its reserve left by now. */
static bool is_reserved(const struct file *file, uint64_t offset, size_t bytes)
{
    const uint64_t growth = reservation_left(file) ? file_growth(file, offset, bytes) : 0;
    return growth && growth <= reservation_left(file);
}

err_t quota_admit_write(const struct file *file, uint64_t offset, size_t bytes)
{
    ASSERT(file->mutex.held);
    if (is_reserved(file, offset, bytes))
        return E_OK;
    TRY(reserve_check(file->fs));
    const struct payers p = payers_of_file(file);
    if (!p.owner && !p.group && !file->fs->accounts->is_crowded)
        return E_OK;
    const uint64_t growth = file_growth(file, offset, bytes), reserved = reservation_left(file);
    if (growth > reserved)
        return admit_growth(file, p, growth - reserved);
    return E_OK;
}
