#include "step_changes.h"

#include <base/assert.h>
#include <idl/file.h>
#include <idl/inotify.h>
#include <limits.h>
#include <os/service.h>
#include <os/syscall.h>
#include <poll.h>
#include <shoal/fd.h>
#include <sys/inotify.h>
#include <sys/param.h>
#include <unistd.h>

#define CALL_MS  10000u
#define PAUSE_US 50000u

/* A movable task has its table on its own node. libc knows whether a checkpoint can hold the queue. */
static int open_queue(const struct step_changes *c)
{
    handle_t queue;
    bool is_movable;
    if (c->is_local)
        return inotify_init1(IN_CLOEXEC);
    return inotify_create(c->names, os_deadline_ms(CALL_MS), &is_movable, &queue) ? -1 : shoal_fd_open(queue);
}

static int open_watch(const struct step_changes *c)
{
    uint32_t watch;
    const uint32_t mask = IN_MODIFY | IN_DELETE_SELF | (c->includes_closes ? IN_CLOSE_WRITE : 0);
    const int queue = open_queue(c);
    if (queue < 0 || !inotify_watch_at(c->names, os_deadline_ms(CALL_MS), mask, 0, false, c->path, c->names,
                                       shoal_fd_handle(queue), &watch))
        return queue;
    close(queue);
    return -1;
}

/* E_AGAIN: there are none. The server merges equal events, so they are few. */
static err_t take_events(int queue)
{
    char events[128 * sizeof(struct inotify_event)];
    uint32_t bytes;
    return file_read(shoal_fd_handle(queue), os_deadline_ms(CALL_MS), 0, sizeof events, events, sizeof events, &bytes);
}

void step_changes_await(struct step_changes *c, uint64_t deadline)
{
    ASSERT(c->names && c->path[0]);
    if (!c->is_open) {
        c->queue = open_watch(c);
        c->is_open = true;
        return;
    }
    err_t err = E_NOT_SUPPORTED;
    if (c->queue >= 0)
        err = take_events(c->queue);
    if (err == E_AGAIN) {
        const uint64_t now = os_deadline_ms(0), left_ms = now < deadline ? (deadline - now) / 1000000 + 1 : 0;
        (void)poll(&(struct pollfd){.fd = c->queue, .events = POLLIN}, 1, (int)MIN(left_ms, INT_MAX));
        err = take_events(c->queue);
    }
    if (err)
        usleep(PAUSE_US);
}

void step_changes_close(struct step_changes *c)
{
    if (c->is_open && c->queue >= 0)
        close(c->queue);
    c->is_open = false;
}
