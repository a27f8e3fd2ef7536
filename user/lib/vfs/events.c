/* Watches, and the events that each change gives them, in Linux's order.
 *
 * - A watch needs the permission to read its file when it is added. It then works like an open file.
 * - A directory's watch sees all changes of names, but the use of a file only if its user owns or may read that.
 * - A watch's last event is IN_IGNORED. A queue never uses a number twice. */
#include <os/owners.h>
#include <vfs/change_events.h>

#include "private.h"

#define KEPT_BITS (IN_ALL_EVENTS | IN_ONESHOT | IN_ISDIR)

void vfs_events_init(struct vfs_events *all, const struct vfs_events_ops *ops, uint32_t watches, uint32_t pages)
{
    struct hash_link **buckets = (void *)(all->watches + watches);
    all->ops = ops;
    all->by_file = (struct hash_table){buckets, watches, 0};
    all->by_number = (struct hash_table){buckets + watches, watches, 0};
    all->of_watches.free = watches;
    all->of_pages.free = pages;
}

static uint64_t hash_of(uint64_t group, uint64_t serial)
{
    return (group * 0x9e3779b97f4a7c15ull >> 16) + serial;
}

/* Visits the file's watches, from NULL to NULL. */
static struct vfs_watch *next_on(const struct vfs_events *all, struct file_key file, struct vfs_watch *w)
{
    do
        w = HASH_ITEM(w ? hash_find_next(&w->by_file) : hash_find(&all->by_file, hash_of(file.space, file.id)),
                      struct vfs_watch, by_file);
    while (w && (w->file.space != file.space || w->file.id != file.id));
    return w;
}

static struct vfs_watch *numbered(const struct vfs_events *all, const struct vfs_queue *q, uint32_t number)
{
    for (struct hash_link *at = hash_find(&all->by_number, hash_of((uintptr_t)q, number)); at;
         at = hash_find_next(at)) {
        struct vfs_watch *w = HASH_ITEM(at, struct vfs_watch, by_number);
        if (w->queue == q && w->number == number)
            return w;
    }
    return NULL;
}

bool vfs_is_watched(const struct vfs_events *all, struct file_key file)
{
    return next_on(all, file, NULL) != NULL;
}

static void free_watch(struct vfs_events *all, struct vfs_watch *w)
{
    hash_remove(&all->by_file, &w->by_file);
    hash_remove(&all->by_number, &w->by_number);
    vfs_supply_give(&all->of_watches, w->queue->user);
    *w->link = w->next;
    if (w->next)
        w->next->link = w->link;
    *w = (struct vfs_watch){.next = all->free};
    all->free = w;
}

static void end_watch(struct vfs_events *all, struct vfs_watch *w)
{
    vfs_queue_add(all, w->queue, (struct inotify_event){.wd = (int32_t)w->number, .mask = IN_IGNORED}, "");
    free_watch(all, w);
}

/* ---- events ---- */

/* It may end the watch. */
static void deliver(struct vfs_events *all, struct vfs_watch *w, uint32_t mask, const char *name)
{
    const bool is_wanted = w->mask & mask & IN_ALL_EVENTS;
    const uint32_t cookie = mask & IN_MOVE ? all->last_cookie : 0;
    if (is_wanted)
        vfs_queue_add(all, w->queue, (struct inotify_event){(int32_t)w->number, mask, cookie, 0}, name);
    if (mask & IN_DELETE_SELF || (is_wanted && w->mask & IN_ONESHOT))
        end_watch(all, w);
}

/* Many programs that follow one file ignore IN_Q_OVERFLOW. One overflow stands for a series of gaps. */
static void deliver_gap(struct vfs_events *all, struct vfs_watch *w)
{
    struct vfs_queue *q = w->queue;
    q->has_overflowed = false;
    if (!(w->mask & IN_ISDIR))
        deliver(all, w, IN_MODIFY, "");
    vfs_queue_add(all, q, (struct inotify_event){.mask = IN_Q_OVERFLOW}, "");
}

static void tell_file(struct vfs_events *all, struct file_key file, uint32_t mask)
{
    for (struct vfs_watch *w = next_on(all, file, NULL), *next; w; w = next) {
        next = next_on(all, file, w);
        if (mask & IN_Q_OVERFLOW)
            deliver_gap(all, w);
        else
            deliver(all, w, mask, "");
    }
}

/* `used` is NULL for a change of the name. */
static void tell_directory(struct vfs_events *all, const struct file_name *name, uint32_t mask,
                           const struct vfs_node *used)
{
    for (struct vfs_watch *w = next_on(all, name->directory, NULL), *next; w; w = next) {
        next = next_on(all, name->directory, w);
        if (!used || used->user == w->queue->user || vfs_permits(w->queue->user, used, MAY_READ))
            deliver(all, w, mask, name->text);
    }
}

void vfs_report(struct vfs_events *all, const struct file_event *e)
{
    const uint32_t kind = e->mask & IN_ISDIR, end = e->mask & IN_DELETE_SELF;
    if (e->mask & IN_MOVE) {
        all->last_cookie = all->last_cookie % UINT32_MAX + 1;
        tell_directory(all, &e->name, IN_MOVED_FROM | kind, NULL);
        tell_directory(all, &e->new_name, IN_MOVED_TO | kind, NULL);
        tell_file(all, e->replaced, IN_ATTRIB | kind);
        tell_file(all, e->file, IN_MOVE_SELF);
        tell_file(all, e->replaced, end);
    } else if (e->mask & (IN_CREATE | IN_DELETE)) {
        tell_file(all, e->file, kind ? 0 : IN_ATTRIB);
        tell_file(all, e->file, end);
        tell_directory(all, &e->name, e->mask & ~end, NULL);
    } else {
        const struct vfs_node used = {.kind = FILE_REGULAR, .mode = e->mode, .user = e->user, .group = e->group};
        tell_directory(all, &e->name, e->mask, &used);
        tell_file(all, e->file, e->mask);
    }
}

uint32_t vfs_mask_of_change(uint32_t which)
{
    const uint32_t times = which & (CHANGE_ACCESSED | CHANGE_MODIFIED);
    const uint32_t others = which & (CHANGE_MODE | CHANGE_USER | CHANGE_GROUP) ? IN_ATTRIB : 0;
    if (times == CHANGE_ACCESSED || times == CHANGE_MODIFIED)
        return others | (times == CHANGE_ACCESSED ? IN_ACCESS : IN_MODIFY);
    return times ? IN_ATTRIB : others;
}

/* ---- requests ---- */

err_t vfs_watch_check(uint32_t user, const struct vfs_node *file, uint32_t *mask)
{
    if (*mask & IN_ONLYDIR && file->kind != FILE_DIRECTORY)
        return E_NOT_DIRECTORY;
    *mask = (*mask & ~IN_ISDIR) | vfs_mask_of_kind(file->kind);
    return vfs_permits(user, file, MAY_READ) ? E_OK : E_ACCESS;
}

static struct vfs_watch *new_watch(struct vfs_events *all, struct vfs_queue *q, struct file_key file, uint32_t number)
{
    if (number > INT32_MAX || !vfs_supply_take(&all->of_watches, q->user))
        return NULL;
    struct vfs_watch *w = all->free ? all->free : &all->watches[all->end++];
    all->free = w->next;
    *w = (struct vfs_watch){q, q->watches, &q->watches, .file = file, .number = number};
    if (w->next)
        w->next->link = &w->next;
    q->watches = w;
    if (number > q->last_number)
        q->last_number = number;
    hash_insert(&all->by_file, &w->by_file, hash_of(file.space, file.id));
    hash_insert(&all->by_number, &w->by_number, hash_of((uintptr_t)q, number));
    return w;
}

err_t vfs_watch_add(struct vfs_events *all, struct vfs_queue *q, struct file_key file, uint32_t mask, uint32_t *number)
{
    const uint32_t wanted = *number;
    struct vfs_watch *w = next_on(all, file, NULL);
    while (w && w->queue != q)
        w = next_on(all, file, w);
    if ((w && mask & IN_MASK_CREATE) || (wanted && (w || numbered(all, q, wanted))))
        return E_EXISTS;
    if (!w)
        w = new_watch(all, q, file, wanted ? wanted : q->last_number + 1);
    if (!w)
        return E_FULL;
    w->mask = (mask & IN_MASK_ADD ? w->mask : 0) | (mask & KEPT_BITS);
    *number = w->number;
    if (wanted && mask & IN_Q_OVERFLOW)
        deliver_gap(all, w);
    return E_OK;
}

err_t vfs_watch_remove(struct vfs_events *all, struct vfs_queue *q, uint32_t number)
{
    struct vfs_watch *w = numbered(all, q, number);
    if (w)
        end_watch(all, w);
    return w ? E_OK : E_INVALID;
}

void vfs_watches_move(struct vfs_events *all, struct file_key from, struct file_key to)
{
    ASSERT(from.space != to.space);
    for (struct vfs_watch *w = next_on(all, from, NULL); w; w = next_on(all, from, NULL)) {
        hash_remove(&all->by_file, &w->by_file);
        w->file = to;
        hash_insert(&all->by_file, &w->by_file, hash_of(to.space, to.id));
    }
}

void vfs_queue_close(struct vfs_events *all, struct vfs_queue *q)
{
    while (q->watches)
        free_watch(all, q->watches);
    vfs_queue_drop(all, q, vfs_queue_bytes(q));
}
