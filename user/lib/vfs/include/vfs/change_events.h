/* Change events: watches, their queues, and which events a change gives. One struct vfs_events serves all file systems
 * of a node. Pure, and nothing here waits for a reader. */
#pragma once

#include <abi/file_event.h>
#include <base/hash_table.h>
#include <vfs/vfs.h>

#define VFS_QUEUE_EVENTS 16384u
#define VFS_USERS        65536u

/* All zero but `user` is an empty queue. */
struct vfs_queue {
    uint32_t user;
    uint32_t last_number; /* of its watches */
    struct vfs_watch *watches;
    struct vfs_event_page *first, *last;
    const struct inotify_event *newest;
    uint32_t count, bytes;
    bool has_overflowed; /* IN_Q_OVERFLOW follows the stored events */
};

struct vfs_watch {
    struct vfs_queue *queue; /* NULL: it is free */
    struct vfs_watch *next, **link;
    struct hash_link by_file, by_number;
    struct file_key file;
    uint32_t number, mask;
};

/* A user gets more only while it holds less than is free, so no user can take it all. */
struct vfs_supply {
    uint32_t free;
    uint32_t held[VFS_USERS];
};

struct vfs_events_ops {
    void *(*take_page)(void); /* zeroed, or NULL */
    void (*give_page)(void *page);
    void (*readable)(struct vfs_queue *q);
};

struct vfs_events {
    const struct vfs_events_ops *ops;
    struct hash_table by_file, by_number;
    struct vfs_watch *free;
    uint32_t end; /* watches from here on were never used */
    uint32_t last_cookie;
    struct vfs_supply of_watches, of_pages;
    struct vfs_watch watches[];
};

#define VFS_EVENTS_BYTES(watches)                                                                                      \
    (sizeof(struct vfs_events) + (watches) * (sizeof(struct vfs_watch) + 2 * sizeof(struct hash_link *)))

static inline bool vfs_supply_take(struct vfs_supply *s, uint32_t user)
{
    ASSERT(user < VFS_USERS);
    if (s->held[user] >= s->free)
        return false;
    s->held[user]++;
    s->free--;
    return true;
}

static inline void vfs_supply_give(struct vfs_supply *s, uint32_t user)
{
    ASSERT(s->held[user] > 0);
    s->held[user]--;
    s->free++;
}

/* ---- events.c ---- */

/* `all` is VFS_EVENTS_BYTES(watches) zeroed bytes. */
void vfs_events_init(struct vfs_events *all, const struct vfs_events_ops *ops, uint32_t watches, uint32_t pages);
/* Whether the user may watch the file in this way. Sets or clears IN_ISDIR. */
err_t vfs_watch_check(uint32_t user, const struct vfs_node *file, uint32_t *mask);
/* *number is the one that a new watch is to get, or 0 for the next. */
err_t vfs_watch_add(struct vfs_events *all, struct vfs_queue *q, struct file_key file, uint32_t mask, uint32_t *number);
err_t vfs_watch_remove(struct vfs_events *all, struct vfs_queue *q, uint32_t number);
bool vfs_is_watched(const struct vfs_events *all, struct file_key file);
void vfs_watches_move(struct vfs_events *all, struct file_key from, struct file_key to);
void vfs_queue_close(struct vfs_events *all, struct vfs_queue *q);
void vfs_report(struct vfs_events *all, const struct file_event *event);
uint32_t vfs_mask_of_change(uint32_t which); /* enum file_change */

static inline uint32_t vfs_mask_of_kind(uint32_t kind)
{
    return kind == FILE_DIRECTORY ? IN_ISDIR : 0;
}

static inline uint32_t vfs_mask_of_close(uint32_t open_flags)
{
    return open_flags & OPEN_WRITE ? IN_CLOSE_WRITE : IN_CLOSE_NOWRITE;
}

/* ---- queue.c ---- */

/* It sets the length itself. */
void vfs_queue_add(struct vfs_events *all, struct vfs_queue *q, struct inotify_event head, const char *name);
uint32_t vfs_queue_bytes(const struct vfs_queue *q);
/* Copies whole events from a byte offset on, and returns their size. */
uint32_t vfs_queue_peek(const struct vfs_queue *q, uint32_t offset, void *to, uint32_t bytes);
/* `bytes` are those of whole events. */
void vfs_queue_drop(struct vfs_events *all, struct vfs_queue *q, uint32_t bytes);
