/* The table of byte-range locks. */
#include "ranges.h"

#include <base/shares.h>

/* The lowest one, as on Linux. */
const struct range_lock *ranges_conflict(const struct ranges *table, const struct range_lock *wanted)
{
    const struct range_lock *lowest = NULL;
    for (const struct range_lock *held = table->held; held < table->held + table->count; held++)
        if (held->inode == wanted->inode && vfs_lock_excludes(&held->lock, &wanted->lock) &&
            (!lowest || held->lock.first < lowest->lock.first))
            lowest = held;
    return lowest;
}

static uint32_t count_after(const struct ranges *table, struct range_lock wanted)
{
    struct vfs_lock parts[2];
    uint32_t count = wanted.lock.type != FILE_UNLOCKED;
    for (const struct range_lock *held = table->held; held < table->held + table->count; held++)
        count += held->inode == wanted.inode ? vfs_lock_carve(&held->lock, &wanted.lock, parts) : 1;
    return count;
}

static bool fits_share(const struct ranges *table, uint32_t user, uint32_t count)
{
    struct share_use use = {table->capacity, table->count, 0};
    for (const struct range_lock *held = table->held; held < table->held + table->count; held++)
        if (held->user == user)
            use.held++;
    return count <= table->count || share_grants(user, use, count - table->count);
}

/* A lock that is split is the only one that changes, so the table never exceeds its final size. */
err_t ranges_set(struct ranges *table, struct range_lock wanted)
{
    if (ranges_conflict(table, &wanted))
        return E_AGAIN;
    if (!fits_share(table, wanted.user, count_after(table, wanted)))
        return E_FULL;
    for (uint32_t i = table->count; i-- > 0;) {
        struct vfs_lock parts[2];
        if (table->held[i].inode != wanted.inode)
            continue;
        const uint32_t count = vfs_lock_carve(&table->held[i].lock, &wanted.lock, parts);
        const uint32_t user = table->held[i].user;
        table->held[i] = count ? (struct range_lock){wanted.inode, parts[0], user} : table->held[--table->count];
        if (count == 2)
            table->held[table->count++] = (struct range_lock){wanted.inode, parts[1], user};
    }
    if (wanted.lock.type != FILE_UNLOCKED)
        table->held[table->count++] = wanted;
    return E_OK;
}

void ranges_close_file(struct ranges *table, uint32_t file)
{
    for (uint32_t i = table->count; i-- > 0;)
        if (table->held[i].lock.file == file)
            table->held[i] = table->held[--table->count];
}
