/* Sets the modification times that changes of shards have left out. */
#include "files/names/touches.h"
#include "files/inode.h"
#include "quorum/queues.h"

#define QUIET_TIME NS_PER_S

struct touch {
    uint64_t directory, changed_ns, due_at;
};

/* Blocks. A later change of the inode may have set the time on purpose, as `tar` does. */
static err_t try_touch(struct fs *fs, struct touch touch)
{
    struct inode inode;
    err_t err = inode_read(fs, touch.directory, &inode);
    if (!err && inode.fields.changed_ns < touch.changed_ns) {
        inode.fields.modified_ns = inode.fields.changed_ns = touch.changed_ns;
        err = inode_swap(fs, &inode, HOUSEKEEPING, NULL);
    }
    value_drop(inode.value);
    return err;
}

/* The first is the one that is due first. */
static void touch_task(struct fs *fs, void *unused)
{
    struct array *touches = &fs->touches->pending;
    while (touches->bytes) {
        const struct touch touch = *(const struct touch *)touches->at;
        struct queue_places places = {0};
        if (host_now() < touch.due_at) {
            pause_for(touch.due_at - host_now());
            continue;
        }
        touches->bytes -= sizeof touch;
        memmove(touches->at, (const struct touch *)touches->at + 1, touches->bytes);
        (void)queues_await_front(fs, &places, touch.directory);
        struct retry retry = WHILE_CONFLICTS;
        while (try_touch(fs, touch) == E_CONFLICT && retry_again(&retry))
            continue;
        queues_leave(fs, &places);
    }
    array_free(touches);
    fs->touches->has_task = false;
}

void touches_add(struct fs *fs, uint64_t directory)
{
    const struct touch touch = {directory, host_calendar_time(), host_now() + QUIET_TIME};
    struct array *touches = &fs->touches->pending;
    size_t kept = 0;
    EACH (const struct touch, other, *touches) {
        if (other->directory != directory)
            ((struct touch *)touches->at)[kept++] = *other;
    }
    touches->bytes = kept * sizeof touch;
    array_add(touches, SLICE_OF(touch));
    if (!fs->touches->has_task)
        host_spawn(fs, touch_task, NULL);
    fs->touches->has_task = true;
}
