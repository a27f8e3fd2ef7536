/* The steps of an upgrade. The `upgrade` command decides their order. */
#include "service_private.h"

static_assert(NODES_MAX * sizeof(struct cluster_version) <= CLUSTER_VERSIONS_ROWS_MAX, "one answer holds them");

static uint32_t level_now(void)
{
    const struct tables *t = cluster.node ? node_tables(cluster.node) : NULL;
    return t && tables_applied_index(t) ? tables_level(t) : 0;
}

static uint32_t fill_versions(uint32_t *number, uint32_t last)
{
    struct cluster_version row;
    uint32_t used = 0;
    for (; *number <= last && used + sizeof(row) <= ROWS_MAX; ++*number) {
        if (!node_version_row(cluster.node, *number, &row))
            continue;
        memcpy(service_rows + used, &row, sizeof(row));
        used += sizeof(row);
    }
    return used;
}

static void begin_versions(struct request *r)
{
    if (!level_now()) {
        cluster_answer(r, E_NOT_DELIVERED, NULL);
        return;
    }
    const uint32_t used = fill_versions(&(uint32_t){1}, NODES_MAX);
    ANSWER(r, versions, .level = level_now(), .rows = service_rows, .rows_length = used);
}

static void begin_all_versions(struct request *r)
{
    DECODE(all_versions, r)
    if (!level_now()) {
        cluster_answer(r, E_NOT_DELIVERED, NULL);
        return;
    }
    const uint32_t used = fill_versions(&in.position, CLUSTER_NODES_MAX);
    ANSWER(r, all_versions, .next = in.position, .level = level_now(), .rows = service_rows, .rows_length = used);
}

static void begin_finalize(struct request *r)
{
    cluster_answer(r, cluster.node ? node_finalize(cluster.node) : E_NOT_DELIVERED, NULL);
}

static void begin_reboot(struct request *r)
{
    DECODE(reboot, r)
    if (!node_number_is_valid(in.node))
        cluster_answer(r, E_INVALID, NULL);
    else
        cluster_answer(r, cluster.node ? node_reboot(cluster.node, in.node) : E_NOT_DELIVERED, NULL);
}

const struct service_op service_versions_op = {.begin = begin_versions};
const struct service_op service_all_versions_op = {.begin = begin_all_versions};
const struct service_op service_finalize_op = {.begin = begin_finalize};
const struct service_op service_reboot_op = {.begin = begin_reboot};
