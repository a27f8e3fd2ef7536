/* What the scheduler stores about nodes: their size and their labels. */
#include "../private.h"

#define SLOTS_PER_CPU 16u /* for tasks without a CPU limit */

void sched_register(struct sched *s, uint32_t node, uint64_t fence, uint64_t memory_bytes, uint32_t cpus)
{
    struct sched_node *row = &s->nodes[node - 1];
    s->fences[node - 1] = fence;
    row->up = row->up && fence;
    if (!fence || (row->memory_bytes == memory_bytes && row->millicores == cpus * 1000))
        return;
    row->memory_bytes = memory_bytes;
    row->millicores = cpus * 1000;
    row->slots = cpus * SLOTS_PER_CPU;
    store_node(s, node);
}

const char *sched_label(struct sched *s, uint32_t node, const char *change)
{
    if (node < 1 || node > NODES_MAX || !s->nodes[node - 1].node)
        return "no such node";
    const char *refusal = sched_labels_change(s->nodes[node - 1].labels, change);
    if (!refusal)
        store_node(s, node);
    return refusal ? refusal : "";
}

void sched_forget_removed(struct sched *s)
{
    partitions_forget_removed(s);
    windows_forget_removed(s);
    for (uint32_t node = 1; node <= NODES_MAX; node++) {
        if (s->nodes[node - 1].node || !s->nodes[node - 1].labels[0])
            continue;
        s->nodes[node - 1].labels[0] = 0;
        store_node(s, node);
    }
}
