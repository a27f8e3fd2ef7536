/* The cluster's nodes in the form that placement uses. */
#pragma once

#include <abi/cluster.h>
#include <abi/job.h>

typedef void nodes_visit(const struct cluster_node *member, void *context);
/* This node's view of the members. Needs no quorum. */
err_t nodes_each(handle_t cluster, nodes_visit *visit, void *context);
/* The same by number. Zeroed, it has no members. */
struct member_view {
    struct cluster_node *rows; /* which the owner frees */
    uint32_t highest;
};
/* Replaces its members. After an error it can lack some. */
err_t member_view_read(handle_t cluster, struct member_view *view);
/* For any number. The row is zero unless the node is a member. */
const struct cluster_node *member_view_get(const struct member_view *view, uint32_t node);

/* Sets `node`, `name`, `up` and `drained`. */
void nodes_describe(const struct cluster_node *member, struct job_node_row *row);
