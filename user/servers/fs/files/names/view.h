/* An optimistic attempt at a name-space operation. It works on cached inodes and has them all validated in one round
 * trip, so the depth of a path adds no latency. If one was stale, the operation runs again without the cache.
 * The functions that return an err_t block. */
#pragma once

#include "files/inode.h"

struct view {
    struct fs *fs;
    uint32_t lease; /* its tenure when the operation began */
    bool uncached, committed;
    struct queue_places *places; /* which outlast the attempt; see quorum/queues.h */
    struct view_item *items;
    struct view_item *spare; /* the first items need no heap */
    uint32_t spares_taken;
    struct array buffers;
};

/* The call of a program that an operation serves. Zeroed, there is none. */
struct awaited_reply {
    bool (*is_wanted)(uint32_t handle);
    uint32_t handle;
};

/* Repeats the operation while it ends in E_CONFLICT, or rests on stale inodes. */
err_t view_run(struct fs *fs, err_t (*operation)(struct view *, void *), void *context);
/* The same, but only while the reply is wanted. E_INTERRUPTED: it is not, and the operation has had no effect. */
err_t view_run_for(struct fs *fs, struct awaited_reply reply, err_t (*operation)(struct view *, void *), void *context);

/* The same id gives the same object, which the operation may change. It lives as long as the attempt. */
err_t view_get(struct view *view, uint64_t id, struct inode **inode);
/* For an id that an inode of that snapshot names; 0: of /data itself. */
err_t view_get_in(struct view *view, uint32_t snapshot, uint64_t id, struct inode **inode);
/* For an id that no entry in the view has given. E_NO_ENTRY: the inode is gone. */
err_t view_get_named(struct view *view, uint64_t id, struct inode **inode);
/* Visits the inodes that the attempt has got, from NULL to NULL. */
struct inode *view_next(const struct view *view, const struct inode *inode);
void view_mark_changed(struct inode *inode);
void view_delete(struct inode *inode);
/* Updates the inode's times after the commit, at most once a second and not atomically. */
void view_touch_later(struct inode *inode);
/* Blocks. E_CONFLICT: another server has changed the inode first. A commit queues anyway, so this is for an operation
 * that would leave garbage by then. */
err_t view_queue_for(struct view *view, struct inode *inode);
/* Replaces `removed`, which lies in `part`, with `inserted`. */
void view_splice(struct view *view, struct slice *part, struct slice removed, struct slice inserted);
err_t view_validate(struct view *view);
/* Writes all changed inodes atomically. */
err_t view_commit(struct view *view);
/* For one changed inode. Makes the other change in the same step, but not atomically; both need free space if it does.
 */
err_t view_commit_beside(struct view *view, struct swap *other);
