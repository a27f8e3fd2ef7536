/* In a shutdown of all nodes, each waits until all have stopped their work. Only one of them asks all the others.
 *
 *   1. A node *coordinates* if no node with a lower number does. It waits for each node, and then says that all have
 * stopped.
 *   2. Any other node waits until the lowest node that coordinates says so, and then says so too.
 *   3. A node that does not answer has gone already. One that has not begun to stop by the deadline is not waited for.
 *      One that is stopping has its own time limits. */
#include "server.h"

#include <base/assert.h>

#define POLL_US 100000u

static _Atomic bool all_stopped;

bool barrier_is_passed(void)
{
    return all_stopped;
}

/* Higher nodes ask less often, so that the coordinator of 1,000 nodes gets about 2,000 calls a second. */
static uint32_t pause_us(uint32_t node)
{
    ASSERT(node > 0);
    return POLL_US * (1 + (node - 1) / NODES_MAX);
}

static err_t read_coordinator(uint32_t node, struct control_shutdown *out)
{
    handle_t server;
    err_t err = cluster_node_service(shoal_cluster(), os_deadline_ms(ANSWER_MS), node, NODE_OFFER, &server);
    if (err)
        return err;
    err = node_all_stopped(server, os_deadline_ms(ANSWER_MS), &out->stopped, &out->leaving);
    os_handle_close(server);
    return err;
}

static err_t read_member(uint32_t node, struct control_shutdown *out)
{
    return control_shutdown_read(shoal_cluster(), node, out);
}

/* Returns whether the node has said `stopped`. */
static bool await(uint32_t node, err_t (*read_progress)(uint32_t, struct control_shutdown *), uint64_t deadline,
                  uint32_t pause)
{
    for (struct control_shutdown progress; !read_progress(node, &progress); usleep(pause)) {
        if (progress.stopped || (!progress.leaving && shoal_now_ns() >= deadline))
            return progress.stopped;
        shutdown_renew();
    }
    return false;
}

static bool follow_coordinator(uint32_t own_node, uint64_t deadline)
{
    struct members m = {0};
    for (const struct cluster_node *n = members_next(&m); n && n->node < own_node; n = members_next(&m))
        if (n->state == CLUSTER_NODE_UP && await(n->node, read_coordinator, deadline, pause_us(own_node)))
            return true;
    return false;
}

/* Returns the highest number that is up. */
static uint32_t coordinate(uint32_t own_node, uint64_t deadline)
{
    struct members m = {0};
    uint32_t highest = own_node;
    for (const struct cluster_node *n = members_next(&m); n; n = members_next(&m)) {
        if (n->state != CLUSTER_NODE_UP || n->node == own_node)
            continue;
        (void)await(n->node, read_member, deadline, POLL_US);
        highest = n->node;
    }
    return highest;
}

void barrier_await(uint32_t own_node, uint64_t deadline)
{
    if (!own_node)
        return;
    const uint32_t slowest = follow_coordinator(own_node, deadline) ? own_node : coordinate(own_node, deadline);
    ASSERT(shutdown_has_begun()); /* others take this as the word that this node has stopped its work */
    all_stopped = true;
    usleep(LINGER_US + pause_us(slowest));
}
