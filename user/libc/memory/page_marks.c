/* The lists of marked pages. */
#include "memory/page_marks.h"

#include <os/own_maps.h>
#include <shoal/core.h>
#include <string.h>
#include <sys/param.h>

#include "memory/mapping.h"

/* Mapped at the first use. Under libc_lock. */
static struct list {
    uint32_t count;
    struct core_range ranges[CORE_EXCLUSIONS_MAX];
} *lists;

/* The first range that ends at the address or above. */
static uint32_t index_from(const struct core_range *all, uint32_t count, uint64_t address)
{
    uint32_t low = 0;
    for (uint32_t high = count; low < high;) {
        const uint32_t middle = (low + high) / 2;
        if (all[middle].end < address)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Replaces those that touch the range: by their union with it, or by what they have outside it. */
bool ranges_change(struct core_range *all, uint32_t *count, struct core_range range, bool adds)
{
    struct core_range hull = range, parts[2];
    const uint32_t first = index_from(all, *count, range.start);
    uint32_t after = first, part_count = 0;
    for (; after < *count && all[after].start <= range.end; after++)
        hull = (struct core_range){MIN(all[after].start, hull.start), MAX(all[after].end, hull.end)};
    if (adds)
        parts[part_count++] = hull;
    if (!adds && hull.start < range.start)
        parts[part_count++] = (struct core_range){hull.start, range.start};
    if (!adds && hull.end > range.end)
        parts[part_count++] = (struct core_range){range.end, hull.end};
    const uint32_t rest = *count - after;
    if (first + part_count + rest > CORE_EXCLUSIONS_MAX)
        return false;
    if (first + part_count != after)
        memmove(all + first + part_count, all + after, rest * sizeof *all);
    memcpy(all + first, parts, part_count * sizeof *all);
    *count = first + part_count + rest;
    return true;
}

/* A full list cannot split a range. It then drops the upper part too, so that no later mapping gets the mark. */
static void ranges_remove(struct core_range *all, uint32_t *count, struct core_range range)
{
    while (*count && !ranges_change(all, count, range, false))
        range.end = all[index_from(all, *count, range.end)].end;
}

void ranges_move(struct core_range *all, uint32_t *count, struct core_range from, struct core_range to)
{
    const uint32_t index = index_from(all, *count, from.start + 1);
    const bool was_listed = index < *count && all[index].start < from.end;
    ranges_remove(all, count, from);
    ranges_remove(all, count, to);
    if (was_listed)
        (void)ranges_change(all, count, to, true);
}

int marks_set(enum page_mark mark, uint64_t at, uint64_t bytes, bool on)
{
    uint64_t place;
    if (!bytes || (!on && !lists))
        return 0;
    libc_lock();
    if (!lists &&
        !os_map_own(HANDLE_NONE, 0, pages_up(PAGE_MARKS * sizeof *lists), VM_READ | VM_WRITE | VM_PRIVATE, &place))
        lists = (struct list *)place;
    const bool fits =
        lists && ranges_change(lists[mark].ranges, &lists[mark].count, (struct core_range){at, at + bytes}, on);
    libc_unlock();
    return fits ? 0 : libc_fail(EAGAIN);
}

uint64_t marked_bytes(enum page_mark mark, uint64_t at, uint64_t bytes)
{
    uint64_t sum = 0;
    if (!lists)
        return 0;
    libc_lock();
    const struct list *l = &lists[mark];
    for (uint32_t i = index_from(l->ranges, l->count, at); i < l->count && l->ranges[i].start < at + bytes; i++)
        sum += MIN(l->ranges[i].end, at + bytes) - MAX(l->ranges[i].start, at);
    libc_unlock();
    return sum;
}

void marks_unmapped(uint64_t at, uint64_t bytes)
{
    (void)shoal_core_exclude(at, bytes, false);
    if (!lists)
        return;
    libc_lock();
    for (struct list *l = lists; l < lists + PAGE_MARKS; l++)
        ranges_remove(l->ranges, &l->count, (struct core_range){at, at + bytes});
    libc_unlock();
}

void marks_remapped(uint64_t from, uint64_t bytes, uint64_t to, uint64_t new_bytes)
{
    shoal_core_remapped(from, bytes, to, new_bytes);
    if (!lists)
        return;
    libc_lock();
    for (struct list *l = lists; l < lists + PAGE_MARKS; l++)
        ranges_move(l->ranges, &l->count, (struct core_range){from, from + bytes},
                    (struct core_range){to, to + new_bytes});
    libc_unlock();
}

void marks_forked(bool borrows)
{
    if (future_locks) /* a store would copy the page */
        future_locks = 0;
    if (!lists || borrows)
        return;
    struct list *absent = &lists[MARK_NOT_FORKED], *wiped = &lists[MARK_WIPED_AT_FORK];
    lists[MARK_LOCKED].count = 0;
    while (absent->count) {
        const struct core_range r = absent->ranges[--absent->count];
        (void)munmap((void *)r.start, r.end - r.start);
    }
    for (const struct core_range *r = wiped->ranges; r < wiped->ranges + wiped->count; r++)
        (void)os_pages_discard((void *)r->start, r->end - r->start);
}
