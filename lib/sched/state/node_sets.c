/* The nodes of a partition or a maintenance window. Messages and records list their numbers. */
#include "stored.h"

uint64_t node_set_mask(struct sched_node_set set)
{
    return set.is_listed ? set.listed : UINT64_MAX;
}

bool node_set_from_list(const struct sched *s, const struct job_node_list *list, struct sched_node_set *set,
                        char refusal[JOB_TEXT_MAX + 1])
{
    *set = (struct sched_node_set){.is_listed = list->is_listed};
    if (list->count > JOB_LISTED_NODES_MAX)
        REFUSE(refusal, "a list has at most %u nodes", JOB_LISTED_NODES_MAX);
    for (uint32_t i = 0; list->is_listed && i < list->count && !refusal[0]; i++) {
        const uint32_t node = list->numbers[i];
        if (node && node <= NODES_MAX && s->nodes[node - 1].node)
            set->listed |= sched_node_bit(node);
        else
            REFUSE(refusal, "there is no node %u", node);
    }
    return !refusal[0];
}

void node_set_to_list(struct sched_node_set set, struct job_node_list *list)
{
    *list = (struct job_node_list){.is_listed = set.is_listed};
    for (uint32_t node = 1; node <= NODES_MAX; node++)
        if (set.listed & sched_node_bit(node))
            list->numbers[list->count++] = (uint16_t)node;
}

void node_set_put(struct wire_writer *w, struct sched_node_set set)
{
    wire_put_u8(w, set.is_listed);
    for (uint32_t node = 1; node <= NODES_MAX; node++)
        if (set.listed & sched_node_bit(node))
            wire_put_u16(w, (uint16_t)node);
    wire_put_u16(w, 0);
}

bool node_set_get(struct wire_reader *r, struct sched_node_set *set)
{
    *set = (struct sched_node_set){.is_listed = wire_get_u8(r)};
    for (uint32_t node; (node = wire_get_u16(r));) {
        if (node > NODES_MAX)
            return false;
        set->listed |= sched_node_bit(node);
    }
    return true;
}

bool node_set_forget_removed(const struct sched *s, struct sched_node_set *set)
{
    const uint64_t before = set->listed;
    for (uint32_t node = 1; node <= NODES_MAX && before; node++)
        if (!s->nodes[node - 1].node)
            set->listed &= ~sched_node_bit(node);
    return set->listed != before;
}
