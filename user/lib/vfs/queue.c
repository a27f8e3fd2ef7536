/* A queue of change events, in the format in which they are read.
 *
 * - Each page has at least one unread event, and no event spans two pages.
 * - An event that finds no space is dropped. IN_Q_OVERFLOW marks the place, and needs no space while it is the last. */
#include <base/mem.h>
#include <vfs/change_events.h>

struct vfs_event_page {
    struct vfs_event_page *next;
    uint32_t start, end;
    uint8_t bytes[];
};

static const struct inotify_event overflow = {.wd = -1, .mask = IN_Q_OVERFLOW};

static uint32_t size_at(const struct vfs_event_page *page, uint32_t at)
{
    return sizeof(struct inotify_event) + ((const struct inotify_event *)(page->bytes + at))->len;
}

static bool add_page(struct vfs_events *all, struct vfs_queue *q)
{
    if (!vfs_supply_take(&all->of_pages, q->user))
        return false;
    struct vfs_event_page *page = all->ops->take_page();
    if (!page) {
        vfs_supply_give(&all->of_pages, q->user);
        return false;
    }
    *(q->first ? &q->last->next : &q->first) = page;
    q->last = page;
    return true;
}

static void store(struct vfs_queue *q, const struct inotify_event *head, const char *name)
{
    struct inotify_event *event = memcpy(q->last->bytes + q->last->end, head, sizeof *head);
    memcpy(event->name, name, strlen(name));
    q->newest = event;
    q->last->end += sizeof *head + head->len;
    q->bytes += sizeof *head + head->len;
    q->count++;
}

static bool repeats_newest(const struct vfs_queue *q, const struct inotify_event *head, const char *name)
{
    return q->count && !q->has_overflowed && memcmp(q->newest, head, sizeof *head) == 0 &&
           (!head->len || strcmp(q->newest->name, name) == 0);
}

void vfs_queue_add(struct vfs_events *all, struct vfs_queue *q, struct inotify_event head, const char *name)
{
    ASSERT(strlen(name) <= VFS_NAME_MAX);
    head.len = name[0] ? (uint32_t)((strlen(name) / sizeof head + 1) * sizeof head) : 0;
    if (repeats_newest(q, &head, name))
        return;
    const bool fits = q->first && sizeof *q->last + q->last->end + 2 * sizeof head + head.len <= PAGE_BYTES;
    const bool is_stored = head.mask != IN_Q_OVERFLOW && q->count < VFS_QUEUE_EVENTS && (fits || add_page(all, q));
    if (is_stored && q->has_overflowed)
        store(q, &overflow, "");
    if (is_stored)
        store(q, &head, name);
    q->has_overflowed = !is_stored;
    all->ops->readable(q);
}

uint32_t vfs_queue_bytes(const struct vfs_queue *q)
{
    return q->bytes + (q->has_overflowed ? sizeof overflow : 0);
}

uint32_t vfs_queue_peek(const struct vfs_queue *q, uint32_t offset, void *to, uint32_t bytes)
{
    uint32_t done = 0, passed = 0;
    for (const struct vfs_event_page *page = q->first; page; page = page->next) {
        for (uint32_t at = page->start, size; at < page->end; at += size, passed += size) {
            size = size_at(page, at);
            if (passed < offset)
                continue;
            if (size > bytes - done)
                return done;
            memcpy((uint8_t *)to + done, page->bytes + at, size);
            done += size;
        }
    }
    if (!q->has_overflowed || offset > q->bytes || sizeof overflow > bytes - done)
        return done;
    memcpy((uint8_t *)to + done, &overflow, sizeof overflow);
    return done + sizeof overflow;
}

void vfs_queue_drop(struct vfs_events *all, struct vfs_queue *q, uint32_t bytes)
{
    while (bytes && q->first) {
        struct vfs_event_page *page = q->first;
        const uint32_t size = size_at(page, page->start);
        ASSERT(size <= bytes);
        bytes -= size;
        q->bytes -= size;
        q->count--;
        page->start += size;
        if (page->start < page->end)
            continue;
        q->first = page->next;
        all->ops->give_page(page);
        vfs_supply_give(&all->of_pages, q->user);
    }
    q->has_overflowed &= !bytes;
}
