/* A new date does not show that time has passed, since the clock may be wrong. So only a snapshot that continues a
 * series makes an older one expire. The rules need no state beyond the list, and hold for each kind by itself.
 *
 * 1. A snapshot is *regular* if an older one has the hour or day just before its own.
 * 2. The oldest expires once as many regular ones follow it as the schedule keeps. Irregular ones thus expire in order.
 * 3. At most SPARE_MAX more than that are kept, and none while the list is full. If the dates ascend, the cluster may
 *    just have been off, and the oldest expires. Otherwise the first irregular one after it does, unless that is the
 *    newest, which would be taken again. */
#include "snapshots/rotation.h"

#define HOUR      (3600 * NS_PER_S)
#define SPARE_MAX 4u

struct series {
    uint32_t count, regular_count;
    uint32_t oldest, first_irregular, newest; /* epochs, or 0. The oldest does not count as irregular */
    bool has_step_back, is_newest_regular;
};

static uint64_t period_of(const struct fs_snapshot *snapshot)
{
    return snapshot->created_ns / (snapshot->kind == FS_SNAPSHOT_HOURLY ? HOUR : 24 * HOUR);
}

static bool is_regular(const struct snapshots *all, const struct fs_snapshot *snapshot)
{
    for (const struct fs_snapshot *older = all->at; older < snapshot; older++)
        if (older->kind == snapshot->kind && period_of(older) + 1 == period_of(snapshot))
            return true;
    return false;
}

static struct series series_of(const struct snapshots *all, enum fs_snapshot_kind kind)
{
    struct series s = {0};
    uint64_t last_period = 0;
    for (const struct fs_snapshot *snapshot = all->at; snapshot < all->at + all->count; snapshot++) {
        if (snapshot->kind != kind)
            continue;
        s.is_newest_regular = is_regular(all, snapshot);
        if (!s.count)
            s.oldest = snapshot->epoch;
        else if (!s.is_newest_regular && !s.first_irregular)
            s.first_irregular = snapshot->epoch;
        s.newest = snapshot->epoch;
        s.count++;
        if (s.is_newest_regular)
            s.regular_count++;
        s.has_step_back |= period_of(snapshot) < last_period;
        last_period = period_of(snapshot);
    }
    return s;
}

uint32_t rotation_find_expired(const struct snapshots *all, enum fs_snapshot_kind kind, uint32_t kept)
{
    ASSERT(kept > 0);
    const struct series s = series_of(all, kind);
    if (s.regular_count >= kept)
        return s.oldest;
    if (s.count <= kept + (all->count < FS_SNAPSHOTS_MAX ? SPARE_MAX : 0))
        return 0;
    return s.has_step_back && s.first_irregular && s.first_irregular != s.newest ? s.first_irregular : s.oldest;
}

bool rotation_ends_with_a_jump(const struct snapshots *all, enum fs_snapshot_kind kind)
{
    const struct series s = series_of(all, kind);
    return s.count > 1 && !s.is_newest_regular;
}
