/* The cluster's nodes in the form that placement uses. */
#pragma once

#include <abi/cluster.h>
#include <abi/job.h>

/* This node's view of the members, node n at index n-1. Other entries are zero. Needs no quorum. */
err_t nodes_read(struct cluster_node members_out[NODES_MAX]);
err_t nodes_read_from(handle_t cluster, struct cluster_node members_out[NODES_MAX]);
/* Sets `node`, `name`, `up` and `drained`. */
void nodes_describe(const struct cluster_node *member, struct job_node_row *row);
