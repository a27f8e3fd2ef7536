/* Reboots and power-offs. A request goes between control_power_begin() and control_power_end(). */
#pragma once

#include <control/control.h>

struct control_power {
    uint32_t node; /* 0: this one */
    enum cluster_power how;
    bool force;      /* nothing is checked or awaited */
    bool is_lenient; /* the cluster and /data may stop, unless that is because another node reboots */
    bool is_drained; /* it has no tasks to save */

    /* The library's own: */
    handle_t turn;
};

/* Waits for other requests, checks that the cluster can spare the node, and has its movable tasks saved. With
 * CLUSTER_POWER_OFF_ALL it only has those of all nodes saved. E_CONFLICT: refused. After any error, the nodes work as
 * before. */
err_t control_power_begin(struct control *c, struct control_power *p);
/* Returns when the request is on its way. Node 0 is this one. */
err_t control_node_power(struct control *c, uint32_t node, enum cluster_power how);
/* Lets the next request go ahead, once that can see the effect of this one. If the process ends instead, the next
 * one waits for some seconds. */
void control_power_end(struct control *c, struct control_power *p, bool was_requested);
