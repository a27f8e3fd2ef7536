/* Requests to reboot or power off. The node server stops the work and ends the node; if it cannot, the kernel does. */
#include <kernel/system.h>

#include "service_private.h"

#define PATIENCE_NS 90000000000ull

static _Atomic bool button_pressed;

/* A power-off replaces a reboot that has begun, and keeps its time limit. */
static void want(enum cluster_power how)
{
    if (how <= cluster.power.how)
        return;
    if (!cluster.power.how)
        cluster.power.due_ns = time_now_ns() + PATIENCE_NS;
    cluster.power.how = how;
    uint64_t flags = cluster_enter();
    cluster_wake();
    cluster_leave(flags);
}

static void begin_power(struct request *r)
{
    DECODE(power, r)
    err_t err = E_OK;
    if (in.node > CLUSTER_NODES_MAX || in.how < CLUSTER_POWER_REBOOT || in.how > CLUSTER_POWER_OFF_ALL)
        err = E_INVALID;
    else if (!in.node || in.node == cluster.own_number)
        want(in.how);
    else if (cluster.node)
        err = node_power(cluster.node, in.node, in.how);
    else
        err = E_NOT_DELIVERED;
    cluster_answer(r, err, NULL);
}

static void begin_power_next(struct request *r)
{
    r->phase = PHASE_WAITING;
}

static void recheck_power_next(struct request *r)
{
    if (!cluster.power.how)
        return;
    cluster.power.due_ns = time_now_ns() + PATIENCE_NS;
    ANSWER(r, power_next, .how = cluster.power.how);
}

void cluster_power_button(void)
{
    button_pressed = true;
    cluster_wake();
}

void cluster_power_run(void)
{
    if (button_pressed)
        want(CLUSTER_POWER_OFF);
    if (cluster.node && node_power_wanted(cluster.node))
        want(node_power_wanted(cluster.node));
    if (!cluster.power.how || time_now_ns() < cluster.power.due_ns)
        return;
    klog_warning("power: the node server did not stop this node in time");
    cluster.power.due_ns = UINT64_MAX;
    uint64_t flags = cluster_enter();
    system_shut_down(cluster.power.how == CLUSTER_POWER_REBOOT, 0);
    cluster_leave(flags);
}

const struct service_op service_power_op = {.begin = begin_power};
const struct service_op service_power_next_op = {.begin = begin_power_next, .recheck = recheck_power_next};
