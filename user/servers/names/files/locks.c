/* Record locks and flock: the requests, the queue of waiting callers, and deadlock detection. */
#include "private.h"
#include "ranges.h"

#include <abi/saved.h>
#include <os/capture.h>
#include <os/log.h>
#include <os/memory.h>
#include <os/shares.h>
#include <os/syscall.h>

static struct ranges table;
static uint32_t queued, capacity;
static struct {
    struct range_lock wanted;
    handle_t reply;
} *queue;

void locks_init(uint32_t count)
{
    capacity = table.capacity = count;
    if (os_pages(count * sizeof *queue, (void **)&queue) || os_pages(count * sizeof *table.held, (void **)&table.held))
        os_panic("names: no memory for locks");
}

static err_t set_range(const struct range_lock *wanted)
{
    const err_t err = ranges_set(&table, *wanted);
    if (err == E_FULL)
        os_share_refused(wanted->user, "file locks outside /data");
    return err;
}

static bool may_wait(uint32_t user)
{
    struct share_use use = {capacity, queued, 0};
    for (uint32_t i = 0; i < queued; i++)
        if (queue[i].wanted.user == user)
            use.held++;
    return os_share_grants(user, use, 1, "waits for file locks outside /data");
}

/* Answers the waiter if it can be answered or has given up. */
static bool settle(handle_t reply, const struct range_lock *wanted)
{
    err_t err = E_INTERRUPTED;
    if (reply_wanted(reply))
        err = set_range(wanted);
    if (err == E_INTERRUPTED)
        os_handle_close(reply);
    else if (err != E_AGAIN)
        file_lock_reply(reply, err, &(struct file_lock_out){0});
    return err != E_AGAIN;
}

void locks_advance(void)
{
    for (uint32_t before = 0; before != queued;) { /* a grant can downgrade a lock that an earlier waiter needs */
        before = queued;
        queued = 0;
        for (uint32_t i = 0; i < before; i++)
            if (!settle(queue[i].reply, &queue[i].wanted))
                queue[queued++] = queue[i];
    }
}

static const struct vfs_lock *in_the_way(const struct range_lock *wanted)
{
    const struct range_lock *held = ranges_conflict(&table, wanted);
    return held ? &held->lock : NULL;
}

static const struct vfs_lock *blocker_of(const struct vfs_lock *owner)
{
    for (uint32_t i = 0; i < queued; i++)
        if (queue[i].wanted.lock.owner == owner->owner)
            return in_the_way(&queue[i].wanted);
    return NULL;
}

/* Two tasks can bring the same inode number from a node of release 0.8, so that does not tell files apart. */
static uint64_t key_of(const struct open_file *file)
{
    return (uint64_t)file->kind << 32 | (file->kind == OPEN_COUNTER ? open_badge(file) : file->index);
}

/* Checks a request and adds the file that it is about. */
static err_t complete(const struct request *r, struct range_lock *wanted)
{
    const struct open_file *file = open_of_badge(r->badge);
    if (!file || file->flags & OPEN_NAME_ONLY)
        return E_BAD_HANDLE;
    wanted->inode = key_of(file);
    wanted->user = file->user;
    wanted->lock.file = (uint32_t)r->badge;
    return wanted->lock.type > FILE_LOCK_EXCLUSIVE || wanted->lock.first > wanted->lock.last ? E_INVALID : E_OK;
}

err_t locks_set(struct request *r, const struct file_lock_in *in, struct file_lock_out *out)
{
    struct range_lock wanted = {
        .lock = {.owner = in->owner, .first = in->first, .last = in->last, .type = vfs_lock_type(in->type)}};
    err_t err = complete(r, &wanted);
    if (!err)
        err = set_range(&wanted);
    if (!err)
        locks_advance();
    if (err != E_AGAIN || !in->wait)
        return err;
    if (vfs_lock_would_deadlock(&wanted.lock, in_the_way(&wanted), blocker_of))
        return E_DEADLOCK;
    if (!may_wait(wanted.user))
        return E_FULL;
    queue[queued].wanted = wanted;
    queue[queued++].reply = request_keep(r);
    if (wanted.lock.owner == FILE_LOCK_FLOCK) { /* two holders that both upgrade must not wait for each other */
        wanted.lock.type = FILE_UNLOCKED;
        ranges_set(&table, wanted);
        locks_advance();
    }
    return REPLY_LATER;
}

err_t locks_test(struct request *r, const struct file_lock_test_in *in, struct file_lock_test_out *out)
{
    struct range_lock wanted = {
        .lock = {.owner = in->owner, .first = in->first, .last = in->last, .type = vfs_lock_type(in->type)}};
    err_t err = complete(r, &wanted);
    const struct range_lock *held = err ? NULL : ranges_conflict(&table, &wanted);
    if (held)
        *out = (struct file_lock_test_out){held->lock.type, held->lock.owner, held->lock.first, held->lock.last};
    return err;
}

void locks_file_closed(uint32_t badge)
{
    uint32_t before = table.count;
    ranges_close_file(&table, badge);
    if (table.count != before)
        locks_advance();
}

static const struct range_lock *next_of_file(uint32_t badge, uint64_t *index)
{
    while (*index < table.count)
        if (table.held[(*index)++].lock.file == badge)
            return &table.held[*index - 1];
    return NULL;
}

err_t locks_save(uint64_t badge, uint64_t index, struct capture_save_out *out)
{
    static struct saved_lock saved;
    const struct range_lock *held = next_of_file((uint32_t)badge, &index);
    if (!held)
        return E_NOT_FOUND;
    saved = (struct saved_lock){held->lock.owner, held->lock.first, held->lock.last, held->lock.type};
    CAPTURE_RECORD(out, &saved);
    out->next = index;
    return E_OK;
}
