/* Lock calls that wait.
 *   - Waiters are listed in the order of their arrival. Those that want the same lock form a line.
 *   - The first of each line has a task, which acquires the lock. The others cost only their entries.
 *   - The oldest flock waiters have tasks too, and so have their places in the queue of the cluster's lock service.
 *   - A caller that holds a byte range of the file joins no line, because the first of that line may wait for it.
 *   - A waiter also waits while there is no room for another holder. */
#include "files/accounts/holdings.h"
#include "server/server.h"

#include <abi/sizes.h>
#include <os/thread.h>

#define BYTES_FOR_A_WAITER (48u << 10) /* of the server's memory, since each may need a task */
#define QUEUED_FLOCKS      64u         /* half of the lock requests that every process may have */
#define POLL_MAX           (400 * NS_PER_MS)

struct waiter {
    struct waiter *next;
    uint64_t badge, inode, task;
    handle_t reply, thread;
    bool is_alone, is_first, has_task;
    struct range_lock lock;
    struct holding holding;
};

static struct waiter *waiters;
static bool watching;
static struct event unlocked;

static void waiter_task(void *argument);

void lock_waiters_wake(void)
{
    host_wake(&unlocked);
}

static bool is_flock(const struct waiter *w)
{
    return w->lock.owner == FILE_LOCK_FLOCK;
}

static bool share_a_line(const struct waiter *a, const struct waiter *b)
{
    if (a->inode != b->inode || a->is_alone || b->is_alone || is_flock(a) != is_flock(b))
        return false;
    return is_flock(a) ||
           (a->lock.first == b->lock.first && a->lock.last == b->lock.last && a->lock.type == b->lock.type);
}

static struct waiter *next_in_line(const struct waiter *w, struct waiter *from)
{
    while (from && !share_a_line(w, from))
        from = from->next;
    return from;
}

/* The watch task repeats this, in case a task could not be started. */
static void start_due_tasks(void)
{
    uint32_t flocks = 0;
    for (struct waiter *w = waiters; w; w = w->next) {
        if (is_flock(w))
            flocks++;
        if (!w->has_task && (w->is_first || (is_flock(w) && flocks <= QUEUED_FLOCKS)))
            w->has_task = task_start(waiter_task, w) == E_OK;
    }
}

static void unlist(struct waiter **link)
{
    const struct waiter *w = *link;
    struct waiter *successor = w->is_first ? next_in_line(w, w->next) : NULL;
    ASSERT(!successor || !successor->is_first); /* a line has one first */
    if (successor)
        successor->is_first = true;
    *link = w->next;
    holding_end(&the_fs, w->holding);
}

static void answer(struct waiter *w, err_t err)
{
    badge_release(w->badge);
    file_lock_reply(w->reply, err, &(struct file_lock_out){0});
    release(w);
}

/* Ends the waits whose callers have given up. An answer lets other tasks run, so the answers follow the walk. */
static void drop_abandoned(void)
{
    struct array abandoned = {0};
    for (struct waiter **link = &waiters; *link;) {
        struct waiter *w = *link;
        const bool is_wanted = reply_wanted(w->reply);
        if (!is_wanted && w->thread && is_flock(w))
            os_control(w->thread, OP_THREAD_INTERRUPT, 0, 0, 0, 0);
        if (is_wanted || w->has_task) {
            link = &w->next;
        } else {
            unlist(link);
            array_add(&abandoned, (struct slice){(const void *)&w, sizeof(void *)});
        }
    }
    EACH (void *const, w, abandoned) {
        answer(*w, E_INTERRUPTED);
    }
    array_free(&abandoned);
}

static void watch_task(void *unused)
{
    while (waiters) {
        pause_for(POLL_MAX / 2);
        drop_abandoned();
        start_due_tasks();
    }
    watching = false;
}

/* A flock waits inside opener_lock. A byte range is tried again at growing intervals. */
static err_t acquire(struct waiter *w)
{
    for (uint64_t delay = 10 * NS_PER_MS; reply_wanted(w->reply); delay = smaller(2 * delay, POLL_MAX)) {
        struct opener *o = badge_opener(w->badge);
        const err_t err = opener_lock(o, &w->lock, LOCK_QUEUE, w->task);
        const bool awaits_room = err == E_FULL && !w->is_alone && (!w->is_first || o->file->inode.locks.bytes);
        if (awaits_room)
            pause_for(delay);
        else if (err == E_AGAIN)
            host_wait(&unlocked, host_now() + delay);
        else
            return err;
    }
    return E_INTERRUPTED;
}

static void waiter_task(void *argument)
{
    struct waiter *w = argument, **link = &waiters;
    ASSERT(!w->thread); /* a waiter gets one task */
    w->thread = os_self()->handle;
    const err_t err = acquire(w);
    while (*link != w)
        link = &(*link)->next;
    unlist(link);
    start_due_tasks();
    if (!err && is_flock(w) && !reply_wanted(w->reply)) {
        w->lock.type = FILE_UNLOCKED;
        opener_lock(badge_opener(w->badge), &w->lock, LOCK_TRY, w->task);
    }
    answer(w, err);
}

static bool holds_a_range(const struct opener *o, uint64_t owner)
{
    EACH (const struct range_lock, held, o->file->locks) {
        if (held->owner == owner && (held->opener == o->id || !vfs_lock_is_open_files(owner)))
            return true;
    }
    return false;
}

err_t lock_waiters_add(struct request *r, struct range_lock lock, uint64_t task)
{
    const struct opener *o = badge_opener(r->badge);
    const struct holding holding = {o->user, RESOURCE_LOCK_WAITERS, 1};
    const uint64_t capacity = smaller(host_memory_bytes() / BYTES_FOR_A_WAITER, HANDLES_BOUND / 4);
    watching = watching || task_start(watch_task, NULL) == E_OK;
    if (!watching || !holding_begin(&the_fs, holding, capacity))
        return E_FULL;
    struct waiter *w = allocate(sizeof *w), **end = &waiters;
    *w = (struct waiter){.badge = r->badge, .inode = o->file->id, .task = task, .reply = request_keep(r), .lock = lock};
    w->holding = holding;
    w->is_alone = !is_flock(w) && holds_a_range(o, lock.owner);
    w->is_first = !next_in_line(w, waiters);
    while (*end)
        end = &(*end)->next;
    *end = w;
    badge_hold(r->badge);
    start_due_tasks();
    return REPLY_LATER;
}
