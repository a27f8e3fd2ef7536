/* The lock calls of file.msg. A call that waits has a task of its own. */
#include "journal/journal.h"
#include "shoal/server.h"

#include <os/thread.h>

#define WAITERS_MAX 128u
#define POLL_MAX    (400 * MILLISECOND)

struct waiter {
    struct waiter *next;
    uint64_t badge, task;
    handle_t reply, thread;
    struct range_lock lock;
};

static struct waiter *waiters;
static uint32_t waiter_count;
static bool watching;
static struct event unlocked;

void lock_waiters_wake(void)
{
    host_wake(&unlocked);
}

/* Takes those whose caller has given up out of the lock service's queue. */
static void watch_task(void *unused)
{
    while (waiters) {
        pause_for(POLL_MAX / 2);
        for (const struct waiter *w = waiters; w; w = w->next)
            if (w->thread && w->lock.owner == FILE_LOCK_FLOCK && !reply_wanted(w->reply))
                os_control(w->thread, OP_THREAD_INTERRUPT, 0, 0, 0, 0);
    }
    watching = false;
}

/* A flock waits inside opener_lock. A byte range is tried again at growing intervals. */
static err_t acquire(struct waiter *w)
{
    err_t err = E_AGAIN;
    for (uint64_t delay = 10 * MILLISECOND; err == E_AGAIN; delay = min64(2 * delay, POLL_MAX)) {
        err =
            reply_wanted(w->reply) ? opener_lock(badge_opener(w->badge), &w->lock, LOCK_QUEUE, w->task) : E_INTERRUPTED;
        if (err == E_AGAIN)
            host_wait(&unlocked, host_now() + delay);
    }
    return err;
}

static void waiter_task(void *argument)
{
    struct waiter *w = argument, **link = &waiters;
    w->thread = os_self()->handle;
    err_t err = acquire(w);
    while (*link != w)
        link = &(*link)->next;
    *link = w->next;
    waiter_count--;
    if (!err && w->lock.owner == FILE_LOCK_FLOCK && !reply_wanted(w->reply)) {
        w->lock.type = FILE_UNLOCKED;
        opener_lock(badge_opener(w->badge), &w->lock, LOCK_TRY, w->task);
    }
    badge_release(w->badge);
    file_lock_reply(w->reply, err, &(struct file_lock_out){0});
    release(w);
}

static err_t wait_for_lock(struct request *r, struct range_lock lock, uint64_t task)
{
    struct waiter *w = allocate(sizeof *w);
    watching = watching || task_start(watch_task, NULL) == E_OK;
    if (!watching || waiter_count == WAITERS_MAX || task_start(waiter_task, w) != E_OK) {
        release(w);
        return E_FULL;
    }
    *w = (struct waiter){.next = waiters, .badge = r->badge, .task = task, .reply = request_keep(r), .lock = lock};
    waiters = w;
    waiter_count++;
    badge_hold(r->badge);
    return REPLY_LATER;
}

static struct range_lock make_lock(uint32_t type, uint64_t owner, uint64_t first, uint64_t last)
{
    return (struct range_lock){
        .owner = owner, .first = first, .last = last, .type = (uint8_t)min64(vfs_lock_type(type), UINT8_MAX)};
}

err_t serve_lock(struct request *r, const struct file_lock_in *in, struct file_lock_out *out)
{
    struct range_lock lock = make_lock(in->type, in->owner, in->first, in->last);
    const struct writer writer = request_writer(r);
    const uint64_t task = writer.task;
    if (lock.type == FILE_LOCK_EXCLUSIVE && in->owner != FS_LOCK_MAPPING)
        TRY(journal_lock(&the_fs, writer, badge_opener(r->badge)->file->id));
    badge_await_closes(r->badge);
    err_t err = opener_lock(badge_opener(r->badge), &lock, LOCK_TRY, task);
    if (!err && vfs_lock_type(in->type) != FILE_LOCK_EXCLUSIVE)
        lock_waiters_wake();
    return err == E_AGAIN && in->wait ? wait_for_lock(r, lock, task) : err;
}

err_t serve_lock_test(struct request *r, const struct file_lock_test_in *in, struct file_lock_test_out *out)
{
    struct range_lock lock = make_lock(in->type, in->owner, in->first, in->last);
    badge_await_closes(r->badge);
    TRY(opener_lock(badge_opener(r->badge), &lock, LOCK_TEST, request_writer(r).task));
    *out = (struct file_lock_test_out){lock.type, lock.owner, lock.first, lock.last};
    return E_OK;
}
