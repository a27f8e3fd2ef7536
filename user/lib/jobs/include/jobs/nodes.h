/* The cluster's nodes in the form that placement uses. */
#pragma once

#include <abi/cluster.h>
#include <abi/job.h>

typedef void nodes_visit(const struct cluster_node *member, void *context);
/* This node's view of the members. Needs no quorum. */
err_t nodes_each(handle_t cluster, nodes_visit *visit, void *context);
/* Those up to NODES_MAX, node n at index n-1. Other entries are zero. */
err_t nodes_read(struct cluster_node members_out[NODES_MAX]);
err_t nodes_read_from(handle_t cluster, struct cluster_node members_out[NODES_MAX]);
/* Sets `node`, `name`, `up` and `drained`. */
void nodes_describe(const struct cluster_node *member, struct job_node_row *row);
