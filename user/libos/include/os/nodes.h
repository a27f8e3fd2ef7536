/* The list of the cluster's nodes. It is read from this node, and needs no quorum. */
#pragma once

#include <abi/types.h>

/* One answer of cluster.all_nodes. */
err_t os_nodes_page(handle_t cluster, uint64_t deadline, uint32_t position, uint32_t *next_out, void *rows_out,
                    uint32_t rows_room, uint32_t *rows_length_out);
