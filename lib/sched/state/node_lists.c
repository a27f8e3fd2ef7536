/* The nodes of a partition or a maintenance window. Messages and records list their numbers. */
#include "stored.h"

const struct node_set *node_list_members(const struct sched *s, const struct sched_node_list *list)
{
    return list->is_listed ? &list->listed : &s->known;
}

bool node_list_from_message(const struct sched *s, const struct job_node_list *given, struct sched_node_list *list,
                            char refusal[JOB_TEXT_MAX + 1])
{
    *list = (struct sched_node_list){.is_listed = given->is_listed};
    if (given->count > JOB_LISTED_NODES_MAX)
        REFUSE(refusal, "a list has at most %u nodes", JOB_LISTED_NODES_MAX);
    for (uint32_t i = 0; given->is_listed && i < given->count && !refusal[0]; i++) {
        const uint32_t node = given->numbers[i];
        if (sched_is_member(s, node))
            node_set_add(&list->listed, node);
        else
            REFUSE(refusal, "there is no node %u", node);
    }
    return !refusal[0];
}

void node_list_to_message(const struct sched_node_list *list, struct job_node_list *message)
{
    *message = (struct job_node_list){.is_listed = list->is_listed};
    EACH_NODE_OF (node, &list->listed)
        message->numbers[message->count++] = (uint16_t)node;
}

void node_list_put(struct wire_writer *w, const struct sched_node_list *list)
{
    wire_put_u8(w, list->is_listed);
    EACH_NODE_OF (node, &list->listed)
        wire_put_u16(w, (uint16_t)node);
    wire_put_u16(w, 0);
}

bool node_list_get(struct wire_reader *r, struct sched_node_list *list)
{
    *list = (struct sched_node_list){.is_listed = wire_get_u8(r)};
    for (uint32_t node = wire_get_u16(r); node; node = wire_get_u16(r)) {
        if (!node_number_is_valid(node))
            return false;
        node_set_add(&list->listed, node);
    }
    return true;
}

bool node_list_forget_removed(const struct sched *s, struct sched_node_list *list)
{
    bool has_changed = false;
    EACH_NODE_OF (node, &list->listed) {
        if (sched_is_member(s, node))
            continue;
        node_set_remove(&list->listed, node);
        has_changed = true;
    }
    return has_changed;
}
