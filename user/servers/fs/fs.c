/* What a server knows of its cluster, and the waiting primitives that tasks share. */
#include "fs.h"

#include <base/format.h>

#define SHORT_WAIT NS_PER_S /* for a mutex, after which a call still makes its own attempt: the outage may be over */

bool fs_is_in_large_cluster(struct fs *fs)
{
    return host_node_count(fs) > NODES_MAX;
}

err_t fs_find_nodes_up(struct fs *fs, struct node_set *up)
{
    struct array nodes = {0};
    const err_t err = host_nodes(fs, &nodes);
    *up = (struct node_set){0};
    EACH (const struct node_state, node, nodes) {
        if (!err && node->up && !node->removed)
            node_set_add(up, node->node);
    }
    array_free(&nodes);
    return err;
}

uint64_t fs_token(struct fs *fs)
{
    return ++fs->last_token;
}

struct lock_name fs_lock_name(const char *kind, uint64_t inode, uint32_t node)
{
    struct lock_name name;
    base_format(name.text, sizeof name.text, ".shoal/fs/%s", kind);
    size_t used = strlen(name.text);
    if (inode)
        base_format(name.text + used, sizeof name.text - used, "/%016llx", (unsigned long long)inode);
    used = strlen(name.text);
    if (node)
        base_format(name.text + used, sizeof name.text - used, "/%u", node);
    return name;
}

void mutex_lock(struct mutex *mutex)
{
    const uint32_t failures = mutex->failures;
    uint64_t waits_since = 0;
    mutex->waiters++;
    while (mutex->held || (mutex->failed_waiters && mutex->failures == failures)) {
        if (!waits_since)
            waits_since = host_now();
        host_wait(&mutex->released, DEADLINE_NEVER);
    }
    mutex->waiters--;
    mutex->held = true;
    if (mutex->failures != failures) {
        mutex->has_failed = host_now() > waits_since + SHORT_WAIT;
        mutex->failed_waiters--;
    }
}

void mutex_fail(struct mutex *mutex)
{
    ASSERT(mutex->held);
    mutex->has_failed = true;
    mutex->failures++;
    mutex->failed_waiters = mutex->waiters;
}

void mutex_unlock(struct mutex *mutex)
{
    ASSERT(mutex->held);
    mutex->held = mutex->has_failed = false;
    host_wake(&mutex->released);
}

void pause_for(uint64_t duration)
{
    struct event never = {0};
    host_wait(&never, host_now() + duration);
}

struct retry retry_for(uint64_t duration)
{
    return (struct retry){.deadline = host_now() + duration};
}

bool retry_again(struct retry *retry)
{
    if (retry->attempts++) {
        const uint64_t pause = host_random() % (NS_PER_MS << smaller(retry->attempts, 9)), now = host_now();
        pause_for(now < retry->deadline ? smaller(pause, retry->deadline - now) : pause);
    }
    return host_now() < retry->deadline;
}
