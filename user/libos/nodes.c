#include <idl/cluster.h>
#include <os/nodes.h>

err_t os_nodes_page(handle_t cluster, uint64_t deadline, uint32_t position, uint32_t *next_out, void *rows_out,
                    uint32_t rows_room, uint32_t *rows_length_out)
{
    return cluster_all_nodes(cluster, deadline, position, next_out, rows_out, rows_room, rows_length_out);
}
