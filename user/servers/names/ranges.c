/* The table of byte-range locks. */
#include "ranges.h"

#include <vfs/vfs.h>

static bool same_family(const struct range_lock *a, const struct range_lock *b)
{
    return a->inode == b->inode && (a->owner == FILE_LOCK_FLOCK) == (b->owner == FILE_LOCK_FLOCK);
}

static bool same_owner(const struct range_lock *a, const struct range_lock *b)
{
    return a->inode == b->inode && a->owner == b->owner && (!vfs_lock_is_open_files(a->owner) || a->file == b->file);
}

static bool overlap(const struct range_lock *a, const struct range_lock *b)
{
    return a->first <= b->last && b->first <= a->last;
}

static bool directly_before(const struct range_lock *a, const struct range_lock *b)
{
    return b->first > 0 && a->last == b->first - 1;
}

/* The lowest one, as on Linux. */
const struct range_lock *ranges_conflict(const struct ranges *table, const struct range_lock *wanted)
{
    const struct range_lock *lowest = NULL;
    for (uint32_t i = 0; wanted->type != FILE_UNLOCKED && i < table->count; i++) {
        const struct range_lock *held = &table->held[i];
        if (same_family(held, wanted) && !same_owner(held, wanted) && overlap(held, wanted) &&
            (held->type == FILE_LOCK_EXCLUSIVE || wanted->type == FILE_LOCK_EXCLUSIVE) &&
            (!lowest || held->first < lowest->first))
            lowest = held;
    }
    return lowest;
}

static bool splits(const struct range_lock *held, const struct range_lock *range)
{
    return same_owner(held, range) && held->first < range->first && held->last > range->last;
}

static void clear_range(struct ranges *table, const struct range_lock *range)
{
    for (uint32_t i = table->count; i-- > 0;) {
        struct range_lock *held = &table->held[i];
        if (!same_owner(held, range) || !overlap(held, range))
            continue;
        if (splits(held, range)) {
            table->held[table->count] = *held;
            table->held[table->count++].first = range->last + 1;
        }
        if (held->first < range->first)
            held->last = range->first - 1;
        else if (held->last > range->last)
            held->first = range->last + 1;
        else
            *held = table->held[--table->count];
    }
}

static void add_merged(struct ranges *table, struct range_lock lock)
{
    for (uint32_t i = table->count; i-- > 0;) {
        struct range_lock *held = &table->held[i];
        if (!same_owner(held, &lock) || held->type != lock.type)
            continue;
        if (directly_before(held, &lock))
            lock.first = held->first;
        else if (directly_before(&lock, held))
            lock.last = held->last;
        else
            continue;
        *held = table->held[--table->count];
    }
    table->held[table->count++] = lock;
}

err_t ranges_set(struct ranges *table, struct range_lock wanted)
{
    if (ranges_conflict(table, &wanted))
        return E_AGAIN;
    uint32_t added = wanted.type != FILE_UNLOCKED;
    for (uint32_t i = 0; i < table->count; i++)
        added += splits(&table->held[i], &wanted);
    if (table->count + added > RANGES_MAX)
        return E_FULL;
    clear_range(table, &wanted);
    if (wanted.type != FILE_UNLOCKED)
        add_merged(table, wanted);
    return E_OK;
}

void ranges_close_file(struct ranges *table, uint32_t file)
{
    for (uint32_t i = table->count; i-- > 0;)
        if (table->held[i].file == file)
            table->held[i] = table->held[--table->count];
}
