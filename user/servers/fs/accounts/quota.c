/* Each server enforces the limits for its own clients, before it buffers a write or lets a mapping store to a block.
 * No commit fails for a quota.
 *
 * 1. A server reads a payer's usage from the stores, and adds its own uncommitted data and what fallocate has
 *    promised. It then admits its share of what is left, for a few seconds, without asking again.
 * 2. It refuses only after a new reading, so what was deleted is free at once.
 * 3. While the stores cannot tell, it goes on from the last reading. Without one it waits, up to FIRST_PATIENCE for
 *    all payers together.
 * 4. A change that adds nothing is always admitted.
 *
 * Servers do not see each other's shares and uncommitted writes, so together they can exceed a limit by those. */
#include "accounts/quota.h"
#include "accounts/promises.h"
#include "accounts/reserve.h"
#include "heal/heal.h"

#define LIMITS_LIFETIME   SECOND
#define SHARE_LIFETIME    (5 * SECOND)
#define COUNTING_PATIENCE (3 * SECOND)
#define FIRST_PATIENCE    (60 * SECOND)
#define FIRST_POLL        (SECOND / 4)

struct payer {
    struct payer *next;
    uint32_t user;
    struct mutex mutex; /* for the fields from `used` on */
    uint64_t limits[QUOTA_RESOURCES], limits_until;
    uint64_t used[QUOTA_RESOURCES], share[QUOTA_RESOURCES], share_until;
    bool is_estimated; /* the last reading failed */
    bool is_known;     /* some reading has not */
};

err_t quota_limits(struct fs *fs, uint32_t user, uint64_t limits[QUOTA_RESOURCES])
{
    for (uint32_t i = 0; i < QUOTA_RESOURCES; i++) {
        limits[i] = QUOTA_NONE;
        err_t err = host_quota_get(fs, user, i, &limits[i]);
        if (err == E_NOT_FOUND)
            err = host_quota_get(fs, QUOTA_ALL_ACCOUNTS, i, &limits[i]);
        if (err && err != E_NOT_FOUND)
            return E_IO;
    }
    return E_OK;
}

void quota_forget(struct fs *fs)
{
    for (struct payer *p = fs->accounts.payers; p; p = p->next)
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
    struct payer *p = fs->accounts.payers;
    if (!user_is_account(user))
        return NULL;
    while (p && p->user != user)
        p = p->next;
    if (!p) {
        p = allocate(sizeof *p);
        *p = (struct payer){fs->accounts.payers, user, .limits = {QUOTA_NONE, QUOTA_NONE}};
        fs->accounts.payers = p;
    }
    if (host_now() >= p->limits_until)
        refresh_limits(fs, p);
    return p->limits[QUOTA_BYTES] == QUOTA_NONE && p->limits[QUOTA_FILES] == QUOTA_NONE ? NULL : p;
}

static uint32_t payer_of_file(const struct file *file)
{
    return payer_of(file->inode.fields.user, file->inode.fields.group);
}

/* What the file takes, or may take, beyond what the stores count. */
static uint64_t uncounted_bytes(const struct file *file)
{
    const uint64_t counted = inode_attributes(&file->inode).allocated_bytes + file->swapping_bytes;
    return max64(file_allocated_bytes(file) + promise_left(file), counted) - counted;
}

static void read_usage(struct fs *fs, struct payer *p)
{
    ASSERT(p->mutex.held);
    struct array charges = {0};
    struct charge stored = {0};
    const uint64_t patience = p->is_estimated ? 0 : COUNTING_PATIENCE, started = host_now();
    p->is_estimated = usage_read(fs, (struct user_range){p->user, p->user}, patience, &charges) != E_OK;
    fs->accounts.reading_time = host_now() - started;
    (void)slice_get(array_slice(&charges), &stored, sizeof stored);
    array_free(&charges);
    if (p->is_estimated)
        return;
    p->is_known = true;
    fs->accounts.waits_until = 0;
    for (uint32_t i = 0; i < QUOTA_RESOURCES; i++)
        p->used[i] = (uint64_t)stored.amounts[i];
    for (const struct file *file = fs->files.open; file; file = file->next)
        if (payer_of_file(file) == p->user)
            p->used[QUOTA_BYTES] += uncounted_bytes(file);
}

static bool may_wait(struct fs *fs)
{
    if (!fs->accounts.waits_until)
        fs->accounts.waits_until = host_now() + FIRST_PATIENCE;
    return host_now() < fs->accounts.waits_until;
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
        const uint64_t left = p->limits[i] - min64(p->limits[i], p->used[i]);
        p->share[i] = min64(left, max64(wanted[i], left / (members_hosts(&fs->ring->current) + 1)));
    }
    p->share_until = host_now() + SHARE_LIFETIME;
    return covers(p->share, wanted);
}

static err_t spend(struct fs *fs, struct payer *p, const uint64_t wanted[QUOTA_RESOURCES])
{
    mutex_lock(&p->mutex);
    bool fits = (host_now() < p->share_until && covers(p->share, wanted)) || renew_share(fs, p, wanted);
    if (!fits) {
        reaper_flush(fs);
        refresh_limits(fs, p);
        fits = renew_share(fs, p, wanted);
    }
    for (uint32_t i = 0; fits && i < QUOTA_RESOURCES; i++) {
        ASSERT(p->share[i] >= wanted[i]);
        p->share[i] -= wanted[i];
        p->used[i] += wanted[i];
    }
    mutex_unlock(&p->mutex);
    return fits ? E_OK : E_QUOTA;
}

err_t quota_admit_inode(struct fs *fs, uint32_t payer, size_t bytes)
{
    TRY(reserve_check(fs));
    struct payer *p = find_limited(fs, payer);
    return p ? spend(fs, p, (uint64_t[]){bytes, 1}) : E_OK;
}

err_t quota_admit_bytes(const struct file *file, uint64_t bytes)
{
    TRY(reserve_check(file->fs));
    struct payer *p = find_limited(file->fs, payer_of_file(file));
    return p ? spend(file->fs, p, (uint64_t[]){bytes, 0}) : E_OK;
}

/* A promise holds even if a store has only its reserve left by now. */
static bool is_promised(const struct file *file, uint64_t offset, size_t bytes)
{
    const uint64_t growth = promise_left(file) ? file_growth(file, offset, bytes) : 0;
    return growth && growth <= promise_left(file);
}

err_t quota_admit_write(const struct file *file, uint64_t offset, size_t bytes)
{
    ASSERT(file->mutex.held);
    if (is_promised(file, offset, bytes))
        return E_OK;
    TRY(reserve_check(file->fs));
    struct payer *p = find_limited(file->fs, payer_of_file(file));
    if (!p)
        return E_OK;
    const uint64_t growth = file_growth(file, offset, bytes), promised = promise_left(file);
    return growth > promised ? spend(file->fs, p, (uint64_t[]){growth - promised, 0}) : E_OK;
}
