/* Reboots and power-offs of nodes, and whether the cluster can bear one. */
#include "private.h"

#include <control/node.h>
#include <control/storage.h>
#include <shoal/nodes.h>

#define ANSWER_MS 5000u
#define NODE_UP   1u

err_t control_shutdown_read(handle_t cluster, uint32_t node, struct control_shutdown *out)
{
    handle_t server;
    err_t err = cluster_node_service(cluster, os_deadline_ms(ANSWER_MS), node, NODE_OFFER, &server);
    if (err)
        return err;
    err = node_stopped(server, os_deadline_ms(ANSWER_MS), &out->stopped, &out->leaving);
    os_handle_close(server);
    return err;
}

/* A node counts as up while it stops its work, and for a moment after its end. Release 0.2 has no server to ask. */
static bool stays(struct control *c, const struct cluster_node *n)
{
    struct control_shutdown progress;
    if (n->state != NODE_UP)
        return false;
    const err_t err = control_shutdown_read(c->cluster, n->node, &progress);
    return err ? err == E_NOT_FOUND : !progress.leaving;
}

/* A store that is away does not tell its failure domain, so any other absence counts. */
static err_t judge_stores(struct control *c, const struct control_storage *storage, uint32_t node,
                          const bool staying[NODES_MAX + 1])
{
    bool serves = false;
    uint32_t absent = 0;
    for (const struct fs_store_row *s = storage->stores; s < storage->stores + storage->status.store_count; s++) {
        const bool works = s->state < FS_STORE_DOWN && s->node <= NODES_MAX && staying[s->node];
        if (s->node == node)
            serves |= works;
        else if (!works && s->state < FS_STORE_SPARE)
            absent = s->node;
    }
    if (serves && storage->status.replicas < 3)
        return control_fail(c, E_CONFLICT, "/data has fewer than three stores, and stops without node %u", node);
    if (serves && absent)
        return control_fail(c, E_CONFLICT, "the store of node %u is away, so /data can stop without node %u", absent,
                            node);
    return E_OK;
}

static err_t spare_store(struct control *c, uint32_t node, const bool staying[NODES_MAX + 1])
{
    struct control_storage *storage = malloc(sizeof *storage);
    if (!storage)
        return control_fail(c, E_NO_MEMORY, "out of memory");
    err_t err = control_storage_read(c, storage);
    if (!err)
        err = judge_stores(c, storage, node, staying);
    free(storage);
    return err ? err : control_storage_keep(c, node);
}

/* A cluster that has no quorum, or only this node, has nothing to lose. */
err_t control_node_spare(struct control *c, uint32_t node)
{
    struct cluster_node nodes[NODES_MAX];
    struct cluster_status status;
    bool staying[NODES_MAX + 1] = {0};
    uint32_t count = 0, voters = 0, left = 0;
    if (shoal_cluster_status(c->cluster, c->deadline, &status) || !status.quorum ||
        shoal_nodes(c->cluster, c->deadline, nodes, NODES_MAX, &count) || count < 2)
        return E_OK;
    bool up = false;
    for (const struct cluster_node *n = nodes; n < nodes + count; n++) {
        staying[n->node] = n->node == node ? n->state == NODE_UP : stays(c, n);
        voters += n->voter;
        left += n->voter && n->node != node && staying[n->node] && !n->log_failing;
        up |= n->node == node && n->state == NODE_UP;
    }
    if (up && left <= voters / 2)
        return control_fail(c, E_CONFLICT, "without node %u, only %u of %u voters are up and the cluster stops", node,
                            left, voters);
    return up ? spare_store(c, node, staying) : E_OK;
}

err_t control_node_power(struct control *c, uint32_t node, enum cluster_power how)
{
    char text[CONTROL_TEXT_BYTES];
    err_t err = cluster_power(c->cluster, deadline_in(c, CALL_MS), node, how);
    if (err == E_NOT_SUPPORTED && how == CLUSTER_POWER_REBOOT) /* release 0.2 can reboot, without stopping its work */
        err = cluster_reboot(c->cluster, deadline_in(c, CALL_MS), node);
    if (err == E_NOT_SUPPORTED)
        return control_fail(c, E_CONFLICT, "node %u runs an older release; run the command on that node", node);
    if (err == E_NOT_DELIVERED)
        return control_fail(c, err, "node %u is down, cut off or no member; see `nodes`", node);
    return err ? control_fail(c, err, "%s", control_error_text(c->cluster, err, text)) : E_OK;
}
