/* Spreads a burst of foreground `run` commands. Load reports lag, so each would choose the same node by itself. */
#include <jobs/nodes.h>

#include "server.h"

#define BURST_MS 3000u /* after this pause, the load reports include the earlier choices */

static struct member_view members;
static uint32_t chosen[CLUSTER_NODES_MAX];
static uint64_t burst_end;

/* Percent of the node's CPUs, if each program of the burst keeps one busy. */
static uint32_t expected_load(uint32_t node)
{
    const struct cluster_node *member = member_view_get(&members, node);
    return member->busy_percent + chosen[node - 1] * 101 / (member->cpus ? member->cpus : 1);
}

uint32_t balance_choose(const struct node_set *nodes)
{
    uint32_t best = node_set_next(nodes, 0);
    if (!best)
        return 0;
    if (now_ns() >= burst_end) {
        memset(chosen, 0, sizeof chosen);
        (void)member_view_read(job_server.cluster, &members); /* on failure, all nodes look idle */
    }
    burst_end = os_deadline_ms(BURST_MS);
    EACH_NODE_OF (node, nodes)
        if (expected_load(node) < expected_load(best))
            best = node;
    chosen[best - 1]++;
    return best;
}
