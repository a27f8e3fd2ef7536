/* The host names of the cluster's nodes. They are read from this node, so no function waits for the network. Addresses
 * are in network order. */
#pragma once

#include <abi/ids.h>
#include <abi/types.h>

#define CLUSTER_DOMAIN       "shoal.internal" /* holds the names of nodes and jobs, and is never asked of DNS */
#define HOST_NAME_BYTES      256u
#define NODE_HOST_NAME_BYTES 33u

/* Copies `name` without a final dot and without CLUSTER_DOMAIN. Returns whether it was in that domain. */
bool os_host_shorten(const char *name, char short_out[HOST_NAME_BYTES]);

/* Letter case does not matter, but the exact spelling goes first. */
bool os_node_address(const char *name, uint32_t *ipv4_out);
bool os_node_host_name(uint32_t ipv4, char name_out[NODE_HOST_NAME_BYTES]);
/* One for each of the nodes; 0 stands for none. */
err_t os_node_addresses(uint64_t deadline, const uint32_t *nodes, uint32_t count, uint32_t *ipv4_out);
