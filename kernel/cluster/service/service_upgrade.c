/* The steps of an upgrade. The `upgrade` command decides their order. */
#include "service_private.h"

_Static_assert(NODES_MAX * sizeof(struct cluster_version) <= CLUSTER_VERSIONS_ROWS_MAX, "one answer holds all nodes");

static void begin_versions(struct request *r)
{
    const struct tables *t = cluster.node ? node_tables(cluster.node) : NULL;
    struct cluster_version row;
    uint32_t used = 0;
    if (!t || !tables_applied_index(t)) {
        cluster_answer(r, E_NOT_DELIVERED, NULL);
        return;
    }
    for (uint32_t number = 1; number <= NODES_MAX; number++) {
        if (!node_version_row(cluster.node, number, &row))
            continue;
        memcpy(service_rows + used, &row, sizeof(row));
        used += sizeof(row);
    }
    ANSWER(r, versions, .level = tables_level(t), .rows = service_rows, .rows_length = used);
}

static void begin_finalize(struct request *r)
{
    cluster_answer(r, cluster.node ? node_finalize(cluster.node) : E_NOT_DELIVERED, NULL);
}

static void begin_reboot(struct request *r)
{
    DECODE(reboot, r)
    if (in.node < 1 || in.node > NODES_MAX)
        cluster_answer(r, E_INVALID, NULL);
    else
        cluster_answer(r, cluster.node ? node_reboot(cluster.node, in.node) : E_NOT_DELIVERED, NULL);
}

const struct service_op service_versions_op = {.begin = begin_versions};
const struct service_op service_finalize_op = {.begin = begin_finalize};
const struct service_op service_reboot_op = {.begin = begin_reboot};
