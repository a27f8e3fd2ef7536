/* The rows of the nodes, and the ways to find them: by number, by id, and by state. Rows are never removed. */
#include "state.h"

uint32_t tables_highest_number(const struct tables *t)
{
    return t->level >= LEVEL_MANY_NODES ? CLUSTER_NODES_MAX : NODES_MAX;
}

struct tables_node *nodes_row(const struct tables *t, uint64_t number)
{
    return node_number_is_valid(number) && t->nodes.rows[number - 1] ? &t->nodes.rows[number - 1]->row : NULL;
}

const struct tables_node *tables_node(const struct tables *t, uint32_t number)
{
    return nodes_row(t, number);
}

const struct tables_node_sets *tables_node_sets(const struct tables *t)
{
    return &t->nodes.sets;
}

const struct tables_node *tables_node_after(const struct tables *t, uint32_t number)
{
    return nodes_row(t, node_set_next(&t->nodes.sets.known, number));
}

const struct tables_node *tables_node_by_id(const struct tables *t, const uint64_t node_id[2])
{
    EACH_WITH_ID (at, &t->nodes.by_id, node_id[0]) {
        const struct tables_node *node = nodes_row(t, t->nodes.by_id.places[at]);
        if (same_id(node->node_id, node_id))
            return node;
    }
    return NULL;
}

const struct tables_node *tables_node_by_raft(const struct tables *t, uint64_t first_half)
{
    EACH_WITH_ID (at, &t->nodes.by_id, first_half)
        return nodes_row(t, t->nodes.by_id.places[at]);
    return NULL;
}

struct tables_node *nodes_begin_row(struct tables *t, uint32_t number, const uint64_t node_id[2])
{
    struct node_row **place = &t->nodes.rows[number - 1];
    if (*place) {
        id_index_remove(&t->nodes.by_id, (*place)->row.node_id[0], number);
    } else {
        *place = tables_take(t, sizeof(**place), place);
        if (*place)
            (*place)->hash = 0;
        else
            return NULL;
    }
    (*place)->row = (struct tables_node){.number = number, .node_id = {node_id[0], node_id[1]}};
    id_index_add(&t->nodes.by_id, node_id[0], number);
    node_set_add(&t->nodes.sets.known, number);
    t->nodes.highest = larger(t->nodes.highest, number);
    return &(*place)->row;
}

static void put(struct node_set *set, uint32_t number, bool is_member)
{
    if (is_member)
        node_set_add(set, number);
    else
        node_set_remove(set, number);
}

void nodes_find_namesakes(struct tables *t, const struct tables_node *node)
{
    EACH_NODE_ROW (other, t) {
        if (other != node && memcmp(other->name, node->name, sizeof(node->name)) == 0) {
            node_set_add(&t->nodes.sets.namesakes, node->number);
            node_set_add(&t->nodes.sets.namesakes, other->number);
        }
    }
}

void nodes_changed(struct tables *t, const struct tables_node *node)
{
    put(&t->nodes.sets.members, node->number, node->wish != TABLES_WISH_REMOVED);
    put(&t->nodes.sets.live, node->number, node->live);
    nodes_hash_again(t, node);
}
