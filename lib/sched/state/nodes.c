/* The arrays by node, and what the scheduler stores about nodes: their size and their labels. */
#include "../private.h"

#define SLOTS_PER_CPU 16u /* for tasks without a CPU limit */

/* ARRAY(member, entries for each node) */
#define NODE_ARRAYS(ARRAY)                                                                                             \
    ARRAY(nodes, 1)                                                                                                    \
    ARRAY(scratch, 1)                                                                                                  \
    ARRAY(lasting, 1)                                                                                                  \
    ARRAY(loads, 1)                                                                                                    \
    ARRAY(fences, 1)                                                                                                   \
    ARRAY(cpu_features, 1)                                                                                             \
    ARRAY(on_node, 1)                                                                                                  \
    ARRAY(matches, 2)                                                                                                  \
    ARRAY(held.order, 1)                                                                                               \
    ARRAY(reservations.nodes.order, 1)                                                                                 \
    ARRAY(reservations.until_ms, 1)                                                                                    \
    ARRAY(reservations.later, 1)

/* The new entries are not initialized. After an error, it returns the array as it was. */
static void *grown(struct sched *s, void *array, size_t node_bytes, uint32_t capacity)
{
    void *larger = s->error ? NULL : s->host.allocate(capacity * node_bytes);
    if (!larger && !s->error)
        s->error = E_NO_MEMORY;
    if (larger && array) {
        memcpy(larger, array, s->node_capacity * node_bytes);
        s->host.release(array);
    }
    return larger ? larger : array;
}

struct sched_node *sched_add_node(struct sched *s, uint32_t node)
{
    ASSERT(node_number_is_valid(node));
    const uint32_t i = node - 1;
    if (node_set_has(&s->known, node))
        return &s->nodes[i];
    if (node > s->node_capacity) {
        uint32_t capacity = 1;
        while (capacity < node)
            capacity *= 2;
#define GROW(member, entries) s->member = grown(s, s->member, sizeof(typeof(s->member[0])[entries]), capacity);
        NODE_ARRAYS(GROW)
        if (s->error)
            return NULL;
        s->node_capacity = capacity;
    }
    node_set_add(&s->known, node);
    s->nodes[i] = (struct sched_node){0};
    s->loads[i] = (struct sched_load){0};
    s->fences[i] = s->cpu_features[i] = 0;
    s->on_node[i] = NULL;
    s->has_lasting = false;
    return &s->nodes[i];
}

void nodes_free(struct sched *s)
{
#define RELEASE(member, entries)                                                                                       \
    if (s->member)                                                                                                     \
        s->host.release(s->member);
    NODE_ARRAYS(RELEASE)
}

struct sched_node *nodes_copy(const struct sched *s, struct sched_node *to)
{
    EACH_INDEX_OF (i, &s->known)
        to[i] = s->nodes[i];
    return to;
}

struct node_set nodes_except(const struct sched *s, const struct node_set *nodes)
{
    struct node_set others = s->known;
    node_set_subtract(&others, nodes);
    return others;
}

void growing_set_add(struct sched_growing_set *set, const struct node_set *nodes)
{
    EACH_NODE_OF (node, nodes)
        if (!node_set_has(&set->all, node))
            set->order[set->count++] = (uint16_t)node;
    node_set_unite(&set->all, nodes);
}

/* A job that had finished before the last pass has the count of an earlier one. */
struct node_set growing_set_at(const struct sched_growing_set *set, uint32_t count)
{
    struct node_set nodes = {0};
    for (uint32_t i = 0; i < count && i < set->count; i++)
        node_set_add(&nodes, set->order[i]);
    return nodes;
}

void sched_register(struct sched *s, uint32_t node, uint64_t fence, uint64_t memory_bytes, uint32_t cpus)
{
    ASSERT(node_set_has(&s->known, node));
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
    if (!sched_is_member(s, node))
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
    EACH_NODE_OF (node, &s->known) {
        if (s->nodes[node - 1].node || !s->nodes[node - 1].labels[0])
            continue;
        s->nodes[node - 1].labels[0] = 0;
        store_node(s, node);
    }
}
