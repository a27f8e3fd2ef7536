/* This node's standing connection to the scheduler. Admin clients get a copy, which saves each two remote calls. The
 * scheduler also announces allocations on it, so that a commit wakes only the nodes that it concerns.
 *
 *   - Announcements are counted, and each connection begins with one. So none is missed while the connection lasts.
 *   - There is a *gap* while the connection is missing, or leads to an earlier scheduler than the elected one. During a
 *     gap the node watches the head key (watch.c). */
#include <os/job.h>

#include "server.h"

/* The classes that the scheduler checks on a client's connection. */
#define ADMIN_CLASSES (CLUSTER_MAY_JOBS | CLUSTER_MAY_ADMIN | CLUSTER_MAY_KEY)

static struct os_mutex lock;
static handle_t connection;
static uint32_t connected_node;
static uint64_t elected_fence, announcing_fence; /* 0: none */
static struct os_cond gap_may_begin;

static void publish(handle_t handle, uint32_t node)
{
    os_mutex_lock(&lock);
    connection = handle;
    connected_node = node;
    announcing_fence = 0;
    os_cond_signal(&gap_may_begin);
    os_mutex_unlock(&lock);
}

void standing_note_election(uint64_t fence, uint32_t node)
{
    os_mutex_lock(&lock);
    elected_fence = fence;
    job_server.scheduler_node = node;
    os_cond_signal(&gap_may_begin);
    os_mutex_unlock(&lock);
}

bool standing_await_gap(void)
{
    bool has_blocked = false;
    os_mutex_lock(&lock);
    while (announcing_fence && announcing_fence == elected_fence && job_server.scheduler_node != job_server.node) {
        (void)os_cond_wait(&gap_may_begin, &lock, DEADLINE_NEVER);
        has_blocked = true;
    }
    os_mutex_unlock(&lock);
    return has_blocked;
}

static uint64_t read_elected_fence(void)
{
    os_mutex_lock(&lock);
    const uint64_t fence = elected_fence;
    os_mutex_unlock(&lock);
    return fence;
}

/* `fence` was the elected one before the connection was made, so the connection leads to no earlier scheduler. */
static void follow_announcements(handle_t scheduler, uint64_t fence)
{
    uint64_t seen = 0;
    err_t err = scheduler_announcement(scheduler, DEADLINE_NEVER, seen, &seen);
    os_mutex_lock(&lock);
    announcing_fence = err ? 0 : fence;
    os_mutex_unlock(&lock);
    for (; !err && fence == read_elected_fence(); err = scheduler_announcement(scheduler, DEADLINE_NEVER, seen, &seen))
        os_signal(job_server.runner_events, RUNNER_ALLOCATIONS);
}

void standing_thread(void)
{
    handle_t authority, handle;
    while (cluster_narrow(job_server.cluster, DEADLINE_NEVER, ADMIN_CLASSES, "", &authority))
        pause_ms(RETRY_MS);
    for (;; pause_ms(RETRY_MS)) {
        const uint64_t fence = read_elected_fence();
        if (os_scheduler_connect(authority, JOB_INTENT_QUERY, os_deadline_ms(CONNECT_MS), &handle))
            continue;
        publish(handle, job_server.scheduler_node);
        follow_announcements(handle, fence);
        publish(HANDLE_NONE, 0);
        os_handle_close(handle);
    }
}

bool standing_copy(uint32_t classes, handle_t *connection_out)
{
    if ((classes & (ADMIN_CLASSES | CLUSTER_MAY_SERVE)) != ADMIN_CLASSES)
        return false;
    os_mutex_lock(&lock);
    bool copied = connection && connected_node == job_server.scheduler_node &&
                  os_handle_dup(connection, CALL_RIGHTS, connection_out) == E_OK;
    os_mutex_unlock(&lock);
    return copied;
}
