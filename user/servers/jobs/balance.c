/* Spreads a burst of foreground `run` commands. Load reports lag, so each would choose the same node by itself. */
#include <jobs/nodes.h>

#include "server.h"

#define BURST_MS 3000u /* after this pause, the load reports include the earlier choices */

static struct cluster_node members[NODES_MAX];
static uint32_t chosen[NODES_MAX];
static uint64_t burst_end;

/* Percent of the node's CPUs, if each program of the burst keeps one busy. */
static uint32_t expected_load(uint32_t i)
{
    return members[i].busy_percent + chosen[i] * 101 / (members[i].cpus ? members[i].cpus : 1);
}

uint32_t balance_choose(uint64_t nodes)
{
    uint32_t best = (uint32_t)__builtin_ctzll(nodes);
    if (now_ns() >= burst_end) {
        memset(chosen, 0, sizeof chosen);
        (void)nodes_read(members); /* on failure, all nodes look idle */
    }
    burst_end = os_deadline_ms(BURST_MS);
    for (uint32_t i = best; i < NODES_MAX; i++)
        if (nodes >> i & 1 && expected_load(i) < expected_load(best))
            best = i;
    chosen[best]++;
    return best + 1;
}
