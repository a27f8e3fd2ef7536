/* The list of the nodes, sets of them, and questions to many at once. None of this needs a quorum. */
#pragma once

#include <abi/node_set.h>
#include <control/control.h>
#include <sched/node_ranges.h>

/* cluster_node.state */
/* All known nodes, also the removed ones, by rising number. Zeroed, it is empty. */
struct control_nodes {
    struct cluster_node *rows; /* which the owner frees */
    uint32_t count;
};

/* Replaces the rows. There are none after an error. */
err_t control_nodes_read(handle_t cluster, uint64_t deadline, struct control_nodes *list);
/* NULL: none. */
struct cluster_node *control_nodes_find(const struct control_nodes *list, uint32_t node);
/* One row, without the list. E_NOT_FOUND: there is no such node. */
err_t control_node_read(handle_t cluster, uint64_t deadline, uint32_t node, struct cluster_node *out);

/* Whether messages name so many nodes as one set, instead of giving a line to each. */
static inline bool control_nodes_are_many(uint32_t count)
{
    return count > NODES_MAX;
}

/* "node 3" or "nodes 1-64,70". A set that does not fit ends with " and 12 more". */
const char *control_nodes_text(const struct node_set *set, char text[CONTROL_TEXT_BYTES]);
/* Adds names, numbers and ranges such as 3-40, with commas between them. A range stands for the members in it. */
err_t control_node_set_parse(struct control *c, const char *text, struct node_set *set);

#define CONTROL_ASKERS_MAX 16u /* threads, while the nodes answer promptly */

/* `c` belongs to the calling thread. Its warnings reach the caller of control_ask_each() one at a time. */
typedef err_t control_question(struct control *c, uint32_t index, void *context);
/* Calls `ask` for each index below `count`, on several threads, so that any number of silent nodes cost about one
 * timeout. No call begins after one has failed. Returns the error of the lowest index that failed. */
err_t control_ask_each(struct control *c, uint32_t count, control_question *ask, void *context);
