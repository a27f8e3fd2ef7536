/* The cluster as this node sees it. A large cluster has too many rows to copy, so they are read a page at a time. */
#include "server.h"

#include <control/nodes.h>
#include <os/nodes.h>

struct cluster_status status_read(void)
{
    struct cluster_status status;
    return shoal_cluster_status(shoal_cluster(), DEADLINE_NEVER, &status) ? (struct cluster_status){0} : status;
}

const struct cluster_node *members_next(struct members *m)
{
    if (m->index == m->count) {
        uint32_t bytes;
        const err_t err =
            os_nodes_page(shoal_cluster(), DEADLINE_NEVER, m->position, &m->position, m->rows, sizeof m->rows, &bytes);
        m->count = err ? 0 : bytes / (uint32_t)sizeof *m->rows;
        m->index = 0;
    }
    return m->index < m->count ? &m->rows[m->index++] : NULL;
}

const struct cluster_node *members_next_around(struct members *m, uint32_t first)
{
    const struct cluster_node *n = members_next(m);
    if (!n && !m->has_wrapped) {
        m->has_wrapped = true;
        m->position = 1;
        n = members_next(m);
    }
    return n && m->has_wrapped && n->node >= first ? NULL : n;
}

bool member_read(uint32_t node, struct cluster_node *out)
{
    return control_node_read(shoal_cluster(), DEADLINE_NEVER, node, out) == E_OK;
}
