/* The cluster's nodes in the form that placement uses. */
#include <idl/cluster.h>
#include <jobs/nodes.h>
#include <os/startup.h>
#include <string.h>

enum { MEMBER_UP = 1, MEMBER_REMOVED = 3 };

err_t nodes_read(struct cluster_node members[NODES_MAX])
{
    return nodes_read_from(os_startup_handle(STARTUP_CLUSTER), members);
}

err_t nodes_read_from(handle_t cluster, struct cluster_node members[NODES_MAX])
{
    struct cluster_node rows[CLUSTER_NODES_ROWS_MAX / sizeof(struct cluster_node)];
    memset(members, 0, NODES_MAX * sizeof members[0]);
    for (uint32_t position = 0, next, bytes;; position = next) {
        err_t err = cluster_nodes(cluster, DEADLINE_NEVER, position, &next, rows, sizeof rows, &bytes);
        for (uint32_t i = 0; !err && i < bytes / sizeof rows[0]; i++)
            if (rows[i].node >= 1 && rows[i].node <= NODES_MAX && rows[i].state != MEMBER_REMOVED)
                members[rows[i].node - 1] = rows[i];
        if (err || !bytes || next <= position)
            return err;
    }
}

void nodes_describe(const struct cluster_node *member, struct job_node_row *row)
{
    row->node = member->node;
    row->up = member->state == MEMBER_UP;
    row->drained = strncmp(member->note, "drained", strlen("drained")) == 0;
    memcpy(row->name, member->name, sizeof row->name - 1);
}
