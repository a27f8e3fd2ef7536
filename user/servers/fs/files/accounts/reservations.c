/* A write can report a full disk later, but a mapped write cannot, and fallocate says that there will be room. So
 * a server reserves free space for them.
 *
 * 1. Each pinned block holds the space of a chunk. A file holds what fallocate has reserved and it has not used yet.
 * 2. A server reads the free space from the stores, and deducts its reservations. It then admits its share of what is
 *    left without asking again. It refuses only after a new reading, and admits all while the stores cannot tell.
 * 3. While it has reserved only a few pinned blocks, it checks no write. A reading then serves for a minute, unless a
 *    store has warned that it is nearly full.
 * 4. An account's mapped writes to allocated blocks may use part of the admin's reserve. They add nothing unless a
 *    snapshot has the old blocks, and so a database survives a /data that others have filled.
 *
 * Servers do not see each other's reservations. If another node takes the space, mapped writes wait in memory, and
 * fallocate fails. */
#include "files/accounts/reservations.h"
#include "files/accounts/quota.h"
#include "files/accounts/space_share.h"
#include "quorum/garbage.h"

#define UNCHECKED_BLOCKS 16u
#define READING_LIFETIME (5 * NS_PER_S)
#define CALM_LIFETIME    (60 * NS_PER_S)
#define DEVIATIONS       4u                   /* of the number of chunks that a store gets */
#define OVERHEAD_SHARE   64u                  /* of the free space, for the headers of chunks and their index */
#define OVERHEAD_BYTES   (2ull * CHUNK_BYTES) /* for the inode and the manifest */

static uint64_t minus(uint64_t a, uint64_t b)
{
    return a - smaller(a, b);
}

static bool has_reservations(const struct fs *fs)
{
    return fs->space->reserving_files || fs->files->pinned_blocks >= UNCHECKED_BLOCKS;
}

static uint64_t square_root(uint64_t square)
{
    uint64_t root = 0;
    for (uint64_t bit = 1u << 31; bit; bit /= 2)
        root += (root + bit) * (root + bit) <= square ? bit : 0;
    return root;
}

/* How much data surely fits in /data before this store is full. Chunks go to the stores in proportion to their sizes,
 * but at random, so a store can get more than its share. At worst it gets all. */
static uint64_t bytes_until_full(const struct fs_store_row *row, uint64_t total_bytes)
{
    const double share = (double)row->total_bytes / (double)larger(total_bytes, row->total_bytes);
    const uint64_t variance = (uint64_t)((1 - share) * (double)row->free_bytes / CHUNK_BYTES);
    const uint64_t margin = DEVIATIONS * (square_root(variance) + 1) * CHUNK_BYTES;
    return larger(row->free_bytes, (uint64_t)((double)minus(row->free_bytes, margin) / share));
}

/* The fullest store decides. */
static void read_space(struct fs *fs)
{
    struct fs_status status = {0};
    struct array rows = {0};
    const uint64_t unsettled = fs->files->buffered_bytes + (uint64_t)fs->chunks->uploading * CHUNK_BYTES;
    const err_t err = fs->space->read_status(fs, &status, &rows);
    EACH (const struct fs_store_row, row, rows) {
        if (row->state != FS_STORE_UP || !row->total_bytes)
            continue;
        const double free_part = (double)row->free_bytes / (double)row->total_bytes;
        status.free_bytes = smaller(status.free_bytes, (uint64_t)(free_part * (double)status.total_bytes));
        status.free_bytes = smaller(status.free_bytes, bytes_until_full(row, status.total_bytes));
    }
    array_free(&rows);
    uint64_t taken = unsettled + fs->files->pinned_blocks * CHUNK_BYTES;
    EACH_ACTIVE_FILE (file, fs)
        taken += reservation_left(file);
    fs->space->free_bytes = minus(status.free_bytes, taken + status.free_bytes / OVERHEAD_SHARE + OVERHEAD_BYTES);
    fs->space->total_bytes = err ? 0 : status.total_bytes;
    fs->space->spent_bytes = 0;
    fs->space->read_at = host_now();
}

static struct free_space last_reading(const struct fs *fs)
{
    return (struct free_space){.total_bytes = fs->space->total_bytes, .free_bytes = fs->space->free_bytes};
}

struct free_space reservations_read_space(struct fs *fs)
{
    mutex_lock(&fs->space->reading);
    read_space(fs);
    mutex_unlock(&fs->space->reading);
    return last_reading(fs);
}

static uint64_t left_for(const struct fs *fs, enum consumer who)
{
    const struct free_space space = last_reading(fs);
    return space.total_bytes ? free_space_usable(space, who) : UINT64_MAX;
}

static bool is_within_share(const struct fs *fs, uint64_t bytes, enum consumer who, uint64_t lifetime)
{
    return fs->space->read_at && host_now() - fs->space->read_at < lifetime &&
           fs->space->spent_bytes + bytes <= left_for(fs, who) / (members_hosts(&fs->roster->current) + 1);
}

/* `lifetime` is for how long a reading is good enough. */
static err_t take_space(struct fs *fs, uint64_t bytes, enum consumer who, uint64_t lifetime)
{
    if (!is_within_share(fs, bytes, who, lifetime)) {
        mutex_lock(&fs->space->reading);
        if (!is_within_share(fs, bytes, who, lifetime))
            read_space(fs);
        mutex_unlock(&fs->space->reading);
    }
    if (fs->space->spent_bytes + bytes > left_for(fs, who)) {
        reaper_flush(fs);
        read_space(fs);
        if (bytes > left_for(fs, who))
            return E_FULL;
    }
    fs->space->spent_bytes += bytes;
    return E_OK;
}

err_t reservations_admit_write(const struct file *file, size_t bytes, bool is_limited)
{
    struct fs *fs = file->fs;
    if (!has_reservations(fs)) {
        fs->space->spent_bytes += bytes;
        return E_OK;
    }
    if (bytes <= reservation_left(file))
        return E_OK;
    return take_space(fs, bytes, is_limited ? FOR_ACCOUNT : FOR_ADMIN, UINT64_MAX);
}

err_t reservations_admit_fault(const struct file *file, uint64_t offset, bool is_limited)
{
    struct fs *fs = file->fs;
    const uint64_t growth = file_growth(file, offset, 1);
    const enum consumer account = growth ? FOR_ACCOUNT : FOR_MAPPED_OVERWRITE;
    if (is_limited && growth)
        TRY(quota_admit_write(file, offset, 1));
    if (growth && growth <= reservation_left(file))
        return E_OK;
    const bool is_calm = !has_reservations(fs) && !fs->accounts->is_warned;
    return take_space(fs, CHUNK_BYTES, is_limited ? account : FOR_ADMIN, is_calm ? CALM_LIFETIME : READING_LIFETIME);
}

err_t reservation_make(struct file *file, uint64_t opener, uint64_t bytes, bool is_limited)
{
    struct fs *fs = file->fs;
    ASSERT(opener != 0); /* 0 stands for no reservation */
    const uint64_t more = minus(bytes, reservation_left(file));
    if (!more)
        return E_OK;
    mutex_lock(&fs->space->reserving);
    const err_t of_space = take_space(fs, more, is_limited ? FOR_ACCOUNT : FOR_ADMIN, READING_LIFETIME);
    space_share_expect(fs, fs->space->spent_bytes);
    const err_t of_quota = is_limited ? quota_admit_bytes(file, more) : E_OK;
    mutex_unlock(&fs->space->reserving);
    TRY(of_quota ? of_quota : of_space);
    fs->space->spent_bytes = larger(fs->space->spent_bytes, more); /* a reading may have missed it meanwhile */
    if (!file->reservation.opener)
        fs->space->reserving_files++;
    file->reservation.opener = opener;
    file_activate(file);
    file->reservation.allocated_bytes = file_allocated_bytes(file) + bytes;
    return E_OK;
}

void reservation_end(struct file *file)
{
    ASSERT(file->reservation.opener == 0 || file->fs->space->reserving_files > 0);
    if (file->reservation.opener != 0)
        file->fs->space->reserving_files--;
    file->reservation = (struct reservation){0};
}
